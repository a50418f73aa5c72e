//! Bigtable's data model: cells, mutations, filters and rules of garbage collection.
