//! A report in a browser. Readers see at once what is wrong, on a screen and on a phone, and the page has no
//! accessibility problems.

use std::fs;
use std::path::Path;
use std::process::Command;

use tribunal_test_needs::{needs, slow};
use tribunal_test_support::on_two_threads;

use crate::support::browser::{shown_in, shown_in_frames};
use crate::support::invocation::Place;

/// What the test asks the page, each question with its name. The size of a text in a picture is the size at which the
/// picture is shown.
const QUESTIONS: &str = r#"
const box = (element) => element.getBoundingClientRect();
const seen = (query) => [...document.querySelectorAll(query)].filter((element) => box(element).width > 0);
const panels = seen(".detail, .states").map(box);
const meets = (one, other) =>
  one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom;
// The part of a mark that can be seen: a picture may be wider than the place in which it is scrolled.
const visible = (mark) => {
  const own = box(mark), stage = mark.closest(".stage");
  if (!stage) return own;
  const { left, right } = box(stage);
  return { left: Math.max(own.left, left), right: Math.min(own.right, right), top: own.top, bottom: own.bottom };
};
const sizeOf = (element) => {
  const picture = element.closest("svg[viewBox]");
  const scale = picture ? box(picture).width / picture.viewBox.baseVal.width : 1;
  return parseFloat(getComputedStyle(element).fontSize) * scale;
};
const press = (key) => {
  const event = new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true });
  document.body.dispatchEvent(event);
  return event.defaultPrevented;
};
const texts = seen("text, p, li, h1, h2, h3, dt, dd, button, code, span, a").filter((element) => element.textContent.trim());
const answers = {
  "the page begins at its top": window.scrollY === 0,
  "the picture is seen without scrolling": seen(".glance .wrong").some((mark) => box(mark).bottom <= innerHeight),
  "no panel lies on a marked operation": !seen(".operation.core, .glance").some((mark) => panels.some((panel) => meets(visible(mark), panel))),
  "arrow keys are the page's": !press("ArrowDown"),
  "text is large enough": !texts.some((text) => sizeOf(text) < 11),
  "nothing is wider than the page": document.documentElement.scrollWidth <= innerWidth,
};
press("Escape");
answers["Escape closes panels"] = seen(".detail, .states").length === 0;
document.querySelector(".to-hit").dispatchEvent(new MouseEvent("click", { bubbles: true }));
answers["a message can be clicked"] = seen(".states").length === 1;
const told = document.createElement("pre");
told.textContent = `width ${innerWidth}\n` + Object.entries(answers).map(([name, holds]) => `${holds ? "yes" : "NO"}: ${name}`).join("\n") + "\nall was asked";
parent.document.body.append(told);
"#;

/// One failure of each kind.
const FAILURES: [&str; 5] = [
    "--bugs RD1 --properties none --seeds 0..9",
    "--bugs RF1 --seeds 0..5 --nodes 3",
    "--bugs TX9 --workload txn-list-append --seeds 0..9",
    "gossip --bugs GD1 --properties none --seeds 0..9",
    "zab --bugs ZB7 --nodes 3 --seeds 0..1 --max-events 5000 --shrink off",
];

/// A screen, a screen whose page is shown at 200 %, and a phone.
const SIZES: [(u32, u32); 3] = [(1440, 900), (720, 450), (390, 844)];

#[needs(chromium)]
#[slow]
#[test]
fn a_report_shows_what_is_wrong_at_once() {
    let script = format!("<script>{{{QUESTIONS}}}</script></body>");
    on_two_threads(&FAILURES, |failure| {
        let place = Place::new();
        place.run(&format!("simulate --quiet {failure}")).with(1);
        let page = place.file("index.html").replace("</body>", &script);
        let told = shown_in_frames(&SIZES, &page);
        let finished = told.matches("all was asked").count();
        assert_eq!(finished, SIZES.len(), "{failure}: {told}");
        assert!(!told.contains("NO: "), "{failure}: {told}");
    });
}

/// Returns the script that looks for accessibility problems, such as too little contrast or fields without names.
pub(crate) fn axe() -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let script = root.join("ci/install.sh");
    let output = Command::new(&script).arg("axe").output().unwrap();
    let why = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {why}", script.display());
    let path = root.join("target/axe/node_modules/axe-core/axe.min.js");
    fs::read_to_string(path).unwrap()
}

/// Asks for serious problems, and writes them at the end of the page.
pub(crate) const SERIOUS: &str = r#"
axe.run({ resultTypes: ["violations"] }).then((found) => {
  const serious = found.violations.filter((one) => ["serious", "critical"].includes(one.impact));
  const told = document.createElement("pre");
  told.textContent = serious.map((one) => `${one.id}: ${one.nodes.map((node) => node.target)}`).join("\n") + "\nall was looked at";
  document.body.append(told);
});
"#;

#[needs(chromium, npm)]
#[slow]
#[test]
fn nothing_keeps_people_from_reading_a_page() {
    let place = Place::new();
    let failing = "simulate --quiet --bugs RD1 --properties none --seeds 0..9";
    place.run(failing).with(1);
    let invalid = place.file("index.html");
    place.run("simulate --quiet --seeds 0..2").with(0);
    let valid = place.file("index.html");
    // A page with a known problem must be reported. Otherwise, the results for the other pages would mean nothing.
    let faint = "<!DOCTYPE html><html lang=en><title>t</title><body><main><p style='color:#ddd'>faint</p></main></body>";

    let axe = axe();
    for (page, expected) in [(&*invalid, ""), (&*valid, ""), (faint, "color-contrast")] {
        let script = format!("<script>{axe}</script><script>{SERIOUS}</script></body>");
        place.write("page.html", page.replace("</body>", &script));
        for is_dark in [false, true] {
            let address = format!("file://{}/page.html", place.path().display());
            let shown = shown_in(is_dark, &address);
            let (_, told) = shown.rsplit_once("<pre>").expect("the script ran");
            let (found, _) = told.split_once("\nall was looked at").expect(told);
            let (name, _) = found.split_once(':').unwrap_or((found, ""));
            assert_eq!(name, expected, "dark: {is_dark}: {found}");
        }
    }
}

/// The picture is a file that can be shown anywhere: it needs no other files and runs no scripts.
#[test]
fn a_picture_lies_beside_the_report() {
    let place = Place::new();
    let simulate = "simulate --quiet --bugs RD1 --properties none --seeds 0..9";
    place.run(simulate).with(1);
    let picture = place.file("failure.svg");
    assert!(picture.starts_with("<svg "), "{picture}");
    for part in ["Stale read", "INVALID", "✗", "client "] {
        assert!(picture.contains(part), "{part}: {picture}");
    }
    for part in ["<script", "href", "url("] {
        assert!(!picture.contains(part), "{part}");
    }
}
