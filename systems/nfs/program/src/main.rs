//! Exports GFS as NFSv3.

fn main() {}
