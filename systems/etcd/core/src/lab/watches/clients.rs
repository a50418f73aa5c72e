//! Clients of a simulated store with watchers. Some write, some watch and resume at other nodes,
//! and some keep a lease alive for a while.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use model::{NodeId, NodeSet, Random};
use replica::Operation;
use simulator::timed::{MILLIS, SECONDS};
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Plan, Probes, Workload, operation_random,
};

use super::READER;
use crate::etcd::{
    Command, Compact, DeleteRange, KeyValue, Keys, LeaseCommand, Operation as TxnOperation, Put,
    ROOT, Reply, Txn,
};
use crate::watched::{Indication, Request};

/// The keys that clients write. The reader may read the first two.
const KEYS: [&str; 4] = ["a", "b", "c", "d"];

/// The user, the first key and the end of what each watching client wants. The last one may only
/// read the beginning of its range.
const WATCHED: [(&str, &str, &str); 4] =
    [(ROOT, "\0", "\0"), (READER, "a", "c"), (ROOT, "b", "d"), (READER, "a", "d")];

/// The time of every lease in seconds: the shortest possible one.
const TTL: i64 = 2;

/// The time for which a lease lasts at least, in virtual nanoseconds: no clock is faster than the
/// others by more than a tenth.
const SHORTEST: u64 = TTL as u64 * SECONDS * 9 / 10;

/// The interval at which a lease is renewed.
const RENEWAL: u64 = 400 * MILLIS;

/// Clients that watch, and clients with leases.
#[derive(Clone, Copy, Debug, Default)]
pub struct WatchClients;

impl Workload<Request, Indication> for WatchClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        Box::new(Run {
            seed: plan.seed,
            settle: plan.settle,
            is_quiet: plan.quiet,
            operations: plan.operations.iter().copied().collect(),
            probes: None,
            queue: VecDeque::new(),
            last_id: 0,
            revision: 1,
            watchers: Default::default(),
            leases: BTreeMap::new(),
            requests: BTreeMap::new(),
            early: None,
        })
    }
}

/// The clients of one run.
struct Run {
    seed: u64,
    settle: u64,
    is_quiet: bool,
    operations: VecDeque<simulator::Operation>,
    probes: Option<Probes>,
    /// The requests that are sent next.
    queue: VecDeque<(NodeId, Request)>,
    last_id: u64,
    /// The highest revision that a watcher was told.
    revision: i64,
    watchers: [Watching; WATCHED.len()],
    leases: BTreeMap<i64, Lease>,
    /// The pending requests about leases: the lease, and the time of the request.
    requests: BTreeMap<u64, (i64, u64)>,
    /// The first lease that has ended too early, as a sentence.
    early: Option<String>,
}

/// A client that watches.
#[derive(Default)]
struct Watching {
    /// The node and the id of the open watcher.
    open: Option<(NodeId, u64)>,
    /// The revision up to which it has received all events.
    told: i64,
}

/// A lease with one key.
struct Lease {
    /// The time of the next renewal, and the time after which there are no more.
    next: u64,
    until: u64,
    /// The lease cannot end before this time. It is 0 until the lease is granted.
    lasts_until: u64,
    has_key: bool,
    /// Whether the lease is known to have ended.
    has_ended: bool,
}

fn key_of(lease: i64) -> Bytes {
    format!("lease{lease}").into()
}

impl Run {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn update(&mut self, node: NodeId, command: Command) -> u64 {
        let id = self.next_id();
        let request = replica::Request::Execute { id, operation: Operation::Update(command) };
        self.queue.push_back((node, Request::Store(request)));
        id
    }

    /// Makes a request about a lease.
    fn use_lease(&mut self, now: u64, node: NodeId, lease: i64, command: Command) {
        let id = self.update(node, command);
        self.requests.insert(id, (lease, now));
    }

    /// Does what the operation with this number is.
    fn operate(&mut self, now: u64, up: NodeSet, number: u64) {
        let mut random = operation_random(self.seed, number);
        let Some(node) = pick(&mut random, up) else { return };
        let key = |random: &mut Random| KEYS[random.below(KEYS.len() as u64) as usize].into();
        let put = |random: &mut Random| Put::new(key(random), number.to_string().into());
        match random.below(20) {
            0..7 => _ = self.update(node, Command::Put(put(&mut random))),
            7 | 8 => {
                let (keys, prev_kv) = (Keys::One(key(&mut random)), false);
                self.update(node, Command::DeleteRange(DeleteRange { keys, prev_kv }));
            }
            9..12 => {
                let keys = [&KEYS[..2], &KEYS[2..]][random.below(2) as usize];
                let put = |key: &&'static str| Put::new((*key).into(), number.to_string().into());
                let success = keys.iter().map(|key| TxnOperation::Put(put(key))).collect();
                self.update(node, Command::Txn(Txn { success, ..Txn::default() }));
            }
            12 => {
                let revision = self.revision - random.below(4) as i64;
                self.update(node, Command::Compact(Compact { revision }));
            }
            13..18 => self.watch(node, random.below(WATCHED.len() as u64) as usize),
            // After faults have healed, every lease must end.
            _ if number >= Probes::FIRST => {}
            _ => {
                let (lease, until) = (number as i64 + 1, now + random.below(6 * SECONDS));
                let (next, lasts_until) = (now + RENEWAL, 0);
                let grant = LeaseCommand::Grant { id: lease, ttl: TTL };
                self.use_lease(now, node, lease, Command::Lease(grant));
                let (has_key, has_ended) = (false, false);
                self.leases.insert(lease, Lease { next, until, lasts_until, has_key, has_ended });
            }
        }
    }

    /// Lets a client watch at this node. It continues with the revision after its last one.
    fn watch(&mut self, node: NodeId, number: usize) {
        let id = self.next_id();
        let watching = &mut self.watchers[number];
        if let Some((node, id)) = watching.open.replace((node, id)) {
            self.queue.push_back((node, Request::Cancel { id }));
        }
        let start = if watching.told == 0 { 0 } else { watching.told + 1 };
        let (user, first, end) = WATCHED[number];
        let (user, keys) = (user.into(), Keys::new(first.into(), end.into()));
        self.queue.push_back((node, Request::Watch { id, user, keys, start }));
    }

    /// Renews the leases for which it is time.
    fn renew(&mut self, now: u64, up: NodeSet) {
        let is_due = |(_, lease): &(&i64, &Lease)| lease.next <= now && !lease.has_ended;
        let due: Vec<i64> = self.leases.iter().filter(is_due).map(|(id, _)| *id).collect();
        for id in due {
            let Some(lease) = self.leases.get_mut(&id) else { continue };
            lease.next = if now < lease.until { now + RENEWAL } else { u64::MAX };
            let mut random = operation_random(self.seed ^ now, id as u64);
            let Some(node) = pick(&mut random, up) else { continue };
            if lease.lasts_until == 0 {
                continue;
            }
            let had_key = std::mem::replace(&mut lease.has_key, true);
            let command = match had_key {
                false => Command::Put(Put { lease: id, ..Put::new(key_of(id), Bytes::new()) }),
                true => Command::Lease(LeaseCommand::KeepAlive { id }),
            };
            self.use_lease(now, node, id, command);
        }
    }

    /// Notes the reply to a request about a lease.
    fn note_reply(&mut self, now: u64, id: u64, reply: &Reply) {
        let Some((lease, sent)) = self.requests.remove(&id) else { return };
        match reply {
            // Somebody has only asked for the remaining time.
            Reply::Lease(reply) if reply.granted_ttl > 0 => {}
            Reply::Lease(reply) if reply.ttl > 0 => {
                if let Some(lease) = self.leases.get_mut(&lease) {
                    lease.lasts_until = lease.lasts_until.max(sent + SHORTEST);
                }
            }
            Reply::Lease(_) | Reply::Refused(_) => self.end(now, lease),
            _ => {}
        }
    }

    /// Notes that a lease has ended.
    fn end(&mut self, now: u64, id: i64) {
        let Some(lease) = self.leases.get_mut(&id) else { return };
        lease.has_ended = true;
        if now < lease.lasts_until && self.early.is_none() {
            let millis = (lease.lasts_until - now) / MILLIS;
            self.early = Some(format!("Lease {id} has ended {millis} ms too early, or more."));
        }
    }

    fn note_events(&mut self, now: u64, events: &[KeyValue]) {
        let ended: Vec<i64> = self.leases.keys().copied().collect();
        let is_deleted =
            |lease: &i64| events.iter().any(|kv| kv.version == 0 && kv.key == key_of(*lease));
        ended.into_iter().filter(is_deleted).for_each(|lease| self.end(now, lease));
    }

    fn watching(&mut self, id: u64) -> Option<&mut Watching> {
        self.watchers.iter_mut().find(|watching| watching.open.is_some_and(|(_, open)| open == id))
    }
}

/// Draws one of the nodes.
fn pick(random: &mut Random, nodes: NodeSet) -> Option<NodeId> {
    let nodes: Vec<NodeId> = nodes.iter().collect();
    (!nodes.is_empty()).then(|| nodes[random.below(nodes.len() as u64) as usize])
}

impl Clients<Request, Indication> for Run {
    fn next(&self) -> Option<u64> {
        let operation = self.operations.front().map(|operation| operation.at);
        let probe = self.probes.as_ref().map(Probes::next);
        let renewals = self.leases.values().filter(|lease| !lease.has_ended);
        let renewal = renewals.map(|lease| lease.next).min().filter(|next| *next < u64::MAX);
        let queued = (!self.queue.is_empty()).then_some(0);
        operation.into_iter().chain(probe).chain(renewal).chain(queued).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        loop {
            while let Some((node, request)) = self.queue.pop_front() {
                if up.contains(node) {
                    return Some((node, request));
                }
            }
            self.renew(now, up);
            if let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
                self.operate(now, up, operation.count);
            } else if let Some((node, number)) = self.probes.as_mut().and_then(|p| p.due(now)) {
                self.operate(now, NodeSet::from_iter([node]), number);
                // A lease that is still known must end.
                let known = self.leases.iter().find(|(_, lease)| !lease.has_ended);
                if let Some(id) = known.map(|(id, _)| *id) {
                    let command = LeaseCommand::TimeToLive { id, keys: false };
                    self.use_lease(now, node, id, Command::Lease(command));
                }
            } else if self.queue.is_empty() {
                return None;
            }
        }
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Indication>) {
        match event {
            InterfaceEvent::Indication(
                _,
                Indication::Store(replica::Indication::Reply { id, reply }),
            ) => {
                self.note_reply(now, id, &reply);
            }
            InterfaceEvent::Indication(_, Indication::Opened { id, revision }) => {
                if let Some(watching) = self.watching(id) {
                    watching.told = revision;
                }
            }
            InterfaceEvent::Indication(_, Indication::Events { id, events, revision }) => {
                self.revision = self.revision.max(revision);
                if let Some(watching) = self.watching(id) {
                    watching.told = revision;
                }
                self.note_events(now, &events);
            }
            InterfaceEvent::Indication(
                _,
                Indication::Compacted { id, .. } | Indication::Refused { id },
            ) => {
                if let Some(watching) = self.watching(id) {
                    *watching = Watching::default();
                }
            }
            InterfaceEvent::Crash(node) => {
                for watching in &mut self.watchers {
                    watching.open.take_if(|(open, _)| *open == node);
                }
            }
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.leases.values_mut().for_each(|lease| lease.next = u64::MAX);
        match self.is_quiet {
            true => self.operations.clear(),
            false => self.probes = Some(Probes::new(now, core, self.settle)),
        }
    }

    /// Leases were renewed last when faults healed. While clients write, they learn which ones have
    /// ended.
    fn settled(&self) -> Result<(), String> {
        let known = self.leases.iter().find(|(_, lease)| !lease.has_ended && !self.is_quiet);
        match known {
            Some((id, _)) => Err(format!("Lease {id} has not ended, although nobody renews it.")),
            None => Ok(()),
        }
    }

    fn check_history(&self) -> HistoryVerdict {
        self.early.clone().map_or(HistoryVerdict::Holds, HistoryVerdict::Violated)
    }
}
