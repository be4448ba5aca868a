//! `tribunal list`.
//!
//! The expected entries cannot come from this process, in which other tests register their actors as protocols.

use tribunal::cli::catalogue::SECTIONS;

use crate::support::invocation::{Ended, Place};

fn list(flags: &str) -> Ended {
    Place::new().run(&format!("list {flags}"))
}

fn json_lines(kind: &str) -> Vec<serde_json::Value> {
    let ended = list(&format!("{kind} --message-format json"));
    ended.with(0).json()
}

#[test]
fn every_kind_is_listed_for_people_and_for_programs() {
    let all = json_lines("");
    let kinds = Vec::from_iter(all.chunk_by(|one, next| one["kind"] == next["kind"]));
    let names = kinds.iter().map(|lines| &lines[0]["kind"]);
    assert!(names.eq(SECTIONS.iter().map(|section| section.name)));

    for (section, lines) in SECTIONS.iter().zip(kinds) {
        assert_eq!(json_lines(section.name), lines);

        let ended = list(section.name).with(0);
        for line in lines {
            let name = line["name"].as_str().unwrap().replace('_', "-");
            let id = line["id"].as_str().map_or_default(|id| format!(" ({id})"));
            let title = name + &id;
            assert!(ended.out.lines().any(|it| it == title), "{title}");
        }
    }
}

#[test]
fn a_valid_scenario_says_what_it_shows() {
    let ended = Place::new().run("replay four-acceptors").with(0);
    ended.says("an even number is as safe as an odd one");
}

#[test]
fn workloads_have_a_column_for_each_kind_of_subject() {
    let ended = list("workloads").with(0).says("\nqueue\n");
    let row = ended.out.lines().find(|it| it.starts_with("churn "));
    let cells = Vec::from_iter(row.unwrap().split_whitespace());
    assert_eq!(cells, ["churn", "-", "-", "membership"]);
}

#[test]
fn the_kind_of_a_line_is_the_name_of_its_list() {
    assert_eq!(json_lines("faults")[0]["kind"], "faults");
    assert!(json_lines("").iter().any(|line| line["kind"] == "faults"));
}

#[test]
fn people_see_names_and_programs_see_codes() {
    let protocols = list("protocols").with(0).says("\nmulti-paxos\n");
    protocols.says("log-matching, ");
    list("properties raft").says("\nlog-matching (RI4)\n");
    list("servers").says("\netcd\n").says("redis/failover");
    for name in ["multi-paxos", "multi_paxos"] {
        let bugs = json_lines(&format!("bugs {name}"));
        assert_eq!(bugs[0]["protocol"][0], "multi_paxos");
    }
}

#[test]
fn a_planted_bug_says_what_it_breaks_and_where_it_was_seen() {
    let bugs = json_lines("bugs");
    let bug = bugs.iter().find(|bug| bug["id"] == "RF4").unwrap();
    assert_eq!(bug["name"], "old-term-committed-by-counting");
    assert_eq!(bug["breaks"], serde_json::json!(["RI5", "RI8"]));
    for fact in ["protocol", "minimum", "source", "found_by"] {
        assert!(bug[fact][0].is_string(), "{fact} of {bug}");
    }
}

#[test]
fn a_kind_that_does_not_exist_is_a_mistake_of_usage() {
    list("bug").with(64).says("'bugs'");
}

#[test]
fn what_belongs_to_a_protocol_is_listed_alone() {
    let bugs = json_lines("bugs gossip");
    assert!(bugs.iter().any(|bug| bug["id"] == "GD1"));
    assert!(bugs.iter().all(|bug| bug["protocol"][0] == "gossip"));
    list("models raft")
        .with(64)
        .says("do not belong to a protocol");
}
