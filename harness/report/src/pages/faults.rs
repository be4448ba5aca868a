//! The colours of faults, and the grid of those that a search has tried.

use maud::{Html, html};
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::run::fault_coverage::{Condition, FaultClass, FaultCoverage};
use tribunal_histories::SortedSet;

use crate::summary::faults::noun;
use crate::summary::search::describe;

/// The colours of the common faults, each with their names in histories and in selections. All are visible on light and
/// on dark pages.
const COLOURS: [(&[&str], &str); 11] = [
    (&["kill"], "#d9453f"),
    (&["partition"], "#8560d8"),
    (&["pause"], "#d6a400"),
    (&["packet"], "#17a398"),
    (&["stop"], "#ee7a22"),
    (&["clock", "clock bump"], "#58a92f"),
    (&["clock rate"], "#9aa520"),
    (&["disk"], "#a3683a"),
    (&["disk:slow", "slow disk"], "#7c8a9c"),
    (&["full-disk", "full disk"], "#dd62b0"),
    (&["late", "late copies"], "#35aee2"),
];

/// The colours that the other faults of a picture get in turn.
const SPARE_COLOURS: [&str; 6] = [
    "#4a63d9", "#b83d78", "#2f7d55", "#c99a7a", "#b08fd0", "#5f8f99",
];

/// The columns of the grid.
const CONDITIONS: [(Option<Condition>, &str); 5] = [
    (None, "at any time"),
    (Some(Condition::AtLeader), "at the leader"),
    (Some(Condition::AtFollower), "at a follower"),
    (Some(Condition::Long), "longer than a failover"),
    (Some(Condition::Overlapping), "during another outage"),
];

/// The kinds of faults in a picture, which each have their own colour.
pub(super) struct Palette<'a> {
    kinds: SortedSet<&'a str>,
}

fn fixed_colour(kind: &str) -> Option<&'static str> {
    let (_, colour) = COLOURS.iter().find(|(kinds, _)| kinds.contains(&kind))?;
    Some(colour)
}

impl<'a> Palette<'a> {
    pub(super) fn of(kinds: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            kinds: kinds.into_iter().collect(),
        }
    }

    pub(super) fn kinds(&self) -> impl Iterator<Item = &'a str> {
        self.kinds.iter().copied()
    }

    pub(super) fn colour(&self, kind: &str) -> &'static str {
        fixed_colour(kind).unwrap_or_else(|| {
            let others = self.kinds().filter(|it| fixed_colour(it).is_none());
            SPARE_COLOURS[others.take_while(|it| *it != kind).count() % SPARE_COLOURS.len()]
        })
    }

    /// Returns a small square in the colour of a fault.
    pub(super) fn swatch(&self, kind: &str) -> Html {
        html! { i.swatch style={ "background:" (self.colour(kind)) } {} }
    }
}

/// Returns a row for each shape of each fault, and a column for each situation in which the search could inject it.
pub(super) fn grid(faults: &FaultCoverage, disabled: &[String], of_servers: ServerFaults) -> Html {
    let possible = &faults.possible;
    if possible.is_empty() {
        return Html::default();
    }

    let palette = Palette::of(possible.iter().map(|it| &*it.family));
    let is_used = |(condition, _): &(_, &str)| possible.iter().any(|it| it.condition == *condition);
    let columns = Vec::from_iter(CONDITIONS.into_iter().filter(is_used));
    let cell = |row: &FaultClass, condition| {
        let class = FaultClass {
            condition,
            ..row.clone()
        };
        match (possible.contains(&class), faults.tried.contains(&class)) {
            (false, _) => html! { td {} },
            (true, true) => html! { td.tried { "✓ tried" } },
            (true, false) => html! { td.untried { "not tried" } },
        }
    };

    let tried = possible.len() - faults.untried().len();
    html! {
        section {
            h2 { "Faults" }
            p.whole { "The search tried " (tried) " of " (possible.len()) " variants. Empty cells do not apply." }
            div.grid tabindex="0" role="region" aria-label="fault variants" {
                table {
                    thead { tr { th { "fault" } @for (_, heading) in &columns { th { (heading) } } } }
                    @for row in possible.iter().filter(|it| it.condition.is_none()) {
                        tr {
                            th scope="row" { (palette.swatch(&row.family)) (describe(row, of_servers)) }
                            @for (condition, _) in &columns { (cell(row, *condition)) }
                        }
                    }
                    @for name in disabled {
                        tr { th scope="row" { i.swatch {} (noun(name, of_servers)) } td.disabled colspan=(columns.len()) { "disabled (" code { (name) } ")" } }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::nemesis::Shape;

    use super::*;

    #[test]
    fn each_kind_of_fault_has_its_own_colour() {
        let palette = Palette::of(["kill", "partition", "reload", "upgrade", "pause"]);
        let colours = SortedSet::from_iter(palette.kinds().map(|it| palette.colour(it)));
        assert_eq!(colours.len(), 5);
    }

    #[test]
    fn the_grid_tells_untried_from_impossible() {
        let kill = |shape, condition| FaultClass {
            condition,
            family: "kill".to_owned(),
            shape: Some(shape),
        };
        let (one, all) = (kill(Shape::One, None), kill(Shape::All, None));
        let at_leader = kill(Shape::One, Some(Condition::AtLeader));
        let faults = FaultCoverage {
            possible: [one.clone(), all, at_leader].into(),
            tried: [one].into(),
            ..FaultCoverage::default()
        };

        let grid = grid(&faults, &["disk".to_owned()], ServerFaults::default()).into_string();

        let (tried, untried) = (
            r#"<td class="tried">✓ tried</td>"#,
            r#"<td class="untried">not tried</td>"#,
        );
        assert!(grid.contains(&format!("kill of one node</th>{tried}{untried}</tr>")));
        assert!(grid.contains(&format!("kill of all nodes</th>{untried}<td></td></tr>")));
        assert!(grid.contains(r#"power failure</th><td class="disabled""#));
    }
}
