//! Reads numbers eight digits at a time.
//!
//! For example, `1234,"pro` is loaded as one word of eight bytes. A few operations on the word find the comma after
//! four digits, and three multiplications join these to 12 and 34, and then to 1234. There is no loop over the digits.

/// Returns a word in which each of the eight bytes is this one.
const fn each(byte: u8) -> u64 {
    u64::from_le_bytes([byte; 8])
}

/// Parses the non-negative number at the head of a text, as JSON writes it. Returns `None` if it may not fit.
#[inline]
pub(super) fn digits(text: &[u8]) -> Option<(u64, &[u8])> {
    let (number, length) = eight(text)?;
    let rest = &text[length..];
    if length < 8 {
        let is_canonical = text[0] != b'0' || length == 1;
        return (is_canonical && length > 0).then_some((number, rest));
    }
    let (low, more) = eight(rest)?;
    const POWERS: [u64; 8] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000];
    let number = number * POWERS.get(more)? + low;
    (text[0] != b'0').then_some((number, &rest[more..]))
}

/// Parses the digits at the beginning of eight bytes. Returns the number and how many digits it has.
#[inline]
fn eight(text: &[u8]) -> Option<(u64, usize)> {
    let digits = u64::from_le_bytes(*text.first_chunk()?) ^ each(b'0');
    // A byte above nine gets its highest bit set. A carry can only spoil later bytes, and only the first such byte
    // counts.
    let others = (digits.wrapping_add(each(0x80 - 10)) | digits) & each(0x80);
    let length = others.trailing_zeros() / 8;
    if length == 0 {
        return Some((0, 0));
    }
    // Moves the last digit into the highest byte, with zeros before the first digit. Then pairs are joined, then fours,
    // then all eight.
    let digits = digits << (64 - 8 * length);
    let pairs = digits.wrapping_mul(10).wrapping_add(digits >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = pairs.wrapping_mul(100).wrapping_add(pairs >> 16) & 0x0000_ffff_0000_ffff;
    let number = fours.wrapping_mul(10_000).wrapping_add(fours >> 32) & 0xffff_ffff;
    Some((number, length as usize))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_read_as_they_are_written() {
        let mut number = 1_u64;
        while number < 1_000_000_000_000_000 {
            for number in [number - 1, number, number + 1, number * 9] {
                let text = format!("{number},\"process\":1}}");
                let (read, rest) = digits(text.as_bytes()).unwrap();
                assert_eq!((read, rest[0]), (number, b','), "{text}");
            }
            number *= 10;
        }

        for other in [
            "",
            "1",
            "-1234567",
            "01234567",
            "00,,,,,,,",
            ",1234567",
            "1234567890123456,,,,,,,,",
        ] {
            assert_eq!(digits(other.as_bytes()), None, "{other}");
        }

        for byte in (0..=u8::MAX).filter(|byte| !byte.is_ascii_digit()) {
            let text = [b'4', b'2', byte, b'7', 0xff, 0xff, b'1', b'2'];
            assert_eq!(digits(&text), Some((42, &text[2..])), "{byte}");
        }
    }
}
