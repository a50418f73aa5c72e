//! Finds services, checks their health, and proxies their calls.

fn main() {}
