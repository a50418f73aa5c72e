//! The database on servers that join, leave, lose their data and are replaced.

use std::sync::Arc;

use exhibit::{Card, Pinned};
use model::{Never, NodeId, NodeSet, Random};
use replica::lab::servers::{Application, ClientEvent, Server};
use replica::{Machine, Operation, Replicated, ReplicatedCommand, ReplicatedQuery};
use simulator::HistoryVerdict;

use super::members_model::{self, JOBS};
use super::{Engine, REGISTERS, setup};
use crate::Database;
use crate::acl::Identity;
use crate::database::{Applied, Barrier, Batch, Command, Handshake};
use crate::request::{ANY_VERSION, Create, Transaction, Write};
use crate::server::ReplicaOperation;

/// The exhibit.
pub type Servers = Server<Ensemble>;

/// The database over its order, as it is served.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Ensemble;

impl Application for Ensemble {
    type Machine = Replicated<Database>;
    type Order = Engine;
    type Mutant = Never;

    const CARD: Card = Card {
        name: "zookeeper-members",
        what: "ZooKeeper's database, while an operator adds, removes, wipes and replaces its nodes",
        file: "platform/replica/src/membership/mod.rs",
        source: "Shraer, Reed, Malkhi, Junqueira 2012",
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned { runs: &[("*", 0)], sizes: &[4], sound: 120, ..Pinned::USUAL };

    fn order(seat: NodeId, founders: NodeSet) -> Engine {
        Engine::new(setup(seat, founders))
    }

    /// Opens sessions that outlive the run, and writes within the first one. Each reply has a zxid
    /// and a version, which show every earlier write that is lost.
    fn operation(count: u64, random: &mut Random) -> ReplicaOperation {
        let handshake = Handshake { session: 0, password: [0; 16], timeout: u32::MAX, seen: 0 };
        let (connect, data) = (Command::Connect(handshake), Some(count.to_string().into()));
        let Applied::Connected(owner) = Database::default().apply(connect.clone(), 0) else {
            unreachable!("A new database opens a session.")
        };
        let write = match random.below(4) {
            0 => return Operation::Update(ReplicatedCommand::Machine(connect)),
            1 => Write::Create(Create::new(REGISTERS[0], data)),
            2 => Write::Create(Create { is_sequential: true, ..Create::new(JOBS, data) }),
            _ => Write::SetData(REGISTERS[0].into(), data, ANY_VERSION),
        };
        let (identity, transactions) = (Identity::default(), vec![Transaction::One(write)]);
        let batch = Batch { owner, identity, renews: false, time_of_day: 0, transactions };
        Operation::Update(ReplicatedCommand::Machine(Command::Batch(Arc::new(batch))))
    }

    fn read() -> ReplicatedQuery<Barrier> {
        ReplicatedQuery::Machine(Barrier)
    }

    fn check_history(events: &[(u64, ClientEvent<Self>)]) -> HistoryVerdict {
        members_model::check(events)
    }
}
