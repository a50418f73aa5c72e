//! The event loop of the store: a [`node::EventLoop`] whose process is a [`Membership`].

mod address_book;
mod checkpoints;
pub(crate) mod copies;
mod members;
mod observer;

use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::Instant;

use mio::Poll;
use model::order::Order;
use model::{Host, NodeId};
use node::ELECTION_TIMEOUT;
use node::event_loop::Network;
pub use node::{Trace, encode, one_per_frame};
use replica::{Machine, Membership, Operation, Replica, Setup, seat};

use crate::error::Error;
use crate::event::NodeEvent;
use crate::log::Log;
use crate::peers::Peers;
use crate::request_queue::RequestQueue;
use crate::status::Status;
pub use address_book::{knows_members, saved_peer_address, saved_urls};
pub use checkpoints::{Checkpoints, write_records};
pub use members::Members;
pub(crate) use members::setup;
pub(crate) use observer::StoreObserver;

/// An operation that a client of the machine `M` requests.
pub type ClientOperation<M> = Operation<<M as Machine>::Command, <M as Machine>::Query>;

/// The queue through which the clients of the machine `M` reach the event loop.
pub type ClientQueue<M> = RequestQueue<ClientOperation<M>, <M as Machine>::Reply>;

/// Sees every new state before the clients that caused it get their responses.
type Observe<M> = Box<dyn Fn(&M) + Send>;

/// A running node: a replica with its log, peers, timers and clients.
pub struct EventLoop<O: Order<Command = replica::Command<M::Command>>, M: Machine> {
    network: Network<ClientOperation<M>, M::Reply>,
    host: Host<Membership<O, M>>,
    log: Log,
    checkpoints: Checkpoints,
    status: Arc<node::Status>,
    observer: StoreObserver<Observe<M>>,
    start: Instant,
}

impl<M, O> EventLoop<O, M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = replica::Command<M::Command>, Record: Send, Base: Send>,
{
    /// Creates the event loop of a node whose replica has recovered from `log`. Its clock and its
    /// first timers count from `start`.
    ///
    /// # Errors
    /// Fails if the replica is not that of this node.
    #[expect(clippy::too_many_arguments, reason = "each argument is an independent part")]
    pub fn new(
        me: NodeId,
        members: Members,
        poll: Poll,
        host: Host<Replica<O, M>>,
        log: Log,
        checkpoints: Checkpoints,
        peers: Peers,
        queue: Arc<ClientQueue<M>>,
        status: Arc<Status>,
        events: Sender<NodeEvent>,
        observe: Box<dyn Fn(&M) + Send>,
        start: Instant,
    ) -> Result<Self, Error> {
        if host.process().id() != seat(me) {
            return Err(Error::Config(format!("the replica is not that of {me}")));
        }
        let Members { config, setup, routes } = members;
        let (peers, stop_timeout) = (peers.0, ELECTION_TIMEOUT.end);
        let network = Network { poll, queue, peers, routes, stop_timeout };
        let host = Host::new(me, Membership::new(Setup { me, ..setup }, host.process().clone()));
        let observer = StoreObserver::new(&config, status.clone(), events, observe);
        Ok(EventLoop {
            network,
            host,
            log,
            checkpoints,
            status: status.node.clone(),
            observer,
            start,
        })
    }

    /// Runs until [`RequestQueue::stop`] is called.
    ///
    /// # Errors
    /// Fails if the operating system or the disk does, or if the node must not go on as a member.
    pub fn run(self) -> Result<(), Error> {
        let EventLoop { network, host, log, checkpoints, status, observer, start } = self;
        let (log, checkpoints, observer) = (log.0, checkpoints.0, Box::new(observer));
        Ok(node::EventLoop::new(network, host, log, checkpoints, status, observer, start)?.run()?)
    }
}
