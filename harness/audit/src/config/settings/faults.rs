//! Collects the faults that a subject file defines or claims to survive.

use tribunal_engine::plan::nemesis::{Family, MEMBERSHIP_FAMILY, ServerFaults};

use super::Settings;
use crate::config::claims::OfferedFaults;
use crate::config::error::{ConfigError, wrong};

impl Settings {
    /// Looks up the faults that the file names. Some of the `built_in` ones exist only `on_request`.
    pub(crate) fn offer_faults(
        &mut self,
        built_in: ServerFaults,
        on_request: Vec<&'static Family>,
    ) -> Result<(), String> {
        self.faults = OfferedFaults {
            on_request,
            ..OfferedFaults::default()
        };
        self.add_faults(built_in)
            .map_err(|error| self.located(error))
    }

    fn add_faults(&mut self, built_in: ServerFaults) -> Result<(), ConfigError> {
        let table = &self.tables.faults;
        table.check_needs_operator(built_in)?;

        if self.tables.membership.is_some() {
            self.faults.catalog.add(&MEMBERSHIP_FAMILY);
        }
        for (name, fault) in &table.own {
            let family = built_in.user_family(name.get_ref(), &fault.targets()?);
            self.faults.catalog.add(family);
        }

        for name in &table.survives {
            let family = self.faults.claim(name.get_ref());
            self.survives.push(family.map_err(|why| wrong(name, why))?);
        }
        Ok(())
    }
}
