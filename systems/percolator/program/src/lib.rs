//! Transactions and observers on Bigtable.
