//! Sorts operations by their positions in linear time.

use std::array;

/// Sorts the numbers from 0 to `len - 1` by each of their `N` positions. No two numbers share a position, except
/// `u32::MAX`, which comes last.
pub(super) fn by_positions<const N: usize>(
    len: usize,
    positions: impl Fn(usize) -> [u32; N],
) -> [Vec<u32>; N] {
    const SPREAD_MAX: usize = 16;
    let number = |index: usize| u32::try_from(index).expect("fewer than events");
    let finite = (0..len).flat_map(&positions).filter(|at| *at != u32::MAX);
    let (least, greatest) = finite.fold((u32::MAX, 0), |(least, greatest), at| {
        (least.min(at), greatest.max(at))
    });
    let range = greatest.saturating_sub(least) as usize + 1;
    if range > SPREAD_MAX * len + 64 || len >= 1 << (u32::BITS as usize - N) {
        return array::from_fn(|which| by_key(len, |index| positions(index)[which]));
    }

    // For each position, the number that has it, and a bit for each of the `N` orders that this position belongs to.
    let mut table = vec![0_u32; range];
    let mut last: [Vec<u32>; N] = array::from_fn(|_| Vec::new());
    for index in 0..len {
        for (which, at) in positions(index).into_iter().enumerate() {
            match at {
                u32::MAX => last[which].push(number(index)),
                at => table[(at - least) as usize] |= number(index) << N | 1 << which,
            }
        }
    }

    // A branch would be mispredicted often here. So each number is written to every order, and the index moves on only
    // in those that it belongs to.
    let mut orders: [Vec<u32>; N] = array::from_fn(|_| vec![0; len + 1]);
    let mut lens = [0; N];
    for entry in table {
        for (which, order) in orders.iter_mut().enumerate() {
            order[lens[which]] = entry >> N;
            lens[which] += (entry >> which & 1) as usize;
        }
    }

    for (which, order) in orders.iter_mut().enumerate() {
        order.truncate(lens[which]);
        order.append(&mut last[which]);
    }
    orders
}

/// Sorts the numbers from 0 to `len - 1` by their keys; equal ones keep their order. This is a radix sort with digits
/// of eleven bits, which stops where all keys agree.
pub(crate) fn by_key(len: usize, key: impl Fn(usize) -> u32) -> Vec<u32> {
    let number = |index: usize| u32::try_from(index).expect("fewer than events");
    indices_by_key((0..len).map(|index| (key(index), number(index))).collect())
}

fn indices_by_key(mut sorted: Vec<(u32, u32)>) -> Vec<u32> {
    const FEW: usize = 512;
    const BITS: u32 = 11;
    const DIGITS: usize = 1 << BITS;
    let len = sorted.len();
    if len < FEW {
        sorted.sort_unstable();
        return sorted.into_iter().map(|(_, index)| index).collect();
    }

    let greatest = sorted.iter().map(|(key, _)| *key).max().unwrap_or(0);
    let mut other = vec![(0, 0); len];
    for pass in 0..(u32::BITS - greatest.leading_zeros()).div_ceil(BITS) {
        let digit = |key: u32| (key >> (pass * BITS)) as usize % DIGITS;
        let mut offsets = [0_usize; DIGITS];
        for (key, _) in &sorted {
            offsets[digit(*key)] += 1;
        }
        // Turns the counts into the index at which the numbers of each digit begin.
        let mut sum = 0;
        for position in &mut offsets {
            sum += std::mem::replace(position, sum);
        }
        for item in &sorted {
            let position = &mut offsets[digit(item.0)];
            other[*position] = *item;
            *position += 1;
        }
        std::mem::swap(&mut sorted, &mut other);
    }
    sorted.into_iter().map(|(_, index)| index).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ways_to_sort_agree() {
        let near = [[5, 6], [u32::MAX, 7], [3, 3], [9, u32::MAX], [u32::MAX, 4]];
        let [one, other] = by_positions(5, |index| near[index]);
        assert_eq!(one, [2, 0, 3, 1, 4]);
        assert_eq!(other, [2, 4, 0, 1, 3]);
        let far = near.map(|two| two.map(|at| at.saturating_mul(1_000_000)));
        assert_eq!(by_positions(5, |index| far[index]), [one, other]);
        assert_eq!(by_positions(3, |index| [near[index][0]]), [[2, 0, 1]]);
        assert_eq!(by_positions(0, |_| [0]), [[0_u32; 0]]);
    }

    #[test]
    fn many_keys_are_sorted_and_equal_ones_stay_in_order() {
        for modulus in [7_u32, 2_000, 3_000_000_000] {
            let key =
                |index: usize| u32::try_from(index).unwrap().wrapping_mul(2_654_435_761) % modulus;
            let mut expected: Vec<u32> = (0..5_000).collect();
            expected.sort_by_key(|index| key(*index as usize));
            assert_eq!(by_key(5_000, key), expected);
        }
    }
}
