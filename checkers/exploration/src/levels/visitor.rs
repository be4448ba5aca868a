//! A thread of a search by levels, which makes states again from their links.

use std::io;

use super::store::{Link, Store, Window};
use super::{Children, Path, Shared};
use crate::runner::SearchAction;
use crate::state::SearchState;

/// A state on the path that a thread keeps.
struct Ancestor {
    /// Its number.
    index: u64,
    state: SearchState,
    actions: Vec<SearchAction>,
}

/// A thread that visits states of one level.
pub(super) struct Visitor<'a> {
    shared: &'a Shared<'a>,
    store: &'a Store,
    level: usize,
    /// For each level above, the ancestor of the state that was made last.
    path: Vec<Ancestor>,
    /// For each level, the links around that ancestor.
    windows: Vec<Window>,
    /// Empty between two visits.
    actions: Vec<SearchAction>,
}

impl<'a> Visitor<'a> {
    pub(super) fn new(shared: &'a Shared<'a>, store: &'a Store, level: usize) -> Self {
        Self {
            shared,
            store,
            level,
            path: Vec::new(),
            windows: (0..=level).map(|_| Window::default()).collect(),
            actions: Vec::new(),
        }
    }

    /// Takes each action of a state, and adds the states that are not in memory. With `keeps`, they are kept whole.
    pub(super) fn visit(
        &mut self,
        index: u64,
        kept: Option<&SearchState>,
        keeps: bool,
        children: &mut Children,
    ) -> io::Result<()> {
        let search = self.shared.search;
        let rebuilt;
        let state = if let Some(state) = kept {
            state
        } else {
            rebuilt = self.rebuild(self.level, index)?;
            &rebuilt
        };
        let mut actions = std::mem::take(&mut self.actions);
        search.actions(state, &mut actions);

        for (number, action) in actions.drain(..).enumerate() {
            let next = search.next_state(state, &action);
            let Some(next) = next.filter(|next| self.shared.insert(next)) else {
                continue;
            };
            if !search.is_nothing_wrong(&next) {
                let mut path = self.path_to(index)?;
                path.extend([(state.clone(), Some(action)), (next, None)]);
                self.shared.counterexample.get_or_init(|| path);
                return Ok(());
            }

            children
                .links
                .push((Link::new(index, number), next.fingerprint()));
            children.kept.extend(keeps.then(|| Box::new(next)));
        }
        self.actions = actions;
        Ok(())
    }

    /// Makes a state again, from the nearest of its ancestors that is on the path.
    fn rebuild(&mut self, level: usize, index: u64) -> io::Result<SearchState> {
        let search = self.shared.search;
        let Some(above) = level.checked_sub(1) else {
            return Ok(self.shared.start.clone());
        };
        let link = self.store.link(index, &mut self.windows[level])?;

        if self
            .path
            .get(above)
            .is_none_or(|kept| kept.index != link.parent())
        {
            let state = self.rebuild(above, link.parent())?;
            let mut actions = Vec::new();
            search.add_needed_actions(&state, &mut actions);
            self.path.truncate(above);
            self.path.push(Ancestor {
                index: link.parent(),
                state,
                actions,
            });
        }

        let Ancestor { state, actions, .. } = &self.path[above];
        Ok(search.take_again(state, &actions[link.action()]))
    }

    /// Returns the path to a state of this level, without that state.
    fn path_to(&mut self, index: u64) -> io::Result<Path> {
        // A state that was kept has no ancestors on the path yet.
        self.rebuild(self.level, index)?;
        let children = self
            .path
            .iter()
            .skip(1)
            .map(|kept| kept.index)
            .chain([index]);
        let steps = self.path.iter().zip(children).map(|(kept, child)| {
            let link = self.store.link(child, &mut Window::default())?;
            Ok((
                kept.state.clone(),
                Some(kept.actions[link.action()].clone()),
            ))
        });
        steps.collect()
    }
}
