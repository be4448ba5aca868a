//! Explains in sentences why no order of transactions is possible, and names the anomaly as Elle does.
//!
//! For example, the cycle `T1 -rw x→ T2 -rw y→ T1` becomes "Because T1 read key x as it was before T2 wrote it and T2
//! read key y as it was before T1 wrote it, each came before itself", and is called G2-item.

use rustc_hash::FxHashMap;
use tribunal_histories::{History, SortByIndex, Value};

use super::anomaly::Explained;
use super::graph::{Edge, TxnId, Why};
use super::level::Level;
use super::store::{CommittedStore, Source, Txn};
use super::strong::{Cases, Layout};
use crate::verdict::{Dependency, DependencyKind};

/// An edge between two transactions, without the auxiliary nodes between them.
struct ShortEdge {
    from: TxnId,
    to: TxnId,
    why: Why,
    key: u32,
    guess: TxnId,
}

/// Returns the edges between the transactions of a cycle.
fn links(cycle: &[Edge], layout: Layout) -> Vec<ShortEdge> {
    let mut links: Vec<ShortEdge> = Vec::new();
    // The cycle may begin at an auxiliary node. It is rotated, so that it begins at a transaction.
    let begin = cycle
        .iter()
        .position(|edge| layout.txn(edge.from).is_some());
    let begin = begin.unwrap_or(0);
    let mut from = None;

    for edge in cycle[begin..].iter().chain(&cycle[..begin]) {
        from = layout.txn(edge.from).or(from);
        let (Some(first), Some(to)) = (from, layout.txn(edge.to)) else {
            continue;
        };
        // `T1 → moment 4 → T2` is one edge. The step from a transaction's start to its commit is none.
        if first != to {
            links.push(ShortEdge {
                from: first,
                to,
                why: edge.why,
                key: edge.key,
                guess: edge.guess,
            });
        }
    }
    links
}

/// Names a cycle as Adya does, with Elle's suffixes.
fn name_of(links: &[ShortEdge]) -> String {
    let count = |why: Why| links.iter().filter(|link| link.why == why).count();
    let is_back = |link: &ShortEdge| link.why == Why::ReadWrite;

    let next = links.iter().skip(1).chain(links.first());
    // Two adjacent reads of an old state are write skew, which snapshot isolation allows. If they are not adjacent, it
    // forbids the cycle.
    let adjacent = links
        .iter()
        .zip(next)
        .any(|(one, next)| is_back(one) && is_back(next));
    let name = match count(Why::ReadWrite) {
        0 if count(Why::WriteRead) + count(Why::Visible) == 0 => "G0",
        0 => "G1c",
        1 => "G-single",
        _ if !adjacent => "G-nonadjacent",
        _ => "G2-item",
    };

    let ending = match (count(Why::RealTime), count(Why::Session)) {
        (0, 0) => "",
        (0, _) => "-process",
        _ => "-realtime",
    };
    format!("{name}{ending}")
}

/// Finds two transactions that read the same state of a key and changed it. Whichever came first, the other did not see
/// its write.
pub(super) fn lost_update(store: &CommittedStore) -> Option<Explained> {
    let mut changed: FxHashMap<(u32, Source), TxnId> = FxHashMap::default();
    store.reads.iter().find_map(|read| {
        let writes = store.writes(read.txn);
        writes.binary_search(&read.key).ok()?;
        // T1 and T2 both read counter 5, and both wrote 6.
        let other = *changed.entry((read.key, read.source)).or_insert(read.txn);
        (other != read.txn).then(|| {
            let key = &store.names[read.key as usize];
            let (first, second) = (other.min(read.txn), other.max(read.txn));
            let links = [(first, second), (second, first)].map(|(from, to)| ShortEdge {
                from,
                to,
                why: Why::ReadWrite,
                key: read.key,
                guess: Edge::NONE,
            });
            Explained {
                name: "lost-update".to_owned(),
                headline: format!("two transactions changed key {key} from the same state"),
                sentences: vec![
                    "Because each read the key before the other had written it, neither came first.".to_owned(),
                ],
                transactions: [first, second].map(|txn| store.txns[txn as usize].invoked()).to_vec(),
                cycles: vec![dependencies(store, &links)],
            }
        })
    })
}

/// Explains cycles of which one exists in any order of writes.
pub(super) fn explain(
    history: &History,
    store: &CommittedStore,
    level: Level,
    cases: &Cases,
) -> Explained {
    let layout = Layout::new(store, level);
    let cases: Vec<_> = cases.iter().map(|cycle| links(cycle, layout)).collect();

    let words = TransactionNames::of(store, &cases);
    let named = words.txns.iter().map(|txn| {
        let of_store = &store.txns[*txn as usize];
        let shown = shown(history, of_store);
        format!(
            "{} is {shown} (process {})",
            words.name(*txn),
            of_store.process
        )
    });

    let first = format!("{}.", listed(named));
    let invoked = words
        .txns
        .iter()
        .map(|txn| store.txns[*txn as usize].invoked());
    Explained {
        name: anomaly(level, &cases),
        headline: headline(&cases),
        transactions: invoked.collect(),
        cycles: { cases.iter() }
            .map(|links| dependencies(store, links))
            .collect(),
        sentences: [first]
            .into_iter()
            .chain(cases.iter().map(|links| words.case(links)))
            .collect(),
    }
}

fn dependencies(store: &CommittedStore, links: &[ShortEdge]) -> Vec<Dependency> {
    let invoked = |txn: TxnId| store.txns[txn as usize].invoked();
    let links = links.iter().map(|link| Dependency {
        before: invoked(link.from),
        after: invoked(link.to),
        kind: match link.why {
            // For the reader, edges through an auxiliary node are real time.
            Why::Structure | Why::RealTime => DependencyKind::RealTime,
            Why::Session => DependencyKind::Session,
            Why::WriteWrite | Why::Visible => DependencyKind::Ww,
            Why::WriteRead => DependencyKind::Wr,
            Why::ReadWrite => DependencyKind::Rw,
        },
        key: store
            .names
            .get(link.key as usize)
            .cloned()
            .unwrap_or_default(),
    });
    links.collect()
}

/// Describes what is wrong in a few words.
fn headline(cases: &[Vec<ShortEdge>]) -> String {
    match cases {
        [links] if links.len() == 2 => "two transactions each came before the other".to_owned(),
        [links] => format!(
            "{} transactions came before one another in a circle",
            links.len()
        ),
        [_, _] => "whichever of two writes came first".to_owned(),
        _ => "whatever order some writes had".to_owned(),
    }
}

/// Names the anomaly.
fn anomaly(level: Level, cases: &[Vec<ShortEdge>]) -> String {
    let [links] = cases else {
        let names = cases.iter().map(|links| name_of(links));
        return names.max().unwrap_or_default();
    };
    let is_bound = |link: &ShortEdge| matches!(link.why, Why::RealTime | Why::Session);
    match level {
        _ if links.iter().any(is_bound) => name_of(links),
        Level::MonotonicAtomicView => "non-monotonic view".to_owned(),
        Level::ReadAtomic => "fractured read".to_owned(),
        Level::Causal => "causal violation".to_owned(),
        _ => name_of(links),
    }
}

/// The names of the transactions in an explanation.
struct TransactionNames<'a> {
    store: &'a CommittedStore,
    txns: Vec<TxnId>,
}

impl<'a> TransactionNames<'a> {
    fn of(store: &'a CommittedStore, cases: &[Vec<ShortEdge>]) -> Self {
        let ends = { cases.iter().flatten() }.flat_map(|link| {
            let reader = (link.why == Why::Visible).then_some(link.guess);
            [link.from, link.to].into_iter().chain(reader)
        });
        let mut txns: Vec<_> = ends.collect();
        txns.order_fast();
        txns.dedup();
        Self { store, txns }
    }

    fn name(&self, txn: TxnId) -> String {
        let place = self.txns.binary_search(&txn).unwrap_or_default();
        format!("T{}", place + 1)
    }

    fn key(&self, key: u32) -> Value {
        let name = self.store.names.get(key as usize);
        name.cloned().unwrap_or(Value::Nil)
    }

    /// Explains why one transaction came before another.
    fn link(&self, link: &ShortEdge) -> String {
        let (from, to, key) = (self.name(link.from), self.name(link.to), self.key(link.key));
        match link.why {
            Why::Structure | Why::RealTime => format!("{from} ended before {to} began"),
            Why::Session => format!("{from} came before {to} in its process"),
            Why::WriteWrite => format!("{from} wrote key {key} before {to}"),
            Why::WriteRead => format!("{to} read what {from} wrote to key {key}"),
            Why::ReadWrite => format!("{from} read key {key} as it was before {to} wrote it"),
            Why::Visible => format!(
                "{from} wrote key {key} before {to}, for {} saw both and read the latter",
                self.name(link.guess)
            ),
        }
    }

    /// Describes a cycle, and the order of writes that it assumes.
    fn case(&self, links: &[ShortEdge]) -> String {
        let is_guess = |link: &&ShortEdge| link.guess != Edge::NONE && link.why != Why::Visible;
        let guesses: Vec<_> = links.iter().filter(is_guess).collect();

        let reasons = listed(links.iter().map(|link| self.link(link)));
        if guesses.is_empty() {
            return format!("Because {reasons}, each came before itself.");
        }

        let supposed = guesses.iter().map(|link| {
            let (first, second) = (self.name(link.guess), self.name(link.to));
            format!("{first} wrote key {} before {second}", self.key(link.key))
        });
        format!(
            "If {}: because {reasons}, each came before itself.",
            listed(supposed)
        )
    }
}

/// Describes a transaction with what it read, or only its beginning if it is long. A plain operation is `write x 1` or
/// `read x → 1`.
fn shown(history: &History, txn: &Txn) -> String {
    const LENGTH_MAX: usize = 60;
    let position = txn.returned().unwrap_or(txn.invoked());
    let event = &history.events()[position];
    let value = history.value(event.value);
    let text = match history.function(event.function) {
        "txn" | "" => value.to_string(),
        function => {
            let input = history.value(history.events()[txn.invoked()].value);
            let key = history.value(event.key);
            let parts = [key, input.clone()]
                .into_iter()
                .filter(|part| !part.is_nil());
            let parts = parts.map(|part| format!(" {part}"));
            // A write returns its argument, which is not repeated.
            let found = match value == input {
                true => String::new(),
                false => format!(" → {value}"),
            };
            format!("{function}{}{found}", parts.collect::<String>())
        }
    };

    match text.char_indices().nth(LENGTH_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Joins items as `a, b and c`.
pub(super) fn listed(items: impl Iterator<Item = String>) -> String {
    let items: Vec<_> = items.collect();
    match &items[..] {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}
