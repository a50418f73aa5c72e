//! What the store adds to a [`node::EventLoop`]: its members, and what it observes of them.

mod address_book;
mod members;
mod observer;

use node::request_queue::RequestQueue;
use replica::{Machine, Operation};

pub use address_book::{knows_members, saved_peer_address, saved_peer_urls, saved_urls};
pub(crate) use members::setup;
pub(crate) use observer::StoreObserver;

/// An operation that a client of the machine `M` requests.
pub type ClientOperation<M> = Operation<<M as Machine>::Command, <M as Machine>::Query>;

/// The queue through which the clients of the machine `M` reach the event loop.
pub type ClientQueue<M> = RequestQueue<ClientOperation<M>, <M as Machine>::Reply>;
