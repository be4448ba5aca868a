//! The timeline of a page in a browser: its search and filters, with 100,000 events.

use tribunal_engine::run::events::{Event, Kind, Timeline};
use tribunal_report::pages::{page, timeline};
use tribunal_test_needs::{needs, slow};

use crate::reports::page::{SERIOUS, axe};
use crate::support::browser::{shown_in, shown_in_frames, used};
use crate::support::invocation::Place;

/// Returns a page with heartbeats from n1 to n2. Every hundredth event is a log line of n3, and one is a fault.
fn page_with(count: usize) -> String {
    let event = |index: usize| {
        let (kind, lane, to, text) = match index {
            50 => (Kind::Fault, None, None, "partition n1 | n2".to_owned()),
            _ if index.is_multiple_of(100) => {
                (Kind::Log, Some(2), None, format!("<b>line {index}."))
            }
            _ => (Kind::Message, Some(0), Some(1), "Ping".to_owned()),
        };
        Event {
            at_ns: 1_000_000 * index as i64,
            is_heartbeat: kind == Kind::Message,
            is_cause: index < count / 2,
            kind,
            lane,
            to,
            text,
            ..Event::default()
        }
    };
    let events = Timeline {
        lanes: ["n1", "n2", "n3"].map(str::to_owned).to_vec(),
        nodes: 3,
        events: (0..count).map(event).collect(),
        failure: Some(count / 2),
        is_exact: true,
        ..Timeline::default()
    };
    page::plain("a run", &timeline::part(&events, &[50, 100, count / 2]))
}

/// Uses the page as a reader would, and notes after each step what it shows.
const STEPS: &str = r#"
const one = (query) => document.querySelector(query);
const rows = () => [...document.querySelectorAll(".row")];
const notes = [];
const note = (name, fact) => notes.push(`${name}: ${one(".count").textContent.split(" ")[0]}, ${fact}`);
const search = (text) => { one("[type=search]").value = text; one("[type=search]").dispatchEvent(new Event("input")); };
const box = one(".events");

note("key", rows().length);
one("[data-view=causes]").click();
note("causes", one(".folded .text").textContent);
one("[data-view=all]").click();
one("[type=checkbox]").click();
note("unfolded", rows().length < 500 && one(".row.failure .number").textContent);
const before = rows().at(-1).dataset.place;
box.scrollTop = box.scrollHeight;
box.dispatchEvent(new Event("scroll"));
note("scrolled", Number(rows().at(-1).dataset.place) > before && one(".heading").getBoundingClientRect().top - box.getBoundingClientRect().top < 2);
box.dispatchEvent(new KeyboardEvent("keydown", { key: "End" }));
note("end", rows().at(-1).firstChild.textContent);
one("[data-node='2']").click();
note("node", rows().every((row) => row.matches(".log, .fault")));
one("[data-group=fault]").click();
note("kind", one(".row .text").textContent);
for (const chip of document.querySelectorAll(".chips [aria-pressed=true]")) chip.click();
search("LINE 77700.");
note("search", `${one(".row .text").textContent} ${one("mark").textContent}`);
one(".row").click();
one(".context").click();
note("context", one(".row.open").nextSibling.firstChild.textContent);
search("nothing like it");
note("none", document.documentElement.scrollWidth <= innerWidth && one(".none").textContent);

const told = document.createElement("pre");
told.textContent = notes.join("\n").replaceAll("<", "[").replaceAll(">", "]");
parent.document.body.append(told);
"#;

const EXPECTED: &str = "\
key: 3, 3
causes: 50,000, 99 recurring messages …
unfolded: 100,000, ✗ 50001
scrolled: 100,000, true
end: 100,000, 100000
node: 1,001, true
kind: 1, partition n1 | n2
search: 1, [b]line 77700. line 77700.
context: 100,000, 77702
none: 0, No event matches.";

#[needs(chromium)]
#[slow]
#[test]
fn a_hundred_thousand_events_can_be_searched_and_filtered() {
    let page =
        page_with(100_000).replace("</body>", &format!("<script>{{{STEPS}}}</script></body>"));

    let told = shown_in_frames(&[(390, 844)], &page);

    assert!(told.contains(EXPECTED), "{told}");
}

/// Opens an address, moves on by keyboard and by a filter, and goes back.
const ADDRESSES: &str = r#"
const seen = () => note(`${one(".count").textContent}, ${text(".row.open .number")}`);
seen();
await press(".events", "ArrowDown");
seen();
await click("[data-group=log]");
seen();
await back();
seen();
await back();
seen();
"#;

#[needs(chromium)]
#[test]
fn what_is_selected_has_an_address() {
    let told = used(&page_with(400), "#view=all&node=n3&step=101", ADDRESSES);

    let expected = [
        "#view=all node=n3 step=101: 5 of 400 events, 101",
        "#view=all node=n3 step=201: 5 of 400 events, ✗ 201",
        "#view=all node=n3 kind=log step=201: 4 of 400 events, ✗ 201",
        "#view=all node=n3 step=201: 5 of 400 events, ✗ 201",
        "#view=all node=n3 step=101: 5 of 400 events, 101",
    ];
    assert_eq!(told, expected);
}

#[needs(chromium)]
#[test]
fn a_filter_keeps_the_failure_and_a_link_finds_any_step() {
    let page = page_with(400);

    let filtered = used(
        &page,
        "#view=all&kind=fault",
        r#"note(text(".row.failure .number"))"#,
    );
    let linked = used(&page, "#step=77", r#"note(text(".row.open .number"))"#);

    assert_eq!(filtered, ["#view=all kind=fault: ✗ 201"]);
    assert_eq!(linked, ["#step=77: 77"]);
}

#[needs(chromium, npm)]
#[test]
fn a_timeline_is_accessible() {
    let script = format!(
        "<script>{}</script><script>{SERIOUS}</script></body>",
        axe()
    );
    let place = Place::with("page.html", page_with(400).replace("</body>", &script));

    for is_dark in [false, true] {
        let shown = shown_in(
            is_dark,
            &format!("file://{}/page.html", place.path().display()),
        );
        let (_, told) = shown.rsplit_once("<pre>").expect("the script ran");
        assert!(
            told.trim_start().starts_with("all was looked at"),
            "dark: {is_dark}: {told}"
        );
    }
}
