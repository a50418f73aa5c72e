//! The guarantees that only a whole history shows. The check sees requests and responses, and no
//! state of a node.
//!
//! Every write has data of its own, so any response that shows the data also tells the zxid of that
//! write, even if its client never got a response. The zxids are the order in which writes claim to
//! have happened, and everything else must agree with it.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::NodeId;
use served::{Input, Output};
use simulator::InterfaceEvent;
use simulator::timed::MILLIS;

use super::requests::is_contended;
use super::{Indication, is_wrong};
use crate::database::GRACE;
use crate::request::{ANY_VERSION, Lifetime, Read, Request, Transaction, Write};
use crate::response::{Error, Outcome, Response, SessionId, Stat, Zxid};
use crate::server::{Call, ConnectionId, Reason, Reply};

/// What clients have sent and received.
#[derive(Default)]
pub struct History {
    /// The calls without a reply, with the time at which each was sent.
    calls: BTreeMap<(NodeId, u64), (u64, Call, usize)>,
    connections: BTreeMap<(NodeId, ConnectionId), Connection>,
    sessions: BTreeMap<SessionId, Session>,
    writes: BTreeMap<Bytes, SentWrite>,
    /// The spans of zxids in which a znode seemed unchanged to somebody, and how.
    calm: Vec<(String, Zxid, Zxid, &'static str)>,
    /// The ephemeral znodes, each with its session and its zxid.
    ephemerals: Vec<(String, SessionId, Zxid)>,
    /// The children of the root as clients saw them, with the time and the zxid.
    listings: Vec<(u64, Zxid, Vec<String>)>,
    highest: Zxid,
    violation: Option<String>,
}

#[derive(Default)]
struct Connection {
    session: SessionId,
    timeout: u32,
    /// Whether its node has no leader. It then renews no session, and may lack the client's writes
    /// that had no response.
    is_read_only: bool,
    /// The watched znodes, each with the zxid after which a change must fire.
    watches: BTreeMap<String, Zxid>,
}

#[derive(Default)]
struct Session {
    /// Its requests in the order in which they were sent.
    steps: Vec<Step>,
    /// The time before which it must not expire, and the time at which it was first seen to have.
    lasts_until: u64,
    ended: Option<u64>,
    is_closing: bool,
    /// The zxid of the response to its `close`.
    closed: Option<Zxid>,
}

enum Step {
    Write(Bytes),
    /// A read, with the zxid of its response.
    Read(Option<Zxid>),
}

struct SentWrite {
    path: String,
    expected: i32,
    /// The highest zxid that any client had seen before it was sent.
    after: Zxid,
    has_failed: bool,
    /// Its zxid and the version that it made, once they are known.
    result: Option<(Zxid, i32)>,
}

impl History {
    /// Records an event.
    pub fn record(&mut self, now: u64, event: &InterfaceEvent<Input<Call>, Indication>) {
        match event {
            InterfaceEvent::Request(node, Input::Call { id, call }) => {
                self.send(now, *node, *id, call)
            }
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                if let Some((sent, call, step)) = self.calls.remove(&(*node, *id)) {
                    self.receive((sent, now), *node, (call, step), reply);
                }
            }
            InterfaceEvent::Indication(node, Output::Notice(Reply::Event(owners, event))) => {
                for owner in owners {
                    let connection = self.connections.entry((*node, *owner)).or_default();
                    connection.watches.remove(&event.path);
                }
            }
            InterfaceEvent::Indication(
                node,
                Output::Notice(Reply::Closed(id, Reason::Expired)),
            ) => {
                let session = self.connections.entry((*node, *id)).or_default().session;
                self.sessions.entry(session).or_default().ended.get_or_insert(now);
            }
            _ => {}
        }
    }

    fn send(&mut self, now: u64, node: NodeId, id: u64, call: &Call) {
        let mut step = 0;
        if let Call::Connect(number, greeting) = call
            && !is_wrong(&greeting.handshake.password)
        {
            let connection =
                Connection { session: greeting.handshake.session, ..Default::default() };
            self.connections.insert((node, *number), connection);
        } else if let Call::Request(number, _, request) = call {
            let connection = self.connections.entry((node, *number)).or_default();
            let session = self.sessions.entry(connection.session).or_default();
            step = session.steps.len();
            session.is_closing |= *request == Request::Transaction(Transaction::Close);
            if let Request::RestoreWatches(seen, watches) = request {
                connection.watches.extend(watches.iter().map(|(path, _)| (path.clone(), *seen)));
            }
            session.steps.push(match written(request) {
                Some((path, data, expected)) => {
                    let (path, after) = (path.clone(), self.highest);
                    let write =
                        SentWrite { path, expected, after, has_failed: false, result: None };
                    self.writes.insert(data.clone(), write);
                    Step::Write(data.clone())
                }
                None => Step::Read(None),
            });
        }
        self.calls.insert((node, id), (now, call.clone(), step));
    }

    fn receive(&mut self, times: (u64, u64), node: NodeId, call: (Call, usize), reply: &Reply) {
        let ((sent, now), (call, step)) = (times, call);
        let (Call::Connect(number, _) | Call::Request(number, ..)) = call else { return };
        let connection = self.connections.entry((node, number)).or_default();
        match reply {
            Reply::Connected(it) => {
                (connection.session, connection.timeout) = (it.session, it.timeout);
                connection.is_read_only = it.is_read_only;
            }
            Reply::Response(..) => {}
            _ => return,
        }
        let (id, timeout) = (connection.session, u64::from(connection.timeout));
        let session = self.sessions.entry(id).or_default();
        // No clock is faster or slower than real time by more than a tenth.
        let lasts = (timeout * 9 / 10).saturating_sub(GRACE / 4) * MILLIS;
        if !connection.is_read_only {
            session.lasts_until = session.lasts_until.max(sent + lasts);
        }
        let (Call::Request(_, _, request), Reply::Response(zxid, outcome)) = (call, reply) else {
            return;
        };
        self.highest = self.highest.max(*zxid);
        let watched = connection.watches.iter();
        let watched = watched.filter(|(path, _)| !is_contended(path));
        self.calm.extend(watched.map(|(path, since)| (path.clone(), *since, *zxid, "a watch")));
        match (&request, outcome) {
            (Request::Read(Read::GetData(path, true)), Ok(_))
            | (Request::Read(Read::Exists(path, true)), Ok(_) | Err(Error::NoNode)) => {
                connection.watches.entry(path.clone()).or_insert(*zxid);
            }
            (Request::Transaction(Transaction::Close), Ok(_)) => session.closed = Some(*zxid),
            _ => {}
        }
        if let (Request::Read(_), Some(read)) = (&request, session.steps.get_mut(step))
            && !connection.is_read_only
        {
            *read = Step::Read(Some(*zxid));
        }
        self.learn(now, id, &request, *zxid, outcome);
    }

    /// Notes what a response shows of the znodes.
    fn learn(
        &mut self,
        now: u64,
        session: SessionId,
        request: &Request,
        at: Zxid,
        outcome: &Outcome,
    ) {
        match (request, outcome) {
            (Request::Read(Read::GetData(path, _)), Ok(Response::Data(Some(data), stat)))
                if !is_contended(path) =>
            {
                self.place(data, stat);
                self.calm.push((path.clone(), stat.mzxid, at, "a read"));
            }
            (Request::Read(Read::GetData(path, _)), Err(Error::NoNode)) => {
                self.calm.push((path.clone(), 0, at, "a read"));
            }
            (Request::Read(Read::GetChildren(path, _)), Ok(Response::Children(names, _)))
                if path == "/" =>
            {
                self.listings.push((now, at, names.clone()));
            }
            (
                Request::Transaction(Transaction::One(Write::Create(it))),
                Ok(Response::Created(path, stat)),
            ) if it.lifetime == Lifetime::Ephemeral && !is_contended(&it.path) => {
                self.ephemerals.retain(|(known, ..)| known != path);
                self.listings.iter_mut().for_each(|(_, seen_at, names)| {
                    names.retain(|name| *seen_at >= stat.czxid || *name != path[1..]);
                });
                self.ephemerals.push((path.clone(), session, stat.czxid));
            }
            _ => {}
        }
        match (written(request), outcome) {
            (Some((_, data, _)), Ok(Response::Created(_, stat) | Response::Stat(stat))) => {
                self.place(data, stat);
            }
            (Some((_, data, _)), Err(_)) => {
                self.writes.entry(data.clone()).and_modify(|write| write.has_failed = true);
            }
            _ => {}
        }
    }

    /// Notes the zxid and the version of the write with this data.
    fn place(&mut self, data: &Bytes, stat: &Stat) {
        let result = (stat.mzxid, stat.version);
        let known = self.writes.get_mut(data).map(|write| *write.result.get_or_insert(result));
        if known != Some(result) {
            let how = if known.is_some() { "has taken effect twice" } else { "was never sent" };
            self.violation.get_or_insert(format!("The write of {data:?} {how}."));
        }
    }

    /// Checks the whole history.
    ///
    /// # Errors
    /// Returns what contradicts the guarantees, as a sentence.
    pub fn check(&self) -> Result<(), String> {
        self.violation.clone().map_or(Ok(()), Err)?;
        self.check_writes()?;
        self.sessions.iter().try_for_each(|(id, session)| self.check_session(*id, session))?;
        self.ephemerals
            .iter()
            .try_for_each(|(path, id, zxid)| self.check_ephemeral(path, *id, *zxid))
    }

    /// Checks that writes are linearizable, and that no read and no watch has missed one.
    fn check_writes(&self) -> Result<(), String> {
        let mut versions = BTreeMap::new();
        for (data, write) in &self.writes {
            let Some((zxid, version)) = write.result else { continue };
            let problem = match versions.insert((&write.path[..], zxid), version) {
                Some(_) => "shares its zxid with another one",
                None if write.has_failed => "has failed, and has taken effect",
                None if zxid <= write.after => "precedes what a client saw before it was sent",
                None if ![ANY_VERSION, version - 1].contains(&write.expected) => {
                    "ignores its version"
                }
                None => continue,
            };
            return Err(format!("The write of {data:?} at zxid {zxid:#x} {problem}."));
        }
        let mut pairs = versions.iter().zip(versions.iter().skip(1));
        if let Some((_, ((path, zxid), _))) = pairs.find(|(a, b)| a.0.0 == b.0.0 && a.1 >= b.1) {
            return Err(format!("The version of {path} does not increase at zxid {zxid:#x}."));
        }
        for (path, from, to, what) in self.calm.iter().filter(|(_, from, to, _)| from < to) {
            if let Some(((_, zxid), _)) = versions.range((&path[..], from + 1)..=(path, *to)).next()
            {
                return Err(format!(
                    "A response has the zxid {to:#x}, but {what} of its connection has missed the \
                     write to {path} at {zxid:#x}."
                ));
            }
        }
        Ok(())
    }

    /// Checks that the requests of a session took effect in order, and that it did not expire
    /// early.
    fn check_session(&self, id: SessionId, session: &Session) -> Result<(), String> {
        let mut last = 0;
        // The requests of a connection that has no session yet are gathered under 0.
        for step in session.steps.iter().filter(|_| id != 0) {
            let (zxid, is_in_order) = match step {
                Step::Read(Some(zxid)) => (*zxid, *zxid >= last),
                Step::Write(data) => match self.writes[data].result {
                    Some((zxid, _)) => (zxid, zxid > last),
                    None => continue,
                },
                Step::Read(None) => continue,
            };
            if !is_in_order {
                return Err(format!(
                    "A request of session {id:#x} takes effect at zxid {zxid:#x}, but an earlier \
                     one at {last:#x}."
                ));
            }
            last = zxid;
        }
        session.ended.map_or(Ok(()), |time| session.check_end(id, time))
    }

    /// Checks that an ephemeral znode lives exactly as long as its session.
    fn check_ephemeral(&self, path: &str, id: SessionId, created: Zxid) -> Result<(), String> {
        let session = &self.sessions[&id];
        let zxid_of = |step: &Step| match step {
            Step::Write(data) => self.writes[data].result.map(|(zxid, _)| zxid),
            Step::Read(_) => None,
        };
        let last_write = session.steps.iter().filter_map(zxid_of).fold(created, Zxid::max);
        for (time, zxid, names) in self.listings.iter().filter(|(_, zxid, _)| *zxid >= created) {
            let problem = match names.iter().any(|name| *name == path[1..]) {
                true if session.closed.is_some_and(|end| end <= *zxid) => "exists after the end",
                false if *zxid <= last_write => "is missing before the last write",
                true => continue,
                false => {
                    session.check_end(id, *time)?;
                    continue;
                }
            };
            return Err(format!("At zxid {zxid:#x}, {path} {problem} of its session {id:#x}."));
        }
        Ok(())
    }
}

impl Session {
    /// Checks that the session may have ended by this time.
    fn check_end(&self, id: SessionId, time: u64) -> Result<(), String> {
        match self.lasts_until.checked_sub(time).filter(|early| *early > 0 && !self.is_closing) {
            Some(early) => Err(format!(
                "Session {id:#x} has expired at least {} ms before its timeout was over.",
                early.div_ceil(MILLIS)
            )),
            None => Ok(()),
        }
    }
}

/// Returns the path, the data and the expected version of a request that writes data.
fn written(request: &Request) -> Option<(&String, &Bytes, i32)> {
    match request {
        Request::Transaction(Transaction::One(write)) if write.path().is_some_and(is_contended) => {
            None
        }
        Request::Transaction(Transaction::One(Write::SetData(path, Some(data), version))) => {
            Some((path, data, *version))
        }
        Request::Transaction(Transaction::One(Write::Create(create)))
            if create.lifetime == Lifetime::Persistent =>
        {
            Some((&create.path, create.data.as_ref()?, ANY_VERSION))
        }
        _ => None,
    }
}
