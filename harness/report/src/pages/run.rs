//! Draws a run in which nothing is wrong: its faults and the clients' operations over time.

use maud::{Html, html};
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::unsent::was_sent;
use tribunal_engine::run::events::StepKind;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, Outcome, SortedMap, Trace, TraceLine};

use crate::explain::shortened;
use crate::pages::faults::Palette;
use crate::pages::load::{Span, spans};
use crate::sentences::outcome_name;
use crate::summary::faults::noun;

const CLOCK_JUMP: &str = "clock bump";

/// The faults that a trace records only as remarks: a label, and the prefixes of the remarks that begin and end one.
const REMARKS: [(&str, &str, &str); 11] = [
    ("pause", "pause ", "resume "),
    ("clock rate", "run the clocks ", "reset the clocks"),
    (CLOCK_JUMP, "bump the clocks ", ""),
    ("packet", "disturb packets", "stop disturbing packets"),
    (
        "late copies",
        "send late copies ",
        "stop sending late copies",
    ),
    ("slow disk", "slow the disks ", "stop slowing the disks"),
    ("full disk", "fill the disks ", "free space on the disks"),
    // The words in the traces of earlier releases.
    ("packet", "disturb packets", "calm the packets"),
    ("late copies", "keep copies ", "keep no more copies"),
    ("slow disk", "slow the disks ", "let the disks be fast"),
    ("full disk", "fill the disks ", "let the disks have space"),
];

/// Returns the label of the fault that a step begins (true) or ends (false).
fn fault_of(step: StepKind<'_>) -> Option<(&'static str, bool)> {
    match step {
        StepKind::Partition => Some(("partition", true)),
        StepKind::Heal => Some(("partition", false)),
        StepKind::Crash(_) => Some(("kill", true)),
        StepKind::Restart => Some(("kill", false)),
        StepKind::Remark(text) => REMARKS.iter().find_map(|(label, begin, end)| {
            let begins = text.starts_with(begin);
            (begins || !end.is_empty() && text.starts_with(end)).then_some((*label, begins))
        }),
        _ => None,
    }
}

/// Returns the faults of a trace.
fn spans_of(lines: &[TraceLine]) -> Vec<Span> {
    let mut now_ns = 0;
    // Steps have no times. A fault gets the time of the last event of a client before it.
    spans_of_steps(lines.iter().map(|line| match line {
        TraceLine::Step(step) => (&**step, now_ns),
        TraceLine::Event(event) => {
            now_ns = event.time_ns.unwrap_or(now_ns);
            ("", now_ns)
        }
        TraceLine::End(_) => ("", now_ns),
    }))
}

/// Returns the faults among steps with their times. One that is still active lasts until the end, but a jump of a clock
/// has no length.
pub(super) fn spans_of_steps<'a>(steps: impl Iterator<Item = (&'a str, u64)>) -> Vec<Span> {
    let (mut end_ns, mut open) = (0, SortedMap::<&str, u64>::new());
    let mut faults = Vec::new();
    for (step, now_ns) in steps {
        end_ns = now_ns;
        match fault_of(StepKind::parse(step)) {
            Some((CLOCK_JUMP, _)) => faults.push((now_ns, now_ns, CLOCK_JUMP.to_owned())),
            Some((name, true)) => _ = open.entry(name).or_insert(now_ns),
            Some((name, false)) => {
                faults.extend(open.remove(name).map(|it| (it, now_ns, name.to_owned())));
            }
            None => {}
        }
    }

    let open = open.into_iter();
    faults.extend(open.map(|(name, began_ns)| (began_ns, end_ns, name.to_owned())));
    faults
}

/// A run, as it is drawn.
pub struct RunPicture {
    operations: Vec<(u64, u64, Outcome)>,
    faults: Vec<Span>,
    end_ns: u64,
}

impl RunPicture {
    /// Returns the run of a recorded trace. Returns `None` if nothing in it has a time.
    pub fn of_trace(trace: &Trace, history: &History) -> Option<Self> {
        Self::new(history, spans_of(&trace.lines))
    }

    /// Returns a run of real processes, whose history contains its faults.
    pub fn of_history(history: &History) -> Option<Self> {
        let events = history.events().iter();
        let end_ns = events.rev().find_map(|event| event.time_ns())?;
        Self::new(history, spans(history, end_ns))
    }

    fn new(history: &History, faults: Vec<Span>) -> Option<Self> {
        let time = |at: usize| history.events()[at].time_ns();
        let end_ns = (0..history.len()).rev().find_map(time)?.max(1);
        let sent = history.operations().filter(|it| was_sent(history, it));
        let operations = sent.filter_map(|operation| {
            let end = operation
                .returned
                .or_else(|| history.pair(operation.invoked));
            let ended_ns = end.and_then(time).unwrap_or(end_ns);
            Some((time(operation.invoked)?, ended_ns, operation.outcome))
        });
        Some(Self {
            operations: operations.collect(),
            faults,
            end_ns,
        })
    }

    /// Returns the operations by lane. Each is in the first lane that is free when it begins.
    fn lanes(&self) -> Vec<Vec<(u64, u64, Outcome)>> {
        let mut lanes: Vec<Vec<(u64, u64, Outcome)>> = Vec::new();
        for operation in &self.operations {
            let is_free = |lane: &&mut Vec<(u64, u64, Outcome)>| {
                lane.last()
                    .is_none_or(|(_, ended_ns, _)| *ended_ns <= operation.0)
            };
            if let Some(lane) = lanes.iter_mut().find(is_free) {
                lane.push(*operation);
            } else if lanes.len() < LANES_MAX {
                lanes.push(vec![*operation]);
            }
        }
        lanes
    }

    fn count(&self, wanted: Outcome) -> String {
        let those = self
            .operations
            .iter()
            .filter(|(.., outcome)| *outcome == wanted);
        grouped(those.count() as u64)
    }

    /// Returns the picture for a large screen or for a phone.
    pub fn part(&self, which: &str, of_servers: ServerFaults) -> Html {
        let palette = Palette::of(self.faults.iter().map(|(.., name)| &**name));
        let all = counted(self.operations.len() as u64, "operation");
        let label = format!(
            "{which}: {all}, {} ok, {} failed, {} indeterminate",
            self.count(Outcome::Ok),
            self.count(Outcome::Fail),
            self.count(Outcome::Info)
        );
        html! {
            div.glance role="img" aria-label=(label) {
                @for (class, width) in [("wide", 960.0), ("middle", 640.0), ("narrow", 360.0)] { (self.svg(class, width, &palette, of_servers)) }
            }
            p.whole {
                (which) ": " (all)
                @for (outcome, word) in [(Outcome::Ok, "ok"), (Outcome::Fail, "failed"), (Outcome::Info, "indeterminate")] {
                    " " i class={ "swatch " (outcome_name(outcome)) } {} (self.count(outcome)) " " (word)
                }
            }
        }
    }

    fn svg(
        &self,
        class: &str,
        width: f64,
        palette: &Palette<'_>,
        of_servers: ServerFaults,
    ) -> Html {
        let (lanes, names) = (self.lanes(), Vec::from_iter(palette.kinds()));
        let x = |at_ns: u64| {
            let part = at_ns.min(self.end_ns) as f64 / self.end_ns as f64;
            ((LEFT + part * (width - LEFT - 8.0)) * 10.0).round() / 10.0
        };
        let below = names.len() as f64 * FAULT + 10.0;
        let bottom = below + lanes.len() as f64 * LANE;
        let height = bottom + 24.0;
        let seconds = self.end_ns as f64 / 1e9;
        html! {
            svg class={ "scene run " (class) } xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) }
                width=(width) height=(height) {
                (Html::from_already_escaped_const(STYLE))
                @for (row, name) in names.iter().enumerate() {
                    @let top = row as f64 * FAULT;
                    text.name x=(LEFT - 8.0) y=(top + 14.0) text-anchor="end" { (shortened(&noun(name, of_servers), LABEL_MAX)) }
                    @for (from, to, _) in self.faults.iter().filter(|(.., other)| other == name) {
                        rect fill=(palette.colour(name)) x=(x(*from)) y=(top + 3.0) width=((x(*to) - x(*from)).max(3.0)) height=(FAULT - 6.0) rx="2" {}
                    }
                }
                text.name x=(LEFT - 8.0) y=(below + 14.0) text-anchor="end" { "clients" }
                @for (row, lane) in lanes.iter().enumerate() {
                    @for (from, to, outcome) in lane {
                        rect class=(outcome_name(*outcome)) x=(x(*from)) y=(below + row as f64 * LANE + 1.5)
                            width=((x(*to) - x(*from)).max(1.5)) height=(LANE - 3.0) rx="1.5" {}
                    }
                }
                text.name x=(LEFT) y=(bottom + 17.0) { "0 s" }
                text.name x=(width - 8.0) y=(bottom + 17.0) text-anchor="end" { (format!("{seconds:.1} s")) }
            }
        }
    }
}

/// The most operations at the same time that are drawn.
const LANES_MAX: usize = 16;

/// The most characters of the name of a fault.
const LABEL_MAX: usize = 16;

/// The space for names on the left, and the heights of a lane for faults and a lane for operations.
const LEFT: f64 = 112.0;
const FAULT: f64 = 20.0;
const LANE: f64 = 12.0;

const STYLE: &str = "\
<style>
.run text { font: 12.5px system-ui, -apple-system, 'Segoe UI', sans-serif; fill: var(--soft, #56606f); }
.run .ok { fill: #3f83cc; } .run .fail { fill: #b0579a; } .run .info { fill: #c07a1c; }
</style>";

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::nemesis::{Fault, PacketRates};
    use tribunal_histories::{EventRecord, Kind, Process, Value};

    use super::*;

    #[test]
    fn a_jump_of_a_clock_has_no_length() {
        let at = |time_ns| {
            let event = EventRecord::new(
                Process::Client(0),
                Kind::Invoke,
                "read",
                Value::Nil,
                Value::Nil,
            );
            TraceLine::Event(EventRecord {
                time_ns: Some(time_ns),
                ..event
            })
        };
        let step = |text: &str| TraceLine::Step(text.to_owned());
        let lines = [
            at(5),
            step("remark bump the clocks of n1 by +8000 us"),
            step("remark pause n2"),
            at(9),
        ];

        let expected = [(5, 5, CLOCK_JUMP.to_owned()), (5, 9, "pause".to_owned())];
        assert_eq!(spans_of(&lines), expected);
    }

    #[test]
    fn remarks_are_recognised_in_current_and_earlier_words() {
        let of = |text: &str| fault_of(StepKind::Remark(text));
        for (fault, earlier_end) in [
            (Fault::Packet(PacketRates::default()), "calm the packets"),
            (
                Fault::Late { copies_ppm: 1 },
                "keep no more copies of packets back",
            ),
            (
                Fault::DiskSlow {
                    nodes: [].into(),
                    delay_us: 1,
                },
                "let the disks be fast",
            ),
            (
                Fault::DiskFull { nodes: [].into() },
                "let the disks have space",
            ),
        ] {
            let end = fault.remedy().unwrap().to_string();

            assert_eq!(of(&fault.to_string()), Some((fault.name(), true)));
            assert_eq!(
                [of(&end), of(earlier_end)],
                [Some((fault.name(), false)); 2]
            );
        }
    }
}
