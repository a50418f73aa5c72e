//! The witness of a whole node, and what a node may still hold when it has nothing to do.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use model::NodeId;
use model::order::Order;
use replica::workers::is_worker;

use super::{Call, Node, Ordered, Roles};
use crate::chunk::{ChunkId, Version};
use crate::chunkserver::Stage;
use crate::effects::{Asker, Context, Effect};
use crate::message::{Attempt, Holders, Message, ToAgent, ToMaster};
use crate::witness::{Cause, Checked, Step, require};
use crate::{agent, chunkserver, master};

/// The witnesses of all roles of a node, since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Witness {
    cause: Cause,
    master: master::checks::Witness,
    chunkserver: chunkserver::checks::Witness,
    agent: agent::checks::Witness,
    share: Share,
    /// The paths that the steps have taken, one bit each.
    pub paths: u32,
    /// The first violation.
    pub violation: Option<String>,
}

/// The replicas that a node must get before it is ready.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Share {
    /// The chunks that it has lacked ever since it began to serve, and that too few others hold.
    lacking: Option<BTreeSet<ChunkId>>,
    was_empty: bool,
    was_ready: bool,
    /// The chunks of each question for the master.
    questions: BTreeMap<Attempt, Vec<ChunkId>>,
}

impl Roles {
    /// Tells the witness the input of the next step.
    pub(super) fn note_cause(&mut self, cause: impl FnOnce() -> Cause) {
        if let Some(witness) = &mut self.witness {
            witness.cause = cause();
        }
    }

    pub(crate) fn note_call(&mut self, call: &Call) {
        match call {
            Call::Start(ticket, task) => self.note_cause(|| Cause::Task(*ticket, task.clone())),
            Call::Finished(job, result) => self.note_cause(|| Cause::Job(*job, result.clone())),
            Call::Master(_) | Call::Received(..) => {}
            Call::SlowDisk(_) | Call::SyncTime(_) | Call::LinkStalled(_) => {}
        }
    }

    /// Checks the step that has ended. So many effects were queued before it.
    pub(crate) fn review(&mut self, earlier: usize, cx: &Context<'_>) {
        let Some(mut witness) = self.witness.take() else { return };
        let cause = mem::take(&mut witness.cause);
        if witness.violation.is_none() {
            let step = Step { cause: &cause, cx, earlier, paths: Cell::new(0) };
            witness.violation = witness.check(self, &step).err();
            witness.paths |= step.paths.get();
        }
        self.witness = Some(witness);
    }
}

impl<O: Order<Command = Ordered>> Node<O> {
    /// Checks that the node has finished all work, and has freed the memory for it.
    pub(crate) fn check_idle(&self) -> Checked {
        let mut askers = self.pending.values();
        require!(askers.all(|asker| *asker == Asker::Replicas), "still waits for the log");
        require!(self.held.is_empty(), "still holds the reply to a snapshot");
        require!(self.roles.readiness.is_ready(), "is still not ready");
        self.roles.agent.check_idle()?;
        self.roles.chunkserver.check_idle()?;
        self.roles.master.as_ref().map_or(Ok(()), |master| master.check_idle())
    }
}

impl Witness {
    fn check(&mut self, roles: &Roles, step: &Step<'_>) -> Checked {
        self.master.check(roles.master.as_ref(), step)?;
        self.chunkserver.check(&roles.chunkserver, step)?;
        self.agent.check(&roles.agent, step)?;
        if self.share.was_ready {
            return Ok(());
        }
        self.share.update(roles, step);
        if !roles.readiness.is_ready() {
            return Ok(());
        }
        self.share.was_ready = true;
        require!(self.chunkserver.has_checked_all(), "is ready before it has checked its replicas");
        let lacking = self.share.lacking.take().ok_or("is ready before it serves")?;
        require!(lacking.is_empty(), "is ready, but lacks its share {lacking:?}");
        Ok(())
    }
}

impl Share {
    fn update(&mut self, roles: &Roles, step: &Step<'_>) {
        let (server, cx) = (&roles.chunkserver, step.cx);
        if server.stage != Stage::Serving {
            return;
        }
        let table = &cx.metadata.table;
        let lacking = self.lacking.get_or_insert_with(|| {
            self.was_empty = server.replicas.is_empty();
            table.chunks(0).map(|(id, _)| id).collect()
        });
        let members = Vec::from_iter(cx.servers().map(|(node, _)| node));
        let staying = Vec::from_iter(members.iter().copied().filter(|it| !cx.is_draining(*it)));
        let takes_all =
            self.was_empty || staying.iter().rfind(|it| !is_worker(**it)) == Some(&cx.me);
        let mut located = BTreeMap::new();
        if let Cause::Message(_, Message::Agent(attempt, ToAgent::Located(all))) = step.cause {
            located.extend(self.questions.get(attempt).into_iter().flatten().zip(all));
        }
        let others = |nodes: &[NodeId]| {
            nodes.iter().filter(|it| **it != cx.me && members.contains(it)).count()
        };
        lacking.retain(|id| {
            let Some(chunk) = table.chunk(*id) else { return false };
            let wanted = usize::from(chunk.replication).min(staying.len());
            let lacks = match server.reported(*id) {
                Some(own) => own.is_damaged || own.version < chunk.version,
                None => takes_all || wanted == staying.len(),
            };
            let is_excused = located.get(id).is_some_and(|Holders { sound, silent, .. }| {
                let hosts = BTreeSet::from_iter(staying.iter().map(|it| cx.host(*it))).len();
                let is_on_host =
                    sound.iter().any(|it| *it != cx.me && cx.host(*it) == cx.host(cx.me));
                others(sound) >= wanted
                    || others(sound) + others(silent) == 0
                    || (is_on_host && hosts >= wanted.max(2))
            });
            staying.contains(&cx.me) && chunk.version > Version::NONE && lacks && !is_excused
        });
        for effect in step.effects() {
            if let Effect::Send(_, Message::Master(ToMaster::Locate(attempt, chunks))) = effect {
                self.questions.insert(*attempt, chunks.clone());
            }
        }
    }
}
