//! Makes one call of reads that overlap and found the same balances.
//!
//! For example, two reads from 10 to 40 and from 25 to 60 both found 8 and 12. They become one read from 25 to 40. Apart,
//! neither would move to a better place, because the other would keep its gaps wrong.
//!
//! This is a guess: the bank may have had these balances twice. It is a good guess with several accounts, and a bad one
//! with a counter.

use rustc_hash::FxHashMap;

use super::super::object::Span;
use crate::linearizability::sums::{Effect, Sums};

/// Merges reads into later ones, and shortens the spans of these. Returns for each call the earlier read that was merged
/// into it, if there is one.
pub(crate) fn merge_reads(sums: &Sums, spans: &mut [Span]) -> Vec<Option<u32>> {
    let mut last_reads: FxHashMap<u64, u32> = FxHashMap::default();
    let mut merged = vec![None; spans.len()];
    for (call, (_, effect)) in sums.calls.iter().enumerate() {
        let Effect::Read(digest) = effect else {
            continue;
        };

        if let Some(earlier) = last_reads.insert(*digest, call as u32) {
            let returned = spans[earlier as usize].returned;
            if returned > spans[call].invoked {
                spans[call].returned = spans[call].returned.min(returned);
                merged[call] = Some(earlier);
            }
        }
    }
    merged
}
