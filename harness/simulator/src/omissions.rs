//! The kinds of limits of simulations and explorations.

use tribunal_engine::judge::omission::Limit;
use tribunal_engine::kinds;
use tribunal_engine::run::coverage::Topic;

kinds! {
    LIMITS: Limit;

    /// Something beyond the bounds of an exploration. It has a topic only if that is a property.
    BOUNDS_TOO_SMALL = "bounds-too-small", Some(Topic::Operations);
    /// A violation of liveness, which steps cannot show.
    LIVENESS_NOT_REPLAYED = "liveness-not-replayed", Some(Topic::Nodes);
}
