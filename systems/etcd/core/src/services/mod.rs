//! The decisions of etcd's Watch, Lock and Election services.
//!
//! None of them is replicated: they follow the state of one node, and send it ordinary requests.
//! The server and the simulator run the same types, and add only threads, clocks and connections.
//!
//! | type | decides |
//! |---|---|
//! | [`Dispatcher`] | which watcher receives which events, and when |
//! | [`Candidate`] | when a call has a lock or leads, and how it withdraws |
//! | [`Observer`] | which leaders of an election a client hears of |

mod batch;
mod candidate;
mod dispatcher;
mod election;
mod interest;
mod watch;

pub use candidate::{Candidate, Step};
pub use dispatcher::Dispatcher;
pub use election::{Observer, find_leader, proclaim, resign};
pub use interest::{KeyTable, OrderedKeys};
pub use watch::{
    BatchLimits, Event, Head, NO_WATCHER, Request, StreamId, Transport, Watch, WatcherId,
};
