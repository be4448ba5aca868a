//! A failure as a page for a browser, which needs no other files.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use tribunal_checkers::{CheckRequest, Recorder, Spec, Verdict};
use tribunal_histories::History;
use tribunal_report::pages::picture::{JudgedHistory, page};

/// The file of the page.
const PAGE: &str = "failure.html";

/// Returns a page that draws what a recorder has seen, and says first what is wrong with it:
/// `fs::write("target/lru.html", page_of(&recorder))`.
pub fn page_of<S: Spec>(recorder: &Recorder<S>) -> String {
    draw("recorder", &recorder.told(), &recorder.check(&|| false))
}

/// Returns a page that draws a judged history.
pub(super) fn draw(name: &str, history: &History, verdict: &Verdict) -> String {
    page(&JudgedHistory {
        name,
        history,
        lines: &[],
        request: CheckRequest::new(verdict.checker.as_str()),
        verdict,
    })
}

/// Writes the page of a failure into a folder, and returns the line that names it.
pub(super) fn write(folder: &Path, page: &str) -> io::Result<String> {
    fs::create_dir_all(folder)?;
    let file: PathBuf = folder.join(PAGE);
    fs::write(&file, page)?;
    Ok(format!("  page     {}", file.display()))
}

/// Returns the line that says why files were not written.
pub(super) fn not_written(folder: &Path, error: &io::Error) -> String {
    format!("  files    {}: {error}", folder.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each request gets the next number.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    struct Numbers(u8);

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Next;

    impl Spec for Numbers {
        type Op = Next;
        type Ret = u8;

        fn apply(&mut self, _: &Next) -> u8 {
            self.0 += 1;
            self.0
        }
    }

    #[test]
    fn a_page_has_the_types_of_the_program() {
        let recorder = Recorder::<Numbers>::new();
        let clients = [recorder.client(), recorder.client()];
        for client in &clients {
            client.call(Next, || 1);
        }

        let page = page_of(&recorder);
        assert!(page.contains("INVALID") && page.contains("<svg"), "{page}");
        assert!(page.contains("Next → 1"), "{page}");
    }
}
