//! The tables of a model checker's claim.

use maud::{Html, html};
use tribunal_engine::util::quantity::grouped;

use super::scene::capitalised;
use crate::claim::{Claim, Property};

/// Returns the bounds beside the coverage, and the properties below them.
pub(super) fn tables(claim: &Claim) -> Html {
    if *claim == Claim::default() {
        return Html::default();
    }
    html! {
        div.claim {
            @for bounds in &claim.searches {
                section {
                    h2 { (capitalised(&bounds.heading)) }
                    table {
                        @for bound in &bounds.rows {
                            tr.untested[bound.unmet.is_some()] { td { (bound.text) } td { code { (bound.flag) } } }
                        }
                    }
                }
            }
            section {
                h2 { "Coverage" }
                table {
                    @for row in &claim.coverage {
                        @let extent = row.extent.name();
                        tr { th scope="row" { (row.aspect) } td { b class=(extent) { (extent) } } td { (row.detail) } }
                    }
                }
            }
        }
        (properties(&claim.properties))
        @if !claim.unchecked.is_empty() {
            section.claim {
                h2 { "Unchecked" }
                ul { @for line in claim.unchecked_by_reason() { li { (line) } } }
            }
        }
    }
}

/// Returns a table of properties. Those that never had anything to check stand out.
pub(super) fn properties(properties: &[Property]) -> Html {
    html! {
        @if !properties.is_empty() {
            section.claim.properties {
                h2 { "Properties" }
                table {
                    thead { tr { th { "name" } th.count { "checks" } th { "meaning" } } }
                    @for it in properties {
                        tr.untested[it.applied == 0] {
                            th scope="row" { (it.name) } td.count { (grouped(it.applied)) } td { (it.meaning) }
                        }
                    }
                }
            }
        }
    }
}
