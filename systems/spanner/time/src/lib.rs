//! TrueTime: a clock that returns an interval, and commit wait.
