//! Routes: states as they travel between threads and workers.
//!
//! For example, the route `[2, 0, 5]` names the state after action 2 of the initial state, action 0 of the next state, and
//! action 5 of the one after that. After it, `[2, 0, 7]` costs only one action to rebuild.

use serde::{Deserialize, Serialize};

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

impl FromIterator<usize> for Route {
    fn from_iter<I: IntoIterator<Item = usize>>(actions: I) -> Self {
        actions
            .into_iter()
            .fold(Self::default(), |route, action| route.then(action))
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
