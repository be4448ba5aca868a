//! The register of Attiya, Bar-Noy and Dolev, with every run of a small cluster explored in a `#[test]`.

#[cfg(test)]
mod register;

#[cfg(test)]
mod tests {
    use tribunal::explore;
    use tribunal::testing::Asked;

    use crate::register::Register;

    /// The example of stateright, `linearizable-register`, has 544 states of the same cluster: there, a client's answer
    /// is on its way for a while.
    #[test]
    fn readers_agree() {
        let explored = explore::<Register<true>>()
            .nodes(2)
            .client("write x 1; read x")
            .client("write x 2; read x")
            .asks(Asked::InTurn)
            .run()
            .unwrap();
        assert_eq!(explored.states(), 421);
    }

    /// A reader finds the new value on one server, and then finds two servers that do not have it yet.
    #[test]
    #[should_panic(expected = "contradictory reads")]
    fn a_reader_that_does_not_write_back_is_found_out() {
        explore::<Register<false>>()
            .nodes(3)
            .client("write x 1")
            .client("read x; read x")
            .assert_valid();
    }
}
