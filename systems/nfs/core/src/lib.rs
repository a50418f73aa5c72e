//! A gateway from NFSv3 to GFS, as a deterministic process.
#![no_std]
