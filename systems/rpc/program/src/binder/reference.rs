//! The binder as RFC 1833 and the manual describe it: the model for the simulated histories. It
//! calls no function of the core that decides anything.

use std::collections::BTreeSet;

use exhibit::linearizability::{MAX_WORK, check_history};
use histories::{Model, Recorder};
use replica::{
    Indication, Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply, Request,
};
use rpc::binder::{Command, Key, PROGRAM, Query, Registration, Reply};
use simulator::{HistoryVerdict, InterfaceEvent};

/// The addresses of the simulated servers. The model refuses any other.
pub const ADDRESSES: [&str; 3] = ["0.0.0.0.4.1", "0.0.0.0.4.2", "10.0.0.1.4.1"];

/// The owners of their registrations, each with the user that it names.
pub const OWNERS: [(&str, Option<u32>); 4] =
    [("superuser", ROOT), ("1000", Some(1000)), ("1001", Some(1001)), ("unknown", None)];

const ROOT: Option<u32> = Some(0);

/// An operation of a client.
pub type Call = Operation<ReplicatedCommand<Command>, ReplicatedQuery<Query>>;

type Event = InterfaceEvent<
    Request<ReplicatedCommand<Command>, ReplicatedQuery<Query>>,
    Indication<ReplicatedReply<Reply>>,
>;

struct Reference;

#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct Table {
    /// The registrations in the order of their keys.
    rows: Vec<Registration>,
    is_upgraded: bool,
}

/// Checks that one order of all updates and linearizable reads gives their replies in the model.
pub fn check(events: &[(u64, Event)]) -> HistoryVerdict {
    let mut recorder = Recorder::new();
    let mut open = BTreeSet::new();
    for (at, (_, event)) in (1..).zip(events) {
        let recorded = match event {
            InterfaceEvent::Request(_, Request::Execute { id, operation })
                if !matches!(operation, Operation::LocalRead(_)) && open.insert(*id) =>
            {
                recorder.invoke(at, *id, operation.clone())
            }
            InterfaceEvent::Indication(_, Indication::Reply { id, reply }) if open.remove(id) => {
                recorder.ok(at, *id, reply.clone())
            }
            _ => Ok(()),
        };
        recorded.expect("Each id has one open request.");
    }
    check_history(&Reference, &recorder, MAX_WORK)
}

impl Model for Reference {
    type State = Table;
    type Input = Call;
    type Output = ReplicatedReply<Reply>;
    type Key = ();

    fn initial(&self) -> Table {
        Table::default()
    }

    fn step(&self, table: &Table, call: &Call, output: Option<&Self::Output>) -> Option<Table> {
        let mut next = table.clone();
        let reply = match call {
            Operation::Update(ReplicatedCommand::Machine(it)) => Reply::Done(next.update(it)),
            Operation::Read(ReplicatedQuery::Machine(query)) => table.read(query),
            _ => return None,
        };
        let is_legal = match output {
            Some(output) => *output == ReplicatedReply::Machine(reply),
            None => next != *table,
        };
        is_legal.then_some(next)
    }

    fn describe_input(&self, call: &Call) -> String {
        call.to_string()
    }

    fn describe_output(&self, _: &Call, output: &Self::Output) -> String {
        output.to_string()
    }
}

impl Table {
    fn read(&self, query: &Query) -> Reply {
        let rows = self.rows.iter().cloned();
        match *query {
            Query::All => Reply::Found(rows.collect()),
            Query::Program(it) => Reply::Found(rows.filter(|row| row.key.program == it).collect()),
            Query::IsUpgraded => Reply::Done(self.is_upgraded),
        }
    }

    fn update(&mut self, command: &Command) -> bool {
        match command {
            Command::Set(new) => match self.rows.binary_search_by(|row| row.key.cmp(&new.key)) {
                Ok(index) => self.rows[index].address == new.address,
                Err(_) if new.key.program == PROGRAM || !ADDRESSES.contains(&&*new.address) => {
                    false
                }
                Err(index) => {
                    self.rows.insert(index, new.clone());
                    true
                }
            },
            Command::Unset(key) => self.remove(key, ROOT, None),
            Command::Remove(it) => self.remove(it.key(), it.caller(), it.address()),
            Command::Upgrade => {
                self.is_upgraded = true;
                true
            }
        }
    }

    /// Removes all that a call names, or nothing if any of it is another user's.
    fn remove(&mut self, key: &Key, caller: Option<u32>, address: Option<&str>) -> bool {
        let mut kept = Vec::new();
        for row in &self.rows {
            let network = if key.network.is_empty() { &row.key.network } else { &key.network };
            let named = Key { network: network.clone(), ..key.clone() };
            if row.key != named || address.is_some_and(|it| it != row.address) {
                kept.push(row.clone());
                continue;
            }
            let owner = OWNERS.iter().find(|(name, _)| *name == row.owner).and_then(|it| it.1);
            if owner.is_some() && caller != owner && caller != ROOT {
                return false;
            }
        }
        self.rows = kept;
        key.program != PROGRAM
    }
}
