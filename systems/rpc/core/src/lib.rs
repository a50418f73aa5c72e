//! Calls that execute at most once, and the binder, as deterministic processes.
#![no_std]
