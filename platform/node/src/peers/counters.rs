//! The counts by which an operator sees how the connections work.

/// Counts of connections and frames.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The outbound connections that are established now.
    pub connected: usize,
    /// The inbound connections that are established now.
    pub accepted: usize,
    /// The frames passed to the operating system.
    pub sent: u64,
    /// The frames received.
    pub received: u64,
    /// The frames dropped: without a connection, with a full queue, too large, or lost with a
    /// connection.
    pub dropped: u64,
    /// The inbound connections closed because of invalid or missing data.
    pub rejected: u64,
}
