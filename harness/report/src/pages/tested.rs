//! Tables of what the runs of a sweep have tested.

use maud::{Html, html};
use tribunal_engine::util::quantity::grouped;

use crate::report::Tested;

/// Returns the tables side by side. A bar shows the order of magnitude of each count.
pub(super) fn tables(all: &[Tested]) -> Html {
    html! {
        @if !all.is_empty() {
            section {
                h2 { "How often" }
                div.tested { @for tested in all { (table(tested)) } }
            }
        }
    }
}

fn table(tested: &Tested) -> Html {
    let digits = |count: u64| (count as f64 + 1.0).log10();
    let most = tested
        .rows
        .iter()
        .map(|row| digits(row.1))
        .fold(1.0, f64::max);
    html! {
        table {
            tr { th { (tested.heading) } th.count colspan="2" { (tested.unit) } }
            @for (name, count) in &tested.rows {
                tr.never[*count == 0] {
                    td { (name) }
                    td.count { (grouped(*count)) }
                    td.share { i style={ "width:" ((100.0 * digits(*count) / most).round()) "%" } {} }
                }
            }
        }
    }
}
