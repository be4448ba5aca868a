//! One conformance suite for every runtime that hosts nodes. It checks that nodes get what the contract promises.
//!
//! A probe is a node that does what its client tells it, effect by effect, and shows the results. A case lists the
//! clients' requests and the faults, each with its time, and the answers that clients must get. Here, the simulator and
//! real processes run the suite. Another runtime can run it by implementing [`Runtime`].

mod live;
pub(crate) mod probe;
mod simulated;

/// A step of a case.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// A client asks the first node to do this: see [`Probe`](probe::Probe).
    Ask(&'static str),
    /// The first node is killed. What is on its disk remains, but recent writes may be lost.
    Kill,
    /// The first node starts again.
    Restart,
}

/// A runtime that can host probes.
pub(crate) trait Runtime {
    /// Starts two probes, and takes the steps at their times, in milliseconds. Returns the answer to each request in
    /// order, or `None` if there was none. The cases leave half a second for everything that must happen before a step,
    /// because time may be real and machines may be busy.
    fn play(&self, steps: &[(u64, Step)]) -> Vec<Option<String>>;
}

/// Plays a case. Each line is a step with its time. A request is followed by the expected answer.
fn holds(runtime: &dyn Runtime, case: &'static str) {
    let (mut steps, mut answers) = (Vec::new(), Vec::new());
    for line in case.lines() {
        let (at_ms, step) = line.trim().split_once(' ').unwrap();
        let step = match (step, step.split_once(" → ")) {
            ("kill", _) => Step::Kill,
            ("restart", _) => Step::Restart,
            (_, asked) => {
                let (question, answer) = asked.unwrap();
                answers.push(Some(answer).filter(|answer| *answer != "nothing"));
                Step::Ask(question)
            }
        };
        steps.push((at_ms.parse().unwrap(), step));
    }
    let played = runtime.play(&steps);
    let played: Vec<_> = played.iter().map(Option::as_deref).collect();
    assert_eq!(played, answers, "{case}");
}

/// All cases that hold wherever nodes run. What only the simulator can show has its own test there.
const CASES: &[&str] = &[
    // Effects are performed in order. A timer that is armed and then cancelled does not fire. A timer that is cancelled
    // and then armed does.
    "0 arm:1:40 cancel:1 cancel:2 arm:2:40 reply → done
     600 show → disk [] heard [] fired [2]",
    // Arming an armed timer replaces it, whether the new time is later or earlier.
    "0 arm:1:40 arm:1:1100 arm:2:4000 arm:2:40 reply → done
     600 show → disk [] heard [] fired [2]
     1600 show → disk [] heard [] fired [2, 1]",
    // A message that is sent after a write waits until the write is on disk. A message that is sent before it does not
    // wait. The node is told when the write is on disk.
    "0 write:a send:a reply → done
     600 show → disk [a] heard [synced, a on disk] fired []",
    // Effects that wait for a write keep their order.
    "0 write:a write:b reply → done
     500 write:c reply → done
     1000 disk → disk [a, b, c]",
    // A crash keeps only what is on disk, which includes everything that was answered after it was written. Memory and
    // timers are lost.
    "0 write:a arm:1:900 send:a reply → done
     500 kill
     600 restart
     1600 show → disk [a] heard [] fired []",
    // A node that restarts continues with its disk.
    "0 write:a write:b reply → done
     500 kill
     600 restart
     1100 write:c reply → done
     1600 disk → disk [a, b, c]",
];

pub(crate) fn conforms(runtime: &dyn Runtime) {
    for case in CASES {
        holds(runtime, case);
    }
}
