//! The binder over Raft, as it is served, with clients of several users and machines.

use commands::system::{Ordered, OverRaft};
use exhibit::{Card, Entry};
use model::{NodeId, NodeSet, Random};
use protocols_order::raft::Raft;
use replica::lab::servers::{Application, ClientEvent, Server};
use replica::{Operation, Replicated, ReplicatedCommand, ReplicatedQuery, SoleLeader};
use rpc::binder::{Binder, Command, Key, PROGRAM, Query, Registration, Removal};
use simulator::HistoryVerdict;

use super::reference::{self, ADDRESSES, OWNERS};

/// Root, two other users, and a caller whose user the system cannot tell.
const CALLERS: [Option<u32>; 4] = [Some(0), Some(1000), Some(1001), None];

/// Addresses that no server of TCP or UDP over IPv4 can have.
const BAD_ADDRESSES: [&str; 3] = ["", "0.0.0.0.0.0", "::.4.1"];

model::named! {
    /// The mutants of the binder.
    pub enum Mutant {
        /// A node answers lookups from its own state, which may be old.
        StaleLookups,
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Binders;

/// Returns the exhibit.
pub fn entry() -> Entry {
    exhibit::exhibit::<Server<Binders>>()
}

impl Application for Binders {
    type Machine = Replicated<Binder>;
    type Order = Raft<Ordered<Binder>>;
    type Mutant = Mutant;

    const CARD: Card = Card {
        name: "rpc-binder",
        what: "the replicated binder, whose nodes join, leave and lose their data",
        file: "systems/rpc/core/src/binder/mod.rs",
        source: "Birrell and Nelson 1984, §2; RFC 1833",
        ..Card::USUAL
    };
    const SOLE_LEADER: Option<SoleLeader<Self::Order>> = Some(SoleLeader::RAFT);
    const MOVES: bool = true;
    const MAX_VOTERS: Option<usize> = Some(3);

    fn order(seat: NodeId, founders: NodeSet) -> Self::Order {
        OverRaft::<Binder>::order(seat, founders, None)
    }

    fn operation(_: u64, random: &mut Random) -> reference::Call {
        let mut key = draw_key(random);
        let command = match random.below(20) {
            0..4 => return Operation::Read(ReplicatedQuery::Machine(Query::Program(key.program))),
            4..6 => return Operation::Read(Self::read()),
            6 if random.chance(1, 2) => {
                return Operation::Read(ReplicatedQuery::Machine(Query::IsUpgraded));
            }
            6 => Command::Upgrade,
            7..14 => {
                let addresses = if random.chance(1, 10) { &BAD_ADDRESSES } else { &ADDRESSES };
                let address = pick(addresses, random).into();
                let (owner, _) = pick(&OWNERS, random);
                Command::Set(Registration { key, address, owner: owner.into() })
            }
            14 => Command::Unset(key),
            _ => {
                if random.chance(1, 3) {
                    key.network.clear();
                }
                let address = random.chance(1, 2).then(|| pick(&ADDRESSES, random).into());
                Command::Remove(Removal::new(key, pick(&CALLERS, random), address))
            }
        };
        Operation::Update(ReplicatedCommand::Machine(command))
    }

    fn read() -> ReplicatedQuery<Query> {
        ReplicatedQuery::Machine(Query::All)
    }

    fn translate(operation: reference::Call, mutant: Option<Mutant>) -> reference::Call {
        match (mutant, operation) {
            (Some(Mutant::StaleLookups), Operation::Read(query)) => Operation::LocalRead(query),
            (_, operation) => operation,
        }
    }

    fn check_history(events: &[(u64, ClientEvent<Self>)]) -> HistoryVerdict {
        reference::check(events)
    }
}

/// Prefers one key, so that changes meet. The others mostly differ from it in one field.
fn draw_key(random: &mut Random) -> Key {
    let program = match random.below(32) {
        0 => PROGRAM,
        1..5 => 1,
        _ => 0,
    };
    let version = if random.chance(1, 8) { 2 } else { 1 };
    let network = if random.chance(1, 3) { "udp" } else { "tcp" };
    let host = [10, 0, 0, u8::from(random.chance(1, 8))];
    Key { program, version, network: network.into(), host: host.into() }
}

fn pick<T: Copy>(all: &[T], random: &mut Random) -> T {
    all[random.below(all.len() as u64) as usize]
}
