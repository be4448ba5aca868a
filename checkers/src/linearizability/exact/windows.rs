//! Refutes a history by searching short windows of it, whatever happened before them.
//!
//! For example, a counter has a thousand operations, and the search is lost among the orders of an early burst. Much
//! later a read returns 700, and soon another returns 650. The first read determines the state. So a search can begin
//! there, with only the next few operations, and finds at once that they have no order.
//!
//! The operation that determines the state is the *anchor* ([`Model::after`](crate::model::Model::after)). An object
//! with parts, such as several registers, is also searched part by part.
//!
//! **Sound:** in a legal order, the calls after the anchor are a legal order from its state. They include all that began
//! after it returned, and none that returned before it began. All others, including every crashed call so far, are
//! optional. **Not complete.**

use rustc_hash::FxHashSet;
use tribunal_histories::History;

use super::{Outcome, search};
use crate::linearizability::object::{Method, Object};
use crate::linearizability::partition::{calls, known_at};
use crate::linearizability::{Found, Reason};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};

/// The number of calls in a window after its anchor, unless that is more than half of all calls.
const LENGTH: usize = 64;

/// The distance between two anchors, in calls: one for so many calls of the object, and no more than the second number.
const CALLS_PER_STRIDE: usize = 64;
const STRIDE_MAX: usize = 6;

/// The share of the budget that one window may use.
const WINDOWS_MIN: u64 = 150;

/// The most parts that are searched by themselves.
const PARTS_MAX: usize = 64;

/// Calls that have no legal order after an anchor.
pub(crate) struct Window {
    /// The position of the anchor's invocation.
    pub(crate) anchor: usize,
    /// The specification of the object after the anchor.
    pub(crate) model: AnyModel,
    pub(crate) calls: Calls<AnyOp>,
}

/// The search of windows.
pub(crate) struct Windows;

impl Method for Windows {
    fn name(&self) -> &'static str {
        "windows"
    }

    fn decide(&self, object: &mut Object<'_>, work_max: u64) -> Option<Found> {
        let (model, history) = (object.model(), object.history());
        let all = object.calls().clone();
        let mut seen = FxHashSet::default();
        let parts = all.iter().flat_map(|(op, _)| model.parts(op));
        let parts: Vec<_> = parts.filter(|part| seen.insert(*part)).collect();

        // A single part has fewer orders, so the parts come first.
        let mut work_left = work_max;
        for part in parts.iter().take(PARTS_MAX) {
            let Some(within) = model.within(std::slice::from_ref(part)) else {
                break;
            };
            let calls = calls(&within, history, &object.positions());
            let found = slide(object, &within, &calls, work_max, &mut work_left);
            if found.is_some() {
                return found;
            }
        }
        slide(object, model, &all, work_max, &mut { work_max })
    }
}

/// Searches one window after another, from where the other searches have got to.
fn slide(
    object: &mut Object<'_>,
    model: &AnyModel,
    all: &Calls<AnyOp>,
    work_max: u64,
    work_left: &mut u64,
) -> Option<Found> {
    let list = all.as_slice();
    let stride = (list.len() / CALLS_PER_STRIDE).clamp(1, STRIDE_MAX);
    let decided = list.partition_point(|call| call.invoked() < object.decided);

    for anchors in list[decided.saturating_sub(2 * LENGTH)..].chunks(stride) {
        if *work_left == 0 || object.stop()() {
            break;
        }
        // The sooner an anchor returns, the fewer calls are optional.
        let mut anchors = anchors.to_vec();
        anchors.retain(|call| call.required);
        anchors.sort_by_key(|call| call.returned_or_never() - call.name());
        let mut windows = anchors.iter();
        let Some(window) = windows.find_map(|call| after(model, object.history(), all, call))
        else {
            continue;
        };

        let (calls, limits) = (window.calls.clone(), object.limits());
        let share = work_max / WINDOWS_MIN;
        let found = search(&window.model, calls, limits, share, object.stop());
        object.states += found.states;
        *work_left = work_left.saturating_sub(found.work + list.len() as u64 / 32);
        if let Outcome::Stuck(position) = found.outcome {
            return Some(Found::Stuck(position, Reason::Window(window)));
        }
    }
    None
}

/// Returns the window after a call, if that call determines the state.
fn after(model: &AnyModel, history: &History, all: &Calls<AnyOp>, anchor: &Call) -> Option<Window> {
    let returned = anchor.returned()?;
    let resumed = model.after(all.op(anchor))?;

    let list = all.as_slice();
    let first = list.partition_point(|call| call.invoked() < returned);
    let last = first + LENGTH.min(list.len() / 2);
    let end = list.get(last).map_or(usize::MAX, Call::invoked);
    let begun = list.iter().take(last);
    let near = begun.filter(|call| call.returned_or_never() > anchor.name() && *call != anchor);
    let near: Vec<_> = near.map(Call::invoked).collect();

    let known = known_at(model, history, &calls(model, history, &near), end);
    Some(Window {
        anchor: anchor.invoked(),
        model: resumed,
        calls: known.map(|call| call.required_if(call.invoked() > returned)),
    })
}
