//! Times the exploration of the ABD register beside stateright's own example of it, on one thread each.
//!
//! `ci/bench/comparisons.sh` takes that example from stateright's package, and names the file in `STATERIGHT_EXAMPLE`.

use std::time::{Duration, Instant};

use tribunal::testing::Asked;

#[path = "../../../../harness/examples/library/abd/src/register.rs"]
mod register;

#[allow(unused, clippy::all, reason = "the example is not ours")]
mod theirs {
    include!(env!("STATERIGHT_EXAMPLE"));

    pub(super) fn explore(clients: usize) -> usize {
        let config = AbdModelCfg {
            client_count: clients,
            server_count: 2,
            network: Network::new_unordered_nonduplicating([]),
        };
        let checker = config.into_model().checker().spawn_bfs().join();
        checker.assert_properties();
        checker.unique_state_count()
    }
}

fn explore(clients: usize) -> usize {
    let mut explore = tribunal::explore::<register::Register<true>>().nodes(2);
    for value in 1..=clients {
        explore = explore.client(&format!("write x {value}; read x"));
    }

    let visited = explore.asks(Asked::InTurn).run();
    visited.expect("the register is right").states()
}

#[expect(clippy::disallowed_methods, reason = "this is a benchmark")]
fn timed(search: impl FnOnce() -> usize) -> (Duration, usize) {
    let start = Instant::now();
    let states = search();
    (start.elapsed(), states)
}

fn main() {
    for (clients, rounds) in [(2, 501), (3, 7)] {
        // The two take turns, so that a busy moment of the machine slows both.
        let round = |_| {
            (
                timed(|| explore(clients)),
                timed(|| theirs::explore(clients)),
            )
        };
        let (mut ours, mut theirs): (Vec<_>, Vec<_>) = (0..rounds).map(round).unzip();
        ours.sort();
        theirs.sort();

        let [(time, states), (their_time, their_states)] = [ours[rounds / 2], theirs[rounds / 2]];
        let ratio = time.as_secs_f64() / their_time.as_secs_f64();
        println!(
            "abd, {clients} clients: {states} states in {time:.1?}; stateright {their_states} in {their_time:.1?}; \
             ratio {ratio:.2}"
        );
    }
}
