//! Recognises timestamps in the lines of a log, and loops that print the same line while they wait.

use crate::draw::Digest;
use crate::kernel::Time;

/// A thread that has repeated itself this often without blocking waits in a loop. Each further line takes a step longer.
const FREE_REPEATS: u64 = 64;
const REPEAT_STEP: Time = 20_000;
const DELAY_MAX: Time = 500_000;

/// A timestamp is looked for among this many bytes.
const HEADER: usize = 96;

/// Returns whether a line begins with something like `08:00:01`, `12.345678` or the seconds since 1970.
pub(super) fn has_timestamp(line: &[u8]) -> bool {
    let header = line[..line.len().min(HEADER)].iter();
    let shape: Vec<u8> = header
        .map(|byte| if byte.is_ascii_digit() { b'0' } else { *byte })
        .collect();
    let has = |part: &[u8]| shape.windows(part.len()).any(|window| window == part);
    // Neither an address such as 10.0.0.100 nor a value in the middle of a line is a time.
    let first = shape.iter().skip_while(|byte| b"[( ".contains(byte));
    let after_seconds = first.skip_while(|byte| **byte == b'0');
    has(b"0:00:00") || has(b"0000000000") || after_seconds.take(4).eq(b".000")
}

/// The last few writes of a thread to its log.
#[derive(Clone, Debug, Default)]
pub(super) struct Repeats {
    digests: [u64; 4],
    /// The number of writes in a row that were among those before them.
    count: u64,
}

impl Repeats {
    /// Records a write, and returns how long it takes.
    pub(super) fn add(&mut self, line: &[u8]) -> Time {
        // A timestamp reaches from the first digit to the next word.
        let is_word = |pair: &[u8]| pair.iter().all(u8::is_ascii_alphabetic);
        let after_time = || {
            let first_digit = line.iter().position(u8::is_ascii_digit)?;
            Some(first_digit + line[first_digit..].windows(2).position(is_word)?)
        };
        let start = has_timestamp(line).then(after_time).flatten();
        let mut digest = Digest::default();
        digest.add_bytes(&line[start.unwrap_or(0)..]);

        if self.digests.contains(&digest.0) {
            self.count += 1;
        } else {
            self.digests.rotate_left(1);
            (self.digests[0], self.count) = (digest.0, 0);
        }
        DELAY_MAX.min(self.count.saturating_sub(FREE_REPEATS) * REPEAT_STEP)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_repeated_line_takes_time() {
        let time_of = |line: fn(u64) -> String| {
            let mut repeats = Repeats::default();
            (0..500).map(|it| repeats.add(line(it).as_bytes())).last()
        };

        assert_eq!(
            time_of(|it| format!("08:00:01.{it:03} waiting")),
            Some(DELAY_MAX)
        );
        assert_eq!(time_of(|it| format!("applied entry {it}")), Some(0));
        assert_eq!(
            time_of(|it| format!("08:00:01.000 applied entry {it}")),
            Some(0)
        );
    }

    #[test]
    fn timestamps_of_common_loggers_are_recognised() {
        for (line, expected) in [
            ("2027/01/15 08:00:01 got a vote", true),
            ("{\"level\":\"debug\",\"ts\":1800000001.25}", true),
            ("[   12.345678] got a vote", true),
            ("got a vote from 10.0.0.100 after 0.125 s", false),
            ("", false),
        ] {
            assert_eq!(has_timestamp(line.as_bytes()), expected, "{line}");
        }
    }
}
