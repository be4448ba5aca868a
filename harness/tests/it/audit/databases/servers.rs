//! Real database servers for one test.

use std::fs::File;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use rustix::process::Signal;

use crate::support::invocation::{Ended, Place, send_signal};

pub(super) const PASSWORD: &str = "pass@/word";

const POLL: Duration = Duration::from_millis(20);
const POLLS_MAX: usize = 6_000;

/// `admin` needs no password. Other users have `PASSWORD`, and `secure` must use TLS.
const POSTGRES: &str = r#"
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin | sort -V | tail -1)
initdb --no-sync --no-locale -U admin db
printf '%s\n' 'host all admin all trust' 'hostnossl all secure all reject' 'host all all all scram-sha-256' >db/pg_hba.conf
openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test -keyout db/server.key -out db/server.crt \
    -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
exec postgres -D db -h 127.0.0.1 -p $0 -k '' -B 16MB -F -l -c deadlock_timeout=20ms
"#;

const MARIADB: &str = r#"
mkdir db
set -- --no-defaults --datadir=$PWD/db --innodb-buffer-pool-size=16M --innodb-log-file-size=4M --innodb-flush-log-at-trx-commit=0
{ printf '%s;\n' 'CREATE DATABASE mysql' 'USE mysql'; cat $(ls /usr/share/m*/m*_system_tables.sql | head -1); } | /usr/sbin/mariadbd "$@" --bootstrap
exec /usr/sbin/mariadbd "$@" --bind-address=127.0.0.1 --port=$0 --socket=socket --skip-name-resolve --init-file=$PWD/init.sql
"#;

#[expect(clippy::disallowed_methods, reason = "the servers run in real time")]
#[track_caller]
pub(super) fn wait_until(mut holds: impl FnMut() -> bool) {
    for _ in 0..POLLS_MAX {
        if holds() {
            return;
        }
        std::thread::sleep(POLL);
    }
    panic!("the condition never held");
}

pub(super) fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port()
}

/// Returns a command that has none of the credentials of whoever runs the tests.
pub(super) fn command(place: &Place, arguments: &str) -> Command {
    let mut command = place.command(arguments);
    for (name, _) in std::env::vars_os() {
        if ["PG", "MYSQL", "AWS_"]
            .iter()
            .any(|it| name.to_string_lossy().starts_with(it))
        {
            command.env_remove(name);
        }
    }
    command.env("HOME", place.path());
    command
}

pub(super) fn audit(place: &Place, arguments: &str) -> Ended {
    command(place, &format!("audit {arguments}"))
        .output()
        .unwrap()
        .into()
}

/// A server with the database `test`, in which `app` may create tables and `guest` may not.
pub(super) struct Server {
    process: Child,
    scheme: &'static str,
    pub(super) port: u16,
    place: Place,
}

impl Server {
    pub(super) fn postgres() -> Self {
        let server = Self::start(
            "postgres",
            Place::new(),
            POSTGRES,
            "ready to accept connections",
        );
        server.psql_in("postgres", "CREATE DATABASE test");
        for user in ["app", "guest", "secure"] {
            server.psql(&format!("CREATE USER {user} PASSWORD '{PASSWORD}'"));
        }
        server.psql("REVOKE CREATE ON SCHEMA public FROM PUBLIC; GRANT CREATE ON SCHEMA public TO app, secure");
        server
    }

    pub(super) fn mariadb() -> Self {
        let users = format!(
            "CREATE DATABASE test;\nCREATE USER admin;\nGRANT ALL ON *.* TO admin;\n\
             GRANT ALL ON test.* TO app IDENTIFIED BY '{PASSWORD}';\n\
             GRANT SELECT, CREATE ON test.* TO guest IDENTIFIED BY '{PASSWORD}';\n"
        );
        Self::start(
            "mysql",
            Place::with("init.sql", users),
            MARIADB,
            "ready for connections",
        )
    }

    fn start(scheme: &'static str, place: Place, script: &str, ready: &str) -> Self {
        let port = free_port();
        let log = File::create(place.path().join("log")).unwrap();
        // Neither server runs as root.
        let process = Command::new("unshare")
            .args(["--map-user=1000", "sh", "-ec", script, &port.to_string()])
            .current_dir(place.path())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();

        let mut server = Self {
            process,
            scheme,
            port,
            place,
        };
        wait_until(|| {
            let log = server.place.read("log");
            assert!(server.process.try_wait().unwrap().is_none(), "{log}");
            log.contains(ready)
        });
        server
    }

    pub(super) fn url(&self, user: &str) -> String {
        format!("{}://{user}@127.0.0.1:{}/test", self.scheme, self.port)
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.place.path().join("db").join(name)
    }

    pub(super) fn psql(&self, sql: &str) -> String {
        self.psql_in("test", sql)
    }

    fn psql_in(&self, database: &str, sql: &str) -> String {
        let url = self.url("admin").replace("/test", &format!("/{database}"));
        let output = Command::new("psql")
            .args(["-XAt", &url, "-c", sql])
            .output()
            .unwrap();
        Ended::from(output).with(0).out.trim().to_owned()
    }

    /// Returns the names of the tables in `test`.
    pub(super) fn tables(&self) -> Vec<String> {
        if self.scheme == "postgres" {
            let names =
                self.psql("SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1");
            return names.lines().map(str::to_owned).collect();
        }
        let files = self.file("test").read_dir().unwrap().flatten();
        files
            .filter_map(|it| Some(it.file_name().to_str()?.strip_suffix(".frm")?.to_owned()))
            .collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Ok(None) = self.process.try_wait() {
            send_signal(self.process.id(), Signal::QUIT);
        }
        self.process.wait().unwrap();
    }
}
