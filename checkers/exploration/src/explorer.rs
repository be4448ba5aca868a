//! The search as stateright's explorer shows it in a browser, with each property by its name.

use stateright::{Model, Path, Property};
use tribunal_protocols::Step;
use tribunal_protocols::cluster::Setup;

use super::begin::QuestionError;
use super::config::{SearchConfig, search_of};
use super::found::steps_of;
use super::options::SearchOptions;
use super::runner::{ActionKind, SearchAction};
use super::search::{NOT_LIVE, Search, WRONG_HISTORY};
use super::state::SearchState;

/// A function that draws the steps to a state as SVG. The text names the model of the clients' history.
pub type Draw = Box<dyn Fn(&Setup, &str, &[Step]) -> Option<String> + Send + Sync>;

/// Serves stateright's explorer to browsers until the process ends. It computes each state when somebody opens it, and
/// draws the steps that lead there.
///
/// # Errors
/// Fails if the protocol does not have an operation, or if a step of [`Budget::begin`] is not possible.
pub fn serve(
    question: SearchConfig,
    address: std::net::SocketAddr,
    draw: Draw,
) -> Result<(), QuestionError> {
    // People want to see both orders of two actions.
    let mut search = search_of(question, &SearchOptions::default())?;
    search.reductions.order = false;
    Explorer { search, draw }.checker().serve(address);
    Ok(())
}

/// A search with each property listed by itself. To ask each costs time in every state, so a search without a browser
/// asks for one property only.
struct Explorer {
    search: Search,
    draw: Draw,
}

type Condition = fn(&Explorer, &SearchState) -> bool;

/// stateright's conditions are plain functions, which cannot hold the name of a property. So there is one for each
/// place in the list of properties.
macro_rules! conditions {
    ($($place:literal)*) => {
        [$(|explorer, state| explorer.holds($place, state)),*]
    };
}

const CONDITIONS: [Condition; 32] = conditions![
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
];

impl Explorer {
    /// Returns the short name of each property, and the one that is shown.
    fn properties_by_name(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let of_cluster = { self.search.properties.iter() }.map(|info| (info.id, info.name));
        let of_clients = self.search.judges_history.then_some(WRONG_HISTORY);
        let of_end = self.search.finally.is_some().then_some(NOT_LIVE);
        let others = of_clients.into_iter().chain(of_end);
        of_cluster.chain(others.map(|name| (name, name)))
    }

    /// Returns whether a state satisfies the property at this place.
    fn holds(&self, index: usize, state: &SearchState) -> bool {
        match self.properties_by_name().nth(index) {
            Some((id @ (NOT_LIVE | WRONG_HISTORY), _)) => {
                state.violation.as_deref() != Some(id)
                    && self.search.violated_in_the_end(state) != Some(id)
            }
            Some((id, _)) => state.violation.as_deref() != Some(id),
            None => true,
        }
    }
}

impl Model for Explorer {
    type State = SearchState;
    type Action = SearchAction;

    fn init_states(&self) -> Vec<SearchState> {
        vec![self.search.start()]
    }

    fn actions(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        self.search.actions(state, actions);
    }

    fn next_state(&self, state: &SearchState, action: SearchAction) -> Option<SearchState> {
        self.search.next_state(state, &action)
    }

    fn format_action(&self, action: &SearchAction) -> String {
        match &action.kind {
            ActionKind::Step(step) if action.participants.is_empty() => step.to_string(),
            ActionKind::Step(step) => format!("{step}, with {}", action.participants),
            ActionKind::Lose(packet) => format!("lose {packet}"),
        }
    }

    fn as_svg(&self, path: Path<SearchState, SearchAction>) -> Option<String> {
        let actions: Vec<_> = path.into_actions();
        let steps = steps_of(&self.search, &actions);
        (self.draw)(&self.search.setup, &self.search.model, &steps)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let named = self.properties_by_name().zip(CONDITIONS);
        named
            .map(|((_, name), condition)| Property::always(name, condition))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::registry::protocols;

    use super::*;
    use tribunal_checkers::properties::properties_for;

    #[test]
    fn every_property_has_a_place() {
        for protocol in protocols() {
            let count = properties_for(protocol.name).unwrap_or_default().len();
            assert!(count + 2 <= CONDITIONS.len(), "{}", protocol.name);
        }
    }
}
