//! A rotation that follows given rounds. It needs no warm-up, because its script has the measurements.

use super::{SharedLoad, WarmOptions, WarmRun, follow_rotation};
use crate::plan::generator::Generator;
use crate::plan::nemesis::{AllowedFaults, Nemesis, NemesisContext, RoundScript};

/// The factor by which the run may exceed its default length. It ends with its last round.
const EXTENSION: u64 = 8;

/// Controls the clients and the nemesis of such a run.
pub struct ScriptedRotation {
    load: SharedLoad,
    /// The faults, until the nemesis has got them.
    faults: Option<(AllowedFaults, RoundScript)>,
}

impl ScriptedRotation {
    /// Prepares a run of these operations, which must have no pace and no time limit of their own.
    pub fn new(options: WarmOptions, operations: Box<dyn Generator>, script: RoundScript) -> Self {
        let mut allowed = options.faults.clone();
        allowed.end_us =
            script.begin_us + allowed.end_us * if options.may_extend { EXTENSION } else { 1 };

        let load = WarmRun::new(options, operations).load;
        let has_threads = !load.lock().placement.threads.is_empty();
        load.lock().is_placed = has_threads;
        Self {
            load,
            faults: Some((allowed, script)),
        }
    }

    /// Returns the generator for the clients of this run.
    pub fn generator(&self) -> Box<dyn Generator> {
        self.load.clone().boxed()
    }

    /// Moves the rotation on, and passes its requests to the clients.
    pub fn poll(&mut self, nemesis: &mut Nemesis, context: &NemesisContext) {
        if let Some((allowed, script)) = self.faults.take() {
            nemesis.follow_rounds(allowed, &script);
        }

        let load = &mut *self.load.lock();
        if !load.is_over {
            follow_rotation(load, nemesis, context);
        }
    }
}
