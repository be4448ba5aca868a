//! `tribunal explore PROTOCOL` without bounds: the recommended searches, in rounds of growing size.
//!
//! | round | from the initial state | deep states |
//! |---|---|---|
//! | 1 | each small search, up to 2,000 states | 20 |
//! | 2 | those that were not completed, up to 32,000 states or their own limit; those aimed at a harm; the default search | 80 |
//! | later, with `--budget` | those that were not completed, four times as far; the large searches; and each completed one, [one step wider](super::wider) | more, by the size of the round before |
//!
//! Limits count states and not seconds, so the first two rounds search the same on every machine.
//!
//! A small search may show only that a rule is broken: a leader commits an entry of an earlier term. The aimed searches
//! then look for the harm that follows: a committed entry is lost.

use std::cmp::Reverse;

use tribunal_checkers::properties::step_rules;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS};
use tribunal_exploration::Cut;
use tribunal_histories::{SortedMap, SortedSet};
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_simulator::explore::deep::{DeepEnd, DeepSearch};
use tribunal_simulator::explore::plan::Widening;
use tribunal_simulator::explore::{config_of, doubt_of, properties_of, why_cut};
use tribunal_simulator::runner::runner;

use super::options::{Options, SearchOrder};
use super::outcome::Outcome;
use super::searched::FinishedSearch;
use super::watch::Watcher;
use super::{deep, wider};
use crate::traces::property_label;

/// The most states of a small search in the first two rounds.
const STATES: [usize; 2] = [2_000, 32_000];

/// The factor by which the limit of states grows in each later round.
const GROWTH: usize = 4;

/// A state counts this many times if a cluster is simulated from it.
const FINALLY_COST: usize = 4;

/// The default number of deep states in the first two rounds. A fifth of them is in the first.
const DEEP_STATES: usize = 100;

/// A later round has a deep state for this many states of the round before, which gives both about the same time.
const STATES_PER_DEEP_STATE: usize = 4_000;

/// The most deep states of a round.
const DEEP_STATES_MAX: usize = 2_000;

/// The sizes of the clusters that lead to deep states.
pub(super) const SIZES: [usize; 5] = [1, 2, 3, 4, 5];

/// The violations that are a harm in themselves. Any other property restates a rule that prevents one.
const HARMS: [&str; 6] = ["RI1", "RI4", "RI5", "RI6", LINEARIZABILITY, LIVENESS];

/// A search that is not completed yet.
#[derive(Clone)]
pub(super) struct Pending {
    preset: &'static SearchPreset,
    /// The direction in which it is wider than the preset, and by how many steps.
    wider: Option<(String, u8)>,
    args: Options,
    /// The limit of states of its next attempt. Only the default search has `usize::MAX`.
    states: usize,
    /// Its limit in the second round.
    second_states: usize,
}

/// The results of all searches from the initial state.
#[derive(Default)]
pub(super) struct Totals {
    /// The complete searches besides the default one, with their names.
    pub(super) completed: Vec<(String, FinishedSearch)>,
    /// The last attempt of each search that was cut off, by its name.
    pub(super) cut_off: SortedMap<String, FinishedSearch>,
    /// The names of the exhaustive presets that were not completed.
    pub(super) open: Vec<&'static str>,
    /// The number of exhaustive presets.
    pub(super) presets: usize,
    /// The number of states in the largest attempt of each exhaustive search.
    pub(super) states: SortedMap<String, usize>,
    /// The number of states on random walks.
    pub(super) walked: usize,
    pub(super) probes: SortedSet<&'static str>,
    pub(super) tested: SortedSet<&'static str>,
    /// The reasons why presets prove less than they should.
    pub(super) doubts: Vec<Doubt>,
}

impl Totals {
    pub(super) fn distinct(&self) -> usize {
        self.states.values().sum()
    }

    /// Returns the searches besides the default one with their names: the complete ones first, and larger before smaller.
    pub(super) fn side_searches(&self) -> Vec<(&String, &FinishedSearch)> {
        let completed = self.completed.iter().map(|(name, it)| (name, it));
        let mut all = Vec::from_iter(completed.chain(self.cut_off.iter()));
        all.sort_by_key(|(_, it)| {
            (
                it.explored.cut.is_some(),
                it.is_random(),
                Reverse(it.states()),
            )
        });
        all
    }

    fn add(&mut self, search: &Pending, searched: &FinishedSearch) {
        let explored = &searched.explored;
        self.probes.extend(explored.probes.iter().copied());
        self.tested.extend(explored.tested.iter().copied());
        if search.args.strategy == SearchOrder::Random {
            self.walked += searched.states();
        } else {
            let most = self.states.entry(search.name()).or_default();
            *most = searched.states().max(*most);
        }

        let is_over = matches!(explored.cut, None | Some(Cut::Depth(_) | Cut::Unjudged));
        if is_over && search.wider.is_none() {
            self.open.retain(|open| *open != search.preset.name);
        }
    }
}

/// The searches of a protocol, and what they have achieved.
pub(super) struct Rounds<'a> {
    args: &'a Options,
    protocol: &'static Protocol,
    watcher: Watcher,
    /// The small searches, until the first round begins.
    small: Vec<Pending>,
    /// The large searches that have not begun.
    large: std::vec::IntoIter<Pending>,
    /// The searches that are aimed at a harm, and have their own limit of states.
    aimed: Vec<Pending>,
    /// The deep states of this round, and the number of states before it.
    deep_states: usize,
    states_before: usize,
    /// The completed searches that are still to be widened.
    widenable: Vec<Pending>,
    /// An example of each kind of request.
    requests: SortedMap<String, String>,
    deep: DeepSearch,
    totals: Totals,
    outcome: Outcome,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(args: &'a Options, protocol: &'static Protocol) -> anyhow::Result<Self> {
        // The first large search is the default one. The others need a budget.
        let count = if args.budget.is_some() { usize::MAX } else { 1 };
        let prepare = |presets: &'static [SearchPreset], count| {
            let searches = presets
                .iter()
                .take(count)
                .filter_map(|preset| Pending::of(args, protocol, preset).transpose());
            searches.collect::<anyhow::Result<Vec<_>>>()
        };
        let small = prepare(runner(protocol).quick(), usize::MAX)?;
        let large = prepare(runner(protocol).grid(), count)?;

        let all = small.iter().chain(&large);
        let exhaustive = all
            .clone()
            .filter(|it| it.args.strategy != SearchOrder::Random);
        let open = Vec::from_iter(exhaustive.map(|it| it.preset.name));
        let requests = wider::requests(all.map(|search| &search.args));
        let (aimed, small) = small.into_iter().partition(|it| it.states > STATES[0]);

        Ok(Self {
            args,
            protocol,
            watcher: args.watcher(args.budget.unwrap_or(args.time)),
            requests,
            small,
            large: large.into_iter(),
            aimed,
            deep_states: 0,
            states_before: 0,
            widenable: Vec::new(),
            deep: deep::prepare(args, protocol, &SIZES, true)?,
            totals: Totals {
                presets: open.len(),
                open,
                ..Totals::default()
            },
            outcome: Outcome::default(),
        })
    }

    /// Runs two rounds, or with a budget as many as fit.
    pub(super) fn run(mut self) -> anyhow::Result<Outcome> {
        let small = std::mem::take(&mut self.small);
        let rounds = self.run_rounds(small)?;
        self.look_for_harm()?;
        Ok(self.finish(rounds >= 2))
    }

    /// Runs only the small searches. Returns their violation if there is one, and the clock.
    pub(super) fn run_small(mut self) -> anyhow::Result<(Option<Outcome>, Watcher)> {
        let mut pending = std::mem::take(&mut self.small);
        pending.append(&mut self.aimed.clone());

        for search in pending {
            let states = search.states.max(search.second_states);
            self.attempt(Pending { states, ..search }, 0, "small search".to_owned())?;
            // The user's bounds may go beyond what a property assumes.
            if let Some(main) = &mut self.outcome.main {
                main.check_assumptions()?;
                self.outcome.main.take_if(|it| it.violated().is_none());
            }
            if self.has_ended() {
                break;
            }
        }
        self.look_for_harm()?;
        Ok((self.is_violated().then_some(self.outcome), self.watcher))
    }

    /// Replaces the violation of a rule by its harm, if an aimed search finds one.
    fn look_for_harm(&mut self) -> anyhow::Result<()> {
        let violated = match &self.outcome.end {
            Some(DeepEnd::InRun(finding)) => Some(finding.run.violated.as_str()),
            Some(DeepEnd::InNeighbourhood(explored)) => explored.violated.as_deref(),
            _ => self
                .outcome
                .main
                .as_ref()
                .and_then(FinishedSearch::violated),
        };
        let Some(rule) = violated.filter(|id| !HARMS.contains(id)) else {
            return Ok(());
        };
        let rule = property_label(self.protocol.name, rule);

        let first = std::mem::take(&mut self.outcome);
        for search in std::mem::take(&mut self.aimed) {
            self.attempt(
                search,
                0,
                format!("{rule} is violated; looking for the harm"),
            )?;
            if let Some(name) = &mut self.outcome.name {
                *name += &format!("; a smaller search violates {rule}");
                return Ok(());
            }
        }
        self.outcome = first;
        Ok(())
    }

    fn is_violated(&self) -> bool {
        self.outcome.main.iter().any(|it| it.violated().is_some())
    }

    fn finish(mut self, has_two_rounds: bool) -> Outcome {
        self.watcher.finish();
        if self.is_violated() {
            return self.outcome;
        }

        // A budget always ends by stopping something. That matters only if the required searches are not over by then.
        let is_enough = if self.args.all_searches {
            self.totals.open.is_empty()
        } else {
            has_two_rounds
        };
        if is_enough && !interrupted() && matches!(self.outcome.end, Some(DeepEnd::Stopped(_))) {
            self.outcome.end = None;
        }
        if !is_enough || self.outcome.main.is_none() {
            let why = "not all searches were completed".to_owned();
            self.totals.doubts.push(Doubt::Incomplete(why));
        }
        Outcome {
            totals: Some(self.totals),
            deep: Some(self.deep.coverage),
            ..self.outcome
        }
    }

    fn begin_search(&mut self, label: String) {
        self.watcher.begin_search(label);
        // Without a budget, the time limit is for each search.
        if self.args.budget.is_none() {
            self.watcher.restart_clock();
        }
    }

    /// Adds wider versions of the completed searches. A search that was already widened grows in the same bound.
    fn widen(&mut self, pending: &mut Vec<Pending>) -> Result<(), Failure> {
        let steps = runner(self.protocol).stepped().map_err(Failure::usage)?;
        for search in std::mem::take(&mut self.widenable) {
            for (direction, args) in wider::neighbours(&search.args, &self.requests) {
                let distance = match &search.wider {
                    None => 1,
                    Some((own, distance)) if *own == direction && *distance < u8::MAX => {
                        distance + 1
                    }
                    Some(_) => continue,
                };
                // Not every protocol can have any number of nodes. And no clock ends a lease in a search.
                let request = args.request(self.protocol)?;
                let is_wider = (request.nodes, &request.budget)
                    != (search.args.bounds.nodes.into(), &search.args.budget());
                if is_wider
                    && config_of(steps, &request).is_ok_and(|config| !config.trusts_clocks())
                {
                    pending.push(Pending {
                        wider: Some((direction, distance)),
                        args,
                        ..search
                    });
                }
            }
        }
        Ok(())
    }
}

impl Widening for Rounds<'_> {
    type Search = Pending;

    fn begin_round(&mut self, round: u64, pending: &mut Vec<Pending>) -> anyhow::Result<bool> {
        let wanted = self.args.deep_states.unwrap_or(DEEP_STATES);
        self.deep_states = match round {
            1 => wanted / 5,
            2 => {
                pending
                    .iter_mut()
                    .for_each(|it| it.states = it.second_states);
                pending.extend_from_slice(&self.aimed);
                pending.extend(self.large.next().map(|it| Pending {
                    states: usize::MAX,
                    ..it
                }));
                wanted - wanted / 5
            }
            _ if self.args.budget.is_none() => return Ok(false),
            _ if self.args.all_searches && self.totals.open.is_empty() => return Ok(false),
            _ => {
                pending.extend(self.large.by_ref().map(|it| Pending {
                    states: GROWTH * STATES[1],
                    ..it
                }));
                if !self.args.all_searches {
                    self.widen(pending)?;
                }

                let states = self.totals.distinct() + self.totals.walked;
                let share = (states - self.states_before) / STATES_PER_DEEP_STATE;
                self.states_before = states;
                match wanted {
                    1.. if !self.args.all_searches => share.clamp(DEEP_STATES, DEEP_STATES_MAX),
                    _ if pending.is_empty() => return Ok(false),
                    _ => 0,
                }
            }
        };
        Ok(true)
    }

    /// Runs a search up to its limit of states, and decides whether to repeat it, widen it, or drop it.
    fn attempt(
        &mut self,
        search: Pending,
        round: u64,
        label: String,
    ) -> anyhow::Result<Option<Pending>> {
        let name = search.name();
        self.begin_search(format!("{label} ({name}): "));

        let is_default = search.states == usize::MAX;
        let mut args = search.args.clone();
        let mut options = args.options()?;
        if !is_default {
            let states = search.states / args.finally.as_ref().map_or(1, |_| FINALLY_COST);
            args.max_states = Some(states.min(self.args.max_states.unwrap_or(usize::MAX)));
            args.seed = args.seed.wrapping_add(round);
            options.by_levels = self.args.strategy == SearchOrder::Bfs;
        }

        let searched = FinishedSearch::run(&args, self.protocol, options, &mut self.watcher)?;
        if searched.violated().is_some() {
            let preset = search.preset;
            let wider = name.strip_prefix(preset.name).unwrap_or_default();
            self.outcome.name = Some(format!("{} ({}){wider}", preset.name, preset.about));
            self.outcome.main = Some(searched);
            return Ok(None);
        }

        self.totals.add(&search, &searched);
        match &searched.explored.cut {
            None => {
                let states = (GROWTH * searched.states()).max(STATES[1]);
                self.widenable.push(Pending { states, ..search });
            }
            Some(Cut::Stopped(why)) => {
                self.outcome.end = Some(DeepEnd::Stopped(format!("{why} in search `{name}`")));
            }
            Some(_) if is_default => {}
            Some(Cut::States | Cut::RandomWalks) if args.max_states != self.args.max_states => {
                let states = search.states.saturating_mul(GROWTH);
                self.totals.cut_off.insert(name, searched);
                return Ok(Some(Pending { states, ..search }));
            }
            Some(cut @ (Cut::Unanswered(_) | Cut::Misfit(_))) if search.wider.is_none() => {
                let why = format!("{} in search `{name}`", why_cut(cut));
                self.totals.doubts.push(doubt_of(cut, why));
            }
            Some(_) => {}
        }

        if is_default {
            self.outcome.main = Some(searched);
        } else if searched.explored.cut.is_none() {
            self.totals.cut_off.remove(&name);
            self.totals.completed.push((name, searched));
        } else {
            self.totals.cut_off.insert(name, searched);
        }
        Ok(None)
    }

    fn sample(&mut self, round: u64) -> anyhow::Result<()> {
        if self.deep_states > 0 && !self.args.all_searches {
            self.begin_search(format!("round {round}: "));
            self.outcome.end = deep::round(&mut self.deep, self.deep_states, &mut self.watcher)?;
        }
        Ok(())
    }

    fn has_ended(&self) -> bool {
        self.is_violated() || self.outcome.end.is_some()
    }
}

impl Pending {
    /// Prepares a recommended search, unless its properties are off or it does not fit the user's bounds.
    fn of(
        args: &Options,
        protocol: &'static Protocol,
        preset: &'static SearchPreset,
    ) -> anyhow::Result<Option<Self>> {
        let Some(mut args) = args.recommended(protocol, preset)? else {
            return Ok(None);
        };
        let enabled = properties_of(protocol.name, args.request(protocol)?.properties.as_deref())
            .map_err(Failure::usage)?;
        let is_on = |id: &str| enabled.iter().any(|info| info.id == id);

        // Only the step rules judge a local read.
        if args.operations().any(|it| it.starts_with("local-read")) && !is_on(step_rules::INFO.id) {
            return Ok(None);
        }

        // An aimed search fits its limit of states only with its own properties.
        let plain = Options::of_words(protocol.name, preset.flags)?;
        let own_limit = plain
            .max_states
            .filter(|_| plain.strategy != SearchOrder::Random);
        let has_all_properties = plain.properties.is_empty();
        let mut states = STATES[0];
        if let Some(limit) = own_limit
            && !has_all_properties
            && plain.properties.iter().all(|id| is_on(id))
        {
            args.properties = plain.properties;
            states = limit;
        }
        Ok(Some(Self {
            preset,
            wider: None,
            args,
            states,
            second_states: own_limit
                .filter(|_| has_all_properties)
                .unwrap_or(STATES[1]),
        }))
    }

    /// Returns `2-reads`, or `2-reads, with one more crash, 2 times`.
    fn name(&self) -> String {
        let name = self.preset.name;
        match &self.wider {
            None => name.to_owned(),
            Some((direction, 1)) => format!("{name}, with {direction}"),
            Some((direction, distance)) => format!("{name}, with {direction}, {distance} times"),
        }
    }
}
