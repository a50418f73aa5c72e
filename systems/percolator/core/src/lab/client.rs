//! A simulated client: it drives tasks over a network that loses, delays and duplicates messages.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{NodeId, Out};

use super::Settings;
use super::application::Session;
use super::bigtable::{LISTS, SOURCES};
use super::copier::Copier;
use super::interface::{JobId, Message, Record, Request, Tag};
use super::node::{BIGTABLE, Node};
use super::operator::Orders;
use crate::oracle::{Oracle, Progress};
use crate::{Answer, Call, Context, Mutant, Replies, Reply, Step};

/// The time after which a request is sent again, or given up.
const TIMEOUT: Duration = Duration::from_millis(300);

/// The client that removes the observer.
const REMOVER: NodeId = NodeId(1);

/// A job, the number of its step, and the index of its call for a timestamp.
type Waiter = (JobId, u32, usize);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    pub incarnation: u32,
    pub is_observing: bool,
    is_remover: bool,
    epoch: u32,
    moves: bool,
    deletes: bool,
    resends: u8,
    context: Context,
    oracle: Oracle<Waiter>,
    commit_oracle: Oracle<Waiter>,
    copier: Copier,
    pub sessions: BTreeMap<u64, Session>,
    waits: BTreeMap<JobId, Wait>,
}

/// The calls of a job's last step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Wait {
    step: u32,
    calls: Vec<(Call, Option<Reply>)>,
    resent: u8,
}

impl Client {
    pub fn new(me: NodeId, settings: &Settings, mutant: Option<Mutant>) -> Client {
        let observed = if settings.operated { SOURCES } else { LISTS };
        Client {
            incarnation: 0,
            is_observing: settings.observed || settings.operated,
            is_remover: me == REMOVER,
            epoch: 0,
            moves: settings.moves,
            deletes: settings.deletes,
            resends: settings.resends,
            context: Context {
                now: 0,
                lock_ttl: settings.ttl,
                lease: settings.lease,
                max_batch: settings.max_batch,
                mutant,
            },
            oracle: Oracle::new(mutant),
            commit_oracle: Oracle::for_commits(mutant),
            copier: Copier::new(observed, me.0.wrapping_mul(0x9e37)),
            sessions: BTreeMap::new(),
            waits: BTreeMap::new(),
        }
    }

    pub fn start(&mut self, out: &mut Out<Node>) {
        self.incarnation += 1;
        out.save(Record::Incarnation(self.incarnation));
        if self.is_observing {
            self.resume(JobId::Worker, Replies::default(), out);
        }
    }

    pub fn request(&mut self, request: Request, out: &mut Out<Node>) {
        let number = request.number();
        if !self.sessions.contains_key(&number) {
            self.sessions.insert(number, Session::new(request, self.moves, self.deletes));
            self.resume(JobId::Request(number), Replies::default(), out);
        }
    }

    pub fn receive(&mut self, tag: Tag, reply: Reply, out: &mut Out<Node>) {
        if tag.incarnation == self.incarnation {
            self.fill((tag.job, tag.step, tag.index), reply, out);
        }
    }

    /// Ends the worker's task, and after a replacement all transactions and collections too.
    pub fn obey(&mut self, orders: Orders, out: &mut Out<Node>) {
        if orders.epoch <= self.epoch {
            return;
        }
        if orders.replaced_at > self.epoch {
            self.sessions.clear();
            self.waits.retain(|job, _| !matches!(job, JobId::Request(_)));
        }
        self.epoch = orders.epoch;
        for job in self.waits.keys().filter(|job| **job != JobId::Worker) {
            self.send(*job, out);
        }
        // A worker that is not restarted meets the new table without a check before.
        if self.copier.may_continue(orders) && out.choose(2) == 0 {
            self.copier.abandon_task();
        } else {
            self.copier.restart(orders, self.is_remover);
        }
        self.resume(JobId::Worker, Replies::default(), out);
    }

    /// Ends a pause, and repeats or gives up the requests that have no response.
    pub fn time_out(&mut self, job: JobId, out: &mut Out<Node>) {
        let Some(wait) = self.waits.get_mut(&job) else { return };
        let gives_up = wait.resent >= self.resends;
        wait.resent += 1;
        for (call, reply) in wait.calls.iter_mut().filter(|(_, reply)| reply.is_none()) {
            *reply = match call {
                Call::Pause(_) => Some(Ok(Answer::Resumed)),
                Call::Bigtable(_) if gives_up => {
                    Some(Err(bigtable_rows::Error::unknown_outcome("").into()))
                }
                _ => None,
            };
        }
        self.send(job, out);
        self.resume_if_complete(job, out);
    }

    fn fill(&mut self, (job, step, index): Waiter, reply: Reply, out: &mut Out<Node>) {
        let wait = self.waits.get_mut(&job).filter(|wait| wait.step == step);
        if let Some((_, slot)) = wait.and_then(|wait| wait.calls.get_mut(index)) {
            slot.get_or_insert(reply);
            self.resume_if_complete(job, out);
        }
    }

    fn resume_if_complete(&mut self, job: JobId, out: &mut Out<Node>) {
        let wait = self.waits.entry(job).or_default();
        if wait.calls.is_empty() || wait.calls.iter().any(|(_, reply)| reply.is_none()) {
            return;
        }
        out.cancel(job);
        let mut replies = Vec::from_iter(wait.calls.drain(..).filter_map(|(_, reply)| reply));
        match job {
            JobId::Oracle | JobId::CommitOracle => self.advance_oracle(job, replies.pop(), out),
            _ => self.resume(job, replies.into(), out),
        }
    }

    fn resume(&mut self, job: JobId, replies: Replies, out: &mut Out<Node>) {
        let context = Context { now: out.now().0 / 1_000_000, ..self.context };
        let step = match job {
            JobId::Request(number) => {
                let session = self.sessions.get_mut(&number).expect("A job has its session.");
                session.step(replies, context)
            }
            _ => {
                let step = self.copier.step(replies, context);
                if let Some(status) = self.copier.status() {
                    // It rests on responses of Bigtable, which no crash undoes.
                    out.send(BIGTABLE, Message::Status(self.epoch, status));
                }
                step
            }
        };
        match (step, job) {
            (Step::Calls(calls), _) => self.begin(job, calls, out),
            (Step::Done(indication), JobId::Request(number)) if indication.is_final() => {
                self.sessions.remove(&number);
                self.waits.remove(&job);
                out.indicate(indication);
            }
            (Step::Done(indication), _) => {
                out.indicate(indication);
                self.resume(job, Replies::default(), out);
            }
        }
    }

    fn begin(&mut self, job: JobId, calls: Vec<Call>, out: &mut Out<Node>) {
        let timestamp = calls.iter().enumerate().find_map(|(index, call)| match call {
            Call::Timestamp => Some((index, JobId::Oracle)),
            Call::CommitTime => Some((index, JobId::CommitOracle)),
            _ => None,
        });
        let wait = self.waits.entry(job).or_default();
        let calls = calls.into_iter().map(|call| (call, None)).collect();
        let step = wait.step + 1;
        *wait = Wait { step, calls, resent: 0 };
        self.send(job, out);
        if let Some((index, oracle)) = timestamp {
            self.oracle_of(oracle).push((job, step, index));
            self.advance_oracle(oracle, None, out);
        }
    }

    fn oracle_of(&mut self, job: JobId) -> &mut Oracle<Waiter> {
        if job == JobId::Oracle { &mut self.oracle } else { &mut self.commit_oracle }
    }

    fn advance_oracle(&mut self, oracle: JobId, reply: Option<Reply>, out: &mut Out<Node>) {
        let Progress { granted, operation } = self.oracle_of(oracle).advance(reply);
        if let Some(operation) = operation {
            self.begin(oracle, vec![operation.into()], out);
        }
        for (waiter, grant) in granted {
            self.fill(waiter, grant.map(Answer::Grant), out);
        }
    }

    /// Sends the open requests of a job. They wait for the record of this start, so that no later
    /// incarnation takes their responses for its own.
    fn send(&self, job: JobId, out: &mut Out<Node>) {
        let (wait, incarnation) = (&self.waits[&job], self.incarnation);
        let mut delay = None;
        for (index, call) in wait.calls.iter().enumerate() {
            match call {
                (Call::Bigtable(operation), None) => {
                    let tag = Tag { incarnation, job, step: wait.step, index, epoch: self.epoch };
                    out.send_durable(BIGTABLE, Message::Request(tag, operation.clone()));
                    delay = Some(TIMEOUT);
                }
                (Call::Pause(millis), None) => delay = Some(Duration::from_millis(*millis)),
                _ => {}
            }
        }
        if let Some(delay) = delay {
            out.set(job, delay..2 * delay);
        }
    }
}
