//! The second version of a group, to which a rolling upgrade switches its nodes.
//!
//! For example, `upgrade = { image = "db:2" }` describes the same group with the files and defaults of `db:2`.

use super::Group;
use crate::config::error::{ConfigError, wrong};
use crate::config::tables::{UpgradeTable, check_command};

impl Group {
    /// Derives the second version from this one, which must be complete apart from its image's defaults.
    pub(crate) fn set_upgrade(
        &mut self,
        table: &UpgradeTable,
        place: usize,
    ) -> Result<(), ConfigError> {
        if table.command.is_none() && table.image.is_none() && table.environment.is_empty() {
            let why = "`upgrade` changes nothing; give it `command`, `image` or `environment`";
            return Err((place, why.to_owned()));
        }

        let mut new = self.clone();
        new.environment.extend(table.environment.clone());
        if let Some(command) = &table.command {
            if new.container.is_none() {
                check_command(command)?;
            }
            new.command = Some(command.get_ref().clone());
        }
        if let Some(image) = &table.image {
            let why = "`upgrade.image` needs an `image` to upgrade from; add one, or use `upgrade.command`";
            let container = new.container.as_mut().ok_or_else(|| wrong(image, why))?;
            container.image = image.clone();
        }
        self.upgrade = Some(Box::new(new));
        Ok(())
    }

    /// Returns this version, and then the upgraded one if there is one.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.upgrade.as_deref())
    }

    /// Changes each of the [versions](Self::versions).
    pub(crate) fn change_versions(&mut self, mut change: impl FnMut(&mut Self)) {
        change(self);
        if let Some(new) = &mut self.upgrade {
            change(new);
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeId;

    use crate::config::settings::Settings;

    fn read(upgrade: &str) -> Result<Settings, String> {
        let text = format!(
            "[group.proxy]\ncommand = ['proxy']\n[group.db]\ncommand = ['old']\nfirst = ['--init']\n\
             environment = {{ A = '1', B = '1' }}\nupgrade = {{ {upgrade} }}\n[client]\ncommand = ['client']"
        );
        let settings = Settings::parse("a.toml", text)?;
        settings.check().map(|()| settings)
    }

    #[test]
    fn an_upgrade_keeps_what_it_does_not_name() {
        let settings = read("command = ['new'], environment = { B = '2' }").unwrap();
        assert!(!settings.has_upgrade(NodeId(0)) && settings.has_upgrade(NodeId(1)));

        let new = settings.groups[1].upgrade.as_ref().unwrap();
        let texts = new.command_of(NodeId(1)).chain(new.environment.values());
        let texts: Vec<_> = texts.map(|text| text.get_ref()).collect();
        assert_eq!(texts, ["new", "--init", "1", "2"]);
    }

    #[test]
    fn mistakes_in_an_upgrade_are_found_before_the_run() {
        for (upgrade, why) in [
            ("", "changes nothing"),
            ("image = 'db:2'", "needs an `image`"),
            ("command = ['./new']", "relative path"),
            ("environment = { A = '{lisen}' }", "unknown placeholder"),
            ("user = 'root'", "unknown field"),
        ] {
            let error = read(upgrade).unwrap_err();
            assert!(error.contains(why) && error.contains("line 7"), "{error}");
        }
    }
}
