//! Bounds of a search, as they are written on the command line and shown in reports.

use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Asked, Atomicity, Budget, KINDS_MAX, Programs, Reductions, Timeouts};
use tribunal_simulator::explore::{ExploreRequest, describe_clients};

/// Parses `2`, `any`, or `election=3,heartbeat=any,0`. A number without a kind is for all kinds that are not named.
pub(super) fn timeouts(text: &str) -> Result<Timeouts, String> {
    let many = |text: &str| match text.trim() {
        "any" => Ok(None),
        number => number
            .parse()
            .map(Some)
            .map_err(|_| format!("`{number}` is neither a number up to 255 nor `any`")),
    };
    let mut timeouts = Timeouts::of(0);
    for part in text.split(',') {
        match part.split_once('=') {
            None => timeouts.others = many(part)?,
            Some((kind, number)) => timeouts.named.push((kind.trim().to_owned(), many(number)?)),
        }
    }

    if timeouts.named.len() > KINDS_MAX {
        return Err(format!("at most {KINDS_MAX} kinds of timers can be named"));
    }
    Ok(timeouts)
}

pub(super) fn asked(text: &str) -> Result<Asked, String> {
    match text {
        "any" => Ok(Asked::Any),
        "own" => Ok(Asked::Own),
        _ => Err("expected `any` or `own`".to_owned()),
    }
}

/// The possible sizes of a step, each with its name and its description in reports.
const GRAINS: [(&str, Atomicity, &str); 5] = [
    ("packets", Atomicity::Packets, "one packet per step"),
    (
        "answers",
        Atomicity::Answers,
        "replies arrive at once or never",
    ),
    ("elections", Atomicity::Elections, "elections in one step"),
    ("exchanges", Atomicity::Exchanges, "exchanges in one step"),
    ("rounds", Atomicity::Rounds, "rounds in one step"),
];

pub(super) fn grain(text: &str) -> Result<Atomicity, String> {
    let found = GRAINS.iter().find(|(name, ..)| *name == text);
    found.map(|(_, grain, _)| *grain).ok_or_else(|| {
        "expected `packets`, `answers`, `elections`, `exchanges` or `rounds`".to_owned()
    })
}

/// Parses `all`, `none`, `nodes,moot`, or `-moot`.
pub(crate) fn reductions(text: &str) -> Result<Reductions, String> {
    let without = text.starts_with('-');
    let mut chosen = match text {
        "all" => return Ok(Reductions::ALL),
        "none" => return Ok(Reductions::NONE),
        _ if without => Reductions::ALL,
        _ => Reductions::NONE,
    };

    let names = text
        .split(',')
        .map(|name| name.trim().trim_start_matches('-'));
    // `clients` was the name of a reduction in the first release, and is ignored.
    for name in names.filter(|name| *name != "clients") {
        let reduction = chosen.named(name).ok_or_else(|| {
            let names = Reductions::NAMES.join(", ");
            format!("unknown reduction `{name}`; expected all, none, or some of {names}")
        })?;
        *reduction = !without;
    }
    Ok(chosen)
}

/// Describes the reductions of a search.
pub(super) fn describe_reductions(request: &ExploreRequest, renamings: usize) -> String {
    let Reductions {
        nodes,
        absorb,
        moot,
        inert,
        history,
        order,
    } = request.reductions;

    let once = request.budget.duplicates == 0 && request.budget.resends == 0;
    let names = format!("node symmetry ({renamings} permutations per state)");
    let mut parts = vec![
        (nodes && renamings > 1, names.as_str()),
        (
            absorb && once,
            "no delay for requests, replies and messages to self",
        ),
        (absorb && !once, "no delay for messages to self"),
        (moot, "packets without effect are skipped"),
        (inert, "counters are compared by rank"),
        (history, "concurrent client events are unordered"),
        (order, "commuting actions are tried in one order"),
    ];
    parts.retain(|(is_on, _)| *is_on);
    let parts: Vec<_> = parts.iter().map(|(_, what)| *what).collect();
    if parts.is_empty() {
        "none".to_owned()
    } else {
        parts.join("; ")
    }
}

/// Describes the bounds of a search: `terms up to 2, 2 timeouts, 1 crash, one packet per step, no clients`.
pub(super) fn describe(budget: &Budget) -> String {
    let mut parts = Vec::from_iter(budget.term.map(|term| format!("terms up to {term}")));
    let timeouts = |count: Option<u8>, noun: &str| match count {
        Some(count) => counted(count.into(), noun),
        None => format!("unlimited {noun}s"),
    };
    let Timeouts { named, others } = &budget.timeouts;
    let (waits, named): (Vec<_>, Vec<_>) =
        named.iter().partition(|(kind, _)| kind == Programs::WAIT);
    for (kind, count) in &named {
        parts.push(timeouts(*count, &format!("{kind} timeout")));
    }
    let other = if named.is_empty() { "" } else { "other " };
    parts.push(timeouts(*others, &format!("{other}timeout")));
    parts.extend(waits.iter().map(|(kind, count)| timeouts(*count, kind)));

    let plural = if budget.crashes == 1 { "" } else { "es" };
    let within = if budget.crash_within_steps {
        " (also within steps)"
    } else {
        ""
    };
    parts.push(format!("{} crash{plural}{within}", budget.crashes));

    let nonzero = |count: u8| (count > 0).then_some(u64::from(count));
    let optional = [
        (nonzero(budget.duplicates), "duplicate"),
        (nonzero(budget.drops), "drop"),
        (nonzero(budget.cuts), "partition"),
        (nonzero(budget.resends), "resend"),
        (nonzero(budget.late), "late packet"),
        (budget.restarts.map(u64::from), "restart"),
        (budget.actors.map(|actors| actors as u64), "active node"),
        (budget.contacts.map(u64::from), "contacted peer"),
    ];
    parts.extend(
        optional
            .into_iter()
            .filter_map(|(count, noun)| Some(counted(count?, noun))),
    );

    if budget.silent_start {
        parts.push("startup messages dropped".to_owned());
    }
    if !budget.begin.is_empty() {
        parts.push(format!("starting with {}", budget.begin.join(", ")));
    }
    if budget.in_order {
        parts.push("FIFO links".to_owned());
    }
    let grain = GRAINS.iter().find(|(_, grain, _)| *grain == budget.grain);
    parts.extend(grain.map(|(.., words)| (*words).to_owned()));

    parts.push(describe_clients(budget));
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_are_for_all_kinds_or_by_kind() {
        assert_eq!(timeouts("3"), Ok(Timeouts::of(3)));
        assert_eq!(timeouts("any").unwrap().others, None);
        let both = timeouts("election=3,heartbeat=any,1").unwrap();
        let named = [("election", Some(3)), ("heartbeat", None)];
        let named = named.map(|(kind, count)| (kind.to_owned(), count));
        assert_eq!((both.others, &both.named[..]), (Some(1), &named[..]));
        assert_eq!(timeouts("election=3").unwrap().others, Some(0));
        assert!(timeouts("few").is_err());
        assert!(timeouts("a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1").is_err());
    }

    #[test]
    fn reductions_are_named_or_left_out() {
        assert_eq!(reductions("all"), Ok(Reductions::ALL));
        let moot = reductions("moot").unwrap();
        assert!(moot.moot && !moot.nodes && !moot.order);
        let but = reductions("-moot,-nodes").unwrap();
        assert!(!but.moot && !but.nodes && but.order);
        assert!(reductions("magic").is_err());
    }
}
