//! The cache of `recorder`, judged by porcupine-rs.

use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, Ordering};

use porcupine_rs::{Model, Operation, check_operations};

type Found = Option<&'static str>;

#[derive(Clone, Copy, Debug)]
enum CacheOp {
    Put(u64, &'static str),
    Get(u64),
}

#[derive(Clone, Debug)]
struct Lru;

impl Model for Lru {
    type State = Vec<(u64, &'static str)>;
    type Op = (CacheOp, Found);
    type Metadata = ();

    fn init() -> Self::State {
        Vec::new()
    }

    fn step(state: &Self::State, (op, found): &Self::Op) -> (bool, Self::State) {
        let mut state = state.clone();
        let (CacheOp::Put(key, _) | CacheOp::Get(key)) = *op;
        let known = state.iter().position(|(known, _)| *known == key);
        let before = known.map(|place| state.remove(place).1);

        let after = match *op {
            CacheOp::Put(_, value) => Some(value),
            CacheOp::Get(_) => before,
        };
        state.extend(after.map(|value| (key, value)));
        if state.len() > 2 {
            state.remove(0);
        }
        (before == *found, state)
    }
}

/// The cache under test. With `REFRESHES`, a read correctly makes an entry the most recently used.
#[derive(Default)]
struct Cache<const REFRESHES: bool>(Mutex<Vec<(u64, &'static str)>>);

impl<const REFRESHES: bool> Cache<REFRESHES> {
    fn put(&self, key: u64, value: &'static str) -> Found {
        let mut entries = self.0.lock().unwrap();
        let known = entries.iter().position(|(known, _)| *known == key);
        let before = known.map(|place| entries.remove(place).1);
        entries.push((key, value));
        if entries.len() > 2 {
            entries.remove(0);
        }
        before
    }

    fn get(&self, key: u64) -> Found {
        let mut entries = self.0.lock().unwrap();
        let place = entries.iter().position(|(known, _)| *known == key)?;
        let entry = entries[place];
        if REFRESHES {
            entries.remove(place);
            entries.push(entry);
        }
        Some(entry.1)
    }
}

/// porcupine-rs judges a list of operations, and leaves recording them to its user.
#[derive(Default)]
struct Recorder {
    clock: AtomicI64,
    operations: Mutex<Vec<Operation<Lru>>>,
}

impl Recorder {
    fn call(&self, op: CacheOp, call: impl FnOnce() -> Found) {
        let call_time = self.clock.fetch_add(1, Ordering::SeqCst);
        let found = call();
        let return_time = self.clock.fetch_add(1, Ordering::SeqCst);
        self.operations.lock().unwrap().push(Operation {
            client_id: None,
            call_time,
            return_time,
            op: (op, found),
            metadata: None,
        });
    }
}

fn check_cache<const REFRESHES: bool>() {
    let (cache, recorder) = (&Cache::<REFRESHES>::default(), &Recorder::default());
    std::thread::scope(|scope| {
        for thread in 0..3 {
            scope.spawn(move || {
                for round in 0..20 {
                    let (put, get) = ((round + thread) % 3, round % 3);
                    recorder.call(CacheOp::Put(put, "a value"), || cache.put(put, "a value"));
                    recorder.call(CacheOp::Get(get), || cache.get(get));
                }
            });
        }
    });

    for key in 0..2 {
        recorder.call(CacheOp::Put(key, "kept"), || cache.put(key, "kept"));
    }
    recorder.call(CacheOp::Get(0), || cache.get(0));
    recorder.call(CacheOp::Put(2, "new"), || cache.put(2, "new"));
    recorder.call(CacheOp::Get(0), || cache.get(0));

    let operations = recorder.operations.lock().unwrap();
    assert!(check_operations(&operations), "not linearizable");
}

#[test]
fn the_cache_does_what_it_should() {
    check_cache::<true>();
}

#[test]
#[should_panic(expected = "not linearizable")]
fn a_read_that_does_not_count_as_use_is_found_out() {
    check_cache::<false>();
}
