//! A model of the store: one durable log of changes, with transactions and watchers.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use model::{NodeId, Out};

use super::Node;
use super::interface::{Message, Record, RequestId, Timer};
use crate::{Change, Instance, StoreRequest, StoreResponse};

/// The time after which a watcher gets a response without changes.
const PROGRESS: Duration = Duration::from_millis(60);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Store {
    pub log: Vec<Change>,
    /// The request of each agent that waits for changes, and the revision that it has.
    watchers: BTreeMap<NodeId, (RequestId, u64)>,
}

impl Store {
    /// Every response waits for the disk, as one of the real store waits for its commit.
    pub fn serve(&mut self, from: NodeId, id: RequestId, it: StoreRequest, out: &mut Out<Node>) {
        let agent = from.to_string();
        let response = match it {
            StoreRequest::Claim => {
                let own = self.current().filter(|it| it.agent == agent);
                let instances = own.filter_map(|it| it.instance.clone()).collect();
                StoreResponse::Claimed(self.commit(&agent, Vec::new(), out), instances)
            }
            StoreRequest::Write { guard, changes } => {
                let found = self.log.iter().rfind(|it| it.agent == agent).map(|it| it.revision);
                match guard.is_none() || guard == found {
                    true => StoreResponse::Written(self.commit(&agent, changes, out)),
                    false => StoreResponse::Failed("the guard has changed".into()),
                }
            }
            StoreRequest::Leave(_) => unreachable!("Agents of the lab end only by crashing."),
            StoreRequest::Follow(None) => {
                StoreResponse::Snapshot(self.revision(), self.current().cloned().collect())
            }
            StoreRequest::Follow(Some(after)) => {
                if self.watchers.is_empty() {
                    out.set(Timer::Progress, PROGRESS..PROGRESS);
                }
                self.watchers.insert(from, (id, after));
                if after < self.revision() {
                    self.answer_watchers(out);
                }
                return;
            }
        };
        out.send_durable(from, Message::Response(id, response));
    }

    pub fn answer_watchers(&mut self, out: &mut Out<Node>) {
        if !self.watchers.is_empty() {
            out.cancel(Timer::Progress);
        }
        for (agent, (id, after)) in core::mem::take(&mut self.watchers) {
            let changes = self.log[self.log.partition_point(|it| it.revision <= after)..].to_vec();
            let response = StoreResponse::Changes(self.revision(), changes);
            out.send_durable(agent, Message::Response(id, response));
        }
    }

    /// Iterates over the keys that exist.
    pub fn current(&self) -> impl Iterator<Item = &Change> {
        let last = BTreeMap::from_iter(self.log.iter().map(|it| ((&it.agent, &it.id), it)));
        last.into_values().filter(|it| it.id.is_empty() || it.instance.is_some())
    }

    fn revision(&self) -> u64 {
        self.log.last().map_or(0, |change| change.revision)
    }

    /// Changes an agent's guard and some of its instances, and returns the new revision.
    fn commit(
        &mut self,
        agent: &str,
        changes: Vec<(String, Option<Instance>)>,
        out: &mut Out<Node>,
    ) -> u64 {
        let revision = self.revision() + 1;
        for (id, instance) in [(String::new(), None)].into_iter().chain(changes) {
            let change = Change { agent: agent.into(), id, instance, revision, has_left: false };
            out.save(Record::Change(change.clone()));
            self.log.push(change);
        }
        self.answer_watchers(out);
        revision
    }
}
