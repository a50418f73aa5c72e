//! Percolator's transactions, timestamp oracle and observers, as deterministic clients.
