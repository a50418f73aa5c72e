//! A replica as a process, which pulls from the others in turn.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::time::Duration;

use model::{NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::interface::{Meeting, Request, Response};
use super::memory::{Database, Disk, Memory};
use super::transfer::{self, empty};
use super::{rehearsal, successions};
use crate::anti_entropy::{Batch, Item};
use crate::error::{Error, Refusal};
use crate::mutant::Mutant;
use crate::replica::Replica;
use crate::storage::{State, View};
use crate::vector::Summary;
use crate::write::ReplicaId;

/// A node with a replica of the schedule.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub(super) me: NodeId,
    pub(super) replica: Replica<Memory>,
    /// An error that no sound replica has.
    pub(super) failure: Option<String>,
    /// The replica that this one has created in place of each retired one.
    successors: BTreeMap<ReplicaId, ReplicaId>,
    nodes: u16,
    batch: usize,
    has_lazy_databases: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for the writes that a replica lacks.
    Pull(ReplicaId, Summary),
    Batch(Box<Batch<Meeting, Database>>),
    /// Tells a retired replica that its writes are safe, and names its successor.
    Replace(ReplicaId, ReplicaId),
    /// Delays a node's own response until its log is durable.
    Respond(Response),
}

named! {
    /// The timer of a node.
    pub enum Timer {
        /// The node meets another one.
        Meet,
    }
}

type Result<T> = std::result::Result<T, Error<String>>;

impl Server {
    /// Returns a node of a database whose primary, n0, has created a replica for each other node.
    pub(super) fn founder(
        me: NodeId,
        nodes: usize,
        batch: usize,
        has_lazy_databases: bool,
        mutant: Option<Mutant>,
    ) -> Server {
        let found = || -> Result<Replica<Memory>> {
            let mut primary = empty(ReplicaId::PRIMARY);
            let names = (1..nodes).map(|_| primary.create_replica()).collect::<Result<Vec<_>>>()?;
            let Some(index) = me.index().checked_sub(1) else { return Ok(primary) };
            let mut replica = empty(names[index].clone());
            let batch = primary.next_batch(&mut Summary::default(), |_| false)?;
            batch.into_iter().try_for_each(|batch| replica.receive(batch))?;
            replica.catch_up().map(|()| replica)
        };
        let mut replica = found().expect("A new primary creates replicas.").with_mutant(mutant);
        replica.storage.write_back(View::Committed);
        replica.storage.write_back(View::Tentative);
        replica.storage.has_changed = false;
        let (successors, nodes) = (BTreeMap::new(), nodes as u16);
        Server { me, replica, failure: None, successors, nodes, batch, has_lazy_databases }
    }

    /// Runs a handler, and saves the disk if that has changed it.
    fn step(
        &mut self,
        out: &mut Out<Self>,
        handle: impl FnOnce(&mut Self, &mut Out<Self>) -> Result<()>,
    ) {
        let result = handle(self, out);
        self.note(result);
        let storage = &mut self.replica.storage;
        let has_changed = storage.has_changed;
        for view in [View::Committed, View::Tentative] {
            let is_late = |out: &mut Out<Self>| !has_changed || out.choose(2) == 0;
            if storage.is_dirty(view) && !(self.has_lazy_databases && is_late(out)) {
                storage.write_back(view);
            }
        }
        if std::mem::take(&mut storage.has_changed) {
            out.save(storage.disk.clone());
        }
    }

    fn note(&mut self, result: Result<()>) {
        match result {
            Err(Error::Storage(why)) => self.failure = Some(why),
            Err(Error::Refused(Refusal::Fork(replica))) => {
                self.failure = Some(format!("{replica} seems to have two histories"));
            }
            Err(Error::Refused(Refusal::Malformed)) => {
                self.failure = Some("a batch seems malformed".into());
            }
            // A client that is refused gets no response, and tries another replica.
            Ok(()) | Err(Error::Refused(_)) => {}
        }
    }

    fn serve(&mut self, request: Request, out: &mut Out<Self>) -> Result<()> {
        let mut unused = Default::default();
        let response = match request {
            Request::Reserve(meeting, mut client) => {
                let session = client.as_mut().map_or(&mut unused, |it| &mut it.session);
                Response::Accepted(meeting, self.replica.update(meeting, session)?, client)
            }
            Request::Read(view, mut client) => {
                let session = client.as_mut().map_or(&mut unused, |it| &mut it.session);
                self.replica.begin_read(view, session)?;
                let schedule = self.replica.storage.database(view).schedule.clone();
                Response::Schedule(view, schedule, client)
            }
            Request::Truncate(kept) => return self.replica.truncate(kept).map(drop),
            Request::Retire => return self.replica.retire().map(drop),
            Request::Rehearse(seed) => {
                rehearsal::run(&self.replica, seed).map_err(Error::Storage)?;
                return successions::run(self.replica.mutant, seed).map_err(Error::Storage);
            }
        };
        out.send_durable(self.me, Message::Respond(response));
        Ok(())
    }

    /// Handles a message. All replies wait for the disk: a replica that forgot a write which
    /// another one has would use its stamp or its commit number again.
    fn handle(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) -> Result<()> {
        match message {
            Message::Pull(id, _) if self.replica.state.known.vector.is_retired(&id) => {
                let successor = match self.successors.get(&id) {
                    Some(successor) => successor.clone(),
                    None => self.replica.create_replica()?,
                };
                self.successors.insert(id.clone(), successor.clone());
                out.send_durable(from, Message::Replace(id, successor));
            }
            Message::Pull(_, mut summary) => {
                self.check_header(&summary)?;
                let mut items = 0;
                let is_full = |_: &Item<Meeting>| {
                    items += 1;
                    items >= self.batch
                };
                if let Some(batch) = self.replica.next_batch(&mut summary, is_full)? {
                    out.send_durable(from, Message::Batch(batch.into()));
                }
            }
            Message::Batch(batch) => {
                let (sender, before) = (batch.sender.clone(), self.replica.state.known.clone());
                self.check_header(&sender)?;
                transfer::receive(&mut self.replica, *batch)?;
                if self.replica.state.known.covers(&sender) {
                    self.replica.catch_up()?;
                } else if self.replica.state.known != before {
                    self.pull(from, out);
                }
            }
            Message::Replace(retired, successor) if retired == self.replica.state.id => {
                self.replica = empty(successor).with_mutant(self.replica.mutant);
            }
            Message::Replace(..) => {}
            Message::Respond(response) => out.indicate(response),
        }
        Ok(())
    }

    /// Looks for signs of a copied replica. No node has one, so any sign is a failure.
    fn check_header(&mut self, other: &Summary) -> Result<()> {
        if transfer::is_superseded(&mut self.replica, other)? {
            return Err(Refusal::Fork(self.replica.state.id.clone()).into());
        }
        Ok(())
    }

    fn pull(&self, from: NodeId, out: &mut Out<Self>) {
        let State { id, known, .. } = &self.replica.state;
        out.send_durable(from, Message::Pull(id.clone(), known.clone()));
    }
}

impl Process for Server {
    type Request = Request;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Disk;

    fn recover(&mut self, disk: Disk) {
        let mutant = self.replica.mutant;
        self.replica = Replica::new(disk.state.clone(), Memory::recover(disk)).with_mutant(mutant);
    }

    fn records(&self) -> Vec<Disk> {
        vec![self.replica.storage.disk.clone()]
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.step(out, |server, _| server.replica.catch_up());
        out.set(Timer::Meet, Duration::from_millis(50)..Duration::from_millis(250));
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        self.step(out, |server, out| server.serve(request, out));
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        self.step(out, |server, out| server.handle(from, message, out));
    }

    fn timer(&mut self, _: Timer, out: &mut Out<Self>) {
        let other = out.choose(u32::from(self.nodes) - 1) as u16;
        self.pull(NodeId(other + u16::from(other >= self.me.0)), out);
        self.start(out);
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Pull(_, Summary { commit, vector, .. }) => {
                let stamps = vector.stamps().map(|(replica, stamp)| format!("{stamp}@{replica}"));
                write!(f, "Pull commit={commit} [{}]", Vec::from_iter(stamps).join(" "))
            }
            Message::Batch(batch) => {
                write!(f, "Batch base={}", batch.base.commit)?;
                if let Some(snapshot) = &batch.snapshot {
                    write!(f, " snapshot={}", snapshot.summary.commit)?;
                }
                batch.items.iter().try_for_each(|item| match item {
                    Item::Committed(write) => write!(f, " committed:{}", write.id),
                    Item::CommitNotice(id) => write!(f, " notice:{id}"),
                    Item::Tentative(write) => write!(f, " tentative:{}", write.id),
                })
            }
            Message::Replace(retired, successor) => write!(f, "Replace {retired} by {successor}"),
            Message::Respond(response) => write!(f, "Respond {response}"),
        }
    }
}
