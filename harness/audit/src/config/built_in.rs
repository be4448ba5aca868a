//! The built-in servers. Each has a folder with subject files, a client and scripts.
//!
//! `tribunal audit etcd` unpacks the folder next to the runs, and then treats it like any other subject file.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use include_dir::{Dir, include_dir};

/// All files of the subjects, and some others that are not unpacked.
static FILES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/subjects");

/// Each server, with what its subjects test.
pub const SERVERS: &[(&str, &str)] = &[
    (
        "ceph",
        "Reads and writes keys on three monitors, and checks Paxos safety on their stores.",
    ),
    (
        "dqlite",
        "Appends to lists on three nodes, and checks Raft log matching on their files.",
    ),
    (
        "etcd",
        "Checks that keys on three members are linearizable, and Raft's properties on their logs.",
    ),
    (
        "mariadb",
        "Checks the isolation of transactions on one server, or the durability of a Galera cluster.",
    ),
    (
        "nats",
        "Checks that a JetStream stream with three replicas loses and reorders no messages.",
    ),
    (
        "openbao",
        "Reads and writes secrets on three nodes with integrated storage, and compares their databases.",
    ),
    (
        "ovsdb",
        "Reads and writes keys on three servers, and checks Raft's properties on their database files.",
    ),
    (
        "postgres",
        "Checks the isolation of transactions on one server, or failovers under Patroni.",
    ),
    (
        "pysyncobj",
        "Runs a small store on the library, and checks linearizability and Raft's properties.",
    ),
    (
        "redis",
        "Checks that a set keeps its elements through restarts or, in the variants, through failovers.",
    ),
    (
        "sqlite",
        "Adds to a set from several processes that share one database in WAL mode.",
    ),
    (
        "zookeeper",
        "Checks that keys on three servers are linearizable, and ZAB's properties on their logs.",
    ),
];

/// For each subject, a line with its name, its file, and the parameter in which it differs from others with the same
/// file. The server's name without a suffix stands for the strongest promise.
const SUBJECTS: &str = "\
ceph                      ceph/ceph.toml
dqlite                    dqlite/dqlite.toml
etcd                      etcd/etcd.toml
etcd/serializable         etcd/etcd.toml            reads=serializable
etcd/lock                 etcd/lock.toml
etcd/fenced-lock          etcd/lock.toml            writes=fenced
etcd/membership           etcd/membership.toml
etcd/watch                etcd/watch.toml
mariadb                   mariadb/mariadb.toml      isolation=SERIALIZABLE
mariadb/galera            mariadb/galera.toml
mariadb/read-committed    mariadb/mariadb.toml      isolation=READ COMMITTED
mariadb/repeatable-read   mariadb/mariadb.toml
mariadb/serializable      mariadb/mariadb.toml      isolation=SERIALIZABLE
nats                      nats/nats.toml
nats/kv                   nats/kv.toml
openbao                   openbao/openbao.toml
ovsdb                     ovsdb/ovsdb.toml
ovsdb/local               ovsdb/ovsdb.toml          reads=local
ovsdb/membership          ovsdb/membership.toml
postgres                  postgres/postgres.toml
postgres/asynchronous     postgres/patroni.toml     synchronous=false
postgres/maintenance      postgres/maintenance.toml
postgres/patroni          postgres/patroni.toml
postgres/read-committed   postgres/postgres.toml    isolation=READ COMMITTED
postgres/repeatable-read  postgres/postgres.toml    isolation=REPEATABLE READ
postgres/serializable     postgres/postgres.toml
pysyncobj                 pysyncobj/pysyncobj.toml
pysyncobj/snapshots       pysyncobj/pysyncobj.toml  compact=10
redis                     redis/one-primary.toml
redis/cluster             redis/cluster.toml
redis/failover            redis/failover.toml
redis/in-memory           redis/in-memory.toml
redis/one-primary         redis/one-primary.toml
sqlite                    sqlite/sqlite.toml
zookeeper                 zookeeper/zookeeper.toml
zookeeper/local           zookeeper/zookeeper.toml  reads=local
zookeeper/membership      zookeeper/membership.toml
zookeeper/synced          zookeeper/zookeeper.toml  reads=synced";

/// Returns the default faults of a server that keeps its promise only under these. A crash of MariaDB may undo a commit that
/// another client has read, by design.
pub fn default_faults(name: &str) -> Option<&'static str> {
    (name == "mariadb").then_some("packet,pause")
}

/// For each server or subject: a program or file that it needs, and the Debian packages that provide it, if any.
const REQUIREMENTS: [(&str, &str, &str); 16] = [
    ("ceph", "ceph-mon", CEPH),
    ("ceph", "monmaptool", CEPH),
    ("dqlite", "python3", "python3 libdqlite0"),
    ("etcd", "etcd", "etcd-server"),
    ("mariadb", "mariadbd", "mariadb-server-core"),
    ("mariadb/galera", "wsrep_sst_rsync", "mariadb-server"),
    ("nats", "nats-server", "nats-server"),
    ("openbao", "bao", ""),
    ("ovsdb", "ovsdb-server", "openvswitch-common"),
    ("postgres", "pg_isready", "postgresql"),
    ("postgres/asynchronous", "patroni", PATRONI),
    ("postgres/patroni", "patroni", PATRONI),
    ("pysyncobj", "python3", "python3"),
    ("redis", "redis-server", "redis-server"),
    ("sqlite", "python3", "python3"),
    (
        "zookeeper",
        "/usr/share/java/zookeeper.jar",
        "zookeeper default-jre-headless python3-kazoo",
    ),
];

const CEPH: &str = "ceph-base ceph-mon python3-rados";
const PATRONI: &str = "patroni python3-etcd etcd-server";

/// The name and value of a parameter of a subject file.
pub type Parameter = (&'static str, &'static str);

/// Returns all subjects with their names, files and parameters.
fn subjects() -> impl Iterator<Item = (&'static str, &'static str, Option<Parameter>)> {
    SUBJECTS.lines().filter_map(|line| {
        let (name, rest) = line.split_once(' ')?;
        let (file, parameter) = rest.trim().split_once(' ').unwrap_or((rest.trim(), ""));
        Some((name, file, parameter.trim().split_once('=')))
    })
}

/// Returns the names of all subjects: `etcd`, `etcd/serializable`, `redis/failover`.
pub fn names() -> Vec<&'static str> {
    subjects().map(|(name, ..)| name).collect()
}

/// Returns whether this is the name of a subject, or begins with the name of a server: `redis/failover`,
/// `redis/anything`.
pub fn is_named(name: &str) -> bool {
    let server = name.split('/').next();
    SERVERS.iter().any(|(other, _)| Some(*other) == server)
}

/// Returns the text of a file, such as `postgres/node.sh`.
pub(crate) fn file_text(path: &str) -> Option<&'static str> {
    FILES.get_file(path)?.contents_utf8()
}

/// Returns the text of a subject's own file.
pub(crate) fn subject_text(name: &str) -> Option<&'static str> {
    file_text(subjects().find(|it| it.0 == name)?.1)
}

/// The systems that have patterns for their logs, but no subject.
pub(crate) const PATTERNS_ONLY: [&str; 3] = ["hashicorp-raft", "kraft", "tikv"];

/// Returns the text of the file with the patterns for a subject's logs: its `patterns.toml`, or else its own file.
pub fn patterns(name: &str) -> Option<&'static str> {
    if PATTERNS_ONLY.contains(&name) || name == "hashicorp/raft" {
        return FILES
            .get_file(format!("patterns/{}.toml", name.replace('/', "-")))?
            .contents_utf8();
    }

    let (_, file, _) = subjects().find(|(subject, ..)| *subject == name)?;
    let separate = FILES.get_file(Path::new(file).with_file_name("patterns.toml"));
    let text = separate.or(FILES.get_file(file))?.contents_utf8();
    text.filter(|text| text.contains("[[events.pattern]]"))
}

/// Checks that the server of a subject is installed. `path` is the value of `PATH`. The error says how to install it.
pub fn check_installed(name: &str, path: &OsStr) -> Result<(), String> {
    let server = name.split('/').next();
    for (subject, program, packages) in REQUIREMENTS {
        // Debian installs some servers in /usr/sbin, which is not on a user's PATH.
        let mut folders = std::env::split_paths(path).chain(["/usr/sbin".into()]);
        let is_needed = subject == name || Some(subject) == server;
        if is_needed && !folders.any(|folder| folder.join(program).exists()) {
            let problem = if Path::new(program).is_absolute() {
                "does not exist"
            } else {
                "is not on PATH"
            };
            let hint = if packages.is_empty() {
                String::new()
            } else {
                format!(" (Debian: `apt install {packages}`)")
            };
            return Err(format!("`{program}` {problem}; install it{hint}"));
        }
    }
    Ok(())
}

/// The subfolder with an empty file for each content that was unpacked, named by its checksum.
const UNPACKED: &str = ".unpacked";

/// Writes a file, unless that would replace one that the user has written or edited.
fn unpack_file(place: &Path, content: &[u8], unpacked: &Path) -> io::Result<()> {
    let record = |content: &[u8]| unpacked.join(format!("{:08x}", crc32fast::hash(content)));
    let old = fs::read(place).ok();
    if old
        .as_ref()
        .is_some_and(|old| old != content && !record(old).exists())
    {
        return Err(io::Error::other(format!(
            "{} differs from the built-in file; audit it by that path, or remove it",
            place.display()
        )));
    }

    fs::create_dir_all(unpacked)?;
    tribunal_histories::file::write(record(content), "")?;
    if old.as_deref() != Some(content) {
        fs::create_dir_all(place.parent().unwrap_or(unpacked))?;
        tribunal_histories::file::write(place, content)?;
    }
    Ok(())
}

/// Writes the files of a subject. Returns the path of the subject's own file, and its parameter. Returns `None` if
/// there is no subject with this name.
pub fn unpack(name: &str, under: &Path) -> io::Result<Option<(PathBuf, Option<Parameter>)>> {
    let Some((_, file, parameter)) = subjects().find(|(subject, ..)| *subject == name) else {
        return Ok(None);
    };
    let (folder, _) = file.split_once('/').unwrap_or_default();
    let folder = FILES.get_dir(folder).into_iter().flat_map(Dir::files);

    for file in FILES.files().chain(folder) {
        let path = file.path().to_string_lossy();
        if path.ends_with(".md") {
            continue;
        }
        let place = under.join(&*path);
        unpack_file(&place, file.contents(), &under.join(UNPACKED))?;
        // All other files are programs. The embedded archive does not store that they may be run.
        if !path.ends_with(".toml") && !path.ends_with(".sql") {
            fs::set_permissions(&place, Permissions::from_mode(0o755))?;
        }
    }
    Ok(Some((under.join(file), parameter)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::settings::Settings;

    #[test]
    fn a_missing_server_comes_with_an_install_hint() {
        let folder = tempfile::tempdir().unwrap();
        let check = || check_installed("redis/failover", folder.path().as_os_str());
        assert_eq!(
            check().unwrap_err(),
            "`redis-server` is not on PATH; install it (Debian: `apt install redis-server`)"
        );

        fs::write(folder.path().join("redis-server"), "").unwrap();
        check().unwrap();
    }

    #[test]
    fn only_an_unpacked_file_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (place, unpacked) = (folder.path().join("a"), folder.path().join(UNPACKED));
        unpack_file(&place, b"old", &unpacked).unwrap();
        unpack_file(&place, b"new", &unpacked).unwrap();
        assert_eq!(fs::read(&place).unwrap(), b"new");

        fs::write(&place, "edited").unwrap();
        unpack_file(&place, b"new", &unpacked).unwrap_err();
        assert_eq!(fs::read(&place).unwrap(), b"edited");
    }

    #[test]
    fn every_subject_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        for name in names() {
            let (path, parameter) = unpack(name, folder.path()).unwrap().unwrap();
            let mut settings = Settings::read(&path, &[], &crate::Sources::default()).unwrap();
            if let Some((name, value)) = parameter {
                settings.set(name, value).unwrap();
            }
            settings.check().unwrap();
            assert!(is_named(name), "{name}");
        }
        assert!(!is_named("client") && !is_named("file"));
        assert_eq!(unpack("client", folder.path()).unwrap(), None);
    }
}
