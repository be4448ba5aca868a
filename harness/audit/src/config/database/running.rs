//! Writes the subject file for `tribunal audit URL`. It has a client and no nodes.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_histories::file;
use tribunal_report::exit::Failure;

use super::url::{Protocol, Url};

/// The variables that carry the passwords from the URLs on the command line to the clients.
pub const URL_PASSWORD: &str = "TRIBUNAL_SECRET_OF_SUBJECT";
pub const REPLICA_PASSWORD: &str = "TRIBUNAL_SECRET_OF_REPLICA";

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
    let written = fs::create_dir_all(folder).and_then(|()| file::write(&path, text));
    written.map_err(Failure::cannot("write", &path))?;
    Ok(path)
}
