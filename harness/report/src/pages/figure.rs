//! A picture that becomes a part of an SVG file.

use maud::Html;

/// The width of such a file.
pub(super) const WIDTH: usize = 960;

/// An `svg` element of at most [`WIDTH`].
pub(super) struct Figure {
    pub(super) svg: Html,
    pub(super) height: f64,
}
