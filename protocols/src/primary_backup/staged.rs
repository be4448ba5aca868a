//! Primary-backup in scenarios. A disk is described by a view, and by the views of the operations in the log.

use super::PrimaryBackup;
use super::config::Config;
use super::log::{Entry, Store, ViewNumber, Write};
use crate::contract::Durable;
use crate::settings::{TIMEOUT_MAX_US, TIMEOUT_MIN_US, ranges};
use crate::staged::Staged;

impl Staged for PrimaryBackup {
    const MODEL: &'static str = "kv";
    const WORKLOADS: &[&str] = &[
        "register",
        "kv",
        "append",
        "txn-list-append",
        "txn-rw-register",
    ];

    /// Parses `view 3 log 1 1 3`. The log is synchronised with view 3, and each operation is `write x` with its index.
    fn disk(words: &str) -> Option<Store> {
        let (view, views) = words.strip_prefix("view ")?.split_once(" log")?;
        let view: ViewNumber = view.parse().ok()?;
        let views: Vec<ViewNumber> = views
            .split_whitespace()
            .map(|view| view.parse().ok())
            .collect::<Option<_>>()?;
        if !views.is_sorted() || views.last().is_some_and(|last| *last > view) {
            return None;
        }

        let mut entries = Vec::new();
        for (index, view) in (1_u32..).zip(views) {
            entries.push(Entry {
                view,
                client: 90,
                sequence: index,
                command: format!("write x {index}").parse().ok()?,
            });
        }

        let mut store = Store::default();
        let follows = store.log.last();
        store.apply(&Write::Synchronise {
            view,
            after: 0,
            follows,
            entries,
        });
        Some(store)
    }

    fn value(&self, object: &str) -> Option<String> {
        Some(self.machine().read(object.parse().ok()?).to_string())
    }

    fn objection_to_runs(config: &Config) -> Option<String> {
        let heartbeats_in = |time_us: u64| time_us.div_ceil(config.heartbeat_us) as u32;
        let (least, most) = (heartbeats_in(TIMEOUT_MIN_US), heartbeats_in(TIMEOUT_MAX_US));
        ranges! { config:
            silent_heartbeats_max: least..=most, by heartbeat_us;
        }
    }
}
