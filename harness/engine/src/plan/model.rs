//! What a run must know about the model that judges it. A user's workload shares this with the built-in one.

#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ModelTraits {
    /// True if updates overwrite nothing, and must all precede the final reads.
    pub accumulates: bool,
    /// True if it takes what was never read for lost, so that it cannot judge a run that was cut short.
    pub needs_final_reads: bool,
    /// True if an element may arrive twice.
    pub allows_duplicates: bool,
    pub has_isolation_levels: bool,
}

impl ModelTraits {
    /// Returns the traits of a model. One that the user has defined has none.
    pub fn of(model: &str) -> Self {
        let none = Self::default();
        let accumulating = Self {
            accumulates: true,
            ..none
        };

        match model {
            "broadcast" | "convergence" | "g-counter" => accumulating,
            "kafka" | "pn-counter" | "set-full" | "total-order" => Self {
                needs_final_reads: true,
                ..accumulating
            },
            "set" => Self {
                allows_duplicates: true,
                ..accumulating
            },
            "total-queue" => Self {
                needs_final_reads: true,
                allows_duplicates: true,
                ..accumulating
            },
            "txn-list-append" | "txn-rw-register" => Self {
                has_isolation_levels: true,
                ..none
            },
            _ => none,
        }
    }
}
