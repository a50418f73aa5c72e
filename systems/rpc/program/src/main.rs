//! Remote procedure calls: a generator of stubs, and a binder.

fn main() {}
