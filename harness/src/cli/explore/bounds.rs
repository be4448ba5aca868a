//! Bounds of a search, as they are written on the command line and shown in answers.

use tribunal_exploration::{Asked, Atomicity, Budget, KINDS_MAX, Reductions, Timeouts};
use tribunal_simulator::explore::ExploreRequest;

/// Parses `2`, `any`, or `election=3,heartbeat=any,0`. A number without a kind is for all kinds that are not named.
pub(super) fn timeouts(text: &str) -> Result<Timeouts, String> {
    let many = |text: &str| match text.trim() {
        "any" => Ok(None),
        number => number
            .parse()
            .map(Some)
            .map_err(|_| format!("`{number}` is not a number up to 255, nor `any`")),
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
        _ => Err("a client asks `any` node, or its `own`".to_owned()),
    }
}

/// The possible sizes of a step, each with its name and its description in answers.
const GRAINS: [(&str, Atomicity, &str); 5] = [
    ("packets", Atomicity::Packets, "packet by packet"),
    ("answers", Atomicity::Answers, "answers at once or never"),
    ("elections", Atomicity::Elections, "elections in one step"),
    ("exchanges", Atomicity::Exchanges, "exchanges in one step"),
    ("rounds", Atomicity::Rounds, "rounds in one step"),
];

pub(super) fn grain(text: &str) -> Result<Atomicity, String> {
    let found = GRAINS.iter().find(|(name, ..)| *name == text);
    found.map(|(_, grain, _)| *grain).ok_or_else(|| {
        "the grain of a search is `packets`, `answers`, `elections`, `exchanges` or `rounds`"
            .to_owned()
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
            format!("there is no reduction `{name}`; there are {names}, all and none")
        })?;
        *reduction = !without;
    }
    Ok(chosen)
}

/// Describes the reductions of a search, which leave out what makes no difference.
pub(super) fn left_out(request: &ExploreRequest, renamings: usize) -> String {
    let Reductions {
        nodes,
        absorb,
        moot,
        inert,
        history,
        order,
    } = request.reductions;

    let once = request.budget.duplicates == 0 && request.budget.resends == 0;
    let names = format!("other names for nodes ({renamings} tried a state)");
    let mut parts = vec![
        (nodes && renamings > 1, names.as_str()),
        (
            absorb && once,
            "delays of requests, answers and messages to oneself",
        ),
        (absorb && !once, "delays of messages to oneself"),
        (moot, "packets that change nothing"),
        (inert, "counts of which only the order matters"),
        (history, "the order of what clients saw at once"),
        (order, "the other order of actions that commute"),
    ];
    parts.retain(|(is_on, _)| *is_on);
    let parts: Vec<_> = parts.iter().map(|(_, what)| *what).collect();
    match parts.is_empty() {
        true => "nothing".to_owned(),
        false => parts.join("; "),
    }
}

pub(super) fn describe(budget: &Budget) -> String {
    let many = |count: &Option<u8>| count.map_or("any".to_owned(), |count| count.to_string());
    let timeouts = &budget.timeouts;
    let named = timeouts.named.iter();
    let named = named.map(|(kind, count)| format!("{} {kind}", many(count)));
    let timeouts: Vec<_> = named.chain([many(&timeouts.others)]).collect();
    let mut parts = vec![
        match budget.term {
            None => "any term".to_owned(),
            Some(term) => format!("terms up to {term}"),
        },
        format!("{} timeouts", timeouts.join(", ")),
        match budget.crash_within_steps {
            true => format!("{} crashes (also within steps)", budget.crashes),
            false => format!("{} crashes", budget.crashes),
        },
    ];
    let some = |count: u8| Some(usize::from(count)).filter(|count| *count > 0);
    let counted = [
        (some(budget.duplicates), "duplicates"),
        (some(budget.drops), "losses"),
        (some(budget.cuts), "cuts"),
        (some(budget.resends), "resends"),
        (some(budget.late), "late packets at once"),
        (budget.restarts.map(usize::from), "restarts"),
        (budget.actors, "nodes that act"),
    ];
    let counted = counted.into_iter();
    parts.extend(counted.filter_map(|(count, what)| Some(format!("{} {what}", count?))));
    if budget.silent_start {
        parts.push("what is said at the start is lost".to_owned());
    }
    if !budget.begin.is_empty() {
        parts.push(format!("beginning with {}", budget.begin.join(", ")));
    }
    if budget.in_order {
        parts.push("links keep their order".to_owned());
    }
    let grain = GRAINS.iter().find(|(_, grain, _)| *grain == budget.grain);
    parts.extend(grain.map(|(.., words)| (*words).to_owned()));
    let clients = budget.operations.iter();
    let clients: Vec<_> = clients.map(|client| client.join("; ")).collect();
    parts.push(match clients.is_empty() {
        true => "no clients".to_owned(),
        false => format!("clients: {}", clients.join(" | ")),
    });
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
