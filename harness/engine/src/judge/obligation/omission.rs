//! The two things besides its verdict that a run can leave: a [`Limit`] of the test, or a [`Symptom`] of the system.

use std::mem::discriminant;

use serde::{Deserialize, Serialize};

use super::{Limit, Scope, Symptom};
use crate::run::coverage::Topic;

/// An entry of the list `omissions` in reports and stored files. Its `kind` tells the two apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Omission {
    Symptom(Symptom),
    Limit(Limit),
}

impl Omission {
    pub fn scope(&self) -> Scope {
        match self {
            Self::Symptom(it) => it.scope(),
            Self::Limit(it) => it.scope(),
        }
    }

    pub fn topic(&self) -> Option<Topic> {
        match self {
            Self::Symptom(it) => it.topic(),
            Self::Limit(it) => it.topic(),
        }
    }

    pub fn sentence(&self) -> String {
        match self {
            Self::Symptom(it) => it.sentence(),
            Self::Limit(it) => it.sentence(),
        }
    }

    /// Returns whether one of the two can stand for both in a report.
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Symptom(one), Self::Symptom(other)) => {
                discriminant(one) == discriminant(other) && one.topic() == other.topic()
            }
            (Self::Limit(one), Self::Limit(other)) => one.is_like(other),
            _ => false,
        }
    }
}

impl Limit {
    fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Harmless { symptom: one, .. }, Self::Harmless { symptom: other, .. }) => {
                one == other
            }
            (
                Self::CrashNotDumped { .. }
                | Self::RequestsUnsupported { .. }
                | Self::Accepted { .. },
                _,
            ) => self == other,
            _ => discriminant(self) == discriminant(other) && self.topic() == other.topic(),
        }
    }
}

impl From<Limit> for Omission {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

impl From<Symptom> for Omission {
    fn from(symptom: Symptom) -> Self {
        Self::Symptom(symptom)
    }
}
