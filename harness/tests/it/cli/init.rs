//! `tribunal init`. `ci/tests/python.sh` and `ci/tests/scaffolds.sh` run the projects that it writes.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

#[test]
fn every_project_has_a_valid_subject_file() {
    let place = Place::new();
    for language in ["python", "go", "java", "rust", "jobs"] {
        place.run(&format!("init {language} {language}")).with(0);
        // The flag is checked after the file, and before anything is started.
        let audit = format!("audit {language}/subject.toml --faults nonsense");
        place.run(&audit).with(64).says("--faults nonsense");

        let subject = place.read(&format!("{language}/subject.toml"));
        let schema = subject.lines().next().unwrap().strip_prefix("#:schema ");
        let schema = place.read(&format!("{language}/{}", schema.unwrap()));
        assert!(schema.contains("json-schema.org"));

        let workflow = place.read(&format!("{language}/.github/workflows/tribunal.yml"));
        assert_eq!(
            workflow.matches('@').count(),
            workflow.matches("@v").count()
        );
        // GitHub would refuse a folder that has a name with a colon.
        assert!(
            workflow.contains("tar czf tribunal.tar.gz ")
                && workflow.contains("path: tribunal.tar.gz}")
        );
    }
}

#[test]
fn nothing_is_overwritten() {
    let place = Place::with("README.md", "mine");
    place.run("init").with(0).says("BUG=stale-reads pytest");
    assert_eq!(place.read("README.md"), "mine");

    place
        .run("init go")
        .with(64)
        .says("subject.toml already exists");
    assert!(!place.path().join("go.mod").exists());
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn the_queue_loses_an_order_only_with_its_bug() {
    let audit =
        "audit subject.toml --virtual-time --faults kill:all --time-limit 3 --seed 0 --shrink off";
    Place::new().run_all(&format!(
        "0 init jobs => BUG=early-ack pytest
         0 {audit}
         1 {audit} --set bug=early-ack => took order"
    ));
}

#[test]
fn each_protocol_has_an_example() {
    Place::new().run_all(
        "0 init raft raft => raft.py
         0 init paxos paxos => synod.py
         0 init zab zab => zab.py",
    );
}

#[needs(python3)]
#[test]
fn the_maelstrom_example_passes() {
    Place::new().run_all(
        "0 init maelstrom => echo.py
         0 audit maelstrom -w echo --nodes 1 --faults none --seed 0 -- python3 echo.py",
    );
}
