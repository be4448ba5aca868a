//! A secret reaches the programs that need it, and no output and no file.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use tribunal_test_needs::{needs, slow};

use super::contents;
use crate::audit::file::file;
use crate::audit::maelstrom::rust;
use crate::support::invocation::{Ended, Place};

/// A part of every secret. The nodes check that they get it, without having it in a file.
const MARK: &str = "open42sesame";
const CHECK: &str =
    r#"for it in "$@"; do case $it in *open$((6 * 7))sesame*) ;; *) exit 9 ;; esac; done"#;

/// The files in which the user has written secrets.
const SOURCES: [&str; 5] = [
    "subject.toml",
    "tribunal.toml",
    "compose.yaml",
    ".env",
    "tls.key",
];

const ONE_RUN: &str = "--faults none --time-limit 1 --shrink off -j1";

/// A place whose commands must not reveal the mark.
struct Watched(Place);

impl Watched {
    fn new() -> Self {
        Self(Place::with("check.sh", CHECK))
    }

    #[track_caller]
    fn run_with(&self, variables: &[(&str, &str)], arguments: &str) -> Ended {
        let mut command = self.0.command(arguments);
        let ended = Ended::from(command.envs(variables.iter().copied()).output().unwrap());
        assert!(!format!("{ended:?}").contains(MARK), "{ended:?}");

        for (path, content) in contents(self.0.path()) {
            let is_source = SOURCES.iter().any(|it| path == self.0.path().join(it));
            let text = String::from_utf8_lossy(&content);
            assert!(
                is_source || !text.contains(MARK),
                "{arguments}: {}",
                path.display()
            );
        }
        ended
    }

    #[track_caller]
    fn run(&self, arguments: &str) -> Ended {
        self.run_with(&[], arguments)
    }
}

/// Returns a broken store whose nodes need these values, which it also puts into a file.
fn subject(parameters: &str, values: &str) -> String {
    let shell =
        format!(r#"command = ["sh", "-c", 'sh {{here}}/check.sh {values} && exec "$@"', "sh", "#);
    let files = format!("[node]\nfiles.'server.conf' = 'upstream {values}'");
    let subject = file("answers-itself", "").replacen("command = [", &shell, 1);
    subject.replace("[node]", &files) + "[parameters]\nkeys = 3\n" + parameters
}

/// Audits, shrinks, keeps and runs a campaign. `audit` is the command without its seeds.
fn investigate(
    watched: &Watched,
    variables: &[(&str, &str)],
    audit: &str,
    secrets: &[(&str, &str)],
) {
    let (own, program) = audit
        .split_once(" -- ")
        .map_or((audit, String::new()), |it| (it.0, format!("-- {}", it.1)));
    let found = format!("{own} --seed 0 -v --junit junit.xml {program}");
    watched.run_with(variables, &found).with(1);

    let later = &[variables, secrets].concat();
    watched.run_with(later, "shrink --budget 0").with(0);
    watched.run_with(later, "replay -v").with(1);
    let kept = watched.run_with(later, "keep").with(0);
    assert!(!kept.err.contains("the entry"), "{}", kept.err);
    watched
        .run_with(
            later,
            "replay tribunal-regressions.txt --message-format json",
        )
        .with(1);

    let plan =
        format!("campaign plan night --shards 1 -- {own} --seeds 0..1 --regressions off {program}");
    watched.run_with(variables, &plan).with(0);
    watched.run_with(later, "campaign run night").with(1);
    watched.run("campaign merge night").with(1);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_flag_a_url_a_variable_and_a_subject_file() {
    let watched = Watched::new();
    let parameters = format!("upstream = ''\napi_key = ''\ndb_password = '{MARK}-file'");
    let values = "{upstream} {api_key} {db_password} $TRIBUNAL_DB_TOKEN";
    watched
        .0
        .write("subject.toml", subject(&parameters, values));

    let (url, key, token) = (
        format!("{MARK}@url"),
        format!("{MARK}-flag"),
        format!("{MARK}-variable"),
    );
    let given = format!("--set upstream=postgres://app:{url}@db/shop --set api_key={key}");
    let variables = [("TRIBUNAL_DB_TOKEN", &*token)];
    let secrets = [("TRIBUNAL_SECRET_UPSTREAM", &*url), ("API_KEY", &*key)];
    investigate(
        &watched,
        &variables,
        &format!("audit subject.toml {ONE_RUN} --set keys=4000 {given}"),
        &secrets,
    );

    let runs = fs::read_dir(watched.0.path().join("target/tribunal")).unwrap();
    let runs = runs.map(|it| it.unwrap().path());
    let first = runs.filter(|it| it.join("nodes/0").is_dir()).min().unwrap();
    let first = first.display();

    let entry = watched.0.read("tribunal-regressions.txt");
    assert!(
        entry.contains("keys=4000") && entry.contains("@db/shop"),
        "{entry}"
    );
    watched
        .run_with(
            &variables,
            &format!("replay tribunal-regressions.txt {given}"),
        )
        .with(1);
    watched
        .run_with(&variables, &format!("replay {first} {given}"))
        .with(1)
        .says("identical: ");
    for command in [
        &format!("replay {first}"),
        "replay tribunal-regressions.txt",
        "campaign run-shard night 0",
    ] {
        watched
            .run_with(&secrets[1..], command)
            .with(64)
            .says("$TRIBUNAL_SECRET_UPSTREAM is missing");
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_profile() {
    let watched = Watched::new();
    watched
        .0
        .write("subject.toml", subject("password = ''", "{password}"));
    watched.0.write(
        "tribunal.toml",
        format!("[profile.default]\nset = 'password={MARK}'"),
    );
    investigate(&watched, &[], &format!("audit subject.toml {ONE_RUN}"), &[]);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_compose_file() {
    let watched = Watched::new();
    let place = &watched.0;
    fs::create_dir(place.path().join("root")).unwrap();
    fs::create_dir(place.path().join("checks")).unwrap();
    let driver = "checks/singleton_driver_check";
    let script = "#!/bin/sh\nsh /check.sh \"$PASSWORD\" \"$URL\" \"$TOKEN\" \"$(cat /run/secrets/key)\" || exit 0\nexit 1\n";
    place.write(driver, script);
    fs::set_permissions(place.path().join(driver), Permissions::from_mode(0o755)).unwrap();

    let compose = format!(
        "x-tribunal: {{template: {{wait_for_setup: false}}}}
secrets: {{key: {{environment: LOGIN}}}}
services:
  app:
    image: ./root
    command: sleep infinity
    secrets: [key]
    environment: {{PASSWORD: {MARK}-file, URL: 'mysql://app:${{DB_PASSWORD}}@db', TOKEN: '${{TOKEN}}'}}
    volumes: [/bin:/bin:ro, /lib:/lib:ro, /lib64:/lib64:ro, /usr:/usr:ro, ./check.sh:/check.sh:ro, ./tls.key:/tls.key,
              ./checks:/opt/antithesis/test/v1/main:ro]"
    );
    place.write("compose.yaml", compose);
    place.write(".env", format!("TOKEN={MARK}-env"));
    place.write("tls.key", format!("{MARK}-tls"));

    let audit = format!("audit compose.yaml {ONE_RUN} --set DB_PASSWORD={MARK} --set LOGIN={MARK}");
    investigate(
        &watched,
        &[],
        &audit,
        &[("DB_PASSWORD", MARK), ("LOGIN", MARK)],
    );
}

#[needs(shell)]
#[slow]
#[test]
fn the_arguments_of_a_maelstrom_program() {
    let watched = Watched::new();
    let program = format!(
        "sh -c 'sh check.sh \"$2\" && exec {}' sh --password {MARK}",
        rust("kv-from-local-memory")
    );
    let audit = format!("audit maelstrom -w lin-kv --shrink off -- {program}");
    investigate(&watched, &[], &audit, &[("TRIBUNAL_SECRET_PASSWORD", MARK)]);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_parameter_that_the_subject_uses_as_a_password() {
    let watched = Watched::new();
    let subject = subject("login = ''", "$PASSWORD")
        .replace("[node]", "[node]\nenvironment.PASSWORD = '{login}'");
    watched.0.write("subject.toml", &subject);

    watched
        .run(&format!("audit subject.toml {ONE_RUN} --set login={MARK}"))
        .with(1);
    watched.run("keep").with(0);
    for run in ["", "tribunal-regressions.txt"] {
        watched
            .run(&format!("replay {run} --set login={MARK}"))
            .with(1);
    }

    watched.0.write(
        "subject.toml",
        subject.replace("sh {here}/check.sh", "true")
            + "\n[setup]\ncommand = ['false', '-a', '{login}']",
    );
    let ended = watched
        .run("audit subject.toml --regressions off --set login=changeme")
        .with(69);
    ended.says("`false -a ***` failed");
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_template_with_a_password_and_a_private_key() {
    let watched = Watched::new();
    let files = "files.'app.conf'.template = 'app.in'\nfiles.key.template = 'tls.key'";
    let subject = subject("login = ''", "$(cat key) $(cut -d= -f2 app.conf)");
    watched.0.write(
        "subject.toml",
        subject.replace("[node]", &format!("[node]\n{files}")),
    );
    watched.0.write("app.in", "password = {login}\n");
    watched.0.write("tls.key", format!("{MARK}-tls"));

    let audit = format!("audit subject.toml {ONE_RUN} --set login={MARK}");
    investigate(&watched, &[], &audit, &[("LOGIN", MARK)]);
    watched.run(&format!("{audit} --regressions off")).with(1);
    watched.run(&format!("replay --set login={MARK}")).with(1);
}

#[needs(shell)]
#[test]
fn a_killed_audit_leaves_no_filled_template() {
    let watched = Watched::new();
    let temporary = watched.0.path().join("temporary");
    fs::create_dir(&temporary).unwrap();
    let kill = "[setup]\ncommand = ['sh', '-c', 'test -s n1/server.conf && kill -9 $PPID']";
    watched.0.write(
        "subject.toml",
        subject("password = ''\n", "{password}") + kill,
    );

    let mut audit = watched.0.command(&format!(
        "audit subject.toml {ONE_RUN} --real-time --set password={MARK}"
    ));
    let ended = Ended::from(audit.env("TMPDIR", &temporary).output().unwrap());
    assert_eq!(ended.code, None, "{ended:?}");

    while fs::read_dir(&temporary).unwrap().next().is_some() {
        std::thread::yield_now();
    }
    watched.run("--version").with(0);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn ordinary_parameters_and_unrelated_variables_change_nothing() {
    let place = Place::with(
        "subject.toml",
        file("answers-itself", "") + "[parameters]\nkey_range = 1\ntoken_lifetime = 1",
    );
    let parameters = "--set key_range=2000 --set token_lifetime=30s";

    let mut audit = place.command(&format!("audit subject.toml {ONE_RUN} {parameters}"));
    let ended = Ended::from(audit.env("DEPLOY_TOKEN", "subject.toml").output().unwrap());
    ended.with(1).says(&format!(
        "audit subject.toml --faults none --time-limit 1 {parameters}"
    ));
    place.run("replay").with(1);
}

#[test]
fn errors_quote_no_secret() {
    let watched = Watched::new();
    watched.0.write(
        "subject.toml",
        format!("[node]\nenvironment.TOKEN = '{MARK}\n"),
    );
    for command in [
        "audit subject.toml".to_owned(),
        format!("audit subject.toml password={MARK}"),
        format!("audit subject.toml --sett=url=redis://:{MARK}@db --message-format json"),
        format!("audit subject.toml --nodes postgres://app:{MARK}@db"),
        format!("postgres://app:{MARK}@db"),
    ] {
        watched.run(&command).with(64);
    }

    watched.0.write(
        "tribunal.toml",
        format!("[profile.default]\nset = 'secret={MARK}"),
    );
    watched.run("simulate").with(64);
}
