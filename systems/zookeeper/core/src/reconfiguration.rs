//! The members of the cluster in `/zookeeper/config`, and the requests that change them.
//!
//! A line has the form `server.ID=HOST:PORT:PORT:ROLE;CLIENTS`.
//!
//! A request may add one server that has not started. That member is *announced*: it has no name
//! yet, so `server.ID` follows its client address. The server takes its place when it joins, and
//! counts towards no quorum until it has caught up.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::net::SocketAddr;
use core::num::NonZeroU16;

use model::NodeId;
use replica::joiner::MemberCall;
use replica::{Directory, Member};
use serde::{Deserialize, Serialize};

use crate::response::{Error, Zxid};
use crate::server_list::server_id;

/// A request to change the members. Each list has commas between its items.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Reconfiguration {
    /// The lines of the servers that join, or whose role changes.
    pub joining: String,
    /// The ids of the servers that leave.
    pub leaving: String,
    /// The lines of all servers, instead of the other two lists.
    pub members: String,
    /// The version that the configuration must have, or -1.
    pub version: i64,
}

/// The changes that a request needs, and the configuration that they are based on.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The last transaction that has changed `/zookeeper/config`.
    pub base: Zxid,
    /// The promotions and removals, or one addition.
    pub changes: Vec<MemberCall>,
}

impl Plan {
    /// Returns whether it removes this member.
    pub fn removes(&self, member: NodeId) -> bool {
        self.changes.contains(&MemberCall::Remove(member))
    }

    /// Returns whether these members have all its changes.
    pub(crate) fn is_applied(&self, members: &Directory) -> bool {
        self.changes.iter().all(|change| match change {
            MemberCall::Promote(number) => members.get(*number).is_some_and(|it| !it.is_learner),
            MemberCall::Remove(number) => members.is_removed(*number),
            MemberCall::Add(added) => {
                members.members().any(|(number, it)| announced_id(added) == Some(id(number, it)))
            }
            MemberCall::List => false,
        })
    }
}

/// A line of the configuration.
#[derive(PartialEq, Eq)]
pub(crate) struct Line<'a> {
    pub id: u64,
    /// The host and the port for peers.
    pub address: &'a str,
    pub is_observer: bool,
}

impl Reconfiguration {
    /// Returns the changes that are missing from the configuration of these members, in an order
    /// that keeps as many voters as possible.
    ///
    /// # Errors
    /// Fails if the version differs, if a list is malformed, if a member has another address or
    /// client port, if a voter would become an observer, or if a new server is not the only change.
    pub fn changes(
        &self,
        configuration: &str,
        members: &Directory,
    ) -> Result<Vec<MemberCall>, Error> {
        let version = configuration.rsplit_once("version=").map(|(_, version)| version);
        if self.version != -1 && version != Some(&format!("{:x}", self.version)) {
            return Err(Error::BadVersion);
        }
        let current = Vec::from_iter(configuration.lines().filter_map(parse));
        let is_whole = items(&self.members).next().is_some();
        let texts = Vec::from_iter(items(if is_whole { &self.members } else { &self.joining }));
        let wanted = texts.iter().copied().map(parse);
        let wanted: Vec<Line<'_>> = wanted.collect::<Option<_>>().ok_or(Error::BadArguments)?;
        let leaving = items(&self.leaving).map(|id| id.parse().ok()).collect::<Option<Vec<u64>>>();
        let leaving = leaving.ok_or(Error::BadArguments)?;
        let number = |line: &Line<'_>| {
            let mut named = members.members().filter(|(number, it)| id(*number, it) == line.id);
            named
                .next()
                .filter(|_| named.next().is_none())
                .map(|it| it.0)
                .ok_or(Error::BadArguments)
        };
        let mut changes = Vec::new();
        for (line, text) in wanted.iter().zip(texts) {
            if current.iter().all(|it| it.id != line.id) {
                changes.push(MemberCall::Add(announce(line, text, members)?));
                continue;
            }
            let same = current.iter().find(|it| (it.id, it.address) == (line.id, line.address));
            match (same.ok_or(Error::NewConfigNoQuorum)?.is_observer, line.is_observer) {
                (true, false) => changes.push(MemberCall::Promote(number(line)?)),
                (false, true) => return Err(Error::BadArguments),
                _ => {}
            }
            if let Some((_, asked)) = text.split_once(';') {
                let known = members.get(number(line)?).and_then(|it| it.clients.first());
                if known.and_then(|it| port(it)) != port(asked) {
                    return Err(Error::BadArguments);
                }
            }
        }
        let is_wanted = |line: &Line<'_>| wanted.iter().any(|it| it.id == line.id);
        let leaves = |it: &&Line<'_>| !is_wanted(it) && (is_whole || leaving.contains(&it.id));
        let staying = current.iter().filter(|it| !leaves(it) && !it.is_observer).count();
        if staying + changes.len() == 0 {
            return Err(Error::BadArguments);
        }
        for line in current.iter().filter(leaves) {
            changes.push(MemberCall::Remove(number(line)?));
        }
        // Any other change could rely on a server that never starts.
        if changes.len() > 1 && changes.iter().any(|it| matches!(it, MemberCall::Add(_))) {
            return Err(Error::NewConfigNoQuorum);
        }
        Ok(changes)
    }
}

/// Returns the id of a member that a request has added, and that has not started.
pub fn announced_id(member: &Member) -> Option<u64> {
    match &member.clients[..] {
        [_, name] if member.name.is_empty() => server_id(name),
        _ => None,
    }
}

/// Returns the line of a member that has started or is announced. ZooKeeper's syntax demands
/// a second port, for elections; no node uses one, so the line has the next number.
pub fn line(number: NodeId, member: &Member) -> Option<String> {
    let (url, clients) = (member.peers.first()?, member.clients.first()?);
    let (host, port) = url.rsplit("//").next()?.rsplit_once(':')?;
    let (id, election) = (id(number, member), port.parse::<u16>().ok()?.wrapping_add(1));
    let role = if member.is_learner { "observer" } else { "participant" };
    Some(format!("server.{id}={host}:{port}:{election}:{role};{clients}\n"))
}

/// Returns whether a client that connects to this `HOST:PORT` reaches its own machine.
pub fn is_loopback(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_loopback() || address.ip().is_unspecified(),
        Err(_) => address.to_ascii_lowercase().starts_with("localhost:"),
    }
}

/// Returns whether a configuration has exactly these members, with their peer addresses and roles.
pub(crate) fn lists(configuration: &str, members: &Directory) -> bool {
    let lines = String::from_iter(members.members().filter_map(|(number, it)| line(number, it)));
    lines.lines().filter_map(parse).eq(configuration.lines().filter_map(parse))
}

/// Returns the member for the line of a new server, whose whole text is given too.
fn announce(line: &Line<'_>, text: &str, members: &Directory) -> Result<Member, Error> {
    let (_, clients) = text.split_once(';').ok_or(Error::NewConfigNoQuorum)?;
    let urls = members.members().flat_map(|(_, member)| &member.peers);
    let urls = Vec::from_iter(urls.filter_map(|url| url.split_once("//")));
    if urls.iter().any(|(_, address)| address.eq_ignore_ascii_case(line.address)) {
        return Err(Error::NewConfigNoQuorum);
    }
    let peer_host = host(line.address).ok_or(Error::BadArguments)?;
    let client_host = host(clients.trim()).unwrap_or(peer_host);
    let client_port = port(clients).ok_or(Error::BadArguments)?;
    let scheme = urls.first().map_or("http:", |(scheme, _)| scheme);
    Ok(Member {
        name: String::new(),
        peers: vec![format!("{scheme}//{}", line.address)],
        clients: vec![format!("{client_host}:{client_port}"), format!("server.{}", line.id)],
        is_learner: line.is_observer,
    })
}

/// Returns the host in `HOST:PORT`, if others could connect to that address.
fn host(address: &str) -> Option<&str> {
    /// The longest name in the DNS.
    const MAX_NAME: usize = 253;
    let (host, port) = address.rsplit_once(':')?;
    let is_valid = if let Ok(socket) = address.parse::<SocketAddr>() {
        !socket.ip().is_unspecified()
    } else {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
        (1..=MAX_NAME).contains(&host.len()) && host.chars().all(is_allowed)
    };
    (is_valid && port.parse::<NonZeroU16>().is_ok()).then_some(host)
}

/// Returns the port in `[HOST:]PORT`.
fn port(address: &str) -> Option<u16> {
    address.rsplit(':').next()?.trim().parse().ok()
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', '\n']).map(str::trim).filter(|item| !item.is_empty())
}

/// Returns the id of a member: that of its name `server.ID`, or else its number, counted from 1.
fn id(number: NodeId, member: &Member) -> u64 {
    server_id(&member.name).or(announced_id(member)).unwrap_or(u64::from(number.0) + 1)
}

pub(crate) fn parse(line: &str) -> Option<Line<'_>> {
    let (id, rest) = line.strip_prefix("server.")?.split_once('=')?;
    let server = rest.split(';').next()?;
    let observer = server.strip_suffix(":observer");
    let ports = observer.or(server.strip_suffix(":participant")).unwrap_or(server);
    let (address, _election) = ports.rsplit_once(':')?;
    Some(Line { id: id.parse().ok()?, address, is_observer: observer.is_some() })
}
