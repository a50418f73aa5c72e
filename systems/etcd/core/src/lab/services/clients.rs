//! Clients that write, watch with every option, read slowly, and contend for two locks. Each
//! operation of the plan is a burst of requests. Calls share few leases, as retries do.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{NodeId, NodeSet, Random};
use simulator::timed::MILLIS;
use simulator::{Clients, DrawRequest, InterfaceEvent, Plan, Workload, operation_random};

use super::interface::{Call, CallId, Indication, Outcome, Request, StreamRequest, Tenure};
use crate::etcd::{
    Command, Compact, DeleteRange, KeyValue, Keys, LeaseCommand, MAX_TTL, MIN_TTL, Operation, Put,
    Txn,
};
use crate::services::{StreamId, Watch};

/// The number of requests in a burst.
const BURST: usize = 40;

const KEYS: [&str; 5] = ["a", "aa", "ab", "b", "c"];

/// The first key and the end of single keys, prefixes, other ranges, and an empty one.
const RANGES: [(&str, &str); 10] = [
    ("a", ""),
    ("b", ""),
    ("a", "b"),
    ("b", "c"),
    ("aa", "ab"),
    ("a", "c"),
    ("aa", "b"),
    ("aa", "bb"),
    ("\0", "\0"),
    ("b", "b"),
];

/// The names of locks. The second is the first key after those of the first.
const NAMES: [&str; 4] = ["l", "l", "l", "l0"];

const STREAMS: usize = 3;
const LEASES: usize = 4;

/// The number of open calls at which clients give one up.
const MAX_CALLS: usize = 8;

#[derive(Clone, Copy, Debug, Default)]
pub struct ServiceClients;

impl Workload<Request, Indication> for ServiceClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        let mut schedule = BTreeMap::new();
        for operation in &plan.operations {
            let mut random = operation_random(plan.seed, operation.count);
            let span = pick(&mut random, &[20, 300, 2000]) * MILLIS;
            for _ in 0..BURST {
                schedule.insert(operation.at + random.below(span), random.bits());
            }
        }
        let lock_share = pick(&mut Random::child(plan.seed, "share of locks"), &[1, 4, 9]);
        Box::new(Run { schedule, lock_share, ..Run::default() })
    }
}

#[derive(Default)]
struct Run {
    /// The time and the seed of each request.
    schedule: BTreeMap<u64, u64>,
    /// The number of requests in ten that concern locks.
    lock_share: u64,
    /// The last number of a stream, a call or a lease.
    last_id: u64,
    revision: i64,
    streams: [Option<(NodeId, StreamId)>; STREAMS],
    leases: [Option<i64>; LEASES],
    /// The candidates and observers that wait.
    calls: Vec<(NodeId, CallId)>,
    /// The keys that have won, the latest last.
    won: Vec<KeyValue>,
}

impl Run {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn draw(&mut self, random: &mut Random, node: NodeId) -> (NodeId, Request) {
        if random.chance(self.lock_share, 10) {
            return self.draw_call(random, node);
        }
        match random.below(16) {
            0 => (node, Request::Tick),
            1..8 => self.draw_stream(random, node),
            _ => (node, Request::Write(self.draw_write(random))),
        }
    }

    fn draw_write(&self, random: &mut Random) -> Command {
        let value = Bytes::from(pick(random, &["", "x", "some more bytes"]));
        let put = |key: &'static str| Put::new(key.into(), value.clone());
        match random.below(10) {
            0 => Command::Compact(Compact { revision: self.revision - pick(random, &[0, 1, 8]) }),
            1 | 2 => {
                let keys = Keys::new(pick(random, &KEYS).into(), pick(random, &["", "d"]).into());
                Command::DeleteRange(DeleteRange { keys, prev_kv: false })
            }
            3..6 => {
                let keys = KEYS[random.below(3) as usize..][..3].iter().rev();
                let success = keys.map(|key| Operation::Put(put(key))).collect();
                Command::Txn(Txn { success, ..Txn::default() })
            }
            _ => Command::Put(put(pick(random, &KEYS))),
        }
    }

    fn draw_stream(&mut self, random: &mut Random, node: NodeId) -> (NodeId, Request) {
        let slot = random.below(STREAMS as u64) as usize;
        let new = (node, self.next_id());
        let (node, id) = *self.streams[slot].get_or_insert(new);
        let request = match random.below(24) {
            0 => {
                self.streams[slot] = None;
                StreamRequest::Close
            }
            1..5 => StreamRequest::Cancel(random.below(6) as i64),
            5..8 => StreamRequest::Progress,
            8..14 => StreamRequest::Read(pick(random, &[0, 1, 3, 1000, 1000])),
            _ => StreamRequest::Create(self.draw_watch(random)),
        };
        (node, Request::Stream(id, request))
    }

    fn draw_watch(&self, random: &mut Random) -> Watch {
        let (first, end) = pick(random, &RANGES);
        let near = (self.revision + pick(random, &[-12, -4, -1, 0, 1, 2, 5])).max(1);
        let start = if random.chance(1, 4) { 0 } else { near };
        Watch {
            id: pick(random, &[None, None, None, Some(1), Some(3)]),
            puts: random.chance(5, 6),
            deletes: random.chance(5, 6),
            prev_kv: random.chance(1, 3),
            progress_notify: random.chance(1, 2),
            fragment: random.chance(1, 4),
            ..Watch::new(Keys::new(first.into(), end.into()), start)
        }
    }

    fn draw_call(&mut self, random: &mut Random, node: NodeId) -> (NodeId, Request) {
        let id = self.next_id();
        let slot = random.below(LEASES as u64) as usize;
        let Some(lease) = self.leases[slot] else {
            self.leases[slot] = Some(id as i64);
            let ttl = pick(random, &[MIN_TTL, MAX_TTL, MAX_TTL]);
            let grant = LeaseCommand::Grant { id: id as i64, ttl };
            return (node, Request::Write(Command::Lease(grant)));
        };
        let name = pick(random, &NAMES).into();
        let call = match random.below(24) {
            0 => {
                self.leases[slot] = None;
                return (node, Request::Write(Command::Lease(LeaseCommand::Revoke { id: lease })));
            }
            1..11 if !self.won.is_empty() => {
                return (node, Request::Call(id, self.draw_winners_call(random)));
            }
            _ if random.chance(self.calls.len() as u64, MAX_CALLS as u64) => {
                let (node, id) = self.calls.remove(random.below(self.calls.len() as u64) as usize);
                return (node, Request::GiveUp(id));
            }
            11 | 12 => Call::Observe { name },
            13 => Call::Campaign { name, lease: 0 },
            _ => Call::Campaign { name, lease },
        };
        self.calls.push((node, id));
        (node, Request::Call(id, call))
    }

    /// Draws a call of one of the last winners, who may have lost the lock since.
    fn draw_winners_call(&self, random: &mut Random) -> Call {
        let own = &self.won[self.won.len().saturating_sub(pick(random, &[1, 1, 2, 3, 4]))];
        let tenure = Tenure::of(own);
        match random.below(4) {
            0 => Call::Unlock(tenure.key),
            1 => Call::Proclaim { tenure, lease: pick(random, &[0, own.lease]) },
            _ => Call::Resign(tenure),
        }
    }
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len() as u64) as usize]
}

impl Clients<Request, Indication> for Run {
    fn next(&self) -> Option<u64> {
        self.schedule.first_key_value().map(|(at, _)| *at)
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        while let Some(due) = self.schedule.first_entry().filter(|first| *first.key() <= now) {
            let mut random = Random::new(due.remove());
            if up.is_empty() {
                continue;
            }
            let node = pick(&mut random, &Vec::from_iter(up.iter()));
            let (node, request) = self.draw(&mut random, node);
            if up.contains(node) {
                return Some((node, request));
            }
        }
        None
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: InterfaceEvent<Request, Indication>) {
        let InterfaceEvent::Indication(_, indication) = event else { return };
        match indication {
            Indication::Applied { view, .. } => self.revision = self.revision.max(view.revision),
            Indication::Outcome(id, outcome @ (Outcome::Won(..) | Outcome::Lost)) => {
                self.calls.retain(|(_, call)| *call != id);
                if let Outcome::Won(own, _) = outcome {
                    self.won.push(own);
                }
            }
            _ => {}
        }
    }

    /// Ends the requests. The monitor judges progress whenever a node is idle.
    fn healed(&mut self, _: u64, _: NodeSet) {
        self.schedule.clear();
    }
}
