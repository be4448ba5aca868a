//! Tests an object of your own, in your own types: describe what it does, record its operations, and check whether they
//! are linearizable.
//!
//! ```
//! use std::sync::Mutex;
//!
//! use tribunal_checkers::spec::{Recorder, Spec};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! enum CacheOp {
//!     Put(u64, String),
//!     Get(u64),
//! }
//!
//! /// A cache of two entries, the one that was used last at the end.
//! #[derive(Clone, Default, PartialEq, Eq, Hash)]
//! struct Lru(Vec<(u64, String)>);
//!
//! impl Spec for Lru {
//!     type Op = CacheOp;
//!     type Ret = Option<String>;
//!
//!     fn apply(&mut self, op: &CacheOp) -> Option<String> {
//!         let (CacheOp::Put(key, _) | CacheOp::Get(key)) = op;
//!         let known = self.0.iter().position(|(known, _)| known == key);
//!         let before = known.map(|place| self.0.remove(place).1);
//!         let after = match op {
//!             CacheOp::Put(_, value) => Some(value.clone()),
//!             CacheOp::Get(_) => before.clone(),
//!         };
//!         self.0.extend(after.map(|value| (*key, value)));
//!         if self.0.len() > 2 {
//!             self.0.remove(0);
//!         }
//!         before
//!     }
//! }
//!
//! let recorder = Recorder::<Lru>::new();
//! # // The cache is the specification itself, behind a lock.
//! let cache = Mutex::new(Lru::default());
//! std::thread::scope(|scope| {
//!     for task in 0..3 {
//!         let (client, cache) = (recorder.client(), &cache); // one for each task
//!         scope.spawn(move || {
//!             for op in [CacheOp::Put(task, "a".into()), CacheOp::Get(7), CacheOp::Get(task)] {
//!                 client.call(op.clone(), || cache.lock().unwrap().apply(&op));
//!             }
//!         });
//!     }
//! });
//! recorder.assert_linearizable();
//! ```
//!
//! If the object has independent parts, such as the keys of a store, implement [`Spec::part`], and each part is judged
//! by itself. If it is a register or a queue, implement [`Spec::kind`] and [`Spec::effect`]. Then even very long
//! histories are decided quickly, as long as no value is written twice.

mod effect;
mod recorder;
#[doc(hidden)]
pub mod registered;
mod table;
mod typed;
mod verdict;

use std::fmt::Debug;
use std::hash::Hash;

pub use tribunal_histories::Value;

pub use crate::model::ObjectKind;
pub use effect::Effect;
pub use recorder::{Client, InFlight, Recorder};

/// The sequential behaviour of an object: what its operations do one after another. See the [module](self).
pub trait Spec: Clone + Default + Eq + Hash + Send + Sync + 'static {
    /// An operation with its arguments.
    type Op: Clone + Eq + Hash + Debug + Send + Sync + 'static;
    /// The result of an operation.
    type Ret: Clone + Eq + Hash + Debug + Send + Sync + 'static;

    /// Carries out an operation. It must be deterministic.
    fn apply(&mut self, op: &Self::Op) -> Self::Ret;

    /// Returns the part of the object that an operation is about, if it neither sees nor changes any other part. Parts
    /// are judged separately only if all operations of a history have one.
    fn part(op: &Self::Op) -> Option<Value> {
        let _ = op;
        None
    }

    /// Returns the kind of object that each part is, if there are monitors for such objects.
    fn kind() -> Option<ObjectKind> {
        None
    }

    /// Returns what an operation did to an object of that [kind](Self::kind), given its result, if that is known.
    fn effect(op: &Self::Op, ret: Option<&Self::Ret>) -> Effect {
        let _ = (op, ret);
        Effect::Other
    }
}
