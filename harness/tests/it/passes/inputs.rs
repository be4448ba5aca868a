//! Ordinary input is accepted, and means what its format says.
