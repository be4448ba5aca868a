//! Overwrites tokio's private random state in the user's test process, through `/proc/self/mem`.
//!
//! **This bypasses Rust's memory safety, although it needs no `unsafe`.** It relies on details that tokio does not
//! promise: the generator is a thread-local xorshift of two 32-bit words, and waiting on a `watch` channel draws from it
//! once. A write to a wrong address would corrupt eight bytes of the process. These checks guard against that:
//!
//! - The state is recognised by the effect of a draw, which turns the words `(a, b)` into `(b, step(a, b))`.
//! - Exactly one place near the thread's variables must change in that way.
//! - Before each write, another draw must change that place in the same way.
//!
//! If a check fails or `/proc` is missing, nothing is written. Code that depends on tokio's choices is then reported as
//! not deterministic.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::pin::pin;
use std::sync::OnceLock;
use std::task::{Context, Waker};

use real_tokio::sync::watch;

/// How far from [`ANCHOR`] the generator is looked for, in bytes.
const REACH: u64 = 64 << 10;

const PAGE: u64 = 4 << 10;

thread_local! {
    /// The variables of a program are one block in each thread, so their distances from this one are always the same.
    static ANCHOR: u64 = const { 0 };
}

/// Seeds tokio's generator of this thread, if it can be found.
pub(super) fn seed_thread(seed: u64) {
    static DISTANCE: OnceLock<Option<i64>> = OnceLock::new();

    let Ok(memory) = File::options()
        .read(true)
        .write(true)
        .open("/proc/self/mem")
    else {
        return;
    };
    // The first draw creates the generator.
    draw();
    let Some(distance) = DISTANCE.get_or_init(|| distance(&memory)) else {
        return;
    };

    let address = anchor().wrapping_add_signed(*distance);
    let before = read(&memory, address, 8);
    draw();
    if is_step(&before, &read(&memory, address, 8)) {
        // The state of xorshift must not be zero. If the write fails, runs differ, and that is reported.
        let _ = memory.write_all_at(&(seed | 1).to_ne_bytes(), address);
    }
}

fn anchor() -> u64 {
    ANCHOR.with(|anchor| std::ptr::from_ref(anchor).addr() as u64)
}

/// Makes tokio draw one number, as it does whenever a receiver of a `watch` channel begins to wait.
#[inline(never)]
fn draw() {
    let (_sender, mut receiver) = watch::channel(());
    let _ = pin!(receiver.changed()).poll(&mut Context::from_waker(Waker::noop()));
}

/// Returns the distance of the generator from the anchor, if exactly one place behaves like it.
fn distance(memory: &File) -> Option<i64> {
    let start = (anchor() - REACH) / PAGE * PAGE;
    let before = read(memory, start, 2 * REACH);
    draw();
    let after = read(memory, start, 2 * REACH);

    // The stack may be next to the variables, and below this frame it has copies of the state.
    let frame = std::ptr::from_ref(&start).addr() as u64;
    let is_stack = |address: u64| (frame.saturating_sub(2 * REACH)..frame).contains(&address);
    let mut found = (0..before.len() - 8).step_by(4).filter_map(|offset| {
        let address = start + offset as u64;
        (is_step(&before[offset..], &after[offset..]) && !is_stack(address)).then_some(address)
    });
    let address = found.next()?;
    let distance = address.wrapping_sub(anchor()).cast_signed();
    found.next().is_none().then_some(distance)
}

/// Reads memory of this process. Pages that cannot be read count as zeros.
fn read(memory: &File, start: u64, length: u64) -> Vec<u8> {
    let mut bytes = vec![0; length as usize];
    for (index, page) in (0..).zip(bytes.chunks_mut(PAGE as usize)) {
        let _ = memory.read_at(page, start + index * PAGE);
    }
    bytes
}

/// Returns whether the first two words have changed by one step of the generator, in either order of its fields.
fn is_step(before: &[u8], after: &[u8]) -> bool {
    let word = |bytes: &[u8], at: usize| u32::from_ne_bytes(std::array::from_fn(|i| bytes[at + i]));
    [(0, 4), (4, 0)].into_iter().any(|(first, second)| {
        let (a, b) = (word(before, first), word(before, second));
        let mixed = a ^ (a << 17);
        let next = mixed ^ b ^ (mixed >> 7) ^ (b >> 16);
        (a, b) != (0, 0) && (word(after, first), word(after, second)) == (b, next)
    })
}
