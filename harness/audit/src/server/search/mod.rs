//! The faults that only virtual time allows, because its supervisor sees every call of every node.
//!
//! Every eighth seed, beginning with 0, is *patient*, like a run in real time: it has a few long faults, one after
//! another. The others are *mixed*: short faults overlap, some are aimed at calls, and threads are pre-empted.
//!
//! | module | job |
//! |---|---|
//! | `seeds` | decides what kind of run a seed is |
//! | `ingredients` | the faults that are allowed, and the focus of a seed |
//! | `mix` | plans the faults of a mixed run |
//! | `lanes` | chooses the calls at which they are aimed |
//! | `strikes` | the faults that can be aimed |
//!
//! The engine's [guide](tribunal_engine::guide) chooses the seeds that a search runs.

mod ingredients;
mod lanes;
mod mix;
mod seeds;
mod strikes;

use std::io::{self, BufRead, BufReader};
use std::os::fd::AsRawFd;
use std::sync::mpsc::{Receiver, channel};

use tribunal_engine::guide::Feedback;
use tribunal_engine::nemesis::NemesisContext;
use tribunal_engine::script::Hold;
use tribunal_engine::system::RunLog;
use tribunal_histories::Digest;
use tribunal_virtual_time::hosts;
use tribunal_virtual_time::nodes::{self, Hit, OTHER, Rule, Trap};

use self::mix::Mix;
pub use self::seeds::{SearchOptions, Technique};
use self::strikes::Round;
use super::plan::Plan;
use crate::world::{
    given_script, host_of_node, node_on, scripted_faults, scripted_hit, scripted_holds,
};

/// A shrunk run waits for a call from the previous one of its kind on, and equally long after its time, within these limits.
const EARLY_MAX_US: u64 = 3_000_000;
const LATE_US: (u64, u64) = (50_000, 1_000_000);

/// Plans the faults of a run in a world, while it runs.
pub(super) struct Search {
    /// `None` if the run is patient or follows a script, and once all faults have ended.
    mix: Option<Mix>,
    hits: Receiver<Hit>,
    /// The number of branches that the run has taken.
    branches: usize,
    pub(super) feedback: Feedback,
}

impl Search {
    /// Begins the test in a world. `wake` is called whenever there may be new faults.
    pub(super) fn begin(
        plan: &Plan,
        seed: u64,
        wake: impl Fn() + Send + 'static,
    ) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        nodes::begin(plan.timing(seed), writer.as_raw_fd())?;
        let (sender, hits) = channel();
        std::thread::spawn(move || {
            let lines = BufReader::new(reader).lines().map_while(Result::ok);
            for hit in lines.filter_map(|line| serde_json::from_str(&line).ok()) {
                // After the run is over, the receiver is gone.
                let _ = sender.send(hit);
                wake();
            }
        });

        let script = given_script(plan.time);
        let ingredients = plan.ingredients(seed).filter(|_| script.is_none());
        let can_branch = plan.is_mixed(seed) && plan.search.uses(Technique::Feedback);
        Ok(Self {
            mix: ingredients.map(|ingredients| Mix::new(ingredients, [seed; 2], 0)),
            hits,
            branches: 0,
            feedback: Feedback {
                branches_until: if can_branch {
                    plan.options_of(seed).time_limit_us
                } else {
                    0
                },
                ..Feedback::default()
            },
        })
    }

    /// Returns the rounds of faults that are new, and logs what was held.
    pub(super) fn plan(
        &mut self,
        context: &NemesisContext,
        log: &mut RunLog,
    ) -> io::Result<Vec<Round>> {
        let (now_us, mut rounds) = (context.time_us, Vec::new());
        while let Ok(hit) = self.hits.try_recv() {
            rounds.extend(self.strike(&hit, context, log));
        }
        let Some(mix) = &mut self.mix else {
            for (number, hold) in scripted_holds(now_us) {
                nodes::arm(trap_of(number, &hold))?;
            }
            rounds.extend(scripted_faults(now_us));
            return Ok(rounds);
        };

        while let Some(note) = hosts::branch_note(self.branches) {
            mix.branch(note.parse().map_err(io::Error::other)?, now_us);
            self.branches += 1;
        }
        mix.traps(now_us).into_iter().try_for_each(nodes::arm)?;
        rounds.extend(mix.timed_rounds(context));
        Ok(rounds)
    }

    fn strike(&mut self, hit: &Hit, context: &NemesisContext, log: &mut RunLog) -> Option<Round> {
        let (node, trap) = (node_on(hit.host)?, hit.trap);
        let peer = node_on(hit.peer);
        let round = self.mix.as_mut().map(|mix| mix.strike(hit, context));
        let strikes_us = match &round {
            Some(round) => round.first().map(|(at_us, _)| *at_us),
            None => scripted_hit(trap.number, context.time_us),
        };
        let gap_us = (hit.at_us - hit.previous_us).saturating_sub(1);
        let hold = Hold {
            node,
            point: hit.point,
            at_us: context.time_us,
            strikes_us,
            within_us: (
                hit.at_us - gap_us.min(EARLY_MAX_US),
                context.time_us + gap_us.clamp(LATE_US.0, LATE_US.1),
            ),
            is_after: trap.is_after,
            thread_us: trap.thread_us,
            connection_us: trap.connection_us,
        };
        let what = if trap.thread_us > 0 {
            "a thread"
        } else {
            "a connection"
        };
        let when = if trap.is_after { "after" } else { "before" };
        let to = peer.map(|peer| format!(" to {peer}")).unwrap_or_default();
        let (name, time_ms) = (&hit.name, (trap.thread_us + trap.connection_us) / 1_000);
        log.hold(
            hold,
            &format!("hold {what} of {node} for {time_ms} ms, {when} {name}{to}"),
        );

        // Which faults have hit which points is new behaviour too.
        let round = round?;
        let strike = Digest(hit.point).then(&round.first().map(|(_, fault)| fault.kind()));
        self.feedback
            .triggers
            .push(hit.point ^ u64::from(trap.is_after));
        if hit.site != OTHER {
            self.feedback.features.push((strike.0, context.time_us));
        }
        Some(round)
    }

    /// Ends all faults that have not begun.
    pub(super) fn calm(&mut self) -> io::Result<()> {
        self.mix = None;
        nodes::calm()
    }
}

/// Returns the trap that repeats a hold.
fn trap_of(number: usize, hold: &Hold) -> Trap {
    Trap {
        number,
        rule: Rule::Exact {
            host: host_of_node(hold.node),
            point: hold.point,
            within_us: hold.within_us,
        },
        spares: hosts::NOWHERE,
        is_after: hold.is_after,
        thread_us: hold.thread_us,
        connection_us: hold.connection_us,
    }
}
