//! The kinds of symptoms that only Maelstrom programs have.

use tribunal_engine::judge::omission::Symptom;
use tribunal_engine::kinds;
use tribunal_engine::run::coverage::Topic;

kinds! {
    SYMPTOMS: Symptom;

    /// A read that got error 20 for a key with a value.
    ABSENCE_UNCHECKED = "absence-unchecked", Some(Topic::Operations);
}
