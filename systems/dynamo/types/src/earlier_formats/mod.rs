//! Reads the counters that formats 3 and 4 have stored. No write creates their markers.

pub(crate) mod ledger;
pub(crate) mod migration;
