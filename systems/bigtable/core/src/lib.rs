//! Bigtable's master, tablet server and client, as a deterministic node.
