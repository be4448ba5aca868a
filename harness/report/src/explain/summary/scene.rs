//! The drawing of a failure as data: lanes for clients and nodes, with bars and arrows between columns of time.

/// The drawing of a failure.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    /// The number of columns. Each stands for a step, or for an event of the history.
    pub columns: usize,
    /// The lanes, from top to bottom.
    pub lanes: Vec<Lane>,
    /// Everything that lasts for some time.
    pub bars: Vec<Bar>,
    /// The messages.
    pub arrows: Vec<Arrow>,
    /// Marks what is wrong, if that is not an operation.
    pub mark: Option<Mark>,
}

/// The line of a client or a node, or that of the faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    /// Its label: `client 2`, `n1`, `faults`.
    pub name: String,
}

/// Something that lasts from one column to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bar {
    /// The index of its lane.
    pub lane: usize,
    /// The column in which it begins.
    pub from: usize,
    /// The column in which it ends.
    pub to: usize,
    /// Its label.
    pub text: String,
    /// What it stands for.
    pub look: BarLook,
}

/// What a bar stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BarLook {
    /// An operation that was answered.
    Answered,
    /// An operation that failed.
    Failed,
    /// An operation that was never answered.
    Unanswered,
    /// An operation whose answer is wrong.
    Wrong,
    /// A node is the leader.
    Leads,
    /// A node is down, or another fault lasts.
    Fault,
}

/// A message: where it was sent, and where it arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The lane and column where it was sent.
    pub from: (usize, usize),
    /// The lane and column where it arrived. The column is [`Arrow::NEVER`] if a fault blocked it.
    pub to: (usize, usize),
    /// How important it is.
    pub look: ArrowLook,
}

impl Arrow {
    /// The column of arrival of a message that a fault blocked.
    pub const NEVER: usize = usize::MAX;
}

/// How important a message is, least important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArrowLook {
    /// It only had to arrive.
    Plain,
    /// It belongs to an operation that contradicts the wrong one.
    Matters,
    /// It belongs to the wrong operation, or to the wrong step.
    Wrong,
}

/// Marks what is wrong, if that is not an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The index of its lane.
    pub lane: usize,
    /// Its column.
    pub column: usize,
    /// What happened there.
    pub text: String,
}
