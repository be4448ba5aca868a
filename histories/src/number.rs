//! Exact numbers of any size. Each has a single spelling here, however a file spells it.
//!
//! `20`, `20.0`, `2e1` and `20M` are one number, and so are `0.50` and `5E-1`. A 64-bit integer is a [`Value::Int`].
//! Every other number is a [`Value::Number`], which stores its digits.

use crate::value::Value;

/// The most zeros that are written out. A number with more zeros gets an exponent. Every 64-bit floating-point number
/// has fewer.
const ZEROS_MAX: u64 = 400;

impl Value {
    /// Reads a number in decimal notation, such as `-12`, `0.50` or `6.02e23`. Returns `None` if the text is not a
    /// number.
    pub fn number(text: &str) -> Option<Self> {
        if !text.bytes().any(|byte| byte.is_ascii_digit()) {
            return None;
        }
        if let Ok(number) = text.parse() {
            return Some(Self::Int(number));
        }
        let (is_negative, unsigned) = match text.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let (mantissa, exponent) = unsigned
            .split_once(['e', 'E'])
            .map_or((unsigned, Some(0)), |(mantissa, exponent)| {
                (mantissa, exponent.parse::<i64>().ok())
            });
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if whole.len() + fraction.len() == 0 || !is_digits(whole) || !is_digits(fraction) {
            return None;
        }

        // `0.50` has the digits 5 and the exponent -1, like `5E-1`.
        let all = [whole, fraction].concat();
        let digits = all.trim_start_matches('0').trim_end_matches('0');
        if digits.is_empty() {
            return Some(Self::Int(0));
        }

        let zeros = all.len() - all.trim_end_matches('0').len();
        let places = i64::try_from(zeros).ok()? - i64::try_from(fraction.len()).ok()?;
        let text = spelled(digits, exponent?.checked_add(places)?);
        let text = if is_negative {
            format!("-{text}")
        } else {
            text
        };
        Some(match text.parse() {
            Ok(number) => Self::Int(number),
            Err(_) => Self::Number(text.into()),
        })
    }
}

/// Writes digits multiplied by a power of ten.
fn spelled(digits: &str, power: i64) -> String {
    let zeros = |count: u64| "0".repeat(usize::try_from(count).unwrap_or_default());
    let count = power.unsigned_abs();
    if power >= 0 {
        return match count {
            0..=ZEROS_MAX => format!("{digits}{}", zeros(count)),
            _ => format!("{digits}e{power}"),
        };
    }
    let length = digits.len() as u64;
    if let Some(whole) = length.checked_sub(count).filter(|whole| *whole > 0) {
        let (whole, fraction) = digits.split_at(usize::try_from(whole).unwrap_or_default());
        return format!("{whole}.{fraction}");
    }
    match count - length {
        missing @ 0..=ZEROS_MAX => format!("0.{}{digits}", zeros(missing)),
        _ => format!("{digits}e{power}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_has_one_spelling() {
        for (same, number) in [
            (
                &["20", "20.0", "2e1", "+20", "0.2E+2", "020", "200e-1"][..],
                "20",
            ),
            (&["0", "-0", "0.00", "0e99999999999999999999"], "0"),
            (&["-0.50", "-.5", "-5e-1"], "-0.5"),
            (&["0.001", "1e-3", "00.0010"], "0.001"),
            (&["12.345", "12345e-3"], "12.345"),
            (
                &["18446744073709551617", "18446744073709551617.0"],
                "18446744073709551617",
            ),
            (
                &["-9223372036854775808", "-9223372036854775808.0"],
                "-9223372036854775808",
            ),
            (&["1e999", "10e998"], "1e999"),
            (&["1e-999", "0.1e-998"], "1e-999"),
        ] {
            for text in same {
                let value = Value::number(text).unwrap();
                assert_eq!(value.to_string(), number, "{text}");
                assert_eq!(Value::number(number), Some(value), "{text}");
            }
        }

        assert_eq!(
            Value::number("-9223372036854775808.0"),
            Some(Value::Int(i64::MIN))
        );
    }

    #[test]
    fn what_a_float_is_printed_as_is_its_own_spelling() {
        for float in [0.1, 1e300, 5e-324, -2.5, 1e21, f64::MAX] {
            let text = float.to_string();
            assert_eq!(Value::number(&text).unwrap().to_string(), text);
        }
    }

    #[test]
    fn what_is_no_number_is_none() {
        for text in [
            "", "-", ".", "1x", "1.2.3", "e5", "1e", "1e5x", "0x10", "--1", "1 ",
        ] {
            assert_eq!(Value::number(text), None, "{text}");
        }
    }
}
