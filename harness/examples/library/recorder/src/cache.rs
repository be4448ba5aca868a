//! An object with your own types: a cache that removes the least recently used entry.

use std::sync::Mutex;

use tribunal::{Recorder, Spec};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum CacheOp {
    Put(u64, &'static str),
    Get(u64),
}

/// The model: what a cache with two entries does. The entry that was used last is at the end.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Lru(Vec<(u64, &'static str)>);

impl Spec for Lru {
    type Op = CacheOp;
    type Ret = Option<&'static str>;

    fn apply(&mut self, op: &CacheOp) -> Option<&'static str> {
        let (CacheOp::Put(key, _) | CacheOp::Get(key)) = *op;
        let known = self.0.iter().position(|(known, _)| *known == key);
        let before = known.map(|place| self.0.remove(place).1);

        let after = match *op {
            CacheOp::Put(_, value) => Some(value),
            CacheOp::Get(_) => before,
        };
        self.0.extend(after.map(|value| (key, value)));
        if self.0.len() > 2 {
            self.0.remove(0);
        }
        before
    }
}

/// The cache under test. With `REFRESHES`, a read correctly makes an entry the most recently used.
#[derive(Default)]
struct Cache<const REFRESHES: bool>(Mutex<Vec<(u64, &'static str)>>);

impl<const REFRESHES: bool> Cache<REFRESHES> {
    fn put(&self, key: u64, value: &'static str) -> Option<&'static str> {
        let mut entries = self.0.lock().unwrap();
        let known = entries.iter().position(|(known, _)| *known == key);
        let before = known.map(|place| entries.remove(place).1);
        entries.push((key, value));
        if entries.len() > 2 {
            entries.remove(0);
        }
        before
    }

    fn get(&self, key: u64) -> Option<&'static str> {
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

/// Uses a cache with two entries from three threads.
fn use_cache<const REFRESHES: bool>() -> Recorder<Lru> {
    let (cache, recorder) = (Cache::<REFRESHES>::default(), Recorder::new());
    std::thread::scope(|scope| {
        for thread in 0..3 {
            let (client, cache) = (recorder.client(), &cache);
            scope.spawn(move || {
                for round in 0..20 {
                    let (put, get) = ((round + thread) % 3, round % 3);
                    client.call(CacheOp::Put(put, "a value"), || cache.put(put, "a value"));
                    client.call(CacheOp::Get(get), || cache.get(get));
                }
            });
        }
    });

    let client = recorder.client();
    for key in 0..2 {
        client.call(CacheOp::Put(key, "kept"), || cache.put(key, "kept"));
    }
    client.call(CacheOp::Get(0), || cache.get(0));
    client.call(CacheOp::Put(2, "new"), || cache.put(2, "new"));
    client.call(CacheOp::Get(0), || cache.get(0));
    recorder
}

#[test]
fn the_cache_does_what_it_should() {
    use_cache::<true>().assert_linearizable();
}

#[test]
#[should_panic(expected = "not linearizable")]
fn a_read_that_does_not_count_as_use_is_found_out() {
    use_cache::<false>().assert_linearizable();
}
