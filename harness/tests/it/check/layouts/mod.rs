//! `tribunal check` on files and folders as other recorders write them.

mod compressed;
mod enums;
mod limits;
mod outcomes;
mod random;

use crate::support::invocation::{Ended, Place};

/// Returns the complete options in a report or a refusal.
fn options(ended: &Ended) -> impl Iterator<Item = &str> {
    let lines = ended.out.lines().chain(ended.err.lines());
    lines.filter_map(|line| Some(&line[line.find("  --column ")?..]))
}

/// Writes operations that follow each other, given their fields without the times.
fn sequence(operations: &[&str]) -> Place {
    let record = |(time, fields)| format!(r#"{{{fields},"start":{time}0,"end":{time}5}}"#);
    Place::with(
        "h",
        Vec::from_iter((1..).zip(operations).map(record)).join("\n"),
    )
}

#[test]
fn an_explicit_status_wins() {
    sequence(&[
        r#""op":"put","value":7,"status":"ok","pending":1,"failover":true"#,
        r#""op":"get","value":7,"status":"ok","pending":0"#,
        r#""op":"put","value":8,"status":"ok","pending":1,"error":"retried once""#,
        r#""op":"get","value":7,"status":"ok","pending":0"#,
    ])
    .run_all(
        "1 check h -m kv => status=status
         0 check h -m kv --column pending=unknown",
    );
}

#[test]
fn a_flag_that_only_writes_set_does_not_discard_reads() {
    sequence(&[
        r#""op":"put","value":7,"acked":true"#,
        r#""op":"get","value":8,"acked":false"#,
    ])
    .run_all("1 check h -m kv => acked@put=status");
}

#[test]
fn a_doubt_is_refused_only_if_it_changes_the_verdict() {
    let history = |read| {
        sequence(&[
            r#""op":"put","value":7,"ok":true"#,
            r#""op":"put","value":8,"ok":false"#,
            read,
        ])
    };
    history(r#""op":"get","value":7,"ok":true"#).run_all("0 check h -m kv");

    let place = history(r#""op":"get","value":8,"ok":true"#);
    let ended = place.run("check h -m kv").with(64);
    let codes = options(&ended).map(|option| place.run(&format!("check h -m kv {option}")).code);
    assert_eq!(Vec::from_iter(codes), [Some(1), Some(0)]);
}

#[test]
fn a_missing_key_is_recognized_in_its_usual_spellings() {
    for (missing, success) in [
        (r#""value":"""#, ""),
        (r#""value":0,"not_found":true"#, ""),
        (r#""value":0,"found":false"#, r#","found":true"#),
        (r#""status":404"#, r#","status":200"#),
        (r#""err":"ErrNoKey""#, ""),
    ] {
        let get = format!(r#""op":"get",{missing}"#);
        let [put, hit] = ["put", "get"].map(|op| format!(r#""op":"{op}","value":7{success}"#));
        sequence(&[&get, &put, &hit]).run_all("0 check h -m kv");
        sequence(&[&put, &hit, &get]).run_all("1 check h -m kv");
    }
}

#[test]
fn a_result_may_be_a_value_or_an_outcome() {
    sequence(&[
        r#""op":"put","value":7,"result":"ok""#,
        r#""op":"get","result":"timeout""#,
        r#""op":"get","result":7"#,
    ])
    .run_all("0 check h -m kv => result:timeout=info");
}

#[test]
fn items_of_a_list_can_have_roles() {
    sequence(&[
        r#""argv":["SET","k","x"]"#,
        r#""argv":["GET","k"],"reply":"x""#,
    ])
    .run_all("0 check h -m kv --column argv.0=op,argv.1=key,argv.2=input");
}

#[test]
fn a_flag_that_is_omitted_everywhere_may_be_false() {
    sequence(&[
        r#""op":"put","value":7,"out":{}"#,
        r#""op":"cas","value":[1,2],"out":{}"#,
        r#""op":"get","out":{"found":true,"value":7}"#,
    ])
    .run_all(
        "64 check h -m kv => out@cas=swapped
         0 check h -m kv --column out@cas=swapped
         1 check h -m kv --column out@cas=output",
    );
}

#[test]
fn any_mapping_can_be_kept_in_a_profile() {
    let place = Place::with(
        "h",
        r#"{"q":{"n":"put","a":1},"r":{"s":"fine"},"t":{"a":1,"b":2}}
{"q":{"n":"cas","a":1,"b":2},"r":{"s":"Gone Away"},"t":{"a":3,"b":4}}
{"q":{"n":"get"},"r":{"s":"fine","a":2},"t":{"a":5,"b":6}}"#,
    );
    place.run_all("64 check h -m kv => t.a=start,t.b=end");
    for (meaning, code) in [("info", 0), ("fail", 1)] {
        place.write("tribunal.toml", format!(
            "[profile.default]\ncolumn = ['q.n=op', 'q.a@put=input', 'q.a@cas=old', 'q.b=new', 'r.a=output', \
             't.a=start', 't.b=end', 'r.s=status', 'r.s:fine=ok', 'r.s:Gone Away={meaning}']"));
        place.run("check h -m kv").with(code);
    }
}

#[test]
fn reads_that_observed_nothing_prove_nothing_beside_unused_fields() {
    let history = |seen| {
        Place::with("h", format!(
        "{{:process 0, :type :invoke, :f :write, :value 7}} {{:process 0, :type :ok, :f :write, :value 7}}
         {{:process 0, :type :invoke, :f :read}} {{:process 0, :type :ok, :f :read, :saw {seen}}}"))
    };
    history(7).run_all(
        "64 check h -m kv => --column saw=output
         0 check h -m kv --column saw=output",
    );
    history(8).run_all(
        "2 check h -m kv --initial 0 => no read observed a value
         0 check h -m kv --initial 0 --column saw=ignore",
    );
}

#[test]
fn fields_that_the_sample_lacks_still_count() {
    let usual = [r#""op":"put","value":7"#, r#""op":"get","value":7"#].repeat(150);
    let history = |last: &[&str]| sequence(&[&usual[..], last].concat());
    history(&[r#""op":"put","value":8,"timed_out":true"#, usual[1]])
        .run_all("0 check h -m kv => timed_out=unknown");
    history(&[
        r#""op":"cas","value":[1,2]"#,
        r#""op":"cas","value":[7,8],"swapped":true"#,
    ])
    .run_all(
        "64 check h -m kv => swapped=swapped
             0 check h -m kv --column swapped=swapped",
    );
}

#[test]
fn calls_and_returns_are_joined() {
    let text = r#"{"event":"call","op_id":1,"op":"Put","value":"x","ts":1}
{"event":"call","op_id":2,"op":"Get","ts":2}
{"event":"return","op_id":1,"error":"timeout","ts":3}
{"event":"return","op_id":2,"value":"x","ts":4}"#;
    for (text, code) in [(text.to_owned(), 0), (text.replacen('x', "y", 1), 1)] {
        let place = Place::with("h", text);
        let ended = place.run("check h -m kv").with(code);
        place
            .run(&format!(
                "check h -m kv {}",
                options(&ended).next().unwrap()
            ))
            .with(code);
    }
}

#[test]
fn one_of_several_lists_must_be_chosen() {
    Place::with("h", r#"{"a":[{"op":"put","value":1,"start":1,"end":2}],"b":[{"op":"get","value":1,"start":3,"end":4}]}"#)
        .run_all("64 check h -m kv => --column a=records,b=records
             0 check h -m kv --column a=records,b=records
             1 check h -m kv --column b=records");
}

#[test]
fn final_polls_come_from_the_text_of_maelstrom() {
    let events = |result: &str| {
        format!(
            "0\t:invoke\t:send\t[[:send \"k\" 5]]\n0\t:ok\t:send\t[[:send \"k\" [0 5]]]\n\
         1\t:invoke\t:poll\t[[:poll]]\n1\t:ok\t:poll\t[[:poll{result}]]\n"
        )
    };
    let place = Place::with(
        "history.edn",
        format!(
            "[{}]",
            events("").trim().replace('\t', " ").replace('\n', "]\n[")
        ),
    );
    place.run_all("2 check . -m kafka => the final polls are missing");
    for (message, code) in [(5, 0), (6, 1)] {
        place.write(
            "history.txt",
            events(&format!(" {{\"k\" [[0 {message}]]}}")),
        );
        place.run_all(&format!(
            "{code} check . -m kafka\n{code} check history.edn -m kafka"
        ));
    }
    place.write("history.txt", events("").repeat(2));
    place.run_all("64 check . -m kafka => other events");
}

#[test]
fn errors_quote_only_an_excerpt() {
    let long = "x".repeat(50_000);
    let place = Place::with("h", format!("op,start,end\nput,{long},2\n"));
    place.write("long.toml", format!("a = {long}"));
    for command in [
        "check h -m kv",
        "check h -m kv --config long.toml",
        "audit file long.toml",
    ] {
        assert!(place.run(command).with(64).err.len() < 1_500, "{command}");
    }
}

#[test]
fn files_of_clients_can_be_concatenated() {
    for (first, second) in [
        (
            r#"[][{"op":"put","value":7,"start":1,"end":2}]"#,
            r#"[{"op":"get","value":7,"start":3,"end":4}]"#,
        ),
        (
            r#"[{"type":"invoke","f":"put","value":7},{"type":"ok","f":"put","value":7}]"#,
            r#"[] [{"type":"invoke","f":"get"},{"type":"ok","f":"get","value":7}]"#,
        ),
        (
            "[[0 :invoke :put 7] [0 :ok :put 7]]",
            "[[1 :invoke :get nil] [1 :ok :get 7]]",
        ),
        (
            "op,value,start,end\nput,7,1,2",
            "op,value,start,end\nget,7,3,4",
        ),
    ] {
        Place::with("h", format!("{first}\n{second}")).run_all("0 check h -m kv => 2 operations");
        Place::with("h", format!("{first}\n{}", second.replace('7', "8")))
            .run_all("1 check h -m kv");
    }
}
