//! Addresses, Back, the keyboard and narrow windows, on the pages of steps, histories and passes. Those of timelines and of
//! the list of runs are tested with these.

use serde_json::json;
use tribunal_test_needs::{needs, slow};

use crate::support::browser::{assert_fits_narrow_windows, used};
use crate::support::invocation::Place;

#[needs(chromium)]
#[slow]
#[test]
fn steps_open_on_the_violation_and_have_addresses() {
    let place = Place::new();
    place
        .run("simulate --quiet --bugs RF1 --seeds 0..5 --nodes 3")
        .with(1);
    let page = place.file("index.html");
    let script = r#"
        const seen = () => note(one(".states").hidden ? "closed" : one("li.chosen.wrong") ? "violation" : text("li.chosen b"));
        seen();
        await press(".steps", "Home");
        await press(".steps", "ArrowDown");
        seen();
        await click(".steps li:nth-child(4)");
        seen();
        await press(".steps", "Escape");
        seen();
        for (const _ of [1, 2, 3]) {
          await back();
          seen();
        }"#;

    let walked = used(&page, "", script);
    let picture = r#"await click(".glance [data-number]"); note(text("li.chosen b"))"#;
    let clicked = used(&page, "", picture);
    let linked = used(&page, "#step=3", r#"note(text("li.chosen b"))"#);

    let expected = [
        ": violation",
        "#step=2: 2",
        "#step=4: 4",
        "#step=none: closed",
        "#step=4: 4",
        "#step=2: 2",
        ": violation",
    ];
    assert_eq!(walked, expected);
    assert_eq!(linked, ["#step=3: 3"]);
    let (address, step) = clicked[0].split_once(": ").unwrap();
    assert_eq!(address, format!("#step={step}"));
    assert_fits_narrow_windows(&page, &["li.chosen", ".states", ".symbols"]);
}

/// Returns the page of a history with this many writes to x, then a stale read of x, and a write to y.
fn history_page(writes: i64) -> String {
    let mut operations = Vec::from_iter((1..=writes).map(|value| ("write", "x", value)));
    operations.extend([("read", "x", 1), ("write", "y", 0)]);
    let events = operations.iter().flat_map(|(f, key, value)| {
        ["invoke", "ok"].map(|kind| {
            let value = ((*f, kind) != ("read", "invoke")).then_some(value);
            json!({ "process": 0, "type": kind, "f": f, "key": key, "value": value })
        })
    });

    let place = Place::with(
        "h.jsonl",
        String::from_iter(events.map(|it| format!("{it}\n"))),
    );
    place
        .run("check h.jsonl --model register --html h.html")
        .with(1);
    std::fs::read_to_string(place.path().join("h.html")).unwrap()
}

#[needs(chromium)]
#[slow]
#[test]
fn operations_filters_and_keys_have_addresses() {
    let page = history_page(30);
    let script = r#"
        const seen = () => note(`${text(".detail h2")}, ${document.querySelectorAll(".operation").length > 0}`);
        seen();
        await press(".stage", "ArrowLeft");
        seen();
        await click(".legend .ok");
        seen();
        await back();
        await type(".history input", "x 1");
        await type(".history input", "x 17");
        await press(".history input", "Enter");
        seen();
        await click("details.key summary");
        await press("details.key .stage", "ArrowRight");
        note(text("details.key .detail h2"));
        for (const _ of [1, 2, 3, 4]) await back();
        note(`${one("details.key").open}, ${text(".detail h2")}`);"#;

    let walked = used(&page, "", script);
    let linked = used(
        &page,
        "#open=y&y.operation=63",
        r#"note(text("details.key .detail h2"))"#,
    );

    let expected = [
        ": read x → 1, true",
        "#operation=59: write x 30, true",
        "#hide=ok operation=59: write x 30, false",
        "#find=x+17 operation=33: write x 17, true",
        "#find=x+17 operation=33 open=y y.operation=63: write y 0",
        "#operation=59: false, write x 30",
    ];
    assert_eq!(walked, expected);
    assert_eq!(linked, ["#open=y y.operation=63: write y 0"]);
    assert_fits_narrow_windows(&page, &[".operation.impossible .bar", ".detail"]);
}

#[needs(chromium)]
#[test]
fn an_address_leads_into_the_part_of_a_long_history_that_is_not_drawn() {
    let script = r#"
        while (one(".detail").hidden) await settled();
        note(text(".detail h2"));
        await press(".stage", "v");
        note(text(".detail h2"));"#;

    let told = used(&history_page(5_000), "#operation=19", script);

    assert_eq!(told, ["#operation=19: write x 10", ": read x → 1"]);
}

#[needs(chromium)]
#[slow]
#[test]
fn a_pass_shows_its_limits_in_a_narrow_window() {
    let place = Place::new();

    for command in ["simulate raft --seeds 0..2", "explore paxos --nodes 2"] {
        place
            .run(&format!("{command} --quiet --fail-on invalid"))
            .with(0);
        let page = place.file("index.html");

        assert!(page.contains(command), "{command}");
        assert_fits_narrow_windows(&page, &[".again .copy", ".summary.limits, .claim"]);
    }
}
