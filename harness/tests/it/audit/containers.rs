//! A service sees the files, names and rights that its Compose file describes.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

/// The image is an empty folder, so the programs come from this machine.
const TOOLS: &str = "/bin:/bin:ro, /lib:/lib:ro, /lib64:/lib64:ro, /usr:/usr:ro";

/// Audits a file in which `*idle` is a service, and `CHECKS` are the volumes of the one that must pass `script`.
#[track_caller]
fn passes(place: &Place, file: &str, script: &str) -> Ended {
    for folder in ["root", "checks"] {
        fs::create_dir_all(place.path().join(folder)).unwrap();
    }
    let driver = "checks/singleton_driver_check";
    place.write(driver, format!("#!/bin/bash -ex\n{script}\n"));
    fs::set_permissions(place.path().join(driver), Permissions::from_mode(0o755)).unwrap();

    let start = "x-idle: &idle {image: ./root, command: sleep infinity, volumes: [TOOLS]}\n\
                 x-tribunal: {template: {wait_for_setup: false}}";
    let text = format!("{start}{file}")
        .replace("CHECKS", "TOOLS, ./checks:/opt/antithesis/test/v1/main:ro");
    place.write("compose.yaml", text.replace("TOOLS", TOOLS));
    place
        .run("audit compose.yaml --faults none --time-limit 1 --seed 0 --shrink off")
        .with(0)
}

#[needs(shell, ptrace)]
#[test]
fn mounts_share_files_exactly_if_their_sources_do() {
    let place = Place::new();
    for folder in ["conf/a", "conf-a", "other/a", "work/old/deep"] {
        fs::create_dir_all(place.path().join(folder)).unwrap();
        place.write(&format!("{folder}/name"), folder);
    }
    let file = "
services:
  app:
    <<: *idle
    volumes: [CHECKS, ./conf/a:/1:ro, ./conf-a:/2:ro, ./other/a:/3:ro, /x/y, /x-y, ./logs:/logs:ro, ./work:/work]
  writer:
    <<: *idle
    command: bash -c 'touch /log/1 /part/2; sleep infinity'
    volumes: [TOOLS, ./logs/writer:/log, ./conf/../work/part:/part]";
    // `mv` would copy a folder that it cannot rename, and so break the link.
    let script = "[ $(cat /{1,2,3}/name) = conf/aconf-aother/a ]
        touch /x/y/file; [ ! -e /x-y/file ]
        ls /logs/writer/1 /work/part/2
        cd /work; ln old/deep/name link; mv old new
        [ link -ef new/deep/name ]; [ ! -e old ]";
    passes(&place, file, script);
    assert!(place.path().join("work/old/deep/name").exists());
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn each_name_leads_to_the_service_that_the_file_means() {
    let file = "
services:
  control: {<<: *idle, links: ['n1:db'], networks: {default: , back: {aliases: [n1]}}}
  n1: {<<: *idle, networks: {back: {ipv4_address: 10.9.0.9}, default: {ipv4_address: 10.0.0.2}}}
  app: {<<: *idle, links: ['control:db'], volumes: [CHECKS]}
networks:
  default: {ipam: {config: [{subnet: 10.0.0.0/24}]}}
  back:";
    let script = r#"for source in files dns; do
          is() { [ "$(getent -s $source ahostsv4 $1 | cut -d' ' -f1 | sort -u)" = "$2" ]; }
          is n1 10.0.0.2; is db 10.0.0.3; is n2 ''
          getent -s $source hosts 10.0.0.4 | grep app
        done
        (: > /dev/tcp/n1/80) 2>&1 | grep refused"#;
    passes(&Place::new(), file, script);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn the_run_begins_after_a_service_that_sets_it_up() {
    let file = "
services:
  app: {<<: *idle, volumes: [CHECKS, ./state:/state]}
  create:
    <<: *idle
    command: bash -c 'sleep 20; mkdir /state/done'
    volumes: [TOOLS, ./state:/state]";
    let place = Place::new();
    passes(&place, file, "[ -e /state/done ]").says("create completed");
    passes(&place, &file.replace("20", "90"), "[ ! -e /state/done ]").says("waited 60 s");
    passes(
        &place,
        &format!("{file}\n    x-tribunal: {{job: false}}"),
        "[ ! -e /state/done ]",
    );
}

#[needs(shell, ptrace)]
#[test]
fn root_has_its_rights_until_it_becomes_another_user() {
    let file = "
services:
  app:
    <<: *idle
    volumes: [CHECKS]
    group_add: [44]
    cap_add: [IPC_LOCK, NET_ADMIN]
    ulimits: {nofile: {soft: 300, hard: 500000}, memlock: -1}";
    let script = r#"[ "$(id -G) $(ulimit -Sn) $(ulimit -Hn) $(ulimit -l)" = "0 44 300 500000 unlimited" ]
        if (exec 400< /etc/hosts); then exit 1; fi
        ulimit -n 600000; exec 400< /etc/hosts
        touch /key; chmod 0 /key; [ -w /key ]; echo new > /key
        chroot --userspec 7:7 --groups 8 / bash -c '[ "$(id -G)" = "7 8" ] && ! cat /key && ! ulimit -n 700000'"#;
    passes(&Place::new(), file, script).says("ran without cap_add.NET_ADMIN");
}

#[needs(shell, ptrace)]
#[test]
fn configs_and_secrets_are_files() {
    let file = "
services:
  app: {<<: *idle, volumes: [CHECKS], secrets: [key], configs: [{source: main, target: /etc/app}]}
secrets: {key: {file: key.txt}}
configs: {main: {content: two}}";
    passes(
        &Place::with("key.txt", "one"),
        file,
        "[ $(cat /run/secrets/key /etc/app) = onetwo ]",
    );
}
