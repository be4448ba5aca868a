//! Writes the subject file for `tribunal audit URL`. It has a client and no nodes.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tribunal_report::exit::Failure;

use super::url::{Protocol, Url};

/// The variables that carry the passwords from the URLs on the command line to the clients. They do not begin with
/// `TRIBUNAL_`, because runs record such variables.
pub const URL_PASSWORD: &str = "_TRIBUNAL_URL_PASSWORD";
pub const REPLICA_PASSWORD: &str = "_TRIBUNAL_REPLICA_PASSWORD";

const POSTGRES_SQL: &str = r#"
[sql]
# Otherwise, clients spend most of a run waiting for the server to detect their deadlocks.
begin = "BEGIN ISOLATION LEVEL {isolation}; SET LOCAL lock_timeout = '100ms'"
"#;

/// Checks the URL of a running database. It is printed and stored, so it must have no password.
pub(crate) fn check_public(url: &Url) -> Result<(), String> {
    if url.password.is_some() {
        return Err(format!(
            "remove the password from the URL, and {}",
            url.protocol.password_hint()
        ));
    }
    Ok(())
}

/// Writes the subject file into a folder, and returns its path.
pub fn write_subject(url: &str, replica: Option<&str>, folder: &Path) -> Result<PathBuf, Failure> {
    let protocol = Url::parse(url).map_err(Failure::usage)?.protocol;
    if replica.is_some_and(|it| Protocol::of(it) != Ok(protocol)) {
        return Err(Failure::usage(
            "`--replica` must be a URL with the same protocol as that of the database",
        ));
    }

    let mut text = format!("name = \"{}\"\n\n[client]\n", protocol.name());
    for (key, url) in [("url", url)]
        .into_iter()
        .chain(replica.map(|it| ("replica", it)))
    {
        Url::parse(url)
            .and_then(|it| check_public(&it))
            .map_err(Failure::usage)?;
        let literal = url.replace('{', "{{").replace('}', "}}");
        text += &format!("{key} = {}\n", toml::Value::from(literal));
    }

    if protocol == Protocol::Postgres {
        text += POSTGRES_SQL;
    }

    let path = folder.join(format!(
        "{}-{:08x}.toml",
        protocol.name(),
        crc32fast::hash(text.as_bytes())
    ));
    // The clients of another audit may be reading the same file.
    let replace = || -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        file.write_all(text.as_bytes())?;
        file.persist(&path)?;
        Ok(())
    };
    replace().map_err(Failure::cannot("write", &path))?;
    Ok(path)
}
