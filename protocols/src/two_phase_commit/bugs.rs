//! The planted bugs of two-phase commit.
//!
//! `[MC]` after a minimum means that an exhaustive search found the bug within these bounds.

use crate::bugs::{FoundBy, Hunt, planted_bugs};
use FoundBy::{Exploration, History, Simulation};

planted_bugs! {
    /// A planted bug of two-phase commit; see [`BUGS`] for what each does.
    TwoPhaseCommitBug:
    MajorityIsEnough "TP1" "majority-is-enough"
        "A coordinator commits when a majority of the participants voted yes."
        breaks ["TC2"], minimum "3 participants, 1 missing vote [MC]",
        source "derived: the habit of consensus", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--client read --timeouts 1";
    DecisionNotLogged "TP2" "decision-not-logged"
        "A coordinator keeps its decision in memory and aborts after a restart what it had committed."
        breaks ["TC6"], minimum "2 participants, 1 crash [MC]",
        source "Gray 1978: the commit record is the decision", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'transfer a b 5' --timeouts 1 --crashes 1 --crash-within-steps";
    LogAfterSend "TP3" "log-after-send"
        "A coordinator tells its decision before it is on its disk."
        breaks ["TC6"], minimum "2 participants, 1 crash that loses unsynced writes [MC]",
        source "derived: write-ahead, the other way round", found by [Simulation, Exploration],
        hunt Hunt { seeds: 40, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'transfer a b 5' --timeouts 1 --crashes 1 --crash-within-steps";
    AbortsInDoubt "TP4" "aborts-in-doubt"
        "A participant that voted yes and hears nothing aborts on its own."
        breaks ["TC8", "TC1", "linearizability"], minimum "2 participants, a lost message [MC]",
        source "Gray and Lamport 2006, §3", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 1";
    CommitsInDoubt "TP5" "commits-in-doubt"
        "A participant that voted yes and hears nothing commits on its own."
        breaks ["TC2", "TC1", "TC8"], minimum "2 participants, a lost vote [MC]",
        source "Gray and Lamport 2006, §3", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 1";
    PreparedInMemoryOnly "TP6" "prepared-in-memory-only"
        "A participant votes yes without persisting its prepared state."
        breaks ["TC5"], minimum "2 participants, 1 crash [MC]",
        source "horizontal-scaling-convex#101", found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain exchanges --client 'transfer a b 5' --timeouts 1 --crashes 1 --crash-within-steps";
    BackupTrustsSilence "TP7" "backup-trusts-silence"
        "A coordinator tells its decision without waiting for its backup, which aborts what it has not heard of."
        breaks ["TC8", "TC4"], minimum "2 participants, a slow message [MC]",
        source "2PCwithBTM.tla (Demirbas): a backup cannot tell slow from dead", found by [Simulation, Exploration],
        hunt Hunt { set: &[("scheme", "backup")], seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 2 --set scheme=backup";
    BackupDoesNotLook "TP8" "backup-does-not-look"
        "A backup coordinator aborts on request without checking its own log."
        breaks ["TC4"], minimum "2 participants, a lost outcome [MC]",
        source "2PCwithBTM.tla (Demirbas)", found by [Simulation, Exploration],
        hunt Hunt { set: &[("scheme", "backup")], seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 2 --set scheme=backup";
    AbortUnderAnotherKey "TP9" "abort-under-another-key"
        "A backup coordinator records an abort under the wrong transaction, so the coordinator can still commit."
        breaks ["TC1", "linearizability"], minimum "2 participants, a slow coordinator",
        source "scalardb#2135, found by Jepsen: lazy recovery", found by [Simulation, Exploration],
        hunt Hunt { set: &[("scheme", "backup")], seeds: 20, ..Hunt::USUAL },
        explore "--grain packets --client 'transfer a b 5' --timeouts 2 --set scheme=backup";
    ForgetsTooEarly "TP10" "forgets-too-early"
        "A coordinator forgets a commit at the first acknowledgement; what it does not know is presumed aborted."
        breaks ["TC1"], minimum "2 participants, a lost outcome",
        source "derived: Mohan, Lindsay and Obermarck 1986, §3", found by [Simulation, Exploration],
        hunt Hunt { set: &[("scheme", "presumed-abort")], seeds: 20, ..Hunt::USUAL },
        explore "--grain packets --client 'transfer b c 5' --timeouts 2 --set scheme=presumed-abort";
    ReadsPreparedData "TP12" "reads-prepared-data"
        "A read ignores locks and sees prepared writes as committed."
        breaks ["linearizability"], minimum "2 participants, a transfer that is aborted or half prepared",
        source "derived: dirty reads (Gray 1978)", found by [History, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --client read --timeouts 1";
    OwnVoteNotCounted "TP13" "own-vote-not-counted"
        "A coordinator that is also a participant does not count its own vote, and aborts on timeout."
        breaks ["TC3"], minimum "2 participants",
        source "derived: TCommit.tla demands nothing that an abort of everything would not satisfy",
        found by [Simulation, Exploration],
        hunt Hunt { seeds: 20, ..Hunt::USUAL },
        explore "--nodes 2 --grain packets --client 'transfer a b 5' --timeouts 2";
    ReadsTakeNoLocks "TP14" "reads-take-no-locks"
        "A transaction reads what is committed at each node when it is asked there, and locks only what it writes. Read \
         committed holds."
        breaks ["txn-list-append"], minimum "2 transactions, 2 participants",
        source "derived: two-phase locking (Eswaran et al., CACM 1976), half of it", found by [History],
        hunt Hunt { workload: "txn-list-append", nemesis: "none", ..Hunt::USUAL };
}
