//! Every violation counts, and so does the way in which each process ends.
