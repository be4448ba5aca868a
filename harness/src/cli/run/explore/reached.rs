//! Says how far the paths of a search got, and what a pass still needs.

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::run::events::words::FamilyWords;
use tribunal_exploration::{Budget, Reached};

/// Returns `2 leaders, a completed write, and a read after it`, in the words of a protocol.
pub(super) fn in_words(reached: Reached, words: &FamilyWords) -> String {
    let update = words.update;
    let operations = if reached.read_after_write {
        format!("a completed {update}, and a read after it")
    } else if reached.write {
        format!("a completed {update}, but no read after it")
    } else {
        format!("no completed {update}")
    };

    match (words.leaders, reached.leaders) {
        (None, _) => operations,
        (Some([one, _]), 0) => format!("no known {one}, {operations}"),
        (Some([one, _]), 1) => format!("1 {one}, {operations}"),
        (Some([_, several]), count) => format!("{count} {several}, {operations}"),
    }
}

/// Returns a doubt if the clients could read a key after writing it, but did so on no path.
pub(super) fn unread_write(budget: &Budget, reached: Reached) -> Option<Doubt> {
    let accesses = |function: &str| {
        let mut found = Vec::new();
        for (client, operations) in budget.operations.iter().enumerate() {
            for (index, operation) in operations.iter().enumerate() {
                let mut words = operation.split_whitespace();
                if words.next() == Some(function) {
                    found.push((client, index, words.next()));
                }
            }
        }
        found
    };

    let reads = accesses("read");
    let is_possible = accesses("write")
        .into_iter()
        .any(|(writer, written_at, written)| {
            reads.iter().any(|&(reader, read_at, key)| {
                key == written && (reader != writer || read_at > written_at)
            })
        });
    (is_possible && !reached.read_after_write).then(|| {
        let workload = "explore".to_owned();
        unmet(
            Obligation::DataRead { workload },
            "no read succeeded after a completed write; allow more timeouts (--timeouts)",
        )
    })
}

/// Returns a doubt if a program that elects a leader never worked under another.
pub(super) fn no_failover(reached: Reached) -> Option<Doubt> {
    let why = if reached.leaders < 2 {
        "no second leader was reached; if the program can fail over, allow more time (--budget), or give the steps to one (--begin)"
    } else if !reached.served_after_failover {
        "no operation succeeded after a change of leader; allow more time (--budget), or test liveness with `tribunal audit maelstrom`"
    } else {
        return None;
    };
    Some(unmet(Obligation::Leader, why))
}

fn unmet(obligation: Obligation, why: &str) -> Doubt {
    Doubt::Unmet(Unmet::new(obligation, Cause::Explained(why.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::run::explore::Args;

    #[test]
    fn a_second_leader_must_also_serve_a_client() {
        let mut reached = Reached::default();
        reached.leaders = 2;
        assert!(no_failover(reached).is_some());

        reached.served_after_failover = true;
        assert!(no_failover(reached).is_none());
    }

    #[test]
    fn a_read_is_required_only_where_it_can_follow_a_write() {
        for (clients, is_required) in [
            ("'write x 1; read x'", true),
            ("'read x' --client 'write x 1'", true),
            ("'read x; write x 1'", false),
            ("'write x 1; read y'", false),
        ] {
            let budget = Args::of_words("raft", &format!("--client {clients}"))
                .unwrap()
                .budget();
            assert_eq!(
                unread_write(&budget, Reached::default()).is_some(),
                is_required,
                "{clients}"
            );
        }
    }
}
