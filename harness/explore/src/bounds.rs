//! Parses the bounds and reductions of a search.

use tribunal_exploration::{Asked, Atomicity, Budget, KINDS_MAX, Reductions, Timeouts};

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
            Some((kind, _)) if timeouts.named.iter().any(|it| it.0 == kind.trim()) => {
                return Err(format!("`{kind}` is named twice; give it one number"));
            }
            Some((kind, number)) => timeouts.named.push((kind.trim().to_owned(), many(number)?)),
        }
    }

    if timeouts.named.len() > KINDS_MAX {
        return Err(format!("at most {KINDS_MAX} kinds of timers can be named"));
    }
    Ok(timeouts)
}

pub(super) fn breaks(text: &str) -> Result<u8, &'static str> {
    match text {
        "any" => Ok(Budget::ANY_BREAKS),
        number => number
            .parse()
            .map_err(|_| "expected a number up to 255, or `any`"),
    }
}

pub(super) fn asked(text: &str) -> Result<Asked, String> {
    match text {
        "any" => Ok(Asked::Any),
        "own" => Ok(Asked::Own),
        _ => Err("expected `any` or `own`".to_owned()),
    }
}

/// The value of `--grain`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Grain {
    pub(super) atomicity: Atomicity,
    /// See [`Budget::turns`].
    pub(super) turns: bool,
}

impl Grain {
    pub(super) const TURNS: Self = Self {
        atomicity: Atomicity::Exchanges,
        turns: true,
    };

    pub(super) fn of(atomicity: Atomicity) -> Self {
        Self {
            atomicity,
            turns: false,
        }
    }
}

pub(super) fn grain(text: &str) -> Result<Grain, &'static str> {
    Ok(Grain::of(match text {
        "packets" => Atomicity::Packets,
        "answers" => Atomicity::Answers,
        "elections" => Atomicity::Elections,
        "exchanges" => Atomicity::Exchanges,
        "rounds" => Atomicity::Rounds,
        "turns" => return Ok(Grain::TURNS),
        _ => {
            return Err(
                "expected `packets`, `answers`, `elections`, `exchanges`, `rounds` or `turns`",
            );
        }
    }))
}

/// Parses `all`, `none`, `nodes,moot`, or `-moot`.
pub(crate) fn reductions(text: &str) -> Result<Reductions, String> {
    let without = text.starts_with('-');
    if !without && text.split(',').any(|name| name.trim().starts_with('-')) {
        return Err("list either the reductions to use, or with `-` those to leave out".to_owned());
    }

    let mut chosen = match text {
        "all" => return Ok(Reductions::ALL),
        "none" => return Ok(Reductions::NONE),
        _ if without => Reductions::ALL,
        _ => Reductions::NONE,
    };

    let names = text
        .split(',')
        .map(|name| name.trim().trim_start_matches('-'));
    for name in names {
        let reduction = chosen.named(name).ok_or_else(|| {
            let names = Reductions::NAMES.join(", ");
            format!("unknown reduction `{name}`; expected all, none, or some of {names}")
        })?;
        *reduction = !without;
    }
    Ok(chosen)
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
        assert!(timeouts("election=1,election=2").is_err());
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
        assert!(reductions("moot,-nodes").is_err());
        assert!(reductions("magic").is_err());
    }
}
