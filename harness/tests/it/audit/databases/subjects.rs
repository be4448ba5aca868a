//! Subject files whose client has a `url`.

use std::path::Path;

use tribunal_test_needs::needs;

use super::servers::{audit, command, free_port};
use crate::support::invocation::{Ended, PATH, Place};

#[test]
fn mistakes_are_refused_before_anything_connects() {
    let url = format!("postgres://127.0.0.1:{}/test", free_port());
    for (more, flags, message) in [
        ("", "--faults kill", "`--faults` does not apply"),
        ("", "--virtual-time", "`--virtual-time` does not apply"),
        ("", "-w lock", "has no workload `lock`"),
        ("", "--replica x", "set client.replica"),
        ("nodes = 3", "", "`nodes` needs [node]"),
        (
            "client.isolation = 'snapshot'",
            "",
            "line 2: `snapshot` is not an isolation level",
        ),
        (
            "client.replica = 'postgres://a:secret@b'",
            "",
            "remove the password",
        ),
        ("client.replica = 'mysql://b/c'", "", "the same protocol"),
        ("sql.raed = 'x'", "", "`read`"),
        ("sql.drop = 'DROP TABLE users'", "", "must use {table}"),
        (
            "sql.read = '{table} {old}'",
            "",
            "unknown placeholder {old}",
        ),
        ("sql.begin = ''", "", "needs transactions"),
        (
            "client.replica = 'postgres://b'",
            "-w queue",
            "no reads for a replica",
        ),
        ("client.password = 'secret'", "", "password = '***'"),
        ("sql.commit = ''", "", "empty statement"),
        (
            "sql.begin = 'BEGIN'",
            "--isolation serializable",
            "uses {isolation}",
        ),
    ] {
        let place = Place::with("a.toml", format!("client.url = '{url}'\n{more}"));
        audit(&place, &format!("a.toml {flags}"))
            .with(64)
            .says(message);
    }

    let ended = audit(&Place::new(), "redis://a:secret@b")
        .with(64)
        .says("unsupported URL");
    assert!(!ended.err.contains("secret"));
}

#[needs(postgres, ptrace)]
#[test]
#[ignore = "starts PostgreSQL three times in virtual time; ci/nightly.sh runs it"]
fn a_standby_that_is_cut_off_from_the_leader_serves_stale_reads() {
    let example = include_str!("../../../../examples/no-client/postgres.toml");
    let schedule = "[[schedule]]\nfault = 'partition'\nof = 'leader'\nat = '200ms'\nfor = '1s'";
    let place = Place::with(
        "a.toml",
        example.replace("[client]", "[client]\ncut = false") + schedule,
    );

    let versions = Path::new("/usr/lib/postgresql")
        .read_dir()
        .into_iter()
        .flatten()
        .flatten();
    let folders = std::env::split_paths(&*PATH).chain(versions.map(|it| it.path().join("bin")));
    let path = std::env::join_paths(folders).unwrap();
    let run = |arguments| {
        Ended::from(
            command(&place, arguments)
                .env("PATH", &path)
                .output()
                .unwrap(),
        )
    };

    run(
        "audit a.toml --level strong-snapshot-isolation --time-limit 2 --shrink off --virtual-time",
    )
    .with(1)
    .says("REPEATABLE READ; -- at 127.0.0.1:");
    assert!(place.file("nodes/0/faults.json").contains("artition"));
    run("replay")
        .with(1)
        .says("identical")
        .says("/* T1 */ COMMIT;");
}
