//! Spanner's ranges, locks and commits, as a deterministic node.
