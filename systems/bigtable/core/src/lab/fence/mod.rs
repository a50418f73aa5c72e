//! The locks, the assignment and the fence of one tablet, small enough to explore completely.
//!
//! The tablet is a set of numbers. `M` is the lock service and the master with METADATA. `G` is GFS
//! with the commit logs. A server that gets a request takes the lock if that is free, replays the
//! last owner's log, and commits the result. A lock may end at any moment. This model has no
//! clocks, so a read asks for the lock where a served node relies on its lease.

mod costs;
mod exhibit;
mod wire;

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Never, NodeId, Out, Process};

use wire::{Message, Mutant, Request, Response, Timer, Values};

const MASTER: NodeId = NodeId(0);
const GFS: NodeId = NodeId(1);

const LEASE: Duration = Duration::from_millis(300);
const PATIENCE: Duration = Duration::from_millis(900);

/// A node of the model.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct FenceNode {
    mutant: Option<Mutant>,
    /// The last session that the master has granted, or that a server has had.
    session: u64,
    /// At the master: whether that session still holds the lock.
    is_locked: bool,
    /// At a server: how far that session has come.
    phase: Phase,
    /// At the master: the tablet's run. At a server: the whole tablet.
    values: Values,
    /// At the master: the session whose log has the tablet's later writes.
    log: u64,
    /// At GFS: the log of each session.
    logs: BTreeMap<u64, Values>,
    /// At a server: the request in progress.
    request: Option<Request>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Replaying,
    Committing,
    Serving,
}

impl FenceNode {
    fn at_master(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let holds = |session| self.is_locked && self.session == session;
        match message {
            Message::Acquire if !self.is_locked => {
                (self.session, self.is_locked) = (self.session + 1, true);
                out.set(Timer::Lease, LEASE..LEASE);
                out.send(from, Message::Load(self.session, self.values.clone(), self.log));
            }
            Message::Commit(session, run)
                if holds(session) || self.mutant == Some(Mutant::LateCommit) =>
            {
                (self.values, self.log) = (run, session);
                out.send(from, Message::Committed(session));
            }
            Message::Confirm(session, id) if holds(session) => {
                out.send(from, Message::Held(session, id))
            }
            Message::Commit(session, _) | Message::Confirm(session, _) => {
                out.send(from, Message::Lost(session));
            }
            _ => {}
        }
    }

    fn at_server(&mut self, message: Message, request: Request, out: &mut Out<Self>) {
        let (session, id) = (self.session, request.id());
        let is_serving = self.phase == Phase::Serving;
        let checks_first = self.mutant == Some(Mutant::ChecksFirst);
        match message {
            Message::Load(new, run, log) if new > session && self.phase == Phase::Idle => {
                (self.session, self.values, self.phase) = (new, run, Phase::Replaying);
                out.send(GFS, Message::Replay(new, log));
            }
            // Only the first result of a replay counts, since a later one may differ.
            Message::Records(of, records) if of == session && self.phase == Phase::Replaying => {
                self.values.0.extend(records.0);
                self.phase = Phase::Committing;
                out.send(MASTER, Message::Commit(session, self.values.clone()));
            }
            Message::Committed(of) if of == session && self.phase == Phase::Committing => {
                self.phase = Phase::Serving;
                self.execute(request, out);
            }
            Message::Stored(of, stored) if (of, stored) == (session, id) && is_serving => {
                match self.mutant {
                    Some(Mutant::NoFence | Mutant::ChecksFirst) => self.respond(request, out),
                    _ => out.send(MASTER, Message::Confirm(session, id)),
                }
            }
            Message::Held(of, held) if (of, held) == (session, id) && is_serving => match request {
                Request::Write(_) if checks_first => out.send(GFS, Message::Append(session, id)),
                _ => self.respond(request, out),
            },
            Message::Lost(of) if of == session => self.give_up(out),
            _ => {}
        }
    }

    fn execute(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Write(id) if self.mutant != Some(Mutant::ChecksFirst) => {
                out.send(GFS, Message::Append(self.session, id));
            }
            _ => out.send(MASTER, Message::Confirm(self.session, request.id())),
        }
    }

    fn respond(&mut self, request: Request, out: &mut Out<Self>) {
        self.request = None;
        out.cancel(Timer::Patience);
        out.indicate(match request {
            Request::Write(id) => {
                self.values.0.insert(id);
                Response::Written(id)
            }
            Request::Read(id) => Response::Read(id, self.values.clone()),
        });
    }

    /// Drops the tablet and the request, as a crash would.
    fn give_up(&mut self, out: &mut Out<Self>) {
        out.cancel(Timer::Patience);
        self.request.take().into_iter().for_each(|it| out.indicate(Response::Unknown(it.id())));
        (self.phase, self.values) = (Phase::Idle, Values::default());
    }
}

impl Process for FenceNode {
    type Request = Request;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if self.request.is_some() {
            return out.indicate(Response::Unknown(request.id()));
        }
        self.request = Some(request);
        out.set(Timer::Patience, PATIENCE..PATIENCE);
        match self.phase {
            Phase::Serving => self.execute(request, out),
            _ => out.send(MASTER, Message::Acquire),
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (message, self.request) {
            (Message::Append(session, id), _) => {
                self.logs.entry(session).or_default().0.insert(id);
                out.send(from, Message::Stored(session, id));
            }
            (Message::Replay(session, log), _) => {
                let records = self.logs.get(&log).cloned().unwrap_or_default();
                out.send(from, Message::Records(session, records));
            }
            (message @ (Message::Acquire | Message::Commit(..) | Message::Confirm(..)), _) => {
                self.at_master(from, message, out);
            }
            (message, Some(request)) => self.at_server(message, request, out),
            (_, None) => {}
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Lease => self.is_locked = false,
            Timer::Patience => self.give_up(out),
        }
    }
}
