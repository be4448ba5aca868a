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
