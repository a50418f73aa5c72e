//! The store on servers that join, leave, lose their data and are replaced.

use ::model::{NodeId, NodeSet, Random, named};
use bytes::Bytes;
use exhibit::{Card, Pinned};
use protocols_order::raft::{Leases, Raft, Setup};
use replica::Operation;
use replica::lab::servers::{Application, ClientEvent};
use simulator::{HistoryVerdict, Workload};

use super::clients::StoreClients;
use super::grammar::Grammar;
use super::{Ordered, setup};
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
    const PINNED: Pinned = Pinned {
        // The tests of the crate `replica` catch those with 0, which need rare schedules or
        // mistakes that this operator does not make.
        runs: &[
            ("keeps-number", 10),
            // The founder then stops at the first message of an earlier member.
            ("same-cluster", 0),
            ("sets-aside-first", 0),
            ("forgets-learner", 200),
            ("forgets-rejoining", 0),
            ("removes-running", 0),
            ("founds-beside", 0),
            ("claims-started", 10),
            ("trusts-one-roster", 0),
            ("counts-unstarted", 60),
            ("adds-before-founders", 60),
            ("ready-without-founders", 10),
            ("ready-before-start", 10),
            ("ignores-foreigner", 120),
            ("ignores-participants", 0),
            ("prefers-first-urls", 0),
            ("ignores-removal", 10),
            ("hears-former-holder", 40),
            ("counts-later-holder", 0),
            ("trusts-old-directory", 0),
            ("keeps-session", 30),
            ("keeps-progress", 0),
            ("stale-reads", 40),
        ],
        sizes: &[4],
        sound: 120,
        ..Pinned::USUAL
    };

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
