//! The binder: a replicated map from programs to the addresses of their servers.
//!
//! Birrell and Nelson keep that map in Grapevine, for a whole network. The port mapper (RFC 1833)
//! keeps it on each machine, for that machine. This binder is both: a registration belongs to the
//! *host* whose node has received it, and a lookup prefers the host that is asked.

mod address;
pub mod owner;
mod removal;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::net::{IpAddr, SocketAddr};

pub use address::{from_universal, to_universal};
use bytes::Bytes;
pub use removal::{ONLY_THIS_ADDRESS, Removal};
use replica::Machine;
use serde::{Deserialize, Serialize};

/// The number of the binder's own program.
pub const PROGRAM: u32 = 100_000;

/// The version of the commands and parts in logs and checkpoints.
pub const FORMAT: u64 = 2;

/// The number of registrations. A list of all of them, at 300 bytes each, fits into one reply.
pub const MAX_REGISTRATIONS: usize = 10_000;

/// The size in bytes of the network, the address and the owner of a registration together. The path
/// of a local socket has at most 108.
pub const MAX_TEXT: usize = 256;

/// The number of registrations in a part of a checkpoint: about 256 KiB.
const PART: usize = 1_000;

/// What has at most one address.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Key {
    /// The number of the program.
    pub program: u32,
    /// The version of the program.
    pub version: u32,
    /// The netid, such as `tcp` or `udp6`.
    pub network: String,
    /// The machine of the server.
    pub host: IpAddr,
}

/// A server of one version of a program.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Registration {
    /// What it serves, and on which machine.
    pub key: Key,
    /// Its universal address.
    pub address: String,
    /// The user who may remove it, as [`owner`] writes it.
    pub owner: String,
}

/// A change of the registrations.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Adds a registration, unless its key has another address.
    Set(Registration),
    /// Removes a registration. An empty network stands for all.
    Unset(Key),
    /// Records that all members read format 2, which adds this command and the next one.
    Upgrade,
    /// Removes the registrations that meet the conditions.
    Remove(Removal),
}

/// A question about the registrations.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Query {
    /// Returns those of one program.
    Program(u32),
    /// Returns all.
    All,
    /// Returns whether [`Command::Upgrade`] was applied.
    IsUpgraded,
}

/// The reply to a command or a query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// Whether the command has succeeded.
    Done(bool),
    /// Registrations, in the order of their keys.
    Found(Vec<Registration>),
}

/// The state that every node keeps: an address and an owner for each key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Binder {
    entries: BTreeMap<Key, (String, String)>,
    is_upgraded: bool,
}

impl Key {
    /// Returns whether [`Command::Unset`] with this key removes the other one.
    pub fn covers(&self, other: &Key) -> bool {
        (self.program, self.version, self.host) == (other.program, other.version, other.host)
            && (self.network.is_empty() || self.network == other.network)
    }
}

impl Registration {
    /// Returns the address, if it is one of IP.
    pub fn socket(&self) -> Option<SocketAddr> {
        from_universal(&self.address)
    }

    /// Returns the address for a client that has reached the node of `host` at `reached`. A server
    /// that listens on all interfaces gets the address of one.
    pub fn address_for(&self, host: IpAddr, reached: IpAddr) -> String {
        let ip = if self.key.host == host { reached } else { self.key.host };
        match self.socket() {
            Some(own) if own.ip().is_unspecified() && own.is_ipv4() == ip.is_ipv4() => {
                to_universal(SocketAddr::new(ip, own.port()))
            }
            _ => self.address.clone(),
        }
    }

    /// Returns whether the clients of the node of `host` can use the address.
    pub fn is_reachable_from(&self, host: IpAddr) -> bool {
        self.key.host == host || self.socket().is_some_and(|it| !it.ip().is_loopback())
    }

    fn is_valid(&self) -> bool {
        let Registration { key, address, owner } = self;
        let fits_network = match key.network.as_str() {
            "tcp" | "udp" => self.socket().is_some_and(|it| it.is_ipv4() && it.port() != 0),
            "tcp6" | "udp6" => self.socket().is_some_and(|it| it.is_ipv6() && it.port() != 0),
            network => !network.is_empty() && !address.is_empty(),
        };
        let size = key.network.len() + address.len() + owner.len();
        fits_network && key.program != PROGRAM && size <= MAX_TEXT
    }
}

/// Chooses the server for a client that wants `key`, among the registrations of its program. It
/// prefers the version, and then the host. Another version is better than none, because its server
/// tells the client which versions it has.
pub fn choose<'a>(found: &'a [Registration], key: &Key) -> Option<&'a Registration> {
    let usable = found.iter().filter(|it| it.key.network == key.network);
    let usable = usable.filter(|it| it.is_reachable_from(key.host));
    usable.min_by_key(|it| (it.key.version != key.version, it.key.host != key.host))
}

/// Returns whether a client may change registrations. Only programs of the node's own machine may.
pub fn may_register(client: IpAddr) -> bool {
    client.to_canonical().is_loopback()
}

/// Returns the size in bytes of the largest reply to a datagram of `size` bytes. The sender's
/// address may be forged, so another machine never gets more than it has sent.
pub fn datagram_limit(client: IpAddr, size: usize) -> usize {
    if may_register(client) { usize::MAX } else { size }
}

impl Binder {
    /// Returns the registrations from the first one of `program` on.
    fn starting_at(&self, program: u32) -> impl Iterator<Item = Registration> {
        let first = Key { program, version: 0, network: String::new(), host: [0; 4].into() };
        self.entries.range(first..).map(|(key, value)| {
            let (address, owner) = value.clone();
            Registration { key: key.clone(), address, owner }
        })
    }

    fn of_program(&self, program: u32) -> Vec<Registration> {
        self.starting_at(program).take_while(|it| it.key.program == program).collect()
    }

    fn set(&mut self, registration: Registration) -> bool {
        if let Some((address, _)) = self.entries.get(&registration.key) {
            return *address == registration.address;
        }
        let is_accepted = registration.is_valid() && self.entries.len() < MAX_REGISTRATIONS;
        if is_accepted {
            self.add_part(Part([registration].into()));
        }
        is_accepted
    }

    /// Like rpcbind, this also succeeds if there is nothing to remove.
    fn remove(&mut self, removal: &Removal) -> bool {
        let Some(keys) = removal.select(self.of_program(removal.key().program)) else {
            return false;
        };
        for key in keys {
            self.entries.remove(&key);
        }
        true
    }
}

impl Machine for Binder {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = Part;

    fn apply(&mut self, command: Command, _: u64) -> Reply {
        Reply::Done(match command {
            Command::Set(registration) => self.set(registration),
            Command::Unset(key) => self.remove(&Removal::new(key, Some(owner::ROOT), None)),
            Command::Remove(removal) => self.remove(&removal),
            Command::Upgrade => {
                self.is_upgraded = true;
                true
            }
        })
    }

    fn query(&self, query: &Query) -> Reply {
        match *query {
            Query::All => Reply::Found(self.starting_at(0).collect()),
            Query::Program(program) => Reply::Found(self.of_program(program)),
            Query::IsUpgraded => Reply::Done(self.is_upgraded),
        }
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        let start = from.first_chunk().map_or(0, |it| u32::from_be_bytes(*it)) as usize;
        let end = start.saturating_add(PART);
        let next = (end < self.entries.len()).then(|| (end as u32).to_be_bytes().to_vec().into());
        let mut part = Vec::from_iter(self.starting_at(0).skip(start).take(PART));
        if start == 0 && self.is_upgraded {
            let key =
                Key { program: PROGRAM, version: 2, network: String::new(), host: [0; 4].into() };
            part.push(Registration { key, address: String::new(), owner: String::new() });
        }
        (Part(part), next)
    }

    fn add_part(&mut self, part: Part) {
        for Registration { key, address, owner } in part.0 {
            if key.program == PROGRAM {
                self.is_upgraded = true;
            } else {
                self.entries.insert(key, (address, owner));
            }
        }
    }

    fn size(&self) -> u64 {
        64 * self.entries.len() as u64
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        let help = "The registrations that this node has applied.";
        [("rpc_registrations", help, self.entries.len() as i64)].into()
    }
}

/// A part of a checkpoint. An entry for [`PROGRAM`], which nobody can register, marks format 2.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Part(Vec<Registration>);

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} registrations", self.0.len())
    }
}

impl Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}/{}@{}", self.program, self.version, self.network, self.host)
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Set(it) => write!(f, "set {} {} of {}", it.key, it.address, it.owner),
            Command::Unset(key) => write!(f, "unset {key}"),
            Command::Upgrade => f.write_str("upgrade"),
            Command::Remove(removal) => {
                write!(f, "remove {}", removal.key())?;
                removal.address().iter().try_for_each(|address| write!(f, " at {address}"))?;
                removal.caller().iter().try_for_each(|user| write!(f, " by {user}"))
            }
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Query::Program(program) => write!(f, "find {program}"),
            Query::All => f.write_str("dump"),
            Query::IsUpgraded => f.write_str("format"),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Done(is_done) => is_done.fmt(f),
            Reply::Found(found) if found.is_empty() => f.write_str("none"),
            Reply::Found(all) => {
                all.iter().try_for_each(|it| write!(f, "{}={};", it.key, it.address))
            }
        }
    }
}
