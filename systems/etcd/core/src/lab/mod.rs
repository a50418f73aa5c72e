//! The store in the lab.

mod store;
mod watches;

use exhibit::{Entry, exhibit};
use protocols_order::multi_paxos::MultiPaxos;

pub use self::store::{Compared, Grammar, Reference, ServedStore, Store, served_store};
use self::store::{Ordered, StoreOver};

/// The entries of this crate.
pub const PROTOCOLS: &[Entry] = &[
    exhibit::<Store>(),
    exhibit::<StoreOver<MultiPaxos<Ordered>>>(),
    exhibit::<watches::Watched>(),
];
