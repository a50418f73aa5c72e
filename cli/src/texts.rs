//! The lessons, stories and sample histories that `build.rs` has put into the program.

include!(concat!(env!("OUT_DIR"), "/texts.rs"));
