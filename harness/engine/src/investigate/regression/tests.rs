//! Tests of regression files, symptoms and accepted failures.

use tribunal_checkers::{Answer, CheckRequest, Verdict, check_history};
use tribunal_histories::{EventRecord, History, Kind, Process, Value};

use super::*;
use crate::judge::evidence::Evidence;
use crate::judge::{RunResult, history_of};
use crate::plan::nemesis::NodeNames;
use crate::plan::script::Layout;
use crate::plan::workload::Entry;
use crate::run::coverage::Demands;
use crate::subject::{Description, Observed, Repeat, Subject};

const ENTRY: &str = r#"# format version 2
4 store.toml
  failure 3fa2c1
  violates linearizability
  symptom lost write
  needs power-failure
  at 0.104000 call [2,"write","x # y",5]
  at 0.200000 fault {"Pause":{"nodes":[1]}}
  at 0.350001 fault {"Kill":{"nodes":[0],"loss":"All"}}  # a comment
  at 0.500000 heal
  at 1.500000 final [0,"read","x # y",null]
"#;

fn entry(text: &str) -> Regression {
    file::parse(text).unwrap().pop().unwrap().0
}

#[test]
fn an_entry_survives_writing_and_editors() {
    let text = file::render(&entry(ENTRY), &History::default(), NodeNames::FromOne);
    assert_eq!(entry(&text), entry(ENTRY));
    assert_eq!(entry(&text.replace('\n', " \r\n")), entry(ENTRY));
    assert_eq!(entry(&ENTRY.replace('\n', "\r")), entry(ENTRY));
    assert_eq!(entry(ENTRY).script.unwrap().faults[1].0, 350_001);
}

#[test]
fn a_file_may_have_a_byte_order_mark() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(file::NAME);
    std::fs::write(&path, format!("\u{feff}{ENTRY}")).unwrap();

    assert_eq!(file::read(&path).unwrap(), [entry(ENTRY)]);
    assert!(file::add(&path, ENTRY, Some("known")).unwrap());
    assert_eq!(file::read(&path).unwrap().len(), 1);
}

#[test]
fn comments_name_nodes_as_the_subject_does() {
    let text = |names| file::render(&entry(ENTRY), &History::default(), names);
    assert!(text(NodeNames::FromOne).contains("# pause n2\n"));
    assert!(text(NodeNames::FromZero).contains("# pause n1\n"));
}

#[test]
fn only_new_entries_with_a_partition_or_a_power_failure_have_tcp_timers() {
    let stored_again = |text: &str| {
        let mut entry = entry(text);
        let had_timers =
            std::mem::replace(&mut entry.script.as_mut().unwrap().has_tcp_timers, true);
        assert!(!had_timers);
        file::render(&entry, &History::default(), NodeNames::FromOne)
    };

    let text = stored_again(ENTRY);
    assert!(text.starts_with("# format version 5\n"), "{text}");
    assert!(entry(&text).script.unwrap().has_tcp_timers);

    let text = stored_again(&ENTRY.replace("All", "Nothing"));
    assert!(text.starts_with("# format version 2\n"), "{text}");
}

#[test]
fn a_damaged_entry_is_refused_with_its_line() {
    for line in [
        "accepted",
        "acepted later",
        "<<<<<<< HEAD",
        "at soon heal",
        "at 1 call [1]",
        "failure ../x",
    ] {
        let error = file::parse(&format!("{ENTRY}{line}")).unwrap_err();
        assert_eq!(error.to_string(), "line 12", "{line}");
    }
}

#[test]
fn a_merge_conflict_is_named() {
    let error = file::parse(&format!("<<<<<<< HEAD\n{ENTRY}")).unwrap_err();
    assert!(format!("{error:#}").starts_with("line 1: the file has a merge conflict"));
}

#[test]
fn adding_an_entry_upgrades_the_file_and_keeps_its_lines() {
    let once = file::with_entry("# format version 1\n# ours\n17 a", ENTRY, None).unwrap();
    assert!(once.starts_with("# format version 2\n# ours\n17 a\n\n4 store.toml"));
    assert_eq!(file::with_entry(&once, ENTRY, None).unwrap(), once);

    let accepted = file::with_entry(&once, ENTRY, Some("one")).unwrap();
    let accepted = file::with_entry(&accepted, ENTRY, Some("two\nlines")).unwrap();
    assert_eq!(entry(&accepted).accepted.unwrap(), "two lines");
    assert_eq!(accepted.lines().count(), once.lines().count() + 1);
}

#[test]
fn a_failure_needs_the_weakest_faults_that_show_it() {
    let needs = |text: &str| {
        Needs::find(entry(ENTRY).script.unwrap(), &Layout::default(), |it| {
            format!("{it:?}").contains(text)
        })
        .to_string()
    };
    assert_eq!(
        ["Kill", "All", "Pause", "write"].map(needs),
        ["restart", "power-failure", "delay", "no fault"]
    );
}

/// A register whose only run has these operations, one after another.
struct Register(Vec<(&'static str, Kind, i64)>);

impl Subject for Register {
    fn describe(&self) -> Description {
        Description::new(
            "register",
            Demands::of_simulation(Entry::find("register").unwrap()),
        )
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Seed
    }

    fn run(&self, seed: u64, _: bool, stop: &dyn Fn() -> bool) -> RunResult {
        let events = self.0.iter().flat_map(|&(function, kind, value)| {
            let event = |kind, value| {
                EventRecord::new(Process::Client(0), kind, function, Value::Nil, value)
            };
            let input = if function == "read" {
                Value::Nil
            } else {
                value.into()
            };
            [event(Kind::Invoke, input), event(kind, value.into())]
        });
        let history = history_of(events.collect());
        let verdict = check_history(&history, &CheckRequest::new("register"), stop).unwrap();
        RunResult::new(seed, history, Verdict::merge("run", vec![verdict]))
    }

    fn command(&self, _: u64) -> String {
        String::new()
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        Observed::new(self.run(seed, false, stop), Evidence::default())
    }
}

#[test]
fn an_accepted_failure_hides_no_other_in_the_same_run() {
    let stale = [
        ("write", 1),
        ("write", 2),
        ("read", 1),
        ("read", 1),
        ("read", 2),
    ];
    let mut register = Register(
        stale
            .map(|(function, value)| (function, Kind::Ok, value))
            .into(),
    );
    let accepted = &[Regression {
        id: "a".to_owned(),
        symptom: FailureKind::of_run(&register.run(0, false, &|| false)).unwrap(),
        ..Regression::default()
    }];
    let run = |subject: &dyn Subject| {
        Excusing {
            subject,
            accepted,
            layout: &Layout::default(),
        }
        .observe(0, &|| false)
        .outcomes
    };
    assert_eq!(run(&register).verdict.answer(), Answer::Valid);

    register
        .0
        .extend([("write", Kind::Fail, 3), ("read", Kind::Ok, 3)]);
    let both = run(&register);
    assert_eq!(
        FailureKind::of_run(&both).unwrap().detail,
        "failed write took effect"
    );
    assert!(known_in(&both).eq(["a"]));
}

#[test]
fn a_stale_read_does_not_cover_a_lost_write() {
    let lost = entry(ENTRY).symptom;
    assert!(lost.covers(&lost.group()) && !lost.group().covers(&lost));
}

#[test]
fn the_unspecific_symptom_of_earlier_releases_matches_each_of_its_kinds() {
    let named = |detail| entry(&ENTRY.replace("lost write", detail)).symptom;
    let kinds = ["stale read", "lost write", "divergence"].map(named);
    let earlier = named("stale or inconsistent result");

    for kind in &kinds {
        assert!(earlier.matches(kind));
        assert_eq!(earlier.covers(kind), *kind == kinds[0]);
        assert_eq!(kinds.iter().filter(|it| it.matches(kind)).count(), 1);
    }
}
