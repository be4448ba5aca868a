//! Lists the bounds of a search with their flags.
//!
//! A complete search claims only what some path used. With `--terms 9 --timeouts 1`, the row is
//! `terms up to 1 (9 allowed)`. A fault that was asked for and never occurred prevents a pass.

use tribunal_engine::util::command::quoted;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Asked, Atomicity, Budget, Programs, Timeouts};
use tribunal_report::claim::{Bound, Bounds};

use super::search::{SearchSummary, Subject};

impl SearchSummary<'_> {
    /// Returns the bounds, whose flags repeat the search.
    pub fn bounds(&self) -> Bounds {
        let mut rows = self.cluster();
        rows.extend(self.terms());
        rows.extend(self.timeouts());
        rows.extend(self.clients());
        rows.extend(self.faults());
        rows.extend(self.network());
        rows.extend(self.breaks());

        Bounds {
            heading: "bounds".to_owned(),
            rows,
            exhausted: self.is_complete.then_some(self.states as u64),
        }
    }

    /// Returns the row of the limit on exchanges that break off, if the grain has any.
    fn breaks(&self) -> Option<Bound> {
        let breaks = self.budget.breaks;
        let (text, value) = match breaks {
            0 => ("no such step breaks off".to_owned(), breaks.to_string()),
            Budget::ANY_BREAKS => {
                let any = if self.is_actor() { "u8::MAX" } else { "any" };
                ("any such step may break off".to_owned(), any.to_owned())
            }
            _ => (
                format!("up to {breaks} of these steps break off"),
                breaks.to_string(),
            ),
        };
        let row = Bound::new(text, self.flag("breaks", value));
        self.budget.grain.can_break_off().then_some(row)
    }

    fn cluster(&self) -> Vec<Bound> {
        let nodes = counted(self.nodes as u64, "node");
        let mut rows = vec![Bound::new(nodes, self.flag("nodes", self.nodes))];

        if self.actors() < self.nodes {
            let names = Vec::from_iter((0..self.actors()).map(|index| self.node_name(index)));
            let text = format!("timers and clients only at {}", names.join(", "));
            rows.push(Bound::new(text, self.flag("actors", self.actors())));
        }
        if !self.budget.begin.is_empty() {
            let steps = self.budget.begin.iter();
            let flags = Vec::from_iter(steps.map(|step| self.text_flag("begin", step)));
            let text = format!("after {}", counted(flags.len() as u64, "fixed step"));
            rows.push(Bound::new(text, flags.join(" ")));
        }
        rows
    }

    fn text_flag(&self, name: &str, text: &str) -> String {
        if self.is_actor() {
            self.flag(name, format!("{text:?}"))
        } else {
            self.flag(name, quoted(text))
        }
    }

    fn actors(&self) -> usize {
        self.budget
            .actors
            .unwrap_or(self.nodes)
            .clamp(1, self.nodes)
    }

    fn terms(&self) -> Option<Bound> {
        let (allowed, terms) = (self.budget.term?, self.words().terms);
        let has_alias = matches!(terms, "ballots" | "epochs") && !self.is_actor();
        let flag = self.flag(if has_alias { terms } else { "terms" }, allowed);

        let text = |count| format!("{terms} up to {count}");
        Some(self.count(allowed, self.explored.used.term, text, flag))
    }

    /// Returns the row of a bound that is a count.
    fn count(&self, allowed: u64, used: u64, text: impl Fn(u64) -> String, flag: String) -> Bound {
        let used = self.is_complete.then_some(used);
        let text = match used {
            Some(used) if used < allowed => {
                format!("{} ({allowed} allowed)", text(used))
            }
            _ => text(allowed),
        };
        Bound {
            used,
            ..Bound::new(text, flag)
        }
    }

    fn timeouts(&self) -> Vec<Bound> {
        let Timeouts { named, others } = &self.budget.timeouts;
        let number = |count: Option<u8>| count.map_or("any".to_owned(), |it| it.to_string());

        let mut rows = Vec::new();
        for (index, (kind, allowed)) in (1..).zip(named) {
            let noun = match kind.as_str() {
                Programs::WAIT => kind.clone(),
                _ => format!("{kind} timeout"),
            };
            let mut row = self.timeout(index, *allowed, &noun);
            if row.used == Some(0) && *allowed != Some(0) {
                row.unmet = self.unknown_timer(kind);
            }
            if self.is_actor() {
                row.flag = format!(".timeouts_of({kind}, {})", number(*allowed));
            }
            rows.push(row);
        }

        let has_kinds = named.iter().any(|(kind, _)| kind != Programs::WAIT);
        let mut rest = self.timeout(
            0,
            *others,
            if has_kinds {
                "other timeout"
            } else {
                "timeout"
            },
        );
        if self.is_actor() {
            rest.flag = self.flag("timeouts", number(*others));
            rows.push(rest);
        } else {
            let parts = named
                .iter()
                .map(|(kind, count)| format!("{kind}={}", number(*count)));
            let value = Vec::from_iter(parts.chain([number(*others)])).join(",");
            rows.push(rest);
            rows[0].flag = self.flag("timeouts", value);
        }
        rows
    }

    fn timeout(&self, index: usize, allowed: Option<u8>, noun: &str) -> Bound {
        let used = self.explored.used.timeouts.get(index);
        let used = used.copied().map_or(0, u64::from);
        let plural = format!("{noun}s");
        if let Some(allowed) = allowed {
            let text = |count| amount(count, [noun, &plural]);
            return self.count(allowed.into(), used, text, String::new());
        }

        let used = self.is_complete.then_some(used);
        let text = match used {
            Some(0) => format!("no {plural} (any allowed)"),
            _ => format!("unlimited {plural}"),
        };
        Bound {
            used,
            ..Bound::new(text, "")
        }
    }

    /// Returns the reason for a doubt if no node ever set a timer of this kind.
    fn unknown_timer(&self, kind: &str) -> Option<String> {
        let timers = &self.explored.used.timers;
        let is_wait = kind == Programs::WAIT && matches!(self.subject, Subject::Program);
        if is_wait || timers.contains(kind) {
            return None;
        }

        let names = Vec::from_iter(timers.iter().map(String::as_str)).join(", ");
        Some(match names.as_str() {
            "" => format!("no node had a timer `{kind}`, or any other"),
            _ => format!("no node had a timer `{kind}`; the timers in this search are: {names}"),
        })
    }

    fn clients(&self) -> Vec<Bound> {
        let mut flags = Vec::from_iter(match self.budget.asked {
            Asked::Any => None,
            asked if self.is_actor() => Some(format!(".asks(Asked::{asked:?})")),
            _ => Some(self.flag("asks", "own")),
        });

        let mut rows = Vec::new();
        for (index, operations) in self.budget.operations.iter().enumerate() {
            let script = operations.join("; ");
            flags.push(self.text_flag("client", &script));
            // A client without operations only moves the next one to another node.
            if operations.is_empty() {
                continue;
            }

            let place = match self.budget.asked {
                Asked::Any if self.actors() == 1 => self.node_name(0),
                Asked::Any if self.actors() < self.nodes => "any of those nodes".to_owned(),
                Asked::Any => "any node".to_owned(),
                Asked::Own => self.node_name(index % self.actors()),
                Asked::InTurn => "each node in turn".to_owned(),
            };
            let flag = std::mem::take(&mut flags).join(" ");
            rows.push(Bound::new(format!("a client at {place}"), flag));
        }

        if rows.is_empty() {
            rows.push(Bound::new("no clients", ""));
        }
        rows
    }

    fn faults(&self) -> Vec<Bound> {
        let (budget, used) = (self.budget, &self.explored.used);
        let nonzero = |count: u8| (count > 0).then_some(count);
        #[rustfmt::skip]
        let faults = [
            ("crashes", nonzero(budget.crashes), used.crashes, ["crash", "crashes"]),
            ("restarts", budget.restarts, used.restarts, ["restart", "restarts"]),
            ("duplicates", nonzero(budget.duplicates), used.duplicates, ["duplicate", "duplicates"]),
            ("partitions", nonzero(budget.cuts), used.cuts, ["partition", "partitions"]),
            ("resends", nonzero(budget.resends), used.resends, ["retry", "retries"]),
            ("drops", nonzero(budget.drops), used.drops, ["dropped packet", "dropped packets"]),
            ("late", nonzero(budget.late), used.late, ["late packet", "late packets"]),
        ];

        let mut rows = Vec::new();
        for (name, allowed, used, nouns) in faults {
            let Some(allowed) = allowed else { continue };
            let flag = self.flag(name, allowed);

            // A search of single packets delays and loses them without a budget.
            let is_implied = name == "late" || name == "drops" && !budget.in_order;
            if is_implied && budget.grain == Atomicity::Packets && self.has_messages() {
                rows.push(Bound::new(
                    format!("unlimited {}, even without", nouns[1]),
                    flag,
                ));
                continue;
            }

            let why = format!(
                "no path had a {} ({flag}); widen the other bounds, or remove this one",
                nouns[0]
            );
            let mut row = self.count(allowed.into(), used.into(), |it| amount(it, nouns), flag);
            row.unmet = (allowed > 0 && row.used == Some(0)).then_some(why);
            rows.push(row);
        }

        if budget.crash_within_steps && !self.is_actor() {
            let text = match budget.crashes {
                0 => "no effect without --crashes",
                _ => "crashes also within a step",
            };
            rows.push(Bound::new(text, "--crash-within-steps"));
        }
        rows
    }

    fn network(&self) -> Vec<Bound> {
        let budget = self.budget;
        let mut rows = Vec::new();
        if budget.in_order {
            let flag = if self.is_actor() {
                ".in_order()"
            } else {
                "--delivery fifo"
            };
            rows.push(Bound::new("FIFO links", flag));
        }
        if budget.silent_start {
            rows.push(Bound::new(
                "startup messages are lost",
                self.switch("silent-start"),
            ));
        }

        if let Some((name, text, _)) = describe_grain(budget.grain, budget.turns) {
            rows.push(Bound::new(text, self.grain_flag(name)));
        }

        if let Some(contacts) = budget.contacts {
            let text = match budget.grain {
                Atomicity::Packets => "no effect on single packets".to_owned(),
                _ => format!(
                    "that step reaches at most {}",
                    counted(contacts.into(), "peer")
                ),
            };
            rows.push(Bound::new(text, self.flag("contacts", contacts)));
        }
        rows
    }
}

/// Returns the name of a coarse grain, what it is, and the runs that it skips.
pub(super) fn describe_grain(
    grain: Atomicity,
    has_turns: bool,
) -> Option<(&'static str, &'static str, &'static str)> {
    Some(match grain {
        Atomicity::Packets => return None,
        _ if has_turns => (
            "turns",
            "a node's timeouts until it leads are one step",
            "all interleavings within an election or a write, and most losses and delays",
        ),
        Atomicity::Answers => (
            "answers",
            "replies arrive at once or never",
            "delayed replies",
        ),
        Atomicity::Elections => (
            "elections",
            "an election is one step",
            "most interleavings within an election, and some losses",
        ),
        Atomicity::Exchanges => (
            "exchanges",
            "a message and its effects are one step",
            "most interleavings within an exchange, and some losses and delays",
        ),
        Atomicity::Rounds => (
            "rounds",
            "a round of messages is one step",
            "most interleavings within a round, and some losses and delays",
        ),
    })
}

/// Returns `no crashes`, `1 crash` or `2 crashes`.
fn amount(count: u64, [one, several]: [&str; 2]) -> String {
    match count {
        0 => format!("no {several}"),
        1 => format!("1 {one}"),
        _ => format!("{count} {several}"),
    }
}
