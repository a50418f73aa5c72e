//! The calling service with its workers, and its proxy.

use std::collections::{BTreeMap, VecDeque};

use model::{NodeId, NodeSet, Out};

use super::Node;
use super::connections::{Lease, Pools};
use super::interface::{CATALOG, Indication, Message, Request, Service, Timeout};
use crate::{Attempt, Call, Mutant, Outcome, Policy, Upstream};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Front {
    workers: usize,
    /// The requests that wait for a worker.
    pub waiting: VecDeque<Job>,
    /// The requests that hold a worker, by their numbers.
    pub running: BTreeMap<u64, Running>,
    /// The proxy's view of each [`Service`].
    pub upstreams: [Upstream<NodeId>; 2],
    /// The policy that the next reload brings.
    next_policy: Policy,
    /// The instances of `reviews` that discovery reports.
    reviews: NodeSet,
    /// Without pools, an instance chooses the outcome of an attempt itself.
    pub pools: Option<Pools>,
    /// For each service, the requests and the retries that were sent. Only the checks read them.
    pub sent: [(u64, u64); 2],
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Job {
    pub id: u64,
    pub service: Service,
    is_idempotent: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Running {
    pub job: Job,
    pub call: Call,
    pub attempt: u8,
    lease: Option<Lease>,
}

impl Front {
    pub fn new(nodes: usize, workers: usize, policy: &Policy, mutant: Option<Mutant>) -> Front {
        let mut upstreams = [(); 2].map(|()| Upstream::new(policy.clone(), mutant));
        let reviews = NodeSet::from_iter(NodeId::first(nodes).skip(2));
        upstreams[Service::Catalog as usize].set_instances([CATALOG]);
        upstreams[Service::Reviews as usize].set_instances(reviews.iter());
        let (waiting, running, sent) = Default::default();
        let next_policy = Policy {
            retries: 0,
            breaker_failures: policy.breaker_failures + 1,
            max_requests: policy.max_requests.div_ceil(2),
            ..policy.clone()
        };
        Front { workers, waiting, running, upstreams, next_policy, reviews, pools: None, sent }
    }

    pub fn request(&mut self, request: Request, out: &mut Out<Node>) {
        match request {
            Request::Call { id, service, is_idempotent } => {
                if self.running.len() >= self.workers {
                    out.indicate(Indication::Waits(id));
                }
                self.waiting.push_back(Job { id, service, is_idempotent });
            }
            Request::Cancel => {
                if let Some(&id) = self.running.keys().next_back() {
                    self.finish(id, Indication::Cancelled(id), out);
                }
            }
            Request::Toggle(node) => {
                if !self.reviews.insert(node) {
                    self.reviews.remove(node);
                }
                self.upstreams[Service::Reviews as usize].set_instances(self.reviews.iter());
            }
            Request::Reload => {
                let policy = self.next_policy.clone();
                self.next_policy = self.upstreams[0].policy.clone();
                self.upstreams.iter_mut().for_each(|upstream| upstream.set_policy(policy.clone()));
            }
        }
        self.assign_workers(out);
    }

    /// Handles the outcome of an attempt. A timeout names none, and ends the current one.
    pub fn reply(&mut self, id: u64, attempt: Option<u8>, outcome: Outcome, out: &mut Out<Node>) {
        // The proxy has closed the connections of earlier attempts.
        let is_current = |running: &&mut Running| attempt.is_none_or(|it| it == running.attempt);
        let Some(running) = self.running.get_mut(&id).filter(is_current) else { return };
        let service = running.job.service as usize;
        let mut outcome = outcome;
        if let (Some(pools), Some(lease)) = (&mut self.pools, &mut running.lease) {
            let Some(concluded) = pools.conclude(lease, outcome, out.now()) else {
                let to = lease.to;
                return running.transmit(to, out);
            };
            outcome = concluded;
        }
        match self.upstreams[service].conclude(&mut running.call, outcome, true, out.now()) {
            Some(next) => {
                self.sent[service].1 += u64::from(outcome != Outcome::Unsent);
                running.send(&next, self.pools.as_mut(), out);
            }
            None => self.finish(id, Indication::Responded(id, outcome), out),
        }
        self.assign_workers(out);
    }

    fn assign_workers(&mut self, out: &mut Out<Node>) {
        while self.running.len() < self.workers
            && let Some(job) = self.waiting.pop_front()
        {
            let upstream = &mut self.upstreams[job.service as usize];
            let mut running = match upstream.admit(job.is_idempotent, out.now()) {
                Ok(call) => Running { job, call, attempt: 0, lease: None },
                Err(refusal) => {
                    out.indicate(Indication::Refused(job.id, refusal));
                    continue;
                }
            };
            self.sent[job.service as usize].0 += 1;
            match upstream.attempt(&mut running.call, out.now()) {
                Ok(attempt) => {
                    running.send(&attempt, self.pools.as_mut(), out);
                    self.running.insert(job.id, running);
                }
                Err(refusal) => {
                    upstream.release(running.call);
                    out.indicate(Indication::Refused(job.id, refusal));
                }
            }
        }
    }

    fn finish(&mut self, id: u64, indication: Indication, out: &mut Out<Node>) {
        let Some(Running { job, call, .. }) = self.running.remove(&id) else { return };
        self.upstreams[job.service as usize].release_at(call, out.now());
        out.cancel(Timeout(id));
        out.indicate(indication);
    }
}

impl Running {
    /// Sends an attempt. The network's own delays stand for the pause before it.
    fn send(&mut self, attempt: &Attempt<NodeId>, pools: Option<&mut Pools>, out: &mut Out<Node>) {
        self.lease = pools.map(|pools| pools.lease(attempt, out.now()));
        self.transmit(attempt.to, out);
        let left = attempt.deadline - out.now();
        out.set(Timeout(self.job.id), left..left);
    }

    fn transmit(&mut self, to: NodeId, out: &mut Out<Node>) {
        self.attempt += 1;
        let Job { id, is_idempotent, .. } = self.job;
        let meets_close = self.lease.as_ref().is_some_and(|lease| lease.meets_close);
        out.send(to, Message::Call { id, attempt: self.attempt, is_idempotent, meets_close });
    }
}
