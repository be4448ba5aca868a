//! Reads the INI files of MySQL's and AWS's tools, and their environment variables.

use std::env;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use tribunal_histories::format::decode;

/// MySQL's limit for files that include each other.
const INCLUDE_DEPTH_MAX: usize = 10;

/// Names with their values, in the order of the file. A flag has no value.
pub(super) type Entries = Vec<(String, Option<String>)>;

pub(super) fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|it| !it.is_empty())
}

pub(super) fn in_home(path: &str) -> Option<PathBuf> {
    Some(env::home_dir()?.join(path))
}

/// Reads some sections of a file, and of those that it includes. A missing file has no entries.
pub(super) fn read(path: &Path, sections: &[&str]) -> Result<Entries, String> {
    read_nested(path, sections, 0)
}

fn read_nested(path: &Path, sections: &[&str], depth: usize) -> Result<Entries, String> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| decode::utf8(file).read_to_end(&mut bytes)) {
        Ok(_) if depth <= INCLUDE_DEPTH_MAX => {}
        Ok(_) => return Err(format!("{} includes itself", path.display())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        // The system's files include those with the server's secrets.
        Err(error)
            if error.kind() == io::ErrorKind::PermissionDenied && path.starts_with("/etc") => {}
        Err(error) => return Err(format!("cannot read {}: {error}", path.display())),
    }

    let (mut entries, mut is_inside) = (Entries::new(), false);
    for line in String::from_utf8_lossy(&bytes).lines().map(str::trim) {
        if line.starts_with('!') {
            for file in included(line) {
                entries.extend(read_nested(&file, sections, depth + 1)?);
            }
        } else if let Some((heading, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']'))
        {
            is_inside = sections
                .iter()
                .any(|it| heading.trim().eq_ignore_ascii_case(it));
        } else if is_inside && !line.is_empty() && !line.starts_with(['#', ';']) {
            let (name, value) = line
                .split_once('=')
                .map_or((line, None), |(name, value)| (name, Some(unquoted(value))));
            entries.push((unquoted(name).to_lowercase(), value));
        }
    }
    Ok(entries)
}

/// Returns the files of `!include FILE` or `!includedir FOLDER`.
fn included(line: &str) -> Vec<PathBuf> {
    let Some(folder) = line.strip_prefix("!includedir") else {
        return Vec::from_iter(line.strip_prefix("!include").map(|file| file.trim().into()));
    };

    let files = fs::read_dir(folder.trim())
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path());
    let mut files =
        Vec::from_iter(files.filter(|file| file.extension().is_some_and(|it| it == "cnf")));
    files.sort();
    files
}

fn unquoted(value: &str) -> String {
    let value = value.trim();
    let quoted = ['"', '\'']
        .into_iter()
        .find_map(|quote| value.strip_prefix(quote)?.rsplit_once(quote));
    quoted
        .map_or_else(
            || value.split('#').next().unwrap_or_default().trim(),
            |it| it.0,
        )
        .replace(r"\\", r"\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_may_have_quotes_comments_includes_and_windows_line_ends() {
        let folder = tempfile::tempdir().unwrap();
        let text = "\u{feff}[client]\r\nssl\r\nuser = app # test\r\npassword=\"a#b=c\"\r\n#password=old\r\n[mysqld]\r\nuser=x";
        fs::write(folder.path().join("inner.cnf"), text).unwrap();
        let outer = folder.path().join("outer");
        fs::write(&outer, format!("!includedir {}", folder.path().display())).unwrap();

        let entries = read(&outer, &["client"]).unwrap();
        let entries = Vec::from_iter(
            entries
                .iter()
                .map(|(name, value)| (&**name, value.as_deref())),
        );
        assert_eq!(
            entries,
            [
                ("ssl", None),
                ("user", Some("app")),
                ("password", Some("a#b=c"))
            ]
        );
    }
}
