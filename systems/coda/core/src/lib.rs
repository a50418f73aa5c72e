//! Coda's server and cache manager, as deterministic processes.
#![no_std]
