//! A thread of a search by levels, which makes states again from their links.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use super::store::{Link, Store, Window};
use super::{Children, Shared};
use crate::state::SearchState;
use crate::stepper::Stepper;

/// One level of the last route that was looked up.
#[derive(Default)]
struct Hop {
    /// The number of the state, and that of the action that led to it.
    state: Option<u64>,
    action: usize,
    /// The links around that state.
    window: Window,
}

/// A thread that visits states of one level.
pub(super) struct Visitor<'a> {
    shared: &'a Shared<'a>,
    store: &'a Store,
    /// For each level from 1 to this one.
    hops: Vec<Hop>,
}

impl<'a> Visitor<'a> {
    pub(super) fn new(shared: &'a Shared<'a>, store: &'a Store, level: usize) -> Self {
        Self {
            shared,
            store,
            hops: (0..level).map(|_| Hop::default()).collect(),
        }
    }

    /// Takes each action of a state, and adds the states that are not in memory. With `keeps`, they are kept whole.
    pub(super) fn visit(
        &mut self,
        stepper: &mut Stepper<'_>,
        index: u64,
        kept: Option<&SearchState>,
        keeps: bool,
        children: &mut Children,
    ) -> io::Result<()> {
        stepper.make_room();
        let rebuilt;
        let state = if let Some(state) = kept.filter(|state| stepper.knows(state)) {
            state
        } else {
            rebuilt = stepper.state_at(self.route(index)?);
            &rebuilt
        };

        let mut violating = None;
        let generated = stepper.expand(state, |stepper, number, next| {
            if self.shared.insert(next.fingerprint) {
                violating = stepper.violation(next).map(|_| number);
                children
                    .links
                    .push((Link::new(index, number), next.fingerprint));
                children.kept.extend(keeps.then(|| next.clone()));
            }
            violating.is_none()
        });
        self.shared.generated.fetch_add(generated, Relaxed);

        if let Some(number) = violating {
            let route = self.route(index)?.chain([number]).collect();
            self.shared.counterexample.get_or_init(|| route);
        }
        Ok(())
    }

    /// Returns the numbers of the actions that lead to a state of this level.
    fn route(&mut self, mut index: u64) -> io::Result<impl Iterator<Item = usize>> {
        for hop in self.hops.iter_mut().rev() {
            if hop.state == Some(index) {
                break;
            }
            let link = self.store.link(index, &mut hop.window)?;
            (hop.state, hop.action) = (Some(index), link.action());
            index = link.parent();
        }
        Ok(self.hops.iter().map(|hop| hop.action))
    }
}
