//! User-defined faults, which programs begin and end.
//!
//! For example, a subject file has `[faults.compact]`. From then on, `compact` is a family like any other, and
//! `--faults compact,partition` draws rounds of both.

use super::disk::POWER_FAILURE;
use super::kill::RESTART;
use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Actions, Kind};
use crate::plan::nemesis::added::add;
use crate::plan::nemesis::family::{Family, PlanRound, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::own_fault::OwnFault;
use crate::plan::nemesis::targets::TARGETS;

/// The names of built-in events and causes that a subject file may also give to its own faults.
const BUILT_IN_ENDS: [&str; 3] = ["heal", RESTART, "resume"];
const BUILT_IN_CAUSES: [&str; 3] = [DELAY_CAUSE, POWER_FAILURE, RESTART];

/// The template of each user-defined family.
const FAMILY: Family = Family {
    name: "",
    about: "",
    needs: &[Capability::Own],
    strikes: &[],
    variants: &[],
};

/// Adds a family with a user-defined fault. The targets say which nodes it hits: `one`, `minority`, `majority`,
/// `all` or `primaries`.
///
/// # Errors
/// The target that does not exist.
pub fn add_family(name: &str, targets: &[&str]) -> Result<(), String> {
    add(Box::leak(Box::new(family(name, targets)?)));
    Ok(())
}

fn family(name: &str, targets: &[&str]) -> Result<Family, String> {
    let fault = OwnFault::named(name);
    let variants = targets.iter().map(|wanted| {
        let found = TARGETS.iter().find(|((name, _), _)| name == wanted);
        let ((name, about), target) = found.ok_or_else(|| (*wanted).to_owned())?;
        Ok(Variant {
            name,
            about,
            plan: PlanRound::User(fault, *target),
        })
    });
    let variants = variants.collect::<Result<Vec<_>, String>>()?;

    Ok(Family {
        name: fault.name,

        strikes: vec![ServerFault::User(fault).name()].leak(),
        variants: variants.leak(),
        ..FAMILY
    })
}

impl Package for OwnFault {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        let unless_taken = |taken: [&str; 3]| {
            if taken.contains(&self.name) {
                self.qualified
            } else {
                self.name
            }
        };
        FaultKind {
            name: unless_taken(BUILT_IN_ENDS),
            cause: unless_taken(BUILT_IN_CAUSES),
            end: Some(self.over),
            needs_recovery: true,
            ..FaultKind::named(self.name)
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Operator);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::plan::nemesis::tests::context;
    use crate::plan::nemesis::{NextFault, Pace, Selection};

    #[test]
    fn a_fault_of_a_file_is_drawn_like_ours() {
        assert_eq!(family("compact", &["two"]).unwrap_err(), "two");
        let compact = family("compact", &["one"]).unwrap();
        let selection = Selection::Families(vec![Box::leak(Box::new(compact))]);
        let powers = BTreeSet::from([Capability::Own]);
        let mut nemesis = selection.nemesis(&powers, Pace::default(), 3).unwrap();
        let mut context = context(3);
        let mut faults = Vec::new();
        while faults.len() < 4 {
            match nemesis.poll(&context) {
                NextFault::Inject(fault) => faults.push(fault),
                NextFault::Wait(until_us) => context.time_us = until_us.expect("there is more"),
            }
        }
        for pair in faults.chunks(2) {
            assert!(pair[1].ends(&pair[0]) && pair[1].is_end(), "{pair:?}");
            let copy = serde_json::from_str(&serde_json::to_string(&pair[0]).unwrap());
            assert_eq!(copy.ok().as_ref(), Some(&pair[0]));
        }
    }
}
