//! A pass needs positive evidence for everything that was requested.
