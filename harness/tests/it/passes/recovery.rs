//! A system must work again after the faults.
