//! Applies the settings of libpq that the driver lacks, or refuses them. See "Parameter Key Words", "Environment
//! Variables" and "SSL Support" in PostgreSQL's manual.

use sqlx::postgres::PgConnectOptions;

use super::option_file::{in_home, variable};
use crate::config::database::url::{Url, decode};

/// The value of `sslrootcert` for the system's CAs.
pub(super) const SYSTEM_ROOTS: &str = "system";

/// Parameters, each with its variable and the values that the client can honour.
const RESTRICTED: [(&str, &str, &[&str]); 15] = [
    (
        "sslmode",
        "PGSSLMODE",
        &[
            "disable",
            "allow",
            "prefer",
            "require",
            "verify-ca",
            "verify-full",
        ],
    ),
    (
        "channel_binding",
        "PGCHANNELBINDING",
        &["disable", "prefer"],
    ),
    ("gssencmode", "PGGSSENCMODE", &["disable", "prefer"]),
    (
        "target_session_attrs",
        "PGTARGETSESSIONATTRS",
        &["any", "read-write", "primary"],
    ),
    ("client_encoding", "", &["utf8", "utf-8", "auto"]),
    ("sslcertmode", "PGSSLCERTMODE", &["allow"]),
    ("sslnegotiation", "PGSSLNEGOTIATION", &["postgres"]),
    (
        "ssl_min_protocol_version",
        "PGSSLMINPROTOCOLVERSION",
        &["tlsv1", "tlsv1.1", "tlsv1.2"],
    ),
    (
        "ssl_max_protocol_version",
        "PGSSLMAXPROTOCOLVERSION",
        &["tlsv1.3"],
    ),
    ("requiressl", "PGREQUIRESSL", &["0"]),
    ("require_auth", "PGREQUIREAUTH", &[]),
    ("requirepeer", "PGREQUIREPEER", &[]),
    ("sslcrl", "PGSSLCRL", &[]),
    ("sslcrldir", "PGSSLCRLDIR", &[]),
    ("service", "PGSERVICE", &[]),
];

fn name_database(url: &mut Url, default: Option<String>) {
    // The server would take the user's name too, but the driver would look for no database in ~/.pgpass.
    if url.database.is_empty() && url.parameter("dbname").is_none() {
        let user = url
            .parameter("user")
            .or(Some(decode(&url.user)).filter(|it| !it.is_empty()));
        let user = || {
            user.unwrap_or_else(|| {
                PgConnectOptions::new_without_pgpass()
                    .get_username()
                    .to_owned()
            })
        };
        url.set_parameter("dbname", &default.unwrap_or_else(user));
    }
}

/// The user's files and variables are not meant for servers that an audit starts, so they apply only if `is_attached`.
pub(super) fn complete(url: &mut Url, is_attached: bool) -> Result<(), String> {
    let variable = |name: &str| variable(name).filter(|_| is_attached || name == "PGSSLMODE");
    let file = |name: &str| {
        Some(in_home(".postgresql")?.join(name))
            .filter(|it| is_attached && it.exists())
            .map(|it| it.display().to_string())
    };

    name_database(url, variable("PGDATABASE"));

    for (parameter, name, allowed) in RESTRICTED {
        let given = url
            .parameter(parameter)
            .map(|it| (parameter, it))
            .or_else(|| Some((name, variable(name)?)));
        if let Some((name, value)) = given.filter(|it| !allowed.contains(&&*it.1.to_lowercase())) {
            let choices = if allowed.is_empty() {
                "and put the settings into the URL".to_owned()
            } else {
                format!("or use one of: {}", allowed.join(", "))
            };
            return Err(format!(
                "{name}={value} is not supported; remove it, {choices}"
            ));
        }
    }

    if let Some(seconds) = url
        .parameter("connect_timeout")
        .or(variable("PGCONNECT_TIMEOUT"))
    {
        seconds
            .parse::<i32>()
            .map_err(|_| format!("connect_timeout={seconds} is not a number of seconds"))?;
        url.set_parameter("connect_timeout", &seconds);
    }
    for (parameter, name, default) in [
        ("sslcert", "PGSSLCERT", "postgresql.crt"),
        ("sslkey", "PGSSLKEY", "postgresql.key"),
    ] {
        if let (None, Some(path)) = (
            url.parameter(parameter).or(variable(name)),
            file("postgresql.crt").and(file(default)),
        ) {
            url.set_parameter(parameter, &path);
        }
    }

    let mode = url
        .parameter("sslmode")
        .or(variable("PGSSLMODE"))
        .map(|it| it.to_lowercase());
    let root = url
        .parameter("sslrootcert")
        .or(variable("PGSSLROOTCERT"))
        .or(file("root.crt"));
    match (root.as_deref(), mode.as_deref()) {
        (Some(SYSTEM_ROOTS), None | Some("verify-full")) => {
            url.set_parameter("sslrootcert", SYSTEM_ROOTS);
            url.set_parameter("sslmode", "verify-full");
        }
        (Some(SYSTEM_ROOTS), Some(mode)) => {
            return Err(format!(
                "sslrootcert=system needs sslmode=verify-full, not {mode}"
            ));
        }
        (Some(root), Some("require" | "verify-ca" | "verify-full")) => {
            if let Some(list) = file("root.crl") {
                return Err(format!("revocation lists are not supported; remove {list}"));
            }
            url.set_parameter("sslrootcert", root);
        }
        _ => {}
    }
    Ok(())
}
