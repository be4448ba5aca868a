//! Virtual time is neither kinder nor harsher than Linux.
