//! A register that three servers agree on with single-decree Paxos, and clients that write it and
//! then read it. Both checkers explore the same pure state machine.

mod machine;
pub mod ours;
pub mod theirs;

/// The number of servers. The numbers of clients follow those of servers.
pub const SERVERS: u8 = 3;
