//! The texts of errors. Each names the line, the rule, and what to do.

use tribunal_histories::BuildOptions;
use tribunal_histories::format::read_history;

/// Returns the error for a file's content, wrapped at 100 columns.
fn error_of(bytes: &[u8]) -> String {
    let loaded = read_history(bytes, None, BuildOptions::default());
    let text = loaded.expect_err("this is no history").to_string();
    let (mut folded, mut column) = (String::new(), 0);
    for word in text.split(' ') {
        if column + word.len() > 100 {
            folded.push('\n');
            column = 0;
        } else if !folded.is_empty() {
            folded.push(' ');
        }
        folded.push_str(word);
        column += word.len() + 1;
    }
    folded
}

#[test]
fn files_that_are_no_histories() {
    insta::assert_snapshot!(error_of(b""), @"the file is empty; a history needs at least one event");
    insta::assert_snapshot!(
        error_of(b"\x1f\x8b\x08\x00\x00"),
        @"the file has binary data at byte 0, but histories are text; if it is compressed, decompress it first"
    );
    insta::assert_snapshot!(error_of(b"Dear reader,\nthis is a letter.\n"), @"
    unknown history format (the file starts with `Dear reader,`); use `--format` with one of jsonl, edn,
    jepsen-json, jepsen-log, operations, table, plume, awdit, dbcop, parquet
    ");
    insta::assert_snapshot!(
        error_of(b"{\"tribunal\":\"trace\",\"version\":1}\n"),
        @"line 1: this file is a trace, not a history; use `tribunal replay`"
    );
    insta::assert_snapshot!(error_of(b"{\"tribunal\":\"history\",\"version\":7}\n"), @"line 1: the history has format version 7, but this build reads versions up to 1; upgrade tribunal");
    insta::assert_snapshot!(
        error_of(b"{\"tribunal\":\"history\",\"version\":1}\n"),
        @"the file has no complete event, so there is nothing to check"
    );
    insta::assert_snapshot!(error_of(b"{\"name\":\"left-pad\",\"version\":\"1.3.0\"}\n"), @r#"
    line 1: the event has no `type` field; an event looks like
    {"process":0,"type":"invoke","f":"write","value":1}
    "#);
}

#[test]
fn files_that_are_cut_off() {
    insta::assert_snapshot!(error_of(b"[{:process 0, :type :invoke, :f :read}\n"), @"line 1: the file is truncated inside the history that starts here; use the complete file");
    insta::assert_snapshot!(error_of(b"[{:process 0, :type :invoke, :f :read}\n {:process 0, :ty"), @"line 2: the file is truncated inside the event that starts here; use the complete file");
    insta::assert_snapshot!(error_of(b"[{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"},\n{\"process\":"), @"line 2: the file is truncated inside the event that starts here; use the complete file");
}

#[test]
fn events_that_are_wrong() {
    insta::assert_snapshot!(error_of(b"[{:type :invoke}]"), @r#"
    line 1: the event has no `process` field; an event looks like
    {"process":0,"type":"invoke","f":"write","value":1}
    "#);
    insta::assert_snapshot!(error_of(b"{:process 0, :type :finished, :f :read}"), @r#"
    line 1: `type` is :finished; expected invoke, ok, fail or info; an event looks like
    {"process":0,"type":"invoke","f":"write","value":1}
    "#);
    insta::assert_snapshot!(
        error_of(b"{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":}\n"),
        @"line 1: this is not JSON: expected value (for another format, use `--format`)"
    );
    insta::assert_snapshot!(
        error_of(b"{:process 0, :type :invoke, :f :read, :value 1z}"),
        @"line 1: this is not EDN: `1z` is not a number (for another format, use `--format`)"
    );
    let deep = [
        b"{:process 0, :type :invoke, :f :read, :value ",
        "[".repeat(500).as_bytes(),
    ]
    .concat();
    insta::assert_snapshot!(
        error_of(&deep),
        @"line 1: values are nested more than 127 levels deep; is this file a history?"
    );
}

#[test]
fn rules_that_are_broken() {
    let invoke = "{:process 0, :type :invoke, :f :read}\n";
    let ok = "{:process 0, :type :ok, :f :read}\n";
    insta::assert_snapshot!(error_of(format!("{invoke}{ok}{ok}").as_bytes()), @"
    line 3: client 0 completes `read` (ok) with no operation in flight; each ok, fail or info needs its
    own invoke
    ");
    insta::assert_snapshot!(error_of(format!("{invoke}{invoke}").as_bytes()), @"
    line 2: client 0 invokes `read` while its `read` from line 1 is still in flight; give concurrent
    operations different `process` values
    ");
    let info = ok.replace(":ok", ":info");
    insta::assert_snapshot!(error_of(format!("{invoke}{info}{invoke}").as_bytes()), @"
    line 3: client 0 invokes `read` after its operation in line 2 ended in info, which retires a client;
    use `--process-reuse allow` to permit this
    ");
}
