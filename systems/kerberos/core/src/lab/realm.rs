//! A realm in memory, with three principals whose keys are known.

use std::net::{IpAddr, Ipv4Addr};
use std::ops::ControlFlow;

use bytes::Bytes;
use replica::{Machine, Operation};

use crate::account::{Record, SERVICE_STRING};
use crate::client::Client;
use crate::crypto::{Entropy, Key, KeyKind, digest};
use crate::database::{Command, Database, Query, Reply};
use crate::kdc::{Arrival, Exchange, Input, Kdc, Policy, Step};
use crate::principal::{Principal, Rights};
use crate::{MasterKey, Mutant, Now};

/// The name of the realm.
pub const REALM: &str = "LAB";

/// Its ticket-granting service.
pub const TICKETS: &str = "krbtgt/LAB";

/// The time at which runs begin, in seconds since 1970.
pub const START: i64 = 1_700_000_000;

/// The address of every party.
pub const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// A node with a database of its own.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Centre {
    /// The node.
    pub kdc: Kdc,
    /// The database.
    pub database: Database,
    /// The time of the log in milliseconds, which no node's time of day affects.
    pub log_time: u64,
}

/// Returns the stream of random bytes with this name.
pub fn entropy(name: &str) -> Entropy {
    Entropy::new(digest(name.as_bytes()))
}

/// Returns the master key.
pub fn master() -> MasterKey {
    MasterKey::new(b"the master key of the lab")
}

/// Returns the master key to which the realm may change.
pub fn next_master() -> MasterKey {
    MasterKey::new(b"the next master key of the lab")
}

/// Returns the key for a password, without the cost of stretching it. Each principal's first
/// password is its name.
pub fn key(password: &str) -> Key {
    entropy(password).key(KeyKind::Aes128Sha1)
}

/// Returns a client with a stream of its own.
pub fn client(name: &str) -> Client {
    Client::new(REALM, name, entropy(name).child(&[b"client"]))
}

/// Returns the time so many seconds after [`START`].
pub fn after(seconds: i64) -> Now {
    Now { seconds: START + seconds, microseconds: 0 }
}

/// Returns the arrival of a request over TCP at that time.
pub fn arrival(seconds: i64) -> Arrival {
    Arrival { now: after(seconds), client: ADDRESS, server: ADDRESS, is_datagram: false }
}

/// Returns the encrypted key of a principal for a password.
pub fn sealed(name: &str, password: &str) -> Bytes {
    master().seal(name, &[key(password)], &mut entropy(password).child(&[b"seal"]))
}

/// Returns the command that founds the realm with `alice`, `bob` and `mallory`. Their ids are 1 to
/// 3, and `bob` is an administrator. All but `alice` are services too.
pub fn found() -> Command {
    let Command::Found(realm, mut principals) = master().found(REALM, &mut entropy(REALM)) else {
        unreachable!("The master key founds a realm.")
    };
    principals.extend((1..).zip(["alice", "bob", "mallory"]).map(|(id, name)| {
        let rights = Rights { is_admin: name == "bob", is_login_only: false };
        let mut record = Record::new(id);
        record.principal = Principal::new(id, Bytes::new(), true, rights);
        record.keys.push(key(name));
        if name != "alice" {
            record.account.strings.insert(SERVICE_STRING.into(), "true".into());
        }
        (name.into(), master().seal_record(name, &record, &mut entropy(name).child(&[b"seal"])))
    }));
    Command::Found(realm, principals)
}

/// Returns the database of that realm.
pub fn database() -> Database {
    let mut database = Database::default();
    database.apply(found(), 0);
    database
}

/// Executes an operation.
pub fn execute(database: &mut Database, operation: Operation<Command, Query>) -> Reply {
    match operation {
        Operation::Update(command) => database.apply(command, 0),
        Operation::Read(query) | Operation::LocalRead(query) => database.query(&query),
    }
}

impl Centre {
    /// Returns the centre of the realm.
    pub fn new(policy: Policy, mutant: Option<Mutant>) -> Centre {
        Centre { kdc: Kdc::new(REALM, master(), policy, mutant), database: database(), log_time: 0 }
    }

    /// Returns the response to a request, if it gets one.
    pub fn serve(&mut self, request: &[u8], arrival: Arrival) -> Option<Vec<u8>> {
        let (mut exchange, step) = self.kdc.begin(Bytes::copy_from_slice(request), arrival);
        self.finish(&mut exchange, step)
    }

    /// Carries out the remaining steps of an exchange.
    pub fn finish(&mut self, exchange: &mut Exchange, mut step: Step) -> Option<Vec<u8>> {
        if let Some((time, command)) = self.database.due()
            && time <= self.log_time
        {
            self.database.apply(command, self.log_time);
        }
        loop {
            match self.perform(step) {
                ControlFlow::Continue(input) => step = self.kdc.advance(exchange, input),
                ControlFlow::Break(response) => return response,
            }
        }
    }

    /// Returns the input that a step asks for, or the response with which it ends.
    pub fn perform(&mut self, step: Step) -> ControlFlow<Option<Vec<u8>>, Input> {
        ControlFlow::Continue(match step {
            Step::Respond(response) => return ControlFlow::Break(Some(response)),
            Step::Ignore => return ControlFlow::Break(None),
            Step::Execute(Operation::Update(command)) => {
                Input::Reply(self.database.apply(command, self.log_time))
            }
            Step::Execute(operation) => Input::Reply(execute(&mut self.database, operation)),
            Step::Derive(it) => Input::Keys(vec![key(&String::from_utf8_lossy(&it.password))]),
        })
    }
}
