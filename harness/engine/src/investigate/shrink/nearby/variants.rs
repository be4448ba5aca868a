//! The variants of a kept failure's script: other roles for the nodes, other times, and the usual workload.

use tribunal_core::draw::Draw;

use super::super::cuts::{AFTERMATH_US, LONG_WARM_UP, renamings};
use super::super::pace::{longest_outage_us, outage_events};
use crate::plan::affinity::Affinity;
use crate::plan::declarations::Declarations;
use crate::plan::nemesis::log_uniform;
use crate::plan::script::parts::Part;
use crate::plan::script::{Script, ScriptedOperation};
use crate::plan::stream::Stream;
use crate::subject::Attempt;

/// The length to which some variants stretch the longest outage, and the limit on that stretch.
const LONG_OUTAGE_US: u64 = 4_000_000;
const STRETCH_MAX_PERCENT: u64 = 700;

/// The length of the outage that outlasts the timeouts of a program: as long as it has to recover by default.
const LONGEST_OUTAGE_US: u64 = 150_000_000;

/// Returns a numbered variant of a script. The first is the script itself, and the next ones only rename its nodes.
pub(super) fn variant(
    script: &Script,
    declarations: Declarations,
    number: usize,
    cluster: Option<Affinity>,
    outage_max_us: u64,
) -> (Script, Attempt) {
    let mut attempt = Attempt {
        number,
        variation: 0,
        shared_us: 0,
    };
    if number == 0 {
        return (script.clone(), attempt);
    }

    // A long warm-up stays as it is, so that the variants share a snapshot of it.
    let is_long = |end_us: &u64| {
        let early = script.operations.partition_point(|it| it.at_us < *end_us);
        early >= LONG_WARM_UP
            && script
                .faults
                .iter()
                .any(|it| it.0 > *end_us && !it.1.is_end())
    };
    attempt.shared_us = script
        .warm_up
        .map(|it| it.at_us)
        .filter(is_long)
        .unwrap_or_default();
    let (mut parts, mut later): (Vec<_>, Vec<_>) = script
        .parts()
        .into_iter()
        .partition(|it| it.at_us() < attempt.shared_us);

    let names = renamings(cluster.map_or(1, |it| it.nodes));
    if let Some(affinity) = cluster {
        later
            .iter_mut()
            .for_each(|part| part.rename(&names[number % names.len()], affinity));
    }
    if number >= names.len() {
        attempt.variation = number as u64;
        let rng = &mut Stream::NEARBY_RUN.of(attempt.variation);
        let is_first_round = number / names.len() == 1;
        let least = is_first_round.then(|| to_long_outage(script, outage_max_us));
        retime(&mut later, attempt.shared_us, least.unwrap_or(0), rng);
        repeat_last_read(&mut later, declarations, rng);
    }

    parts.append(&mut later);
    let mut script = script.with(&parts);
    script.operations.sort_by_key(|it| (it.is_last, it.at_us));

    // Few operations must be timed exactly, whereas a whole workload has some at every moment.
    if attempt.shared_us == 0 && !(number / names.len()).is_multiple_of(3) {
        let operations = script
            .operations
            .drain(..)
            .filter(|it| !it.is_last)
            .map(|it| it.at_us);
        let last_us = operations.chain(script.faults.iter().map(|it| it.0)).max();
        script.workload_until_us = Some(last_us.unwrap_or_default() + AFTERMATH_US);
    }
    (script, attempt)
}

/// Returns the percentage by which a script must be stretched for a long outage. A program with a longer timeout would
/// otherwise pass only because the shrunk fault ends first.
fn to_long_outage(script: &Script, outage_max_us: u64) -> u64 {
    let percent = (100 * LONG_OUTAGE_US.min(outage_max_us)).checked_div(longest_outage_us(script));
    percent.map_or(0, |it| it.saturating_sub(100).min(STRETCH_MAX_PERCENT))
}

/// Returns the script with its longest outage prolonged, so that a longer timeout is no fix. Returns `None` if it has no
/// outage that may last longer.
pub(super) fn with_longest_outage(script: &Script, outage_max_us: u64) -> Option<Script> {
    let mut parts = script.parts();
    let outages = parts.iter().filter(|it| outage_events(it).len() > 1);
    let (length_us, end_us) = outages
        .map(|it| (it.end_us() - it.at_us(), it.end_us()))
        .max()?;
    let by_us = LONGEST_OUTAGE_US
        .min(outage_max_us)
        .checked_sub(length_us)
        .filter(|it| *it > 0)?;

    let delay = |at_us: &mut u64| *at_us += if *at_us >= end_us { by_us } else { 0 };
    for part in &mut parts {
        match part {
            Part::Operation(operation) => delay(&mut operation.at_us),
            Part::Fault(events, _) => events.iter_mut().for_each(|it| delay(&mut it.0)),
            Part::Hold(_) => {}
        }
        if let Part::Fault(_, Some(hold)) | Part::Hold(hold) = part {
            let times = [
                &mut hold.at_us,
                &mut hold.within_us.0,
                &mut hold.within_us.1,
            ];
            times
                .into_iter()
                .chain(&mut hold.strikes_us)
                .for_each(delay);
        }
    }
    Some(script.with(&parts))
}

/// Stretches the time after `origin_us`, because a shrunk fault lasts just long enough, and delays operations a little.
fn retime(parts: &mut [Part], origin_us: u64, least_percent: u64, rng: &mut Draw) {
    let (percent, jitter_us) = (
        least_percent.max(*rng.pick(&[0, 0, 25, 50, 100])),
        log_uniform(rng, 100, 16_000),
    );
    let delay_us = |at_us: u64| at_us.saturating_sub(origin_us) * percent / 100;

    let mut previous_us = 0;
    for part in parts.iter_mut().filter(|it| !it.is_last()) {
        let by_us = delay_us(part.at_us());
        match part {
            Part::Operation(operation) => {
                previous_us = previous_us.max(operation.at_us + by_us + rng.below(jitter_us));
                operation.at_us = previous_us;
            }
            Part::Fault(events, _) => events.iter_mut().for_each(|it| it.0 += delay_us(it.0)),
            Part::Hold(_) => {}
        }
        if let Part::Fault(_, Some(hold)) | Part::Hold(hold) = part {
            hold.at_us += by_us;
            hold.strikes_us = hold.strikes_us.map(|it| it + by_us);
            hold.within_us.0 += delay_us(hold.within_us.0);
            hold.within_us.1 += delay_us(hold.within_us.1) + 16 * jitter_us;
        }
    }
}

/// Repeats the last read, which shows the failure if it comes at the right moment.
fn repeat_last_read(parts: &mut Vec<Part>, declarations: Declarations, rng: &mut Draw) {
    let last = parts.iter().filter_map(Part::operation).next_back();
    if let Some(read) = last.filter(|it| it.is_read(declarations)).cloned() {
        for _ in 0..4 {
            let at_us = read.at_us + log_uniform(rng, 10_000, 1_000_000);
            parts.push(Part::Operation(ScriptedOperation {
                at_us,
                ..read.clone()
            }));
        }
    }
}

/// Returns the script itself with its last read repeated at the end. A fixed program may refuse or delay the few
/// operations that the failure needed.
pub(super) fn with_later_read(
    script: &Script,
    declarations: Declarations,
    number: usize,
) -> (Script, Attempt) {
    let mut longer = script.clone();
    longer.add_final(
        script
            .operations
            .iter()
            .rfind(|it| it.is_read(declarations)),
    );
    let attempt = Attempt {
        number,
        variation: 0,
        shared_us: 0,
    };
    (longer, attempt)
}
