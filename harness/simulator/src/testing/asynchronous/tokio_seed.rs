//! Seeds the random numbers that tokio uses for itself: for the order in which `select!` polls its branches, and in
//! which a `watch` channel wakes its receivers.
//!
//! tokio has an interface for that only with `--cfg tokio_unstable`. Without the flag, `overwrite` changes tokio's
//! private state.

#![allow(unexpected_cfgs, reason = "users set `tokio_unstable`")]

#[cfg(all(unix, not(tokio_unstable)))]
mod overwrite;

/// Calls `run` with tokio's generator of this thread seeded.
#[cfg(tokio_unstable)]
pub(super) fn with_tokio_seed(seed: u64, run: impl FnOnce()) {
    use real_tokio::runtime::{Builder, RngSeed};

    let runtime = Builder::new_current_thread()
        .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
        .build()
        .expect("a runtime without drivers needs no resources");
    // The whole run is one poll for tokio, so it must have no budget. The handle seeds the thread without entering the
    // scheduler, which would hold back the tasks that yield.
    let run = real_tokio::task::unconstrained(async { run() });
    runtime.handle().block_on(run);
}

/// Calls `run` with tokio's generator of this thread seeded, if that can be found.
#[cfg(not(tokio_unstable))]
pub(super) fn with_tokio_seed(seed: u64, run: impl FnOnce()) {
    #[cfg(unix)]
    overwrite::seed_thread(seed);
    run();
}
