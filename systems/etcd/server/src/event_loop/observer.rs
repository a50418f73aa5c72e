//! Follows the member on the thread of the event loop, and keeps the store's status current.

use std::sync::Arc;
use std::sync::mpsc::Sender;

use model::NodeId;
use model::order::Order;
use node::peers::{CloseReason, PeerEvent, Question};
use node::{Event, Observer};
use replica::joiner::Roster;
use replica::{Directory, Machine, Membership, Operation};
use tracing::info;

use super::address_book::AddressBook;
use crate::config::Config;
use crate::status::Status;

/// Passes what the member knows to the status, the address book and the operator.
pub(crate) struct StoreObserver<F> {
    cluster: u64,
    me: NodeId,
    status: Arc<Status>,
    events: Sender<Event>,
    /// Sees every new state of the machine.
    observe: F,
    address_book: AddressBook,
    /// The number of changes of the directory that this node has followed.
    followed: u64,
}

impl<F> StoreObserver<F> {
    pub fn new(config: &Config, status: Arc<Status>, events: Sender<Event>, observe: F) -> Self {
        let (cluster, me, address_book) =
            (config.cluster(), config.me(), AddressBook::new(&config.data));
        StoreObserver { cluster, me, status, events, observe, address_book, followed: 0 }
    }

    fn follow_members(&mut self, directory: &Directory) {
        if directory.changes() == self.followed || directory.is_empty() {
            return;
        }
        self.followed = directory.changes();
        _ = self.address_book.save(directory); // The log notices a disk that fails.
        self.status.set_directory(directory.clone());
        log_members(directory);
    }
}

impl<F, M, O> Observer<Membership<O, M>> for StoreObserver<F>
where
    F: Fn(&M) + Send,
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = replica::Command<M::Command>, Record: Send, Base: Send>,
{
    fn report(&mut self, event: Event) {
        match event {
            Event::Peers(
                event @ (PeerEvent::Disconnected(.., CloseReason::WrongCluster(_))
                | PeerEvent::InboundClosed(.., CloseReason::WrongCluster(_))),
            ) => info!(
                event = "peers",
                "{event}. Founders need the same --initial-cluster, token and backup; a node that \
                 joins needs an empty directory and --initial-cluster-state existing, or --join"
            ),
            event => _ = self.events.send(event), // The receiver may be gone.
        }
    }

    fn ask(&mut self, question: Question) {
        // The store knows only the empty question.
        if question.bytes.is_empty() {
            let roster = Roster {
                cluster: self.cluster,
                node: self.me,
                leads: self.status.leader() == Some(self.me),
                applied: self.status.applied_slot(),
                directory: Directory::clone(&self.status.directory()),
            };
            question.answer(&serde_json::to_vec(&roster).expect("A roster is valid JSON."));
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

fn log_members(directory: &Directory) {
    let numbers = directory.members().map(|(node, _)| node.0);
    let (learners, voters): (Vec<_>, Vec<_>) =
        numbers.partition(|number| directory.is_learner(NodeId(*number)));
    let names = |numbers: &[u16]| {
        Vec::from_iter(numbers.iter().map(|number| NodeId(*number).to_string())).join(" ")
    };
    let mut text = format!("the members are {{{}}}", names(&voters));
    if !learners.is_empty() {
        text += &format!(", and {{{}}} without a vote", names(&learners));
    }
    info!(event = "members", ?voters, ?learners, "{text}");
}
