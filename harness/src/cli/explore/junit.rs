//! The answer of `tribunal explore` for CI: a test case for each thing that was judged, or for each search of a grid.

use quick_junit::TestCase;
use tribunal_checkers::Answer;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS};
use tribunal_report::junit::{self, ANSWER};

use super::flags::Args;
use super::searched::FinishedSearch;
use super::text::why;

/// Returns the test cases of a search. `text` is the answer for people.
pub(super) fn of_search(searched: &FinishedSearch, text: &str) -> Vec<TestCase> {
    let (request, explored) = (&searched.request, &searched.explored);
    let properties = searched.properties().iter().map(|info| {
        let name = format!("{} {}", info.id, info.name);
        (info.id, name, explored.tested.contains(&info.id))
    });
    let others = [
        (LINEARIZABILITY, !request.budget.operations.is_empty()),
        (LIVENESS, request.budget.finally.is_some()),
    ];
    let others = others.map(|(id, is_judged)| (id, id.to_owned(), is_judged));
    let (mut held, mut wrong) = (Vec::new(), searched.violated().unwrap_or(ANSWER).to_owned());
    for (id, name, is_judged) in properties.chain(others) {
        if searched.violated() == Some(id) {
            wrong = name;
        } else if is_judged {
            held.push(name);
        }
    }

    let answer = searched.answer();
    let red = (answer != Answer::Valid).then(|| of_all(&wrong, searched, text));
    junit::with_held_properties(Vec::from_iter(red), held, answer, searched.elapsed)
}

/// Returns a single test case for everything that a search judged. `text` is the answer for people.
pub(super) fn of_all(name: &str, searched: &FinishedSearch, text: &str) -> TestCase {
    let why = match (searched.violated(), &searched.explored.cut) {
        (Some(violated), _) => format!("{violated} is violated"),
        (None, cut) => cut.as_ref().map_or_else(String::new, why),
    };
    let mut case = junit::judged(name, searched.answer(), &why, text);
    case.set_time(searched.elapsed);
    case
}

pub(super) fn write(args: &Args, cases: Vec<TestCase>) {
    let suite = format!("explore.{}", args.protocol);
    junit::write(args.junit.as_deref(), &suite, cases);
}
