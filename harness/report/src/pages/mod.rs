//! Pages for a browser, which need no network and no other files: of a failure, its steps, and what clients saw.

mod claim;
pub mod diagram;
mod faults;
mod figure;
mod files;
pub mod html;
pub mod load;
pub(crate) mod logs;
mod overview;
pub mod page;
pub mod picture;
mod poster;
mod recovery;
pub mod run;
pub mod scene;
mod sequence;
mod tested;
pub mod timeline;

pub use maud::Html;

use tribunal_engine::judge::culprits::culprits;
use tribunal_engine::run::events::{Story, StoryStep};
use tribunal_engine::run::fault_spans::{FaultSpan, fault_spans};

use crate::explain::{Arrow, ArrowLook, Bar, BarLook, FailureSummary, Mark, Scene, shortened};
