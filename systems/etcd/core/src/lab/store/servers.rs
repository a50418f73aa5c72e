//! The store on servers that join, leave, lose their data and are replaced.

use ::model::{NodeId, NodeSet, Random, named};
use bytes::Bytes;
use exhibit::{Card, Pinned};
use protocols_order::raft::{Leases, Raft, Setup};
use replica::lab::servers::{Application, ClientEvent};
use simulator::{HistoryVerdict, Workload};

use super::clients::StoreClients;
use super::grammar::Grammar;
use super::{Ordered, setup};
use crate::Operation;
use crate::etcd::{Command, Etcd, Keys, Query, Range};

/// The etcd machine over Raft, as it is served.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StoreServers;

named! {
    /// The deliberate bugs in what a server does with the requests of clients.
    pub enum ServerMutant {
        /// A server answers linearizable reads from its own state.
        StaleReads,
    }
}

impl Application for StoreServers {
    type Machine = Etcd;
    type Order = Raft<Ordered>;
    type Mutant = ServerMutant;

    const CARD: Card = Card {
        name: "store-members",
        what: "the served store, while an operator adds, removes, wipes and replaces its nodes",
        file: "platform/replica/src/membership/mod.rs",
        source: "Ongaro 2014, chapter 4; etcd v3",
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned { runs: &[("*", 0)], sizes: &[4], ..Pinned::USUAL };

    fn order(seat: NodeId, founders: NodeSet) -> Raft<Ordered> {
        Raft::new(Setup {
            members: founders,
            has_pre_vote: true,
            leases: Leases::Respected,
            saves_commit: true,
            ..setup(seat, founders.len())
        })
    }

    /// Draws from the grammar of the store, without its changes of users and members.
    fn operation(count: u64, random: &mut Random) -> Operation<Command, Query> {
        let mut grammar = Grammar::new(random, 1 + count as i64 / 4 % 64, count);
        match grammar.operation() {
            Operation::Update(_) => Operation::Update(grammar.change()),
            read => read,
        }
    }

    fn read() -> Query {
        Query::Range(Range::new(Keys::From(Bytes::from_static(b"\0"))))
    }

    fn translate(
        operation: Operation<Command, Query>,
        mutant: Option<ServerMutant>,
    ) -> Operation<Command, Query> {
        match (operation, mutant) {
            (Operation::Read(query), Some(ServerMutant::StaleReads)) => Operation::LocalRead(query),
            (operation, _) => operation,
        }
    }

    fn check_history(events: &[(u64, ClientEvent<Self>)]) -> HistoryVerdict {
        StoreClients.check_history(events)
    }
}
