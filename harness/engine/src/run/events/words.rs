//! The vocabulary of reports. All protocols have something in common: some node leads, a number counts the leaders, a
//! log grows. Each family of protocols has its own words for that, and they are defined here. What only some protocols
//! have is described by a `Fact`.

use std::fmt;

use tribunal_core::state_machine::Key;
use tribunal_histories::{Learned, MemberStatus, NodeId, Role, TableEntry};

use super::snapshot::{Fact, NodeSnapshot};

/// The words of a family. `{}` stands for the node's term, or what the family has instead, and `{next}` for the
/// following one.
#[derive(Clone, Copy, Debug)]
pub struct FamilyWords {
    /// The protocols of the family.
    protocols: &'static [&'static str],
    /// The letters for a node that asks for pre-votes, a candidate, and a leader.
    letters: [char; 3],
    /// The names of a follower, and of those three roles.
    roles: [&'static str; 4],
    pub requests_pre_votes: &'static str,
    pub campaigns: &'static str,
    pub leads: &'static str,
    /// The number that counts the leaders.
    pub term: &'static str,
    /// Its plural.
    pub terms: &'static str,
    /// One node that leads, and several; `None` if none ever does.
    pub leaders: Option<[&'static str; 2]>,
    /// The name of a client's update.
    pub update: &'static str,
    /// The label of a leader in a drawing.
    leader: &'static str,
    steps_down: &'static str,
    follows: &'static str,
    /// The phrase for when the term changes; `None` if there are no terms.
    moves: Option<&'static str>,
    starts: &'static str,
    /// One entry of the log, and several; `None` if the log has only what is committed.
    pub entries: Option<[&'static str; 2]>,
    /// The phrase for when more is committed or delivered.
    advances: &'static str,
    /// Returns how much is committed or delivered.
    reached: fn(&NodeSnapshot) -> u64,
}

const RAFT: FamilyWords = FamilyWords {
    protocols: &["raft"],
    letters: ['P', 'C', 'L'],
    roles: ["follower", "pre-candidate", "candidate", "leader"],
    requests_pre_votes: "requests pre-votes for term {next}",
    campaigns: "requests votes in term {}",
    leads: "becomes leader in term {}",
    term: "term",
    terms: "terms",
    leaders: Some(["leader", "leaders"]),
    update: "write",
    leader: "leader, term {}",
    steps_down: "steps down in term {}",
    follows: "follows in term {}",
    moves: Some("moves to term {}"),
    starts: "restarts in term {}",
    entries: Some(["entry", "entries"]),
    advances: "commits up to {}",
    reached: |node| node.commit_index,
};

/// The words for protocols without terms, leaders and logs.
const PLAIN: FamilyWords = FamilyWords {
    protocols: &["gossip", "membership"],
    roles: ["up", "", "", ""],
    leaders: None,
    moves: None,
    starts: "restarts",
    ..RAFT
};

/// All families. A user's own protocols are described in the words of Raft, which most papers use.
const FAMILIES: &[FamilyWords] = &[
    RAFT,
    PLAIN,
    FamilyWords {
        protocols: &["two_phase_commit"],
        letters: ['?', '?', 'C'],
        roles: ["participant", "", "", "coordinator"],
        leads: "coordinates a transaction",
        leaders: Some(["coordinator", "coordinators"]),
        update: "transfer",
        leader: "coordinator",
        steps_down: "has no transaction to coordinate",
        ..PLAIN
    },
    FamilyWords {
        protocols: &["paxos"],
        letters: ['?', 'P', 'A'],
        roles: ["acceptor", "", "proposer in phase 1", "proposer in phase 2"],
        term: "promised ballot",
        campaigns: "prepares a ballot",
        leads: "proposes a value",
        terms: "ballots",
        leaders: Some(["proposer in phase 2", "proposers in phase 2"]),
        update: "proposal",
        // A node shows the ballot that it has promised, which need not be its own.
        leader: "proposer in phase 2",
        steps_down: "ends its ballot",
        follows: "gives up its ballot",
        moves: Some("promises ballot {}"),
        starts: "restarts with promised ballot {}",
        ..RAFT
    },
    FamilyWords {
        protocols: &["multi_paxos"],
        letters: ['?', 'P', 'L'],
        roles: ["follower", "", "proposer in phase 1", "leader"],
        term: "ballot",
        campaigns: "prepares ballot {}",
        leads: "leads with ballot {}",
        terms: "ballots",
        leader: "leader, ballot {}",
        steps_down: "yields to ballot {}",
        follows: "follows ballot {}",
        moves: Some("promises ballot {}"),
        starts: "restarts with promised ballot {}",
        entries: None,
        advances: "learns the values up to slot {}",
        ..RAFT
    },
    FamilyWords {
        protocols: &["primary_backup"],
        letters: ['?', 'C', 'P'],
        roles: ["backup", "", "candidate", "primary"],
        term: "view",
        campaigns: "proposes itself as primary of view {}",
        leads: "becomes the primary of view {}",
        terms: "views",
        leaders: Some(["primary", "primaries"]),
        leader: "primary, view {}",
        steps_down: "is a backup again, in view {}",
        follows: "is a backup in view {}",
        moves: Some("moves to view {}"),
        starts: "restarts in view {}",
        entries: Some(["operation", "operations"]),
        ..RAFT
    },
    FamilyWords {
        protocols: &["zab"],
        letters: ['E', 'C', 'L'],
        roles: [
            "follower",
            "looking for a leader",
            "prospective leader",
            "leader",
        ],
        requests_pre_votes: "looks for a leader",
        campaigns: "is elected",
        leads: "is established as leader",
        term: "epoch",
        terms: "epochs",
        leaders: RAFT.leaders,
        update: RAFT.update,
        leader: "leader, epoch {}",
        steps_down: "follows",
        follows: "follows",
        moves: Some("promises epoch {}"),
        starts: "restarts with promised epoch {}",
        entries: Some(["transaction", "transactions"]),
        advances: "delivers up to {}",
        reached: |node| node.applied_index,
    },
];

impl FamilyWords {
    /// Returns the words for a protocol.
    pub fn of(protocol: &str) -> &'static Self {
        let speaks = |words: &&Self| words.protocols.contains(&protocol);
        FAMILIES.iter().find(speaks).unwrap_or(&RAFT)
    }

    /// Returns whether a protocol belongs to this family.
    pub fn is_for(&self, protocol: &str) -> bool {
        self.protocols.contains(&protocol)
    }

    /// Returns whether nodes show the entries that they have proposed, and not only those that are decided.
    pub fn shows_proposals(&self) -> bool {
        self.entries.is_some() && self.has_terms() && !self.hides_votes()
    }

    /// Returns whether only messages show what nodes propose and vote for.
    pub fn hides_votes(&self) -> bool {
        self.is_for("paxos")
    }

    /// Returns whether a number counts the leaders.
    pub fn has_terms(&self) -> bool {
        self.moves.is_some()
    }

    /// Describes a leader of this term: `leader, term 3`.
    pub fn leader(&self, term: u64) -> String {
        numbered(self.leader, term)
    }

    /// Returns the mark of a node: `L3` leads in term 3, `·` is a follower, `x` is down.
    pub fn mark(&self, node: &NodeSnapshot) -> String {
        let [requests_pre_votes, campaigns, leads] = self.letters;
        let letter = match node.role {
            _ if !node.up => return "x".to_owned(),
            Role::Follower => return "·".to_owned(),
            Role::PreCandidate => requests_pre_votes,
            Role::Candidate => campaigns,
            Role::Leader => leads,
            Role::Recovering => 'R',
        };
        match self.moves {
            Some(_) => format!("{letter}{}", node.term),
            None => letter.to_string(),
        }
    }

    /// Names a role: `backup`.
    pub fn role_name(&self, role: Role) -> &'static str {
        let [follower, pre_candidate, candidate, leader] = self.roles;
        match role {
            Role::Follower => follower,
            Role::PreCandidate => pre_candidate,
            Role::Candidate => candidate,
            Role::Leader => leader,
            Role::Recovering => "recovering its disk",
        }
    }

    /// Says what the [mark](Self::mark) of a node that is up means: `leader, term 3`.
    pub fn meaning(&self, role: Role, term: u64) -> String {
        match self.role_name(role) {
            name if role == Role::Follower || !self.has_terms() => name.to_owned(),
            name => format!("{name}, {} {term}", self.term),
        }
    }

    /// Describes what changed at a node.
    pub fn changes(
        &self,
        node: NodeId,
        before: &NodeSnapshot,
        after: &NodeSnapshot,
    ) -> Vec<String> {
        let mut changes = Vec::new();
        match (before.up, after.up) {
            (true, false) => changes.push("crashes".to_owned()),
            // An actor shows no term.
            (false, true) if after.term == 0 => changes.push("restarts".to_owned()),
            (false, true) => changes.push(numbered(self.starts, after.term)),
            _ => {}
        }

        // `becomes leader in term 2` includes the term, so the change of the term is not mentioned separately.
        let role = (after.up && before.role != after.role).then(|| self.role(before, after));
        changes.extend(role.map(|role| numbered(role, after.term)));
        if let Some(moves) = self.moves
            && after.up
            && before.up
            && before.term != after.term
            && !role.is_some_and(|role| role.contains('{'))
        {
            changes.push(numbered(moves, after.term));
        }

        // A candidate always votes for itself, so that is not mentioned.
        if let Some(candidate) = after.voted_for
            && before.voted_for != after.voted_for
            && after.role != Role::Candidate
        {
            changes.push(format!("votes for {candidate}"));
        }

        changes.extend(self.entries.and_then(|names| log(names, before, after)));
        let reached = (self.reached)(after);
        if reached > (self.reached)(before) {
            changes.push(numbered(self.advances, reached));
        }

        if before.up && after.up {
            let new = after.facts_since(before);
            changes.extend(new.map(|fact| fact_text(node, fact).0));
        }
        changes
    }

    fn role(&self, before: &NodeSnapshot, after: &NodeSnapshot) -> &'static str {
        match after.role {
            Role::Leader => self.leads,
            Role::Candidate => self.campaigns,
            Role::PreCandidate => self.requests_pre_votes,
            Role::Follower if before.role == Role::Leader => self.steps_down,
            Role::Follower => self.follows,
            Role::Recovering => "recovers from the loss of its disk",
        }
    }
}

pub fn numbered(text: &str, number: u64) -> String {
    let next = (number + 1).to_string();
    text.replace("{next}", &next)
        .replace("{}", &number.to_string())
}

/// Describes what changed in a node's log.
fn log([one, many]: [&str; 2], before: &NodeSnapshot, after: &NodeSnapshot) -> Option<String> {
    let last = after.last_index;
    let count = format!("{last} {}", if last == 1 { one } else { many });
    if last < before.last_index {
        Some(format!("truncates its log to {count}"))
    } else if last > before.last_index {
        Some(format!("has {count}"))
    } else if after.last != before.last {
        Some(format!("replaces {one} {last}"))
    } else {
        None
    }
}

/// Describes a fact about a node: as news, and as part of the node's state, unless there would be too many to read.
pub fn fact_text(node: NodeId, fact: &Fact) -> (String, Option<String>) {
    let both = |[news, state]: [&str; 2], what: &dyn fmt::Display| {
        let what = what.to_string();
        (news.replace("{}", &what), Some(state.replace("{}", &what)))
    };
    match fact {
        Fact::Learned(Learned { slot: 0, value }) => {
            both(["learns that {} is chosen", "{} is chosen"], value)
        }
        Fact::Learned(Learned { slot, value }) => {
            let chosen = format!("{value} is chosen in slot {slot}");
            both(["learns that {}", "{}"], &chosen)
        }
        Fact::InDoubt(id) => both(["is prepared for {}", "prepared for {}"], id),
        Fact::Decided(id, true) => both(["decides to commit {}", "decided to commit {}"], id),
        Fact::Decided(id, false) => both(["decides to abort {}", "decided to abort {}"], id),
        Fact::Ended(end) if end.committed => both(["commits {}", "committed {}"], &end.transaction),
        Fact::Ended(end) => both(["aborts {}", "aborted {}"], &end.transaction),
        Fact::Record(entry) => record(node, entry),
        Fact::Member(member, _, status) => {
            let words = match status {
                MemberStatus::Alive => ["considers {} alive", "{} alive"],
                MemberStatus::Suspect => ["suspects {}", "{} suspected"],
                MemberStatus::Dead => ["considers {} dead", "{} dead"],
                MemberStatus::Removed => ["knows that {} is removed", "{} removed"],
            };
            both(words, member)
        }
        Fact::Replicas(members) => both(["has the members {} in its view", "members {}"], members),
        Fact::Owner(slot, owner) => (format!("assigns slot {slot} to {owner}"), None),
        Fact::Phase(phase, epoch) => {
            let phase = format!("{phase:?}").to_lowercase();
            let news = match epoch {
                0 => format!("begins {phase}"),
                _ => format!("is in the {phase} phase of epoch {epoch}"),
            };
            (news, None)
        }
    }
}

/// Describes a record of a node's table, like [`fact_text`].
fn record(node: NodeId, entry: &TableEntry) -> (String, Option<String>) {
    let (author, time) = (entry.author, entry.time);
    let share = entry.owner.map(|owner| format!("{owner}'s share of "));
    let object = format!("{}{}", share.unwrap_or_default(), Key(entry.key));
    let news = match entry.value {
        Some(_) if author == node => format!("writes {object} at {time}"),
        Some(_) => format!("learns that {author} wrote {object} at {time}"),
        None if author == node => format!("deletes {object} at {time}"),
        None => format!("learns that {author} deleted {object} at {time}"),
    };
    let deleted = entry.value.map_or(" deleted", |_| "");
    (
        news,
        Some(format!("{object}{deleted} by {author} at {time}")),
    )
}
