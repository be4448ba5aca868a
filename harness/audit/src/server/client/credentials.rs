//! Finds passwords and keys where the tools of MySQL and AWS look for them. PostgreSQL's driver does that itself.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{env, fs, io};

use aws_credential_types::Credentials;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::config::database::url::{Protocol, Url, decode};

const DEFAULT_REGION: &str = "us-east-1";

type Section = BTreeMap<String, String>;

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|it| !it.is_empty())
}

/// Completes a MySQL URL from `~/.my.cnf` and `MYSQL_PWD`. The file is not meant for servers that an audit starts.
pub(super) fn complete_mysql(url: &mut Url, is_attached: bool) -> Result<(), String> {
    if url.protocol != Protocol::MySql {
        return Ok(());
    }
    let mut section = if is_attached {
        read_section(None, ".my.cnf", "client")?
    } else {
        Section::new()
    };

    if url.user.is_empty()
        && let Some(user) = section.get("user")
    {
        url.user = utf8_percent_encode(user, NON_ALPHANUMERIC).to_string();
    }
    url.password = url
        .password
        .take()
        .or(section.remove("password"))
        .or_else(|| variable("MYSQL_PWD"));

    for name in ["ssl-mode", "ssl-ca", "ssl-cert", "ssl-key"] {
        let value = section
            .get(name)
            .or_else(|| section.get(&name.replace('-', "_")));
        if let Some(value) = value
            && url.parameters().all(|it| it.0 != name)
        {
            url.query += &format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
        }
    }
    Ok(())
}

fn aws_profile() -> String {
    variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned())
}

/// Returns the keys for S3. Without any, requests are anonymous.
pub(super) fn aws_keys(url: &Url) -> Result<Option<Credentials>, String> {
    let keys = |id, secret, token| Ok(Some(Credentials::new(id, secret, token, None, "tribunal")));
    if let Some(secret) = &url.password {
        return keys(decode(&url.user), secret.clone(), None);
    }

    let mut values = [
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
        "AWS_SESSION_TOKEN",
    ]
    .map(variable);
    if values[..2] == [None, None] {
        let mut section = read_section(
            variable("AWS_SHARED_CREDENTIALS_FILE"),
            ".aws/credentials",
            &aws_profile(),
        )?;
        values = [
            "aws_access_key_id",
            "aws_secret_access_key",
            "aws_session_token",
        ]
        .map(|it| section.remove(it));
    }
    if !url.user.is_empty() {
        values[0] = Some(decode(&url.user));
    }

    match values {
        [Some(id), Some(secret), token] => keys(id, secret, token),
        [None, None, _] => Ok(None),
        _ => Err(format!(
            "the access key or its secret is missing; {}",
            Protocol::S3.password_hint()
        )),
    }
}

pub(super) fn aws_region(url: &Url) -> Result<String, String> {
    let of_url = url
        .parameters()
        .find(|it| it.0 == "region")
        .map(|it| decode(it.1));
    if let Some(region) = of_url
        .or_else(|| variable("AWS_REGION"))
        .or_else(|| variable("AWS_DEFAULT_REGION"))
    {
        return Ok(region);
    }

    let profile = aws_profile();
    let name = if profile == "default" {
        profile
    } else {
        format!("profile {profile}")
    };
    let region = read_section(variable("AWS_CONFIG_FILE"), ".aws/config", &name)?.remove("region");
    Ok(region.unwrap_or_else(|| DEFAULT_REGION.to_owned()))
}

/// Reads a section of the file at `path`, or else of the one in the home folder. A missing file has no entries.
fn read_section(path: Option<String>, in_home: &str, name: &str) -> Result<Section, String> {
    let Some(path) = path
        .map(PathBuf::from)
        .or_else(|| Some(env::home_dir()?.join(in_home)))
    else {
        return Ok(Section::new());
    };
    match fs::read(&path) {
        Ok(bytes) => Ok(parse_section(&String::from_utf8_lossy(&bytes), name)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Section::new()),
        Err(error) => Err(format!("cannot read {}: {error}", path.display())),
    }
}

/// Parses the `name = value` lines of a section. It skips other lines, such as MySQL's options without a value.
fn parse_section(text: &str, name: &str) -> Section {
    let mut section = Section::new();
    let mut is_inside = false;
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if let Some((heading, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
            is_inside = heading.trim().eq_ignore_ascii_case(name);
        } else if is_inside && let Some((key, value)) = line.split_once('=') {
            let value = value.trim();
            let quoted = ['"', '\'']
                .into_iter()
                .find_map(|quote| value.strip_prefix(quote)?.rsplit_once(quote));
            let value = quoted.map_or_else(
                || value.split('#').next().unwrap_or_default().trim(),
                |it| it.0,
            );
            section.insert(key.trim().to_lowercase(), value.replace(r"\\", r"\"));
        }
    }
    section
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_files_may_have_quotes_comments_and_windows_line_ends() {
        let text = "\u{feff}[client]\r\nno-beep\r\nuser = app # test\r\npassword=\"a#b=c\"\r\n#password=old\r\n[mysqld]\r\nuser=x";
        let section = parse_section(text, "client");
        assert_eq!([&section["user"], &section["password"]], ["app", "a#b=c"]);
    }
}
