//! Links to the files of a failure, each with what it holds.

use maud::{Html, html};
use tribunal_engine::util::quantity::counted;

use crate::explanation::Explanation;

pub(super) fn part(failure: &Explanation<'_>) -> Html {
    html! {
        dl.numbers.files {
            @for path in &failure.files {
                @let name = path.rsplit('/').next().unwrap_or(path);
                dt { a href=(path) { (name) } }
                dd { (content(failure, name)) }
            }
        }
    }
}

fn content(failure: &Explanation<'_>, name: &str) -> String {
    let text = match (name, failure.operations_before_shrinking) {
        ("history.jsonl", Some(count)) => {
            return format!(
                "the run before shrinking, with {}",
                counted(count as u64, "operation")
            );
        }
        ("history.jsonl", None) => "the operations of the run on this page",
        ("history.edn", _) => "the same for Knossos and Elle",
        ("history.html", _) => "what clients saw in the run on this page",
        ("failure.svg", _) => "the picture of the failure",
        ("trace.jsonl", _) => "the steps on this page",
        ("trace.full.jsonl", _) => "all steps of the original run",
        ("regression.txt", _) => "the failure as a regression test",
        ("seeds.txt", _) => "the seeds that fail this way",
        ("replay.sh", _) => "a script that repeats the failure",
        _ => "a log of the run",
    };
    text.to_owned()
}
