//! Checks that no other server has the addresses of a run without a sandbox, before its nodes start.
//!
//! For example, a client has `127.0.0.1:6379` instead of `{host}:{port}`, and the user's own Redis listens there. The
//! audit would write to that, and judge it instead of the nodes.

use std::collections::BTreeSet;
use std::net::ToSocketAddrs;
use std::os::unix::net::UnixStream;

use regex_lite::Regex;
use tribunal_histories::NodeId;

use super::context::RunContext;
use crate::config::database::url::{Protocol, Url, split_port};
use crate::config::topology::ProcessOwner;
use crate::{Time, neighbours};

/// Fails if something answers where a node will listen, or where a client will connect.
pub(super) fn check(run: &RunContext) -> Result<(), String> {
    let (settings, addresses) = (&run.plan.settings, &run.network.addresses);
    if run.plan.time != Time::Real || run.sandbox.is_some() || settings.tables.is_attached() {
        return Ok(());
    }

    let mut places = BTreeSet::new();
    for node in NodeId::all(run.plan.nodes) {
        if !settings.group_of(node).stated_ports.is_empty() {
            let host = addresses.hosts[node.index()];
            places.extend(
                addresses.listen[node.index()]
                    .iter()
                    .map(|port| format!("{host}:{port}")),
            );
        }
    }
    for node in &settings.served {
        let (client, vars) = (
            settings.tables.client.get_ref(),
            run.vars(Some(ProcessOwner::Client(*node))),
        );
        let environment = client.environment.iter();
        let named = environment
            .filter_map(|(name, text)| Some(format!("{name}={}", vars.fill(text.get_ref()).ok()?)));
        let given = Vec::from_iter(vars.given_to_clients(*node).into_iter().chain(named));
        places.extend(in_text(&given.join(" ")));
        places.extend(
            given
                .iter()
                .filter_map(|it| Url::parse(it).ok())
                .flat_map(|it| of_url(&it)),
        );
    }

    // The audit's own proxies listen already.
    let proxies = addresses
        .proxy_ports
        .iter()
        .flatten()
        .zip(addresses.listen.iter().flatten());
    let proxies = Vec::from_iter(
        proxies
            .filter(|(proxy, own)| proxy != own)
            .map(|it| format!(":{}", it.0)),
    );
    places.retain(|place| !proxies.iter().any(|it| place.ends_with(it)));

    match places.iter().find(|it| is_taken(it)) {
        Some(place) => Err(format!(
            "something already answers at {place}, so the programs would change a server that is not part of the audit; \
             stop it, or take the address from {{host}} and {{port}}"
        )),
        None => Ok(()),
    }
}

fn is_taken(place: &str) -> bool {
    if place.starts_with('/') {
        return UnixStream::connect(place).is_ok();
    }
    place
        .to_socket_addrs()
        .is_ok_and(|mut all| all.any(neighbours::answers))
}

/// Finds `HOST:PORT`, `--port PORT` and the paths of sockets in the arguments of a client.
fn in_text(text: &str) -> Vec<String> {
    let pattern = r"(?i)(\[[0-9a-f:]+\]|\d+(?:\.\d+){3}|[a-z][a-z0-9.-]*)?:(\d{2,5})\b|(?:port|\s-p)[ =]*(\d{2,5})\b|(?:^|\s)[^\s-]\S*\s(\d{4,5})(?:\s|$)|(/[\w./-]+\.(?:sock|socket))\b";
    let regex = Regex::new(pattern).expect("it is valid");

    let places = regex.captures_iter(text).filter_map(|found| {
        let group = |index| found.get(index).map(|it| it.as_str());
        let port = group(2).or(group(3)).or(group(4));
        let address = port.map(|port| format!("{}:{port}", group(1).unwrap_or("localhost")));
        address.or(group(5).map(str::to_owned))
    });
    places.collect()
}

/// Returns the places that a database's URL leaves to its defaults.
fn of_url(url: &Url) -> Vec<String> {
    let parameter = |name| url.parameters().find(|it| it.0 == name).map(|it| it.1);
    let usual = match url.protocol {
        Protocol::Postgres => "5432",
        Protocol::MySql => "3306",
        Protocol::S3 if url.scheme.ends_with("https") => "443",
        Protocol::S3 => "80",
    };

    let places = url.addresses.iter().flat_map(|address| {
        let (host, port) = split_port(address);
        let port = parameter("port").or(port).unwrap_or(usual);
        let socket = |folder| format!("{folder}/.s.PGSQL.{port}");
        match parameter("host").unwrap_or(host) {
            "" => vec![
                socket("/var/run/postgresql"),
                socket("/tmp"),
                format!("localhost:{port}"),
            ],
            folder if folder.starts_with('/') => vec![socket(folder)],
            host => vec![format!("{host}:{port}")],
        }
    });
    places.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_found_in_their_usual_forms() {
        for (text, place) in [
            ("client 127.0.0.1:6379", "127.0.0.1:6379"),
            ("client --url=http://db.local:8080/a", "db.local:8080"),
            ("client [::1]:6379", "[::1]:6379"),
            ("client :6379", "localhost:6379"),
            ("client -p 6379", "localhost:6379"),
            ("client --port=6379", "localhost:6379"),
            ("client 6379", "localhost:6379"),
            ("client REDIS_PORT=6379", "localhost:6379"),
            ("client -s /run/redis/redis.sock", "/run/redis/redis.sock"),
        ] {
            assert_eq!(in_text(text), [place], "{text}");
        }
        assert_eq!(in_text("python3 client.py --timeout-ms 5000"), [""; 0]);
    }

    #[test]
    fn a_url_has_default_places() {
        let places = |url| of_url(&Url::parse(url).unwrap());
        assert_eq!(places("mysql://db/test"), ["db:3306"]);
        assert_eq!(
            places("postgres:///a?host=/run&port=1"),
            ["/run/.s.PGSQL.1"]
        );
    }
}
