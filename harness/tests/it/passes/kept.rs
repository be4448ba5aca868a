//! A kept failure always runs, and an accepted one excuses only itself.
