//! What an installed binary tells without a clone: `tribunal manual` and `--version`.

use std::fs;
use std::path::Path;

use crate::support::invocation::Place;

#[test]
fn pages_and_files_are_printed_unchanged() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for (name, path) in [
        ("subject-file", "docs/reference/subject-file.md"),
        (
            "../reference/flags.md#tribunal-init",
            "docs/reference/flags.md",
        ),
        ("docs/guides/ci.md", "docs/guides/ci.md"),
        ("subject.schema.json", "docs/reference/subject.schema.json"),
        ("seccomp.json", "ci/seccomp.json"),
    ] {
        let printed = Place::new()
            .run(&format!("manual --print '{name}'"))
            .with(0);
        let stored = fs::read_to_string(root.join(path)).unwrap();
        assert!(printed.out == stored, "{name}");
    }
}

#[test]
fn the_manual_lists_its_pages_and_writes_man_pages() {
    let place = Place::new();
    place.run_all(
        "0 manual => reference/subject-file
         64 manual --print subject-fiel => did you mean `subject-file`?
         64 manual man --print installation => cannot be used with
         0 manual docs/guides/consensus.md => # Test your Raft
         64 manual docs/guides/consensos.md => did you mean `consensus`?
         64 manual faults => several pages
         0 manual man => wrote man pages",
    );
    assert!(place.read("man/tribunal.1").contains("tribunal"));
}

#[test]
fn the_commit_follows_the_version() {
    let short = Place::new().run("-V").with(0).out;
    assert_eq!(short, concat!("tribunal ", env!("CARGO_PKG_VERSION"), "\n"));

    let long = Place::new().run("--version").with(0).out;
    let commit = long.strip_prefix(&(short + "commit ")).unwrap().trim_end();
    let is_hash = commit.len() == 12 && commit.chars().all(|it| it.is_ascii_hexdigit());
    assert!(is_hash || commit == "unknown", "{long}");
}
