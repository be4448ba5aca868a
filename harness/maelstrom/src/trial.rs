//! Checks before the runs whether the program starts, and whether it can be stepped.

use super::cluster::Cluster;
use super::plan::Plan;
use super::run::run_from;
use super::setup::WorldSetup;
use tribunal_audit::world::RunInput;

impl Plan {
    /// Makes a stepped run of a seed. If the program turns out to depend on timers, stops early and returns the evidence.
    pub fn try_out(&self, seed: u64, stop: &dyn Fn() -> bool) -> Result<Option<String>, String> {
        let setup = WorldSetup {
            is_trial: true,
            ..self.setup(seed)
        };
        let (outcomes, world) = run_from(self, setup, stop);
        if let Some(failure) = world.failure() {
            return Err(failure.to_owned());
        }
        let timer = world.timer().filter(|_| !world.is_violated());
        if timer.is_none() {
            self.kept().tried = Some(outcomes);
        }
        Ok(timer)
    }

    /// Starts one node in real time and sends it `init`, to check that the program can be started at all.
    pub fn try_to_start(&self) -> Result<(), String> {
        let setup = WorldSetup {
            folder: self.world.folder.join("start"),
            ..self.world.clone()
        };
        let folder = setup.folder.clone();
        let mut cluster = Cluster::new(self, setup, RunInput::default());
        cluster.start(1, &|| false);
        let failure = cluster.world.failure().map(str::to_owned);
        let _ = std::fs::remove_dir_all(folder);
        failure.map_or(Ok(()), Err)
    }
}
