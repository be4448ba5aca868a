//! The conclusion of a sweep: the answer, why it is not better, and what it is based on.

mod evidence;

use serde::Serialize;
use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_histories::{SortByIndex, SortedMap, SortedSet};

use crate::coverage::Topic;
use crate::experiment::{Experiment, Pace};
use crate::judge::{LINEARIZABILITY, Operations, violated_by};
use crate::quantity::{counted, grouped};
use crate::sweep::{Finish, Run, Sweep, runs_per_seed};
use crate::totals::Totals;

/// From this many runs of a plan on, the report mentions what none of them has shown.
const MANY_RUNS: u64 = 50;

/// Returns the word for an answer, in capital letters.
pub fn word(answer: Answer) -> &'static str {
    match answer {
        Answer::Valid => "VALID",
        Answer::Unknown => "UNKNOWN",
        Answer::Invalid => "INVALID",
    }
}

/// See the [module](self).
#[derive(Clone, Debug, Serialize)]
pub struct Conclusion {
    /// The answer.
    pub answer: Answer,
    /// True if a seed gave two different runs.
    pub nondeterministic: bool,
    /// True if this tool panicked, and not because of a planted bug.
    pub internal: bool,
    /// Why the answer is not better.
    pub reasons: Vec<String>,
    /// What none of many runs has shown, although they could: probes that were not hit, properties that were not
    /// tested, and missing coverage that the user accepts.
    untested: Vec<String>,
    /// Operations that the system always rejected. The answer says nothing about them.
    refused: SortedSet<&'static str>,
    /// The topics of missing coverage that the user accepts.
    accepted: SortedSet<Topic>,
    /// Why the sweep ended.
    pub finish: Finish,
    /// What ran, in words.
    pub what: String,
    /// The plain checkers that judged the clients' histories, where these did not have to be linearizable.
    plain_checkers: Vec<&'static str>,
    /// What holds, if that is not about histories.
    #[serde(skip)]
    claim: Option<&'static str>,
    is_ours: bool,
    /// True if real processes ran. Their time is real, and properties cannot look into them.
    live: bool,
    bugs: Vec<&'static str>,
    /// The selected faults that were left out, and why.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_out: Option<String>,
    /// How long the sweep took, in milliseconds.
    pub elapsed_ms: u64,
    /// How many runs each seed has.
    #[serde(skip)]
    runs_per_seed: u64,
    /// The sum of all runs.
    pub totals: Totals,
}

impl Conclusion {
    /// Draws the conclusion of a sweep over these plans. `asked` is the number of runs that the user asked for, if any.
    pub fn of<E: Experiment>(plans: &[E], what: String, sweep: Sweep, asked: Option<u64>) -> Self {
        Self::accepting(&[], plans, what, sweep, asked)
    }

    /// Like [`of`](Self::of), but a valid answer stays valid if coverage of these topics is missing.
    pub fn accepting<E: Experiment>(
        acceptable: &[Topic],
        plans: &[E],
        what: String,
        sweep: Sweep,
        asked: Option<u64>,
    ) -> Self {
        let Sweep {
            totals,
            finish,
            elapsed,
        } = sweep;
        let bugs = plans.first().map_or_else(Vec::new, E::bugs);
        let requires_coverage = plans.iter().any(E::requires_coverage);
        // After only ten runs, it is normal that a rare branch was not taken, so nothing is said about it.
        let untested =
            match requires_coverage || totals.runs >= MANY_RUNS * fixed(plans).count() as u64 {
                true => evidence::untested(plans, &totals),
                false => Vec::new(),
            };
        let mut reasons = Vec::new();
        if let Some(asked) = asked.filter(|asked| finish != Finish::Found && totals.runs < *asked) {
            let why = match finish {
                Finish::Budget => "the budget was used up",
                _ => "interrupted",
            };
            let (left, asked) = (grouped(asked - totals.runs), counted(asked, "run"));
            reasons.push(format!("{left} of {asked} were not run: {why}"));
        }
        reasons.extend(unclear(&totals));

        // A failure is a failure, whatever was not tested. Only a valid answer needs enough coverage.
        let gaps = match totals.answer() {
            Answer::Valid => evidence::gaps(plans, &totals),
            Answer::Unknown | Answer::Invalid => Vec::new(),
        };
        let (accepted, gaps): (Vec<_>, Vec<_>) =
            { gaps.into_iter() }.partition(|gap| acceptable.contains(&gap.topic));
        reasons.extend(gaps.into_iter().map(|gap| gap.text));
        reasons.extend(
            evidence::unreached(plans, &totals).filter(|_| totals.answer() == Answer::Valid),
        );

        if requires_coverage {
            reasons.extend(untested.iter().map(|(_, reason)| reason.clone()));
        }
        let mut untested: Vec<_> = untested.into_iter().map(|(name, _)| name).collect();
        untested.extend(accepted.iter().map(|gap| gap.text.clone()));

        let answer = match totals.answer() {
            Answer::Valid if !reasons.is_empty() => Answer::Unknown,
            answer => answer,
        };
        Self {
            answer,
            nondeterministic: !totals.differing.is_empty(),
            // A planted bug may panic. Otherwise, a panic is a bug of this tool, or of the actor under test.
            internal: !totals.panics.is_empty() && bugs.is_empty(),
            reasons,
            untested,
            refused: evidence::refused(plans, &totals),
            accepted: accepted.iter().map(|gap| gap.topic).collect(),
            finish,
            what,
            plain_checkers: plain_checkers(plans),
            claim: plans.iter().find_map(E::claim),
            is_ours: E::IS_OURS,
            live: plans.iter().any(|plan| plan.pace() == Pace::RealTime),
            bugs,
            left_out: fixed(plans).find_map(E::left_out),
            elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
            runs_per_seed: runs_per_seed(plans) as u64,
            totals,
        }
    }

    /// Returns only the answer.
    pub fn first_line(&self) -> String {
        let word = match (self.answer, self.nondeterministic) {
            (Answer::Unknown, true) => "NONDETERMINISTIC",
            (answer, _) => word(answer),
        };
        let held = self.headline();
        let seconds = self.elapsed_ms as f64 / 1e3;
        let line = format!("{word:>8}  {held}   {}   {seconds:.1} s", self.ran());
        if self.live {
            return line;
        }

        let rate = self.totals.runs as f64 / seconds.max(1e-3);
        let unit = if self.runs_per_seed > 1 {
            "runs"
        } else {
            "seeds"
        };
        format!("{line}   {rate:.0} {unit}/s")
    }

    /// Returns how much ran: `200 seeds`, or `200 runs of 100 seeds`.
    fn ran(&self) -> String {
        let runs = self.totals.runs;
        match self.runs_per_seed {
            0 | 1 => counted(runs, "seed"),
            each => {
                let seeds = counted(runs.div_ceil(each), "seed");
                format!("{} of {seeds}", counted(runs, "run"))
            }
        }
    }

    /// Returns the answer in a sentence: what holds, why it is not known, or how much fails.
    pub fn headline(&self) -> String {
        let reason = self.reasons.first();
        match self.answer {
            Answer::Valid => self.held(),
            Answer::Unknown => { reason.and_then(|reason| reason.lines().next()) }
                .unwrap_or("nothing ran")
                .to_owned(),
            Answer::Invalid => format!(
                "{} in {} of {}",
                counted(self.totals.failures.len() as u64, "distinct failure"),
                grouped(self.totals.failing()),
                counted(self.totals.runs, "run"),
            ),
        }
    }

    fn held(&self) -> String {
        let histories = match &self.plain_checkers[..] {
            [] => "linearizable".to_owned(),
            checkers => format!("histories pass {}", checkers.join(", ")),
        };
        let tested = self.totals.exercised.values();
        let held = match tested.filter(|count| **count > 0).count() {
            _ if self.claim.is_some() => self.claim.unwrap_or_default().to_owned(),
            _ if !self.is_ours => histories,
            0 => format!("{histories} and live"),
            some => format!("{histories} and live, {some} cluster properties hold"),
        };
        let refused: Vec<_> = self.refused.iter().copied().collect();
        let held = match refused.is_empty() {
            true => held,
            false => format!("{held} without {}", refused.join(", ")),
        };
        let accepted: Vec<_> = self.accepted.iter().map(Topic::to_string).collect();

        match accepted.is_empty() {
            true => held,
            false => format!("{held}; untested, as accepted: {}", accepted.join(", ")),
        }
    }

    /// Lists what limits the answer, each with a label: all reasons except the one in the headline, and the faults that
    /// were left out.
    pub fn caveats(&self) -> Vec<(&'static str, String)> {
        let mut facts = Vec::new();
        for (place, reason) in self.reasons.iter().enumerate() {
            let is_in_headline = place == 0 && self.answer == Answer::Unknown;
            let label = if is_in_headline { "" } else { "also" };
            // A reason may have several lines: the output of a program, and what to do.
            let lines = reason.lines().skip(usize::from(is_in_headline));
            let labels = [label].into_iter().chain(std::iter::repeat(""));
            facts.extend(labels.zip(lines.map(str::to_owned)));
        }

        facts.extend(self.left_out.clone().map(|left_out| ("left out", left_out)));
        if self.answer != Answer::Invalid && !self.accepted.is_empty() {
            facts.push(("untested", self.untested.join(", ")));
        }
        facts
    }

    /// Lists what ran and what it covered, each with a label.
    pub fn evidence(&self) -> Vec<(&'static str, String)> {
        let ran = self.ran();
        let seconds = self.elapsed_ms as f64 / 1e3;
        let planted = match &self.bugs[..] {
            [] => String::new(),
            bugs => format!(" with planted bugs {}", bugs.join(", ")),
        };
        let ran = format!("{ran} in {seconds:.1} s{planted}: {}", self.what);
        vec![("ran", ran), ("covered", self.covered())]
    }

    /// Lists operations and faults, the most frequent faults first.
    fn covered(&self) -> String {
        let operations = self.totals.operations;
        let (all, ok) = (grouped(operations.total()), grouped(operations.ok));
        let mut faults: Vec<_> = evidence::harm(&self.totals).into_iter().collect();
        faults.order_by_key(|(_, count)| std::cmp::Reverse(*count));
        let faults = faults
            .iter()
            .map(|(name, count)| format!("{name} {}", grouped(*count)));
        let faults: Vec<_> = faults.collect();
        let faults = match faults.is_empty() {
            true => "no faults".to_owned(),
            false => format!("faults: {}", faults.join(", ")),
        };
        // For a user's own program, the number of messages for each operation is interesting.
        let each = between_nodes(&self.totals).filter(|_| !self.is_ours);
        let each = each.map(|each| format!(", messages: {each}"));
        format!("ops {all} ({ok} ok), {faults}{}", each.unwrap_or_default())
    }

    /// Returns the whole text. Its first line is the answer.
    pub fn text(&self) -> String {
        let mut lines = vec![self.first_line()];
        let mut fact = |label: &str, text: String| {
            for (index, line) in wrapped(&text).into_iter().enumerate() {
                let label = if index == 0 { label } else { "" };
                lines.push(format!("          {label:<12}{line}"));
            }
        };
        fact("ran", self.what.clone());
        if !self.bugs.is_empty() {
            fact("BUGS ON", format!("planted: {}", self.bugs.join(", ")));
        }

        let in_headline = usize::from(self.answer == Answer::Unknown);
        if let Some(reason) = self.reasons.iter().take(in_headline).next() {
            // The output of a program, and what to do.
            reason
                .lines()
                .skip(1)
                .for_each(|line| fact("", line.to_owned()));
        }

        for reason in self.reasons.iter().skip(in_headline) {
            fact("also", reason.clone());
        }
        let totals = &self.totals;
        let Operations { ok, fail, info } = totals.operations;
        let [all, ok, fail, info] = [ok + fail + info, ok, fail, info].map(grouped);
        fact(
            "ops",
            format!("{all}   ok {ok}   fail {fail}   info {info}"),
        );
        fact("faults", faults(totals));
        if let Some(left_out) = &self.left_out {
            fact("left out", left_out.clone());
        }

        fact("probes", probes(totals));
        if self.is_ours {
            fact("noted", listed(&totals.notes));
        }

        if let Some((run, sentences)) = self.totals.example.as_ref().filter(|_| !self.is_ours) {
            for sentence in sentences {
                fact("for example", format!("seed {}: {sentence}", run.seed));
            }
        }

        if self.is_ours {
            let properties = match self.live {
                true => "none: real processes show no views".to_owned(),
                false => listed(&totals.exercised),
            };
            fact("properties", properties);
        }

        let determinism = match (self.live, self.is_ours) {
            (true, true) => "none: real processes do not replay".to_owned(),
            (true, false) => "none: real time does not replay".to_owned(),
            (false, is_ours) => determinism(totals, is_ours),
        };
        fact("determinism", determinism);

        // Missing coverage does not matter for a failure.
        if self.answer != Answer::Invalid && !self.untested.is_empty() {
            fact("untested", self.untested.join(GAP));
        }

        fact("messages", messages(totals, self.elapsed_ms, self.live));
        lines.join("\n")
    }
}

/// Returns why some runs are undecided, or differ when they are repeated.
fn unclear(totals: &Totals) -> Vec<String> {
    let seen_in = |runs: &SortedSet<Run>| {
        let first = runs.first().map_or(0, |run| run.seed);
        let runs = counted(runs.len() as u64, "run");
        format!("({runs}, first seed {first})")
    };

    let undecided = totals.undecided.iter();
    let undecided = undecided.map(|(why, runs)| {
        // The seeds are added to the first line, and the details stay below it.
        let (first, rest) = why.split_at(why.find('\n').unwrap_or(why.len()));
        format!("{first} {}{rest}", seen_in(runs))
    });

    let panics = totals.panics.iter();
    let panics = panics.map(|(message, runs)| format!("panicked: {message} {}", seen_in(runs)));
    let mut reasons: Vec<_> = undecided.chain(panics).collect();
    if !totals.differing.is_empty() {
        let seeds = totals.differing.iter().map(|run| run.seed.to_string());
        let seeds = seeds.collect::<Vec<_>>().join(", ");
        reasons.push(format!("two runs of the same seed differ: {seeds}"));
    }
    reasons
}

/// Returns the plans with which every seed runs.
fn fixed<E: Experiment>(plans: &[E]) -> impl Iterator<Item = &E> {
    plans.iter().filter(|plan| !plan.is_drawn())
}

/// Returns the checkers of these plans that require less than an order of all operations.
fn plain_checkers<E: Experiment>(plans: &[E]) -> Vec<&'static str> {
    let mut plain: Vec<_> = fixed(plans).map(|plan| plan.workload().model).collect();
    // A user's own subject may have its own checker, about which nothing is known here.
    let is_own = |model: &str| !E::IS_OURS && CheckerEntry::named(model).is_none();
    plain.retain(|model| is_own(model) || violated_by(model) != LINEARIZABILITY);
    plain.dedup();
    plain
}

/// The space between two parts of a line.
const GAP: &str = "   ";

/// The length at which a line is wrapped, not counting its label.
const COLUMNS: usize = 96;

/// Wraps a line between its parts.
fn wrapped(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for part in text.split(GAP) {
        let columns = line.chars().count() + GAP.len() + part.chars().count();
        if !line.is_empty() && columns > COLUMNS {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push_str(GAP);
        }
        line.push_str(part);
    }
    lines.push(line);
    lines
}

fn listed(counts: &SortedMap<&'static str, u64>) -> String {
    if counts.is_empty() {
        return "none".to_owned();
    }
    let mut parts: Vec<_> = counts.iter().collect();
    // RI2 comes before RI10: sort by the letters, then by the number.
    parts.order_by_key(|(name, _)| {
        let digits = name.find(|letter: char| letter.is_ascii_digit());
        let (letters, number) = name.split_at(digits.unwrap_or(name.len()));
        (letters, number.parse::<u32>().unwrap_or_default())
    });
    let parts: Vec<_> = parts
        .iter()
        .map(|(name, count)| format!("{name} {}", grouped(**count)))
        .collect();
    parts.join(GAP)
}

fn faults(totals: &Totals) -> String {
    let mut counts = evidence::harm(totals);
    let of_crashes = [
        ("unsynced writes lost", totals.writes_lost),
        ("steps cut by a crash", totals.steps_cut),
    ];
    counts.extend(of_crashes.into_iter().filter(|(_, count)| *count > 0));
    listed(&counts)
}

fn probes(totals: &Totals) -> String {
    let hit = totals.probes.values().filter(|runs| **runs > 0).count();
    let rarest = totals.probes.iter().min_by_key(|(_, runs)| **runs);
    let rarest = rarest.map_or_else(String::new, |((workload, probe), runs)| {
        format!(
            "   rarest: {workload}, {probe} ({})",
            counted(*runs, "seed")
        )
    });
    format!("{hit}/{} hit{rarest}", totals.probes.len())
}

fn determinism(totals: &Totals, is_ours: bool) -> String {
    let twice = totals.repeated();
    if twice == 0 {
        return "no seed was run twice".to_owned();
    }
    let mut text = format!("{} run twice", counted(twice, "seed"));
    if is_ours {
        let other = grouped(totals.repeated_other);
        text += &format!(", {other} of them on both runtimes");
    }
    match totals.differing.len() {
        0 => text + ": identical",
        some => format!("{text}: {some} DIFFER"),
    }
}

/// Returns how many messages between nodes an operation took on average, if there were any.
fn between_nodes(totals: &Totals) -> Option<String> {
    let operations = totals.operations.total().max(1);
    let each = totals.packets_between_nodes as f64 / operations as f64;
    (totals.packets_between_nodes > 0)
        .then(|| format!("{each:.1} between nodes for each operation"))
}

fn messages(totals: &Totals, elapsed_ms: u64, live: bool) -> String {
    let a_second = totals.packets.saturating_mul(1_000) / elapsed_ms.max(1);
    let packets = [
        totals.packets,
        totals.packets_lost,
        totals.packets_duplicated,
        a_second,
    ];
    let [delivered, lost, twice, a_second] = packets.map(grouped);
    let mut text =
        format!("{delivered} delivered, {lost} lost, {twice} duplicated; {a_second} a second");
    if let Some(each) = between_nodes(totals) {
        text += &format!("; {each}");
    }

    if !live {
        text += &format!("; {:.0} s simulated", totals.simulated_us as f64 / 1e6);
    }
    text
}
