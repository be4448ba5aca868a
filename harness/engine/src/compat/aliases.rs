//! Former names. Each is re-exported at its released path.

use crate::coverage::DescribeNode;

/// The former name of [`DescribeNode`].
#[deprecated(note = "renamed to `DescribeNode`")]
pub type Whereabouts<'a> = DescribeNode<'a>;
