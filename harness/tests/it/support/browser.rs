//! Opens pages in headless Chromium, as readers would see them.

use std::env;
use std::process::Command;

use crate::support::invocation::PATH;

/// Chromium without its user interface, which starts three times as fast. Not every distribution has it.
const HEADLESS_SHELL: &str = "chromium-headless-shell";

fn browser() -> &'static str {
    let has_shell = env::split_paths(&*PATH).any(|it| it.join(HEADLESS_SHELL).exists());
    if has_shell {
        HEADLESS_SHELL
    } else {
        "chromium"
    }
}

/// Returns a page after its script has run.
pub(crate) fn shown(address: &str) -> String {
    shown_in(false, address)
}

/// Shows a page in a frame of each size, because Chromium has no window as narrow as a phone. Returns what the pages
/// add to their parent.
pub(crate) fn shown_in_frames(sizes: &[(u32, u32)], page: &str) -> String {
    let page = page.replace('&', "&amp;").replace('"', "&quot;");
    // A frame may append to the body before the next one is parsed. The `div` keeps all frames before such text.
    let mut frames =
        String::from("<!DOCTYPE html><meta charset=utf-8><body style='margin:0'><div>");
    for (width, height) in sizes {
        let style = format!("position:absolute;border:0;width:{width}px;height:{height}px");
        frames += &format!("<iframe style='{style}' srcdoc=\"{page}\"></iframe>");
    }

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("frame.html");
    std::fs::write(&path, frames).unwrap();
    let parent = shown(&format!("file://{}", path.display()));
    let (_, added) = parent
        .rsplit_once("</iframe></div>")
        .expect("the frames exist");
    added.to_owned()
}

/// Returns the same as [`shown`], with dark colours if requested.
pub(crate) fn shown_in(is_dark: bool, address: &str) -> String {
    let profile = tempfile::tempdir().unwrap();
    let browser = Command::new(browser())
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--dump-dom"])
        .args([
            "--disable-background-networking",
            "--disable-component-update",
        ])
        .args([
            "--window-size=1400,900",
            "--virtual-time-budget=3000",
            &format!(
                "--blink-settings=preferredColorScheme={}",
                u8::from(!is_dark)
            ),
        ])
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(address)
        .output()
        .expect("chromium is missing: run `ci/install.sh chromium`");
    String::from_utf8(browser.stdout).unwrap()
}

/// What a script in [`used`] can do. A note begins with the fragment of the address.
const READER: &str = r#"
const notes = [];
const one = (query) => document.querySelector(query);
const text = (query) => one(query)?.checkVisibility() ? one(query).textContent : "nothing";
const note = (fact) => notes.push(`${location.hash.replaceAll("&", " ")}: ${fact}`);
const settled = () => new Promise((done) => setTimeout(done, 50));
const send = (query, event) => settled(one(query).dispatchEvent(event));
const click = (query) => send(query, new MouseEvent("click", { bubbles: true, cancelable: true }));
const press = (query, key) => {
  one(query).focus();
  if (document.activeElement !== one(query)) throw `${query} cannot be reached by keyboard`;
  return send(query, new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
};
const type = (query, value) => {
  one(query).value = value;
  return send(query, new Event("input"));
};
const back = () => new Promise((done) => {
  addEventListener("popstate", () => settled().then(done), { once: true });
  history.back();
});
"#;

/// Saves a page as a file, opens it at a fragment, and runs a script with the functions of [`READER`]. Returns its notes.
pub(crate) fn used(page: &str, fragment: &str, script: &str) -> Vec<String> {
    let script = format!(
        "<script type=module>{READER} try {{ await settled(); {script} }} catch (error) {{ notes.push(error); }}
        document.body.appendChild(document.createElement('output')).textContent = notes.join('\\n');</script></body>"
    );
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("page.html");
    std::fs::write(&path, page.replace("</body>", &script)).unwrap();

    let shown = shown(&format!("file://{}{fragment}", path.display()));
    let (_, notes) = shown.rsplit_once("<output>").expect("the script ran");
    let (notes, _) = notes.split_once("</output>").unwrap();
    notes.lines().map(str::to_owned).collect()
}

/// Asserts that a page needs no sideways scrolling on a phone or in half a screen, and that these parts are in view.
pub(crate) fn assert_fits_narrow_windows(page: &str, parts: &[&str]) {
    let script = format!(
        "<script>{{
        const fits = (it) => it.getBoundingClientRect().width > 0 && it.getBoundingClientRect().right <= innerWidth;
        const hidden = {parts:?}.filter((query) => ![...document.querySelectorAll(query)].some(fits));
        parent.document.body.append(`[${{document.documentElement.scrollWidth <= innerWidth}} ${{hidden}}]`);
        }}</script></body>"
    );

    let told = shown_in_frames(&[(390, 844), (700, 800)], &page.replace("</body>", &script));

    assert_eq!(told.matches("[true ]").count(), 2, "{told}");
}
