//! The guarantees that one response can violate, given the earlier ones.

use std::collections::{BTreeMap, VecDeque};

use model::NodeId;
use monitors::Monitor;
use served::{Input, Output};

use super::requests::is_contended;
use super::{Indication, is_wrong};
use crate::request::{Read, Request, Transaction, Write};
use crate::response::{Error, Outcome, Response, SessionId, Zxid};
use crate::server::{Call, ConnectionId, Reply};

/// Checks that responses come in the order of their requests, that the zxids of a session never go
/// back, that a `sync` catches up with every zxid that any client has seen before, and that no
/// response shows new data of a watched znode before the event.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ResponseOrder {
    has_linearizable_reads: bool,
    /// The connection of each call without a reply, and the lowest zxid that its response may have.
    calls: BTreeMap<(NodeId, u64), (ConnectionId, Zxid)>,
    connections: BTreeMap<(NodeId, ConnectionId), Connection>,
    /// The highest zxid of each session, and of all.
    seen: BTreeMap<SessionId, Zxid>,
    highest: Zxid,
    /// The connection that each session has begun last. Its client no longer reads the others.
    current: BTreeMap<SessionId, (NodeId, ConnectionId)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Connection {
    session: SessionId,
    /// Its calls, each with the znode whose data it reads or sets, and whether it leaves a watch.
    calls: VecDeque<(u64, Option<(String, bool)>)>,
    /// The watched znodes, each with the zxid at which its watch was set.
    watches: BTreeMap<String, Zxid>,
}

impl Connection {
    /// Checks a response about the data of a znode against its watch, and notes a new watch.
    fn check_watch(
        &mut self,
        (path, watches): (String, bool),
        zxid: Zxid,
        outcome: &Outcome,
    ) -> Result<(), String> {
        let (Ok(Response::Data(_, stat)) | Ok(Response::Stat(stat))) = outcome else {
            return Ok(());
        };
        if self.watches.get(&path).is_some_and(|since| stat.mzxid > *since) {
            return Err(format!(
                "A response shows a change of {path} before the event of its watch."
            ));
        }
        if watches && !is_contended(&path) {
            self.watches.entry(path).or_insert(zxid);
        }
        Ok(())
    }
}

impl ResponseOrder {
    /// Creates the monitor. With linearizable reads, every read counts as a `sync`.
    pub fn new(has_linearizable_reads: bool) -> ResponseOrder {
        let (calls, connections, seen, current) = Default::default();
        ResponseOrder { has_linearizable_reads, calls, connections, seen, highest: 0, current }
    }
}

impl Monitor<Input<Call>, Indication> for ResponseOrder {
    fn requested(&mut self, node: NodeId, input: &Input<Call>) {
        let Input::Call { id, call } = input else { return };
        if let Call::Connect(connection, greeting) = call
            && !is_wrong(&greeting.handshake.password)
        {
            self.current.insert(greeting.handshake.session, (node, *connection));
            // The client may have left its last connection before the last responses.
            self.seen.insert(greeting.handshake.session, greeting.handshake.seen);
        }
        let (connection, is_sync) = match call {
            Call::Connect(connection, _) => (*connection, false),
            Call::Request(connection, _, Request::Sync | Request::Reconfigure(_)) => {
                (*connection, true)
            }
            Call::Request(connection, _, Request::Read(_) | Request::MultiRead(_)) => {
                (*connection, self.has_linearizable_reads)
            }
            Call::Request(connection, ..) => (*connection, false),
            _ => return,
        };
        let znode = match call {
            Call::Request(_, _, Request::Read(Read::GetData(path, watches))) => {
                Some((path.clone(), *watches))
            }
            Call::Request(
                _,
                _,
                Request::Transaction(Transaction::One(Write::SetData(path, ..))),
            ) => Some((path.clone(), false)),
            _ => None,
        };
        self.calls.insert((node, *id), (connection, if is_sync { self.highest } else { 0 }));
        self.connections.entry((node, connection)).or_default().calls.push_back((*id, znode));
    }

    fn indicated(&mut self, node: NodeId, output: &Indication) -> Result<(), String> {
        if let Output::Notice(Reply::Event(owners, event)) = output {
            for owner in owners {
                self.connections.entry((node, *owner)).or_default().watches.remove(&event.path);
            }
        }
        let Output::Reply { id, reply } = output else { return Ok(()) };
        let Some((number, least)) = self.calls.remove(&(node, *id)) else { return Ok(()) };
        let connection = self.connections.entry((node, number)).or_default();
        let (first, znode) = connection.calls.pop_front().unwrap_or((*id, None));
        if first != *id {
            return Err(format!("{node} answers #{id} of c{number} before the earlier #{first}."));
        }
        match reply {
            Reply::Connected(welcome) => {
                connection.session = welcome.session;
                self.current.entry(welcome.session).or_insert((node, number));
            }
            Reply::Response(zxid, outcome) => {
                znode.map_or(Ok(()), |znode| connection.check_watch(znode, *zxid, outcome))?;
                let session = connection.session;
                let seen = self.seen.entry(session).or_default();
                let is_current = self.current.get(&session) == Some(&(node, number));
                if zxid < seen && is_current {
                    return Err(format!(
                        "{node} answers session {session:#x} at zxid {zxid:#x}, but that has seen \
                         {seen:#x}."
                    ));
                }
                if *zxid < least && *outcome != Err(Error::NotReadOnly) {
                    return Err(format!(
                        "{node} answers #{id} at zxid {zxid:#x}, but a client saw {least:#x} \
                         before that request."
                    ));
                }
                // A plan stays at the port, which may end the connection without a response.
                if is_current && !matches!(outcome, Ok(Response::Plan(_))) {
                    *seen = *zxid;
                }
                self.highest = self.highest.max(*zxid);
            }
            _ => {}
        }
        Ok(())
    }

    fn crashed(&mut self, node: NodeId) {
        self.calls.retain(|(at, _), _| *at != node);
        self.connections.retain(|(at, _), _| *at != node);
    }
}
