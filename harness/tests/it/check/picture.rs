//! `tribunal check --html`: the picture of a history, as a browser shows it.

use std::fs;

use tribunal_test_needs::{needs, slow};

use crate::support::browser::shown;
use crate::support::invocation::Place;

/// Creates a history with this many operations. Returns the place, and the page about it.
fn with_page(invalid: &str, ops: u32) -> (Place, String) {
    let place = Place::new();
    let shape = format!("--ops {ops} --clients 6 --crashed 4 --unique");
    let generate = format!("generate --invalid {invalid} -q -o history.jsonl {shape}");
    place.run(&generate).with(0);
    let code = if invalid == "none" { 0 } else { 1 };
    let check = "check history.jsonl --model register -q --html page.html";
    place.run(check).with(code);
    let page = place.read("page.html");
    (place, page)
}

/// Returns the page after its script has run.
fn drawn(place: &Place) -> String {
    shown(&format!("file://{}/page.html", place.path().display()))
}

fn count(text: &str, part: &str) -> usize {
    text.matches(part).count()
}

#[needs(chromium)]
#[slow]
#[test]
fn a_long_history_is_one_small_page_that_shows_what_is_wrong() {
    let (place, page) = with_page("late", 100_000);
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
    // Nothing is loaded from other places.
    for outside in ["src=", "href=", "url(", "@import", "fetch("] {
        assert!(!page.contains(outside), "{outside}");
    }

    assert!(page.contains("not linearizable"), "no headline");
    assert!(page.contains("linearization"), "no explanation");
    let drawn = drawn(&place);
    assert!(count(&drawn, "class=\"lane-name\"") >= 6, "no lanes");
    assert!(count(&drawn, "class=\"operation ok") >= 10, "no operations");
    let impossible = [&drawn, &page].map(|page| count(page, " impossible"));
    assert_eq!(impossible[0], 1 + impossible[1]);
    for part in ["class=\"order\" d=\"M", "This result is the violation.</p>"] {
        assert!(drawn.contains(part), "no `{part}`");
    }
}

/// In a history that is too long to be drawn, every operation can be reached by clicking or searching.
#[needs(chromium)]
#[slow]
#[test]
fn all_of_a_long_history_is_reached() {
    let (place, page) = with_page("late", 50_000);
    let click = "const box = document.querySelector('.overview').getBoundingClientRect();
        const at = { clientX: box.left + box.width / 10, bubbles: true };
        document.querySelector('.overview').dispatchEvent(new MouseEvent('click', at));";
    let look = "const field = document.querySelector('.history input'); field.value = 'write 77';
        field.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter' }));";
    for (does, number) in [(click, "4,9"), (look, "")] {
        let script = format!("<script>{{{does}}}</script></body>");
        place.write("page.html", page.replace("</body>", &script));
        let drawn = drawn(&place);
        let (_, shown) = drawn.split_once("<p class=\"whole\">").unwrap();
        let sentence = format!("Showing the operations around number {number}");
        assert!(shown.starts_with(&sentence), "{}", &shown[..200]);
        let shown = shown.split("</p>").next().unwrap();
        assert!(shown.ends_with(" of 50,000."), "{shown}");
        assert!(count(&drawn, "class=\"operation ok") >= 10, "no operations");
    }
}

#[needs(chromium)]
#[test]
fn a_valid_history_has_its_order_drawn_through_every_operation() {
    let (place, page) = with_page("none", 12);
    assert!(page.contains("All 12 operations in history.jsonl."));
    assert!(page.contains(">linearization</span>"));
    let drawn = drawn(&place);
    assert_eq!(count(&drawn, "data-operation="), 12);
    // Operations that took effect have a point. Crashed operations that did not have none.
    let points = count(&drawn, "class=\"point\"");
    assert!((8..=12).contains(&points), "{points} points");
    assert_eq!(count(&drawn, " impossible"), count(&page, " impossible"));
}

/// In the report of a failing run, what is wrong comes first. Steps and operations are linked to each other.
#[needs(chromium)]
#[slow]
#[test]
fn a_report_leads_from_operations_to_steps_and_back() {
    let place = Place::new();
    let simulate = "simulate --quiet --bugs RD1 --properties none --seeds 0..30";
    place.run(simulate).with(1);
    let page = place.file("index.html");
    let headline = "<h1><b>INVALID</b> Stale read: read x returned nil";
    assert!(page.contains(headline), "{page}");
    let whole = |script: &str| {
        let script = format!("<script>{script}</script></body>");
        place.write("page.html", page.replace("</body>", &script));
        drawn(&place)
    };

    // The violation is selected at first, and with it the step in which the client was answered.
    let step = "document.querySelector('.steps li').click()";
    let (first, clicked) = (whole(""), whole(step));
    let operations = [&first, &page].map(|page| count(page, "data-operation="));
    assert_eq!(operations[0], 2 + operations[1]);
    assert!(
        first.contains("This result is the violation.</p>"),
        "{first}"
    );
    let chosen = clicked.find("class=\"chosen\"").expect("a step is chosen");
    assert!(clicked[chosen..].contains("<b>1</b>"), "{clicked}");
    assert!(clicked.contains("<dt>n5</dt>"), "no node has a state");
}

#[test]
fn a_failing_run_leaves_a_picture_of_its_history() {
    let place = Place::new();
    let simulate = "simulate --quiet --bugs RD1 --properties none --seeds 0..10 --shrink off";
    place.run(simulate).with(1);
    let failures = fs::read_dir(place.latest().join("failures")).unwrap();
    let failures: Vec<_> = failures.map(|entry| entry.unwrap().path()).collect();
    assert!(!failures.is_empty());
    for failure in failures {
        let page = fs::read_to_string(failure.join("history.html")).unwrap();
        assert!(page.contains("not linearizable") && page.contains("\"impossible\":true"));
    }
}

/// If there are many keys, each can be found by its name.
#[needs(chromium)]
#[test]
fn a_key_is_found_by_its_name() {
    let operation = |key: usize, f: &str, kind: &str| {
        format!(r#"{{"process":0,"type":"{kind}","f":"{f}","key":"user-{key}","value":1}}"#)
    };
    let lines = (0..40).flat_map(|key| {
        ["write", "read"].map(|f| operation(key, f, "invoke") + "\n" + &operation(key, f, "ok"))
    });
    let place = Place::with("history.jsonl", lines.collect::<Vec<_>>().join("\n"));
    let ended = place.run("check history.jsonl --model kv -q --html page.html");
    assert!(ended.code < Some(64), "{ended:?}");
    let page = place.read("page.html");
    assert_eq!(count(&page, "<details class=\"key\" "), 39);
    let typed = "const field = document.querySelector('.find-key'); field.value = 'USER-17';
        field.dispatchEvent(new Event('input'));
        field.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter' }));";
    let script = format!("<script>{typed}</script></body>");
    place.write("page.html", page.replace("</body>", &script));
    let drawn = drawn(&place);

    assert_eq!(count(&drawn, " hidden=\"\"><summary>"), 38);
    let (_, open) = drawn
        .split_once("data-key=\"user-17\" open=\"\">")
        .expect("one is open");
    assert!(
        open.starts_with("<summary>key \"user-17\": 2 operations"),
        "{open}"
    );
}

#[needs(chromium)]
#[test]
fn a_cycle_of_transactions_is_drawn() {
    let history = r#"
{:process 0 :type :invoke :f :txn :value [[:r :x nil] [:append :y "<b>"]]}
{:process 1 :type :invoke :f :txn :value [[:r :y nil] [:append :x 1]]}
{:process 0 :type :ok :f :txn :value [[:r :x []] [:append :y "<b>"]]}
{:process 1 :type :ok :f :txn :value [[:r :y []] [:append :x 1]]}
"#;
    let place = Place::with("skew.edn", history);
    let check = |flags| place.run(&format!("check skew.edn --model txn-list-append {flags}"));
    check("--cycle cycle.dot --html page.html").with(1);
    insta::assert_snapshot!(place.read("cycle.dot"), @r#"
    digraph cycle {
      node [shape=box, fontname="monospace"];
      T1 [label="T1 · client 0\lr x → []\lappend y \"<b>\"\l"];
      T2 [label="T2 · client 1\lr y → []\lappend x 1\l"];
      T1 -> T2 [label="rw x"];
      T2 -> T1 [label="rw y"];
    }
    "#);
    check("--cycle cycle.svg").with(1);
    let svg = place.read("cycle.svg");
    assert!(place.read("page.html").contains(&svg));
    for part in ["rw x", "rw y", "&lt;b&gt;", "T1 · client 0"] {
        assert!(svg.contains(part), "{part}: {svg}");
    }
    check("--level read-committed --cycle cycle.svg").with(0);
    assert_eq!(place.read("cycle.svg"), "");
    check("--follow --cycle none.svg").with(64);
}
