//! Viewstamped Replication in a `#[test]`: simulated with many faults, and explored with few.

#[cfg(test)]
mod replica;

#[cfg(test)]
mod tests {
    use tribunal::{Explore, explore, simulate};

    use crate::replica::{Replica, Timer};

    #[test]
    fn clients_see_one_copy() {
        simulate::<Replica<true>>()
            .faults("kill,partition,packet")
            .seeds(0..50)
            .assert_valid();
    }

    #[test]
    #[should_panic(expected = "INVALID")]
    fn a_primary_that_keeps_its_own_log_is_found_out() {
        simulate::<Replica<false>>()
            .faults("kill,partition,packet")
            .seeds(0..200)
            .assert_valid();
    }

    /// A client writes and then reads, and one replica hears nothing of the primary.
    fn change_of_view<const TAKES_BEST_LOG: bool>() -> Explore<Replica<TAKES_BEST_LOG>> {
        explore()
            .client("write x 1; read x")
            .timeouts_of(Timer::Silence, 1)
            .timeouts_of(Timer::Heartbeat, 0)
    }

    #[test]
    fn no_change_of_view_loses_anything() {
        change_of_view::<true>().assert_valid();
    }

    #[test]
    #[should_panic(expected = "not linearizable")]
    fn one_that_does_is_found() {
        change_of_view::<false>().assert_valid();
    }
}
