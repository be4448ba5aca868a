//! Draws a recorded history on a self-contained page.

use tribunal_checkers::{CheckRequest, Recorder, Spec};
use tribunal_report::pages::picture::{JudgedHistory, page};

/// Returns a page that draws what a recorder has seen, and says first what is wrong with it:
/// `fs::write("target/lru.html", page_of(&recorder))`.
pub fn page_of<S: Spec>(recorder: &Recorder<S>) -> String {
    let verdict = recorder.check(&|| false);
    page(&JudgedHistory {
        server_faults: Default::default(),
        name: "recorder",
        history: &recorder.told(),
        lines: &[],
        request: CheckRequest::new(verdict.checker.as_str()),
        verdict: &verdict,
    })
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
