//! `tribunal init`. `ci/tests/python.sh` and `ci/tests/scaffolds.sh` run the projects that it writes.

use crate::invocation::Place;

#[test]
fn every_project_has_a_valid_subject_file() {
    let place = Place::new();
    for language in ["python", "go", "java", "rust"] {
        place.run(&format!("init {language} {language}")).with(0);
        // The flag is checked after the file, and before anything is started.
        let audit = format!("audit {language}/subject.toml --faults nonsense");
        place.run(&audit).with(64).says("--faults nonsense");

        let workflow = place.read(&format!("{language}/.github/workflows/tribunal.yml"));
        assert_eq!(
            workflow.matches('@').count(),
            workflow.matches("@v").count()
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
