//! Every command that writes or deletes, among the files of others and on a full disk.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tribunal_test_needs::{needs, slow};
use tribunal_test_support::on_two_threads;

use super::{contents, run_limited};
use crate::audit::file::file;
use crate::support::invocation::{Ended, Place};

const SKEW: &str = "\
{:type :invoke :f :txn :value [[:r 1 nil] [:append 2 1]] :process 0}
{:type :invoke :f :txn :value [[:r 2 nil] [:append 1 1]] :process 1}
{:type :ok :f :txn :value [[:r 1 []] [:append 2 1]] :process 0}
{:type :ok :f :txn :value [[:r 2 []] [:append 1 1]] :process 1}
";

const SIMULATE: &str = "simulate --runtime plain --properties none --bugs RD1 --seeds 0..40 -j1";
const EXPLORE: &str = "explore raft --bugs RF1 --terms 2 --timeouts any --grain exchanges --set pre_vote=false --client 'write x 1'";

/// The commands with an output that the user names, each with its usual exit code and such a name.
fn with_outputs() -> Vec<(i32, String, &'static str)> {
    let check = "check skew.edn -m txn-list-append";
    vec![
        (1, format!("{check} --html"), "page.html"),
        (1, format!("{check} --junit"), "junit.xml"),
        (1, format!("{check} --evidence"), "evidence.json"),
        (1, format!("{check} --cycle"), "cycle.svg"),
        (1, format!("{check} --cycle"), "cycle.dot"),
        (0, "convert skew.edn".into(), "history.jsonl"),
        (0, "convert skew.edn".into(), "history.edn"),
        (0, "generate -o".into(), "generated.edn"),
        (
            0,
            "spread --what anti-entropy --nodes 8,16 --trials 200 --plot".into(),
            "plot.svg",
        ),
        (1, format!("{EXPLORE} -o"), "trace.jsonl"),
        (1, "replay S-R5-3-RF4 --html".into(), "steps.html"),
        (0, "shrink S-R5-3-RF4 --search off -o".into(), "small.jsonl"),
    ]
}

/// The other commands that write or delete, in an order in which each finds what it needs.
fn others() -> Vec<String> {
    let campaign = "campaign plan night --shards 1 -- simulate --runtime plain --properties none --bugs RD1 --seeds 0..40";
    let commands = [
        SIMULATE,
        "keep",
        "replay",
        "shrink --search off",
        EXPLORE,
        "explore paxos --actors 1 --ballots 1 --checkpoint saved --max-states 20",
        "simulate --runtime plain --seeds 0..1 --export-events events",
        "audit subject.toml --faults none --time-limit 1 --runs 1 --shrink off --corpus corpus.json",
        campaign,
        "campaign run night",
        "campaign merge night",
        "campaign next night second",
        "init python project",
        "manual man",
        "clean --keep 1",
    ];
    commands.map(str::to_owned).into()
}

/// Returns what another program might have in a file with this name.
fn foreign(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default() {
        "html" => "<!DOCTYPE html><html><footer>mine</footer></html>",
        "xml" => "<?xml version=\"1.0\"?><testsuites name=\"pytest\"/>",
        "svg" => "<svg xmlns=\"http://www.w3.org/2000/svg\"/>",
        "edn" => SKEW,
        "json" | "jsonl" => "{\"answer\":42}\n",
        _ => "mine\n",
    }
}

fn place() -> Place {
    let place = Place::with("skew.edn", SKEW);
    place.write("subject.toml", file("answers-itself", ""));
    place
}

fn add_foreign(place: &Place, names: &str) {
    for name in names.split_whitespace() {
        fs::create_dir_all(place.path().join(name).parent().unwrap()).unwrap();
        place.write(name, foreign(name));
    }
}

#[slow]
#[test]
fn an_output_replaces_only_an_earlier_one() {
    let commands = with_outputs();
    on_two_threads(&Vec::from_iter(&commands), |(code, command, name)| {
        let (place, command) = (place(), format!("{command} {name}"));
        add_foreign(&place, name);
        place
            .run(&command)
            .with(64)
            .says(&format!("cannot write {name}: it exists"));
        assert_eq!(place.read(name), foreign(name));

        fs::remove_file(place.path().join(name)).unwrap();
        for _ in 0..2 {
            let ended = place.run(&command).with(*code);
            assert!(!ended.err.contains("cannot write"), "{}", ended.err);
            assert!(!place.read(name).is_empty());
        }
    });
}

#[test]
fn a_history_has_the_format_that_its_name_promises() {
    let place = place();
    place.run_all(
        "64 generate -o g.csv => read-only format
         64 generate -o g.CSV => read-only format
         64 generate -o g.edn.gz => without compression
         64 convert skew.edn g.csv => read-only format
         0 generate -o g.json --to jsonl",
    );
    assert!(!place.path().join("g.csv").exists());
}

#[test]
fn an_output_never_replaces_an_input() {
    let place = place();
    place.run_all(
        "0 convert skew.edn ours.jsonl
         0 shrink S-R5-3-RF4 --search off -o trace.jsonl",
    );
    symlink("ours.jsonl", place.path().join("link.jsonl")).unwrap();
    place.write("empty.jsonl", "");
    let before = ["ours.jsonl", "trace.jsonl", "empty.jsonl"].map(|it| place.read(it));

    place.run_all(
        "64 convert ours.jsonl ours.jsonl => also uses it
         64 convert ours.jsonl link.jsonl => also uses it
         64 check empty.jsonl -m register --evidence=./empty.jsonl => also uses it
         64 shrink trace.jsonl -o trace.jsonl => also uses it
         64 explore --near trace.jsonl -o trace.jsonl => also uses it",
    );
    run_limited(&place, ":", "convert - ours.jsonl < ours.jsonl").with(64);
    assert_eq!(
        ["ours.jsonl", "trace.jsonl", "empty.jsonl"].map(|it| place.read(it)),
        before
    );
}

#[needs(shell)]
#[test]
fn standard_output_is_an_output_too() {
    let place = place();
    place.write("log", "earlier\n");
    run_limited(
        &place,
        ":",
        "check skew.edn -m txn-list-append --junit /dev/stdout >> log",
    )
    .with(1);

    let log = place.read("log");
    assert!(
        log.starts_with("earlier\n<?xml") && log.contains("✗ INVALID"),
        "{log}"
    );
}

#[needs(shell, namespaces)]
#[test]
fn an_output_may_be_mounted_into_a_container() {
    let read_only = "mount --bind box box && mount -o remount,bind,ro box";
    for folder in [":", read_only] {
        let place = place();
        fs::create_dir(place.path().join("box")).unwrap();
        place.write("box/inner", "");
        place.write("outer", "");

        let check = "check skew.edn -m txn-list-append --junit box/inner";
        let script = format!("{folder} && mount --bind outer box/inner && exec \"$0\" {check}");
        let output = Command::new("unshare")
            .args(["-rm", "sh", "-c", &script, env!("CARGO_BIN_EXE_tribunal")])
            .current_dir(place.path())
            .output();

        let ended = Ended::from(output.unwrap()).with(1);
        assert!(place.read("outer").contains("<failure "), "{ended:?}");
        assert_eq!(contents(&place.path().join("box")).len(), 1);
    }
}

#[needs(root)]
#[test]
fn an_output_keeps_its_owner() {
    let place = place();
    let path = place.path().join("junit.xml");
    place.write("junit.xml", "");
    chown(&path, Some(1000), Some(1001)).unwrap();

    place
        .run("check skew.edn -m txn-list-append --junit junit.xml")
        .with(1);

    let file = path.metadata().unwrap();
    assert_eq!((file.uid(), file.gid()), (1000, 1001));
    assert!(place.read("junit.xml").contains("<failure "));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_core_file_replaces_only_an_earlier_one() {
    let place = place();
    place.run(
        "audit subject.toml --virtual-time --faults none --time-limit 1 --seed 0 --shrink off",
    );
    add_foreign(&place, "n1.core other.core");

    let replay = "replay --at 0.5s --core";
    place
        .run(replay)
        .with(64)
        .says("cannot write n1.core: it exists");
    assert_eq!(place.read("n1.core"), foreign("n1.core"));

    fs::remove_file(place.path().join("n1.core")).unwrap();
    for _ in 0..2 {
        place.run(replay).with(0).says("wrote n1.core");
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn no_command_changes_the_files_of_others() {
    let place = place();
    add_foreign(
        &place,
        "target/tribunal/latest target/tribunal/explore.jsonl target/tribunal/explore.html
         target/tribunal/trial/run.json target/tribunal/2020-01-01T00-00-00-trial/run.json
         target/tribunal/virtual-time-logs/notes.txt target/tribunal/subjects/etcd/etcd.toml
         corpus.json.part tribunal-regressions.txt.part saved/checkpoint.new saved/visited-0
         project/README.md project/.gitignore man/other.1 night/notes.txt
         taken/merged.json taken/subject.toml taken/tribunal.1 taken/corpus.json taken/notes.txt taken/links",
    );
    fs::create_dir(place.path().join("target/tribunal/releases")).unwrap();
    symlink("gone", place.path().join("target/tribunal/releases/latest")).unwrap();
    let before = contents(place.path());

    for command in others() {
        let ended = place.run(&command);
        assert!(matches!(ended.code, Some(0..=2)), "{command}: {ended:?}");
    }
    place.run_all(&format!(
        "64 campaign plan taken --shards 1 -- simulate --seeds 0..1 => merged.json
         64 init python taken => subject.toml
         64 manual taken => tribunal.1
         64 audit subject.toml --corpus taken/corpus.json => is not a corpus
         74 audit etcd => differs from the built-in file
         1 {SIMULATE}
         74 keep --regressions taken/notes.txt => line 1
         0 clean --keep 0"
    ));

    let after = contents(place.path());
    for (path, content) in &before {
        assert!(
            after.get(path) == Some(content),
            "{} has changed",
            path.display()
        );
    }
    assert!(
        !after
            .keys()
            .any(|it| it.ends_with("verdict.json") && it.starts_with(place.path().join("target")))
    );
}

/// Returns whether a file that Tribunal wrote has its end.
fn is_whole(path: &Path, content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    match path.extension().and_then(|it| it.to_str()) {
        Some("part") => false,
        Some("json") => serde_json::from_slice::<Value>(content).is_ok(),
        Some("jsonl") => text.ends_with("}\n"),
        Some("html" | "svg" | "xml") => text.trim_end().ends_with('>') && text.contains("</"),
        Some("edn") => text.is_empty() || text.ends_with("}\n"),
        Some("dot" | "md" | "py" | "sh" | "toml" | "yml" | "yaml" | "1") => text.ends_with('\n'),
        _ => true,
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_full_disk_leaves_no_half_of_a_file() {
    let named = with_outputs()
        .into_iter()
        .map(|(_, command, name)| format!("{command} {name}"));
    let commands = Vec::from_iter(named.chain(others()));

    // The unit is 512 bytes. The first limit lets nothing be written, and the second only the small files.
    on_two_threads(&[0, 5], |blocks| {
        let place = place();
        for command in &commands {
            let ended = run_limited(&place, &format!("ulimit -f {blocks}"), command);
            assert!(
                matches!(ended.code, Some(0..=2 | 64 | 69 | 74)),
                "{command}: {ended:?}"
            );

            for (path, content) in contents(place.path()) {
                assert!(is_whole(&path, &content), "{command}: {}", path.display());
            }
        }
        assert!(!place.path().join("project/subject.toml").exists());
    });
}

#[needs(shell)]
#[test]
fn a_full_disk_leaves_no_earlier_report() {
    let place = place();
    let check = "check skew.edn -m txn-list-append --level read-committed --junit j.xml";
    place.run(check).with(0);

    run_limited(&place, "ulimit -f 0", check).with(74);
    assert_eq!(place.read("j.xml"), "");
}

#[needs(shell)]
#[slow]
#[test]
fn a_failure_is_kept_whole_or_not_at_all() {
    let place = place();
    place.run(SIMULATE).with(1);
    let comments = "# a comment\n".repeat(1_000);
    place.write("tribunal-regressions.txt", &comments);

    run_limited(&place, "ulimit -f 23", "keep").with(74);
    assert_eq!(place.read("tribunal-regressions.txt"), comments);

    // An earlier version may have left the beginning of an entry.
    place.run("keep").with(0);
    let whole = place.read("tribunal-regressions.txt");
    let cut = whole.trim_end().rfind('\n').unwrap();
    place.write("tribunal-regressions.txt", &whole[..=cut]);
    place.run("keep").with(0);
    assert_eq!(place.read("tribunal-regressions.txt"), whole);
}
