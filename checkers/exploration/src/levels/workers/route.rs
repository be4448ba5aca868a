//! Routes: states as they travel between workers.
//!
//! For example, the route `[2, 0, 5]` names the state after action 2 of the initial state, action 0 of the next state, and
//! action 5 of the one after that. After it, `[2, 0, 7]` costs only one action to rebuild.

use serde::{Deserialize, Serialize};

use crate::levels::Path;
use crate::runner::SearchAction;
use crate::search::Search;
use crate::state::SearchState;

/// An action below this number takes one byte. Any other is this byte and a big-endian `u32`, which keeps the order.
const ESCAPE: u8 = u8::MAX;

/// The numbers of the actions from the initial state. Routes of one level sort in the order of a breadth-first search.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Route(pub(super) Box<[u8]>);

impl Route {
    pub(super) fn then(&self, action: usize) -> Self {
        let bytes = match u8::try_from(action) {
            Ok(action) if action < ESCAPE => [&self.0[..], &[action]].concat(),
            _ => [&self.0[..], &[ESCAPE], &(action as u32).to_be_bytes()].concat(),
        };
        Self(bytes.into())
    }

    pub(super) fn actions(&self) -> impl Iterator<Item = usize> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || {
            let first = *rest.split_off_first()?;
            if first < ESCAPE {
                return Some(first.into());
            }
            let (number, after) = rest.split_first_chunk()?;
            rest = after;
            Some(u32::from_be_bytes(*number) as usize)
        })
    }
}

/// A state on the last route.
struct Ancestor {
    state: SearchState,
    actions: Vec<SearchAction>,
    /// The action that the route takes here.
    taken: usize,
}

/// Rebuilds states from their routes, each from the nearest ancestor of the one before.
pub(super) struct Rebuilder<'a> {
    search: &'a Search,
    start: &'a SearchState,
    ancestors: Vec<Ancestor>,
}

impl<'a> Rebuilder<'a> {
    pub(super) fn new(search: &'a Search, start: &'a SearchState) -> Self {
        Self {
            search,
            start,
            ancestors: Vec::new(),
        }
    }

    pub(super) fn state(&mut self, route: &Route) -> SearchState {
        self.ancestors.truncate(route.actions().count());
        for (depth, taken) in route.actions().enumerate() {
            match self.ancestors.get_mut(depth) {
                Some(ancestor) if ancestor.taken == taken => {}
                Some(ancestor) => {
                    ancestor.taken = taken;
                    self.ancestors.truncate(depth + 1);
                }
                None => {
                    let state = self.next_state();
                    let mut actions = Vec::new();
                    self.search.add_needed_actions(&state, &mut actions);
                    self.ancestors.push(Ancestor {
                        state,
                        actions,
                        taken,
                    });
                }
            }
        }
        self.next_state()
    }

    /// Returns the state after the last ancestor.
    fn next_state(&self) -> SearchState {
        match self.ancestors.last() {
            Some(last) => self
                .search
                .take_again(&last.state, &last.actions[last.taken]),
            None => self.start.clone(),
        }
    }

    /// Returns all states and actions of a route.
    pub(super) fn path(mut self, route: &Route) -> Path {
        let last = self.state(route);
        let ancestors = self.ancestors.into_iter();
        ancestors
            .map(|mut it| (it.state, Some(it.actions.swap_remove(it.taken))))
            .chain([(last, None)])
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Route;

    #[test]
    fn large_action_numbers_keep_their_value_and_order() {
        let numbers = [0, 254, 255, 256, 511, 70_000];
        let routes = numbers.map(|number| Route::default().then(number).then(3));

        assert!(routes.is_sorted());
        for (route, number) in routes.iter().zip(numbers) {
            assert!(route.actions().eq([number, 3]));
        }
    }
}
