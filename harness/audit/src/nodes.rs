//! The value of `--nodes`.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Nodes {
    Count(usize),
    /// Consecutive names, which begin with n0 or n1.
    Named {
        count: usize,
        from_zero: bool,
    },
}

impl Nodes {
    /// Parses a number of nodes up to `max`, or their names: `n1,n2,n3` or `n0,n1,n2`.
    pub fn parse(text: &str, max: usize) -> Result<Self, String> {
        let names = text.split(',').map(str::trim);
        let count = names.clone().count();
        let first = (0..=1).find(|first| {
            let expected = (*first..first + count).map(|number| format!("n{number}"));
            expected.eq(names.clone())
        });

        match (text.parse(), first) {
            (Ok(count), _) if (1..=max).contains(&count) => Ok(Self::Count(count)),
            (_, Some(first)) if count <= max => Ok(Self::Named {
                count,
                from_zero: first == 0,
            }),
            _ => Err(format!(
                "expected a number from 1 to {max}, or consecutive names such as n1,n2,n3"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_a_count_or_names() {
        let named = |count, from_zero| Ok(Nodes::Named { count, from_zero });
        assert_eq!(Nodes::parse("3", 3), Ok(Nodes::Count(3)));
        assert_eq!(Nodes::parse("n1,n2", 3), named(2, false));
        assert_eq!(Nodes::parse("n0, n1,n2", 3), named(3, true));

        for text in ["0", "4", "n1,n2,n3,n4", "n2,n1", "a", ""] {
            assert!(Nodes::parse(text, 3).is_err(), "{text}");
        }
    }
}
