//! Open obligations as sentences.

use serde::{Deserialize, Serialize};

use crate::conclude::ledger::coverage::rows;
use crate::judge::obligation::{Need, Unmet};
use crate::run::coverage::{Coverage, Demands, DescribeNode, Topic};

/// Something that runs did not cover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// What kind of gap it is.
    pub topic: Topic,
    /// What is missing, and what to do about it.
    pub text: String,
}

impl Coverage {
    /// Lists what the runs did not cover, most important first.
    pub fn gaps(&self, demands: &Demands, describe_node: DescribeNode<'_>) -> Vec<Gap> {
        let open = Unmet::among(&rows(self, demands, &[], describe_node));
        let gaps = open.iter().filter_map(|unmet| {
            Some(Gap {
                topic: unmet
                    .obligation()
                    .topic()
                    .filter(|_| unmet.need == Need::Required)?,
                text: unmet.to_string(),
            })
        });
        gaps.collect()
    }
}
