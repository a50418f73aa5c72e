//! Follows the member on the thread of the event loop, and keeps the store's status current.

use std::sync::Arc;
use std::sync::mpsc::Sender;

use model::order::Order;
use model::{NodeId, NodeSet};
use node::peers::Question;
use node::{Event, Observer};
use replica::{Directory, Machine, Membership, Operation};

use super::address_book::AddressBook;
use crate::config::Config;
use crate::event::{NodeEvent, log_members};
use crate::roster;
use crate::status::Status;

/// Passes what the member knows to the status, the address book and the operator.
pub(crate) struct StoreObserver<F> {
    cluster: u64,
    me: NodeId,
    status: Arc<Status>,
    events: Sender<NodeEvent>,
    /// Sees every new state of the machine.
    observe: F,
    address_book: AddressBook,
    /// The number of changes of the directory that this node has followed.
    followed: u64,
}

impl<F> StoreObserver<F> {
    pub fn new(
        config: &Config,
        status: Arc<Status>,
        events: Sender<NodeEvent>,
        observe: F,
    ) -> Self {
        let (cluster, me, address_book) =
            (config.cluster, config.me, AddressBook::new(&config.data));
        StoreObserver { cluster, me, status, events, observe, address_book, followed: 0 }
    }

    fn follow_members(&mut self, directory: &Directory) {
        if directory.changes() == self.followed || directory.is_empty() {
            return;
        }
        self.followed = directory.changes();
        _ = self.address_book.save(directory); // The log notices a disk that fails.
        self.status.set_directory(directory.clone());
        let numbers = || directory.members().map(|(node, _)| node);
        if numbers().all(|node| node.index() < NodeSet::CAPACITY) {
            let (voters, learners) = (directory.voters(), directory.learners());
            _ = self.events.send(NodeEvent::Members { voters, learners });
        } else {
            let is_learner = |node: &NodeId| directory.get(*node).is_some_and(|it| it.is_learner);
            let (learners, voters): (Vec<_>, Vec<_>) = numbers().partition(is_learner);
            log_members(&voters, &learners);
        }
    }
}

impl<F, M, O> Observer<Membership<O, M>> for StoreObserver<F>
where
    F: Fn(&M) + Send,
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = replica::Command<M::Command>, Record: Send, Base: Send>,
{
    fn report(&mut self, event: Event) {
        _ = self.events.send(event.into()); // The receiver may be gone.
    }

    fn ask(&mut self, question: Question) {
        // The store knows only the empty question.
        if question.bytes.is_empty() {
            question.answer(&roster::answer(self.cluster, self.me, &self.status));
        }
    }

    fn observe(&mut self, member: &Membership<O, M>) {
        let (replica, machine) = (member.replica(), member.machine());
        (self.observe)(machine);
        self.status.captures.provide(|| Box::new(replica.capture()));
        self.status.set_log(replica.applied(), replica.order().last_slot(), machine.size());
        if let Some(voters) = member.settled_voters() {
            self.status.set_voters(voters);
        }
        if let Some(directory) = member.directory() {
            self.follow_members(directory);
        }
    }

    fn is_update(&self, call: &Operation<M::Command, M::Query>) -> bool {
        matches!(call, Operation::Update(_))
    }
}
