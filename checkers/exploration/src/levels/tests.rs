//! Searches by levels against stateright's: in memory, on disk, interrupted, and in shards.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::contract::Configuration;
use tribunal_protocols::raft::{Config, Raft};
use tribunal_protocols::registry::Protocol;

use super::*;
use crate::{Atomicity, Budget, SearchConfig, Shard, Storage, Timeouts, explore_with};

/// Returns a search of two terms of Raft.
fn raft(bug: Option<&str>) -> SearchConfig {
    let config = Config {
        pre_vote: false,
        ..Config::of(3)
    };
    let bugs = Protocol::named("raft").unwrap().bugs_named(bug).unwrap();
    let setup = Setup::of::<Raft>(config.with_bugs(bugs), SyncMode::Immediate);
    let budget = Budget {
        operations: vec![vec!["write x 1".to_owned()]],
        crashes: 1,
        timeouts: Timeouts::of(2),
        grain: Atomicity::Exchanges,
        ..Budget::default()
    };
    SearchConfig::of(setup, budget)
}

fn run(config: SearchConfig, options: &SearchOptions) -> Result<Exploration, SearchError> {
    explore_with(config, options, &mut |_| {
        thread::park_timeout(Duration::from_millis(1));
        None
    })
}

/// Returns stateright's breadth-first search.
fn by_stateright(config: SearchConfig) -> Exploration {
    let options = SearchOptions::default();
    let searched = crate::by_stateright::search(config, &options, &mut |_| None);
    searched.unwrap()
}

/// A folder that is removed after a test.
struct Folder(PathBuf);

impl Folder {
    fn named(name: &str) -> Self {
        Self(std::env::temp_dir().join(format!("tribunal-{name}-{}", std::process::id())))
    }

    /// Returns options with memory for 100 states.
    fn options(&self, has_checkpoints: bool) -> SearchOptions {
        let storage = Storage {
            folder: self.0.clone(),
            memory_bytes: 200 * STATE_BYTES,
            checkpoint_every: has_checkpoints.then_some(Duration::MAX),
            resume: true,
        };
        SearchOptions {
            storage: Some(storage),
            ..SearchOptions::default()
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Returns everything that a complete search reports, apart from its time.
fn summary(found: &Exploration) -> String {
    let Progress {
        distinct,
        generated,
        depth,
        ..
    } = found.progress;
    let Exploration {
        cut,
        steps,
        probes,
        tested,
        silent,
        ..
    } = found;
    format!("{distinct} {generated} {depth} {cut:?} {steps:?} {probes:?} {tested:?} {silent:?}")
}

/// Returns stateright's search, which all others must agree with.
fn expected() -> &'static Exploration {
    static FOUND: OnceLock<Exploration> = OnceLock::new();
    FOUND.get_or_init(|| by_stateright(raft(None)))
}

fn up_to(states: usize) -> SearchConfig {
    let mut config = raft(None);
    config.limits.states = Some(states);
    config
}

#[test]
fn it_visits_the_states_that_stateright_visits() {
    assert!(expected().progress.distinct as u64 > 4 * CHUNK && expected().cut.is_none());
    let ours = run(raft(None), &SearchOptions::default()).unwrap();
    assert_eq!(
        (summary(&ours), ours.engine),
        (summary(expected()), Engine::Levels)
    );
}

#[test]
fn threads_share_a_disk_and_leave_no_files() {
    let folder = Folder::named("spilled");
    let config = SearchConfig {
        threads: 3,
        ..raft(None)
    };
    let found = run(config, &folder.options(false)).unwrap();
    assert_eq!(found.progress.distinct, expected().progress.distinct);
    assert_eq!(found.engine, Engine::LevelsOnDisk);
    assert!(!folder.0.exists());
}

#[test]
fn it_finds_the_counterexample_that_stateright_finds() {
    let folder = Folder::named("counterexample");
    let ours = |options| run(raft(Some("RF1")), &options).unwrap();
    let [theirs, in_memory, on_disk] = [
        by_stateright(raft(Some("RF1"))),
        ours(SearchOptions::default()),
        ours(folder.options(true)),
    ]
    .map(|found| {
        let path = found.path.unwrap();
        (path.violated, path.steps, path.places)
    });
    assert_eq!([&in_memory, &on_disk], [&theirs, &theirs]);
}

#[test]
fn a_resumed_search_ends_like_an_uninterrupted_one() {
    let folder = Folder::named("resumed");
    for part in 1..4 {
        let states = expected().progress.distinct * part / 5;
        let found = run(up_to(states), &folder.options(true)).unwrap();
        assert_eq!(found.cut, Some(Cut::States));
    }
    // The second time, nothing is left to do.
    for _ in 0..2 {
        let found = run(raft(None), &folder.options(true)).unwrap();
        assert_eq!(summary(&found), summary(expected()));
        assert!(found.resumed_from.is_some());
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_leaves_a_usable_checkpoint() {
    let folder = Folder::named("full");
    run(up_to(50), &folder.options(true)).unwrap();
    let is_free = |path: &PathBuf| !path.exists();
    let later = Vec::from_iter(
        (0..100)
            .map(|it| folder.0.join(format!("visited-{it}")))
            .filter(is_free),
    );
    for path in &later {
        std::os::unix::fs::symlink("/dev/full", path).unwrap();
    }
    let found = run(raft(None), &folder.options(true)).unwrap();
    assert!(
        matches!(&found.cut, Some(Cut::Stopped(why)) if why.contains("No space")),
        "{:?}",
        found.cut
    );

    later.iter().for_each(|it| fs::remove_file(it).unwrap());
    let found = run(raft(None), &folder.options(true)).unwrap();
    assert_eq!(summary(&found), summary(expected()));
}

#[test]
fn a_checkpoint_is_refused_by_any_other_search() {
    let folder = Folder::named("refused");
    run(up_to(50), &folder.options(true)).unwrap();
    let refuses = |config, options: &SearchOptions, why: &str| {
        let error = run(config, options).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    };

    let mut options = folder.options(true);
    let mut wider = raft(None);
    wider.budget.crashes = 2;
    refuses(wider, &options, "different set of bounds");
    refuses(raft(Some("RF1")), &options, "different configuration");

    fs::write(folder.0.join("links"), [1; 8_000]).unwrap();
    refuses(raft(None), &options, "checksum");
    fs::write(folder.0.join("checkpoint"), "tribunal-checkpoint\t2\n").unwrap();
    refuses(raft(None), &options, "format version 2");
    options.storage.as_mut().unwrap().resume = false;
    refuses(raft(None), &options, "a checkpoint already");
}

#[test]
fn a_checkpoint_spares_the_files_of_others() {
    for name in [
        "links",
        "checkpoint",
        "checkpoint.new",
        "lock",
        "visited-0",
        "visited-99",
    ] {
        let folder = Folder::named(name);
        fs::create_dir(&folder.0).unwrap();
        fs::write(folder.0.join(name), "mine").unwrap();

        let is_needed = name == "links" || name == "checkpoint";
        for states in [20, 50] {
            let searched = run(up_to(states), &folder.options(true));
            assert_eq!(fs::read(folder.0.join(name)).unwrap(), b"mine", "{name}");
            assert_eq!(searched.is_err(), is_needed, "{name}");
        }
    }
}

#[test]
fn a_search_that_died_before_its_first_checkpoint_starts_again() {
    let folder = Folder::named("died");
    run(up_to(20), &folder.options(true)).unwrap();
    fs::remove_file(folder.0.join("checkpoint")).unwrap();

    let found = run(up_to(20), &folder.options(true)).unwrap();
    assert_eq!((found.cut, found.resumed_from), (Some(Cut::States), None));
}

#[test]
fn shards_visit_every_state_between_them() {
    let shard = |index| {
        let options = SearchOptions {
            shard: Some(Shard { index, count: 3 }),
            ..SearchOptions::default()
        };
        run(raft(None), &options).unwrap().shard.unwrap()
    };
    let (mut all, whole) = (shard(0), expected().progress.distinct as u64);
    assert!(
        all.states < whole && whole < ShardSummary::SAMPLE as u64,
        "{} of {whole}",
        all.states
    );
    for other in [shard(1), shard(2)] {
        assert_eq!(other.search, all.search);
        all.merge(&other);
    }
    assert_eq!(all.distinct(), whole);
}
