//! The volume over Raft, as it is served, while an operator adds, wipes and replaces its servers.

use coda::Volume;
use coda::interface::{Command, Cursor, Founding, Query};
use coda::object::{Access, Kind, Link, Object};
use coda::transaction::{Change, Identity, Transaction};
use coda::version::{ClientId, Id};
use commands::system::{Ordered, OverRaft};
use exhibit::{Card, Entry, Pinned};
use model::{Never, NodeId, NodeSet, Random};
use protocols_order::raft::Raft;
use replica::lab::servers::{Application, Server};
use replica::{Operation, Replicated, ReplicatedCommand, ReplicatedQuery};

const ACCESS: Access = Access { mode: 0o755, owner: 0, group: 0 };

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Servers;

/// Returns the exhibit.
pub fn entry() -> Entry {
    exhibit::exhibit::<Server<Servers>>()
}

impl Application for Servers {
    type Machine = Replicated<Volume>;
    type Order = Raft<Ordered<Volume>>;
    type Mutant = Never;

    const CARD: Card = Card {
        name: "coda-members",
        what: "Coda's volume, while an operator adds, removes, wipes and replaces its servers",
        file: "systems/coda/core/src/volume.rs",
        source: "Kistler, Satyanarayanan 1992",
        ..Card::USUAL
    };
    // Only the tests of `replica` have enough runs for all marks of the members.
    const PINNED: Pinned =
        Pinned { runs: &[("*", 0)], sizes: &[4], sound: 2, marks_from: 5, ..Pinned::USUAL };

    fn order(seat: NodeId, founders: NodeSet) -> Self::Order {
        OverRaft::<Volume>::order(seat, founders, None)
    }

    /// Draws the steps of a few transactions that all create the same name. None removes anything,
    /// so no reply depends on the time, and the volume is its own model.
    fn operation(
        _: u64,
        random: &mut Random,
    ) -> Operation<ReplicatedCommand<Command>, ReplicatedQuery<Query>> {
        let (client, number) = (ClientId(1 + random.below(2) as u32), 1 + random.below(3));
        let link = Some(Link::new(Id::ROOT, b"d"));
        let after = Some(Object::new(Id::new(client, number), Kind::Folder, link, ACCESS, 0));
        let transaction = Transaction::new(
            Identity { volume: 1, client },
            number,
            [Change { before: None, after }],
            1,
        );
        let command = match (random.below(10), transaction.stage(0)) {
            (0..=2, _) => return Operation::Read(Self::read()),
            (3, _) => Command::Register(Founding { volume: 1, access: ACCESS, now: 0 }),
            (4..=6, Some(stage)) => stage,
            _ => Command::Merge { id: transaction.id, comparisons: Vec::new() },
        };
        Operation::Update(ReplicatedCommand::Machine(command))
    }

    fn read() -> ReplicatedQuery<Query> {
        let identity = Identity { volume: 1, client: ClientId(1) };
        ReplicatedQuery::Machine(Query::Changes(identity, Cursor { after: 0, floor: None }))
    }
}
