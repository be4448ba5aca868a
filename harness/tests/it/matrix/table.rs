//! Turns the table into tests with names such as `matrix::compose::disk::on_push`.

/// Defines the tests, and the constants `FAULTS` and `WAYS`. A row with too few or too many cells does not compile.
macro_rules! matrix {
    (faults: $faults:tt $($(#[$attribute:meta])* $way:ident: $cells:tt)*) => {
        const FAULTS: &[&str] = table::matrix!(@names $faults);
        const WAYS: &[&str] = table::matrix!(@names [$($way)*]);
        $(table::matrix!(@row [$(#[$attribute])*] $way $faults $cells);)*
    };
    (@names [$($name:ident)*]) => { &[$(stringify!($name)),*] };
    (@row $attributes:tt $way:ident [$($fault:ident)*] [$($cell:ident)*]) => {
        #[allow(unused_attributes, unused_imports, reason = "a cell has no, one or several reasons to be ignored")]
        mod $way {
            $(mod $fault {
                use tribunal_test_needs::{needs, slow};

                use crate::matrix::{cell::Cell, subjects, table::matrix};

                matrix!(@$cell $attributes Cell::all_in(stringify!($way), stringify!($fault), subjects::$way));
            })*
        }
    };
    (@no [$($attributes:tt)*] $cell:expr) => {
        $($attributes)*
        #[test]
        fn is_refused() {
            $cell.iter().for_each(Cell::assert_refused);
        }
    };
    (@push [$($attributes:tt)*] $cell:expr) => {
        $($attributes)*
        #[test]
        fn on_push() {
            $cell.iter().for_each(Cell::assert_effective);
        }
    };
    (@slow [$($attributes:tt)*] $cell:expr) => {
        matrix!(@push [$($attributes)* #[slow]] $cell);
    };
    (@night [$($attributes:tt)*] $cell:expr) => {
        $($attributes)*
        #[test]
        #[ignore = "slow, or in real time; ci/nightly.sh runs it"]
        fn nightly() {
            $cell.iter().for_each(Cell::assert_effective);
        }
    };
    (@fuse [$($attributes:tt)*] $cell:expr) => {
        mod with_fuse {
            use super::*;

            matrix!(@night [$($attributes)* #[needs(fuse, namespaces)]] $cell);
        }
    };
}

pub(super) use matrix;
