//! The URL of a database, such as `postgres://app@db1:5432,db2:5432/test?sslmode=require`.
//!
//! Like those of libpq, it may list several hosts, which parsers of web URLs refuse. No error quotes the URL, because a
//! malformed one may have its password anywhere.

use percent_encoding::percent_decode_str;
use regex_lite::Regex;

const SCHEMES: [(&str, Protocol); 6] = [
    ("postgres", Protocol::Postgres),
    ("postgresql", Protocol::Postgres),
    ("mysql", Protocol::MySql),
    ("mariadb", Protocol::MySql),
    ("s3+http", Protocol::S3),
    ("s3+https", Protocol::S3),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Postgres,
    MySql,
    S3,
}

impl Protocol {
    /// Returns whether the built-in client performs a workload. S3 needs no schema, so its client also performs those
    /// that the subject file defines.
    pub(crate) fn performs(self, workload: &str, own_workloads: &[&str]) -> bool {
        self.workloads().contains(&workload) || !self.is_sql() && own_workloads.contains(&workload)
    }

    /// Returns the protocol of a URL, which may still have placeholders.
    pub(crate) fn of(url: &str) -> Result<Self, String> {
        let scheme = url.split_once("://").unwrap_or_default().0;
        let known = SCHEMES.iter().find(|it| it.0 == scheme);
        known.map(|it| it.1).ok_or_else(|| {
            "unsupported URL; expected postgres://USER@HOST:PORT/DATABASE, mysql://USER@HOST:PORT/DATABASE, \
             s3+http://HOST:PORT/BUCKET or s3+https://HOST/BUCKET"
                .to_owned()
        })
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::MySql => "mysql",
            Self::S3 => "s3",
        }
    }

    pub(crate) fn is_sql(self) -> bool {
        self != Self::S3
    }

    /// Returns the workloads that its client performs. The first is the default.
    pub(crate) fn workloads(self) -> &'static [&'static str] {
        if self.is_sql() {
            &[
                "txn-list-append",
                "txn-rw-register",
                "txn-phantoms",
                "long-fork",
                "append",
                "kv",
                "register",
                "set",
                "bank",
                "queue",
            ]
        } else {
            &["kv", "register", "set", "unique-ids"]
        }
    }

    /// Returns the advice for a missing or wrong password.
    pub(crate) fn password_hint(self) -> &'static str {
        match self {
            Self::Postgres => "set PGPASSWORD, or add the password to ~/.pgpass (with mode 600)",
            Self::MySql => "set MYSQL_PWD, or add the password to [client] in ~/.my.cnf",
            Self::S3 => {
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add them to ~/.aws/credentials"
            }
        }
    }

    /// Returns the parameters that a URL may have. The drivers would ignore unknown ones.
    fn parameters(self) -> &'static [&'static str] {
        match self {
            Self::Postgres => &[
                "sslmode",
                "sslrootcert",
                "sslcert",
                "sslkey",
                "host",
                "port",
                "user",
                "options",
                "application_name",
                "dbname",
                "connect_timeout",
                "target_session_attrs",
                "channel_binding",
                "gssencmode",
                "client_encoding",
            ],
            Self::MySql => &[
                "ssl-mode", "ssl-ca", "ssl-cert", "ssl-key", "socket", "charset",
            ],
            Self::S3 => &["region"],
        }
    }
}

/// A parsed URL. Apart from the password, its parts are still percent-encoded.
#[derive(Clone)]
pub(crate) struct Url {
    pub(crate) protocol: Protocol,
    pub(crate) scheme: String,
    pub(crate) user: String,
    pub(crate) password: Option<String>,
    /// At least one `HOST` or `HOST:PORT`. An empty one stands for the driver's default.
    pub(crate) addresses: Vec<String>,
    /// The database or the bucket.
    pub(crate) database: String,
    pub(crate) query: String,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let protocol = Protocol::of(text)?;
        let (text, password) = split_password(text);
        let (scheme, rest) = text.split_once("://").unwrap_or_default();
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (user, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (hosts, database) = rest.split_once('/').unwrap_or((rest, ""));

        let url = Self {
            protocol,
            scheme: scheme.to_owned(),
            user: user.to_owned(),
            password,
            // `{host}:{port},{peers}` ends with a comma if there is one node.
            addresses: hosts
                .trim_end_matches(',')
                .split(',')
                .map(str::to_owned)
                .collect(),
            database: database.trim_end_matches('/').to_owned(),
            query: query.to_owned(),
        };
        url.check().map(|()| url)
    }

    fn check(&self) -> Result<(), String> {
        for address in &self.addresses {
            if split_port(address)
                .1
                .is_some_and(|port| port.parse::<u16>().is_err())
            {
                return Err("the URL has an invalid port; expected HOST or HOST:PORT".to_owned());
            }
            if address.is_empty()
                && (self.addresses.len() > 1 || self.protocol != Protocol::Postgres)
            {
                return Err("the URL has no host".to_owned());
            }
        }

        if self.database.contains(['/', '#'])
            || self.database.is_empty() && self.protocol != Protocol::Postgres
        {
            let what = if self.protocol.is_sql() {
                "database"
            } else {
                "bucket"
            };
            return Err(format!(
                "the path of the URL must be the name of a {what}, as in {}://localhost/test",
                self.scheme
            ));
        }

        if self.protocol == Protocol::S3 && self.database.ends_with("--x-s3") {
            return Err(
                "directory buckets are not supported, because they refuse path-style requests"
                    .to_owned(),
            );
        }

        let known = self.protocol.parameters();
        match self.parameters().find(|it| !known.contains(&it.0)) {
            Some((name, _)) => Err(format!(
                "unsupported URL parameter `{name}`; remove it, or use one of: {}",
                known.join(", ")
            )),
            None => Ok(()),
        }
    }

    /// Returns the decoded value of a parameter. The last one counts.
    #[cfg(feature = "databases")]
    pub(crate) fn parameter(&self, name: &str) -> Option<String> {
        self.parameters()
            .filter(|it| it.0 == name)
            .last()
            .map(|it| decode(it.1))
    }

    #[cfg(feature = "databases")]
    pub(crate) fn set_parameter(&mut self, name: &str, value: &str) {
        let value =
            percent_encoding::utf8_percent_encode(value, percent_encoding::NON_ALPHANUMERIC);
        self.query += &format!("&{name}={value}");
    }

    pub(crate) fn parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.query.split('&').filter(|it| !it.is_empty());
        pairs.map(|it| it.split_once('=').unwrap_or((it, "")))
    }
}

/// Splits `db:5432` or `[::1]:5432` into the host and the port, if it has one.
pub(crate) fn split_port(address: &str) -> (&str, Option<&str>) {
    match address.rsplit_once(':') {
        Some((host, port)) if !address.ends_with(']') => (host, Some(port)),
        _ => (address, None),
    }
}

pub(crate) fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Returns whether a text begins like a URL, with any scheme.
pub fn is_url(text: &str) -> bool {
    let is_scheme = |it: &str| {
        it.chars()
            .all(|it| it.is_ascii_alphanumeric() || "+:".contains(it))
    };
    text.split_once("://")
        .is_some_and(|(scheme, _)| is_scheme(scheme))
}

/// Returns whether a text is a connection string other than a URL: `host=a dbname=b`, `Server=a;Pwd=b` or Go's
/// `user:password@tcp(host)/b`.
pub fn is_connection_string(text: &str) -> bool {
    let keywords = r"(?i)^\s*(?:[a-z_ ]+=[^=]*[\s;])*(?:host|hostaddr|server|dbname|database|service|password|pwd)\s*=|^[^/\s]*:\S*@(?:tcp|unix)\(";
    Regex::new(keywords).expect("it is valid").is_match(text)
}

/// Returns a URL without its password, and the decoded password. People often forget to escape `@`, `/` or `?` in it.
pub fn split_password(url: &str) -> (String, Option<String>) {
    let Some((scheme, rest)) = url.split_once("://") else {
        return (url.to_owned(), None);
    };
    let is_query = |text: &str| {
        let name = text.split('=').next().unwrap_or_default();
        !text.contains('@')
            || name == "password"
            || SCHEMES.iter().any(|it| it.1.parameters().contains(&name))
    };
    let mut splits = rest
        .match_indices('?')
        .map(|(at, _)| (&rest[..at], &rest[at + 1..]));
    let (rest, query) = splits.find(|it| is_query(it.1)).unwrap_or((rest, ""));

    let mut public = format!("{scheme}://{rest}");
    let mut password = None;
    if let Some((login, place)) = rest.rsplit_once('@')
        && let Some((user, secret)) = login.split_once(':')
    {
        public = format!("{scheme}://{user}@{place}");
        password = Some(decode(secret));
    }

    let mut separator = '?';
    for parameter in query.split('&').filter(|it| !it.is_empty()) {
        if let Some(secret) = parameter.strip_prefix("password=") {
            password = Some(decode(secret));
        } else {
            public += &format!("{separator}{parameter}");
            separator = '&';
        }
    }
    (public, password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_found_even_if_they_are_not_escaped() {
        for (url, public, password) in [
            ("mysql://u:a%40b@h:1/d", "mysql://u@h:1/d", Some("a@b")),
            (
                "mysql://u:a@/?x=#:b@h/d?ssl-mode=required",
                "mysql://u@h/d?ssl-mode=required",
                Some("a@/?x=#:b"),
            ),
            (
                "postgres://h:1/d?password=a@b&user=u",
                "postgres://h:1/d?user=u",
                Some("a@b"),
            ),
            (
                "postgres://h:1/d?user=u@x",
                "postgres://h:1/d?user=u@x",
                None,
            ),
            ("redis://:a@h", "redis://@h", Some("a")),
        ] {
            assert_eq!(
                split_password(url),
                (public.to_owned(), password.map(str::to_owned))
            );
        }
    }

    #[test]
    fn a_url_may_list_hosts() {
        let url = Url::parse("postgresql://u@a:1,[::1],[::1]:2,/d").unwrap();
        assert_eq!(url.addresses, ["a:1", "[::1]", "[::1]:2"]);
        assert_eq!((&*url.user, &*url.database), ("u", "d"));
    }

    #[test]
    fn mistakes_are_named() {
        for (url, part) in [
            ("s3://bucket", "s3+https://HOST/BUCKET"),
            ("s3+http://h/bucket/prefix", "the name of a bucket"),
            ("mysql://h", "the name of a database"),
            ("mysql:///d", "no host"),
            ("postgres://h:x/d", "invalid port"),
            ("postgres://h/d?sslmod=require", "parameter `sslmod`"),
        ] {
            assert!(Url::parse(url).err().unwrap().contains(part), "{url}");
        }
    }
}
