//! Clocks that run fast or slow, jump, or jump back and forth. After `jepsen.nemesis.time`.

use super::Package;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::any;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Clock,
    name: "clock",
    needs: &[Capability::Clock],
    strikes: &["clock rate", "clock bump"],
    about: "Skews clocks. Simulated nodes then time out too early or too late. A server's wall clock changes. Its \
            monotonic clock, which times leases, drifts only with `drift_percent` in [faults].",
    variants: &[
        Variant::new(
            "fast",
            "some clocks run up to four times too fast",
            |round| skew(round, 1_050_000, 4_000_000),
        ),
        Variant::new(
            "slow",
            "some clocks run up to four times too slowly",
            |round| skew(round, 250_000, 950_000),
        ),
        Variant::new(
            "bump",
            "some clocks jump ahead or back, by a millisecond to half a second, or to hours in virtual time",
            bump,
        ),
        Variant::new(
            "strobe",
            "some clocks jump back and forth repeatedly",
            strobe,
        ),
    ],
};

fn skew(round: &mut RoundContext<'_>, lowest_ppm: u32, highest_ppm: u32) -> Plan {
    let nodes = any(round);
    let rate_ppm = round.ppm(lowest_ppm, highest_ppm);
    round.lasting(Fault::ClockRate { nodes, rate_ppm }, Fault::ClockReset)
}

/// Draws the size of a clock's jump. Each power of two milliseconds has the same probability, so small jumps are as
/// common as large ones.
fn jump_us(round: &mut RoundContext<'_>) -> i64 {
    let most_ms = round.jump_max_us.map_or(512, |it| (it / 1_000).max(1));
    1_000 << round.draw.index(most_ms.ilog2() as usize + 1)
}

fn bump(round: &mut RoundContext<'_>) -> Plan {
    let nodes = any(round);
    let jump_us = jump_us(round);
    let is_ahead = round.draw.chance(500_000);
    let ahead_us = if is_ahead { jump_us } else { -jump_us };
    vec![(0, Fault::ClockBump { nodes, ahead_us })]
}

/// Limit on the pairs of jumps in one strobe.
const STROBES_MAX: u64 = 32;

fn strobe(round: &mut RoundContext<'_>) -> Plan {
    let nodes = any(round);
    let jump_us = jump_us(round);
    let period_us = round.draw.between(1_000, 50_000);
    let count = (round.duration_us / (2 * period_us)).clamp(1, STROBES_MAX);
    let jump = |(number, ahead_us)| {
        let nodes = nodes.clone();
        (number * period_us, Fault::ClockBump { nodes, ahead_us })
    };
    let jumps = [jump_us, -jump_us].into_iter().cycle();
    (0..2 * count).zip(jumps).map(jump).collect()
}

pub(super) struct Clocks;

impl Package for Clocks {
    fn kind(&self, fault: &Fault) -> FaultKind {
        let is_bump = matches!(fault, Fault::ClockBump { .. });
        FaultKind {
            name: if is_bump { "clock bump" } else { "clock rate" },
            end: Some("clock reset"),
            claim: Some(Capability::Clock),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, _: &Fault) -> Option<Fault> {
        Some(Fault::ClockReset)
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::ClockRate { nodes, rate_ppm } => {
                let (whole, part) = (rate_ppm / 1_000_000, rate_ppm / 1_000 % 1_000);
                format!(
                    "run the clocks of {} at {whole}.{part:03}",
                    names.list(nodes)
                )
            }
            Fault::ClockBump { nodes, ahead_us } => format!(
                "bump the clocks of {} by {ahead_us:+} us",
                names.list(nodes)
            ),
            _ => "reset the clocks".to_owned(),
        }
    }
}
