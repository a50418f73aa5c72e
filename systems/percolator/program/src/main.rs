//! Transactions and observers on Bigtable.

fn main() {}
