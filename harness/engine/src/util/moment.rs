//! A moment of a run, as users write it for `replay --at` and `logs --around`.
//!
//! | text | moment |
//! |---|---|
//! | `17` | step 17 of the report |
//! | `2.5s`, `1500ms`, `20us` | that long after the test began |
//! | `failure` | when the run went wrong |
//! | `became (leader\|candidate)`, `/17/` | the first log line that matches |
//! | `n2/became leader/` | the first such line of n2 |

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::util::quantity::{duration_with_unit, refuse_calendar_units};

/// See the [module](self).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The step with this number.
    Step(usize),
    /// The time since the test began.
    Time(Duration),
    /// The wrong answer, or the crash.
    Failure,
    /// The first log line that matches.
    Line {
        /// The only node whose lines count, if there is one.
        node: Option<String>,
        /// A regular expression.
        pattern: String,
    },
}

fn is_decimal(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_digit() || it == b'.') && text.parse::<f64>().is_ok()
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "failure" {
            return Ok(Self::Failure);
        }
        refuse_calendar_units(text).map_err(|error| error.to_string())?;
        if let Some(time) = duration_with_unit(text) {
            return Ok(Self::Time(time));
        }
        if is_decimal(text) {
            return text.parse().map(Self::Step).map_err(|_| {
                format!("write {text}s for a time, or /{text}/ for a log line that contains it")
            });
        }
        if text.strip_suffix('s').is_some_and(is_decimal) {
            return Err(
                "a time has a digit before its point, and at most nine after it".to_owned(),
            );
        }

        let is_name = |name: &str| {
            name.bytes()
                .all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
        };
        let delimited = text.strip_suffix('/').and_then(|it| it.split_once('/'));
        let (node, pattern) = delimited.filter(|it| is_name(it.0)).unwrap_or(("", text));
        if pattern.is_empty() {
            return Err(
                "expected a step (17), a time (2.5s), `failure`, or a pattern for a log line"
                    .to_owned(),
            );
        }
        Ok(Self::Line {
            node: (!node.is_empty()).then(|| node.to_owned()),
            pattern: pattern.to_owned(),
        })
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Step(step) => write!(f, "{step}"),
            // `as_secs_f64` rounds twice, and would give 1.1400000000000001.
            Self::Time(time) => write!(f, "{}s", time.as_nanos() as f64 / 1e9),
            Self::Failure => f.write_str("failure"),
            Self::Line { node, pattern } => {
                write!(f, "{}/{pattern}/", node.as_deref().unwrap_or_default())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_read_and_written() {
        for (text, written) in [
            ("0", "0"),
            ("17", "17"),
            ("1.14s", "1.14s"),
            ("2.5s", "2.5s"),
            ("1500 ms", "1.5s"),
            ("2500123us", "2.500123s"),
            ("failure", "failure"),
            ("/failure/", "/failure/"),
            ("lost votes", "/lost votes/"),
            ("GET /keys/", "/GET /keys//"),
            ("n2/term 3/", "n2/term 3/"),
        ] {
            let moment: Moment = text.parse().unwrap();
            assert_eq!(moment.to_string(), written);
            assert_eq!(written.parse(), Ok(moment));
        }
        assert!("2.5".parse::<Moment>().unwrap_err().contains("2.5s"));
        assert!(".5s".parse::<Moment>().unwrap_err().contains("digit"));
        "//".parse::<Moment>().unwrap_err();
    }

    #[test]
    fn months_are_neither_a_time_nor_a_pattern() {
        assert!("5M".parse::<Moment>().unwrap_err().contains("5m"));
        assert!(matches!("/5M/".parse(), Ok(Moment::Line { .. })));
    }
}
