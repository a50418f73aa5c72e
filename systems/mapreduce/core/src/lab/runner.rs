//! The I/O of a simulated worker. It does by messages what the program does by blocking calls, as
//! the served [`Worker`], [`Shuffle`] and [`Publisher`] decide.

use std::collections::BTreeMap;

use model::NodeId;

use super::files::{Content, Run, Shape, WORDS_PER_SPLIT};
use super::interface::{FileError, GROUP, Message, Operation, SIGNATURES, WORDS};
use crate::interface::{Assignment, Orders, Profile, Report, Work};
use crate::names::{AttemptId, Stage, WorkerId};
use crate::publication::{Publisher, Step};
use crate::shuffle::{Next, Outcome, Shuffle};
use crate::status::Counters;
use crate::{Action, Mutant, Worker};

/// The node with the master and the file system.
pub const SERVER: NodeId = NodeId(0);

/// Messages with their recipients.
pub type Outbox = Vec<(NodeId, Message)>;

/// A worker with its attempts and its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Runner {
    pub worker: Worker,
    attempts: BTreeMap<AttemptId, Activity>,
    outputs: BTreeMap<AttemptId, MapOutput>,
    mutant: Option<Mutant>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct MapOutput {
    shape: Shape,
    is_damaged: bool,
}

/// What an attempt waits for.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Activity {
    Fetching(Shuffle<Run>),
    Writing(Content),
    /// A publisher, and the number of its call.
    Publishing(Publisher, usize),
    Cleaning,
}

impl Runner {
    /// Returns the worker of a node that has started this often.
    pub fn new(me: NodeId, starts: u64, timeout: u64, mutant: Option<Mutant>) -> Runner {
        let (id, address) = (WorkerId(starts * 10 + u64::from(me.0)), me.to_string());
        let worker = Worker::new(Profile { id, host: address.clone(), address, slots: 1, timeout });
        Runner { worker, attempts: BTreeMap::new(), outputs: BTreeMap::new(), mutant }
    }

    pub fn obey(&mut self, orders: Orders, outbox: &mut Outbox) {
        for action in self.worker.obey(orders) {
            match action {
                Action::Start(assignment) => self.start(assignment, outbox),
                Action::Stop(id) => _ = self.attempts.remove(&id),
                Action::Forget(job) => self.outputs.retain(|map, _| map.job != job),
            }
        }
    }

    /// Sends a heartbeat. Connections time out, and calls of the file system are repeated.
    pub fn tick(&mut self, outbox: &mut Outbox) {
        for (id, activity) in std::mem::take(&mut self.attempts) {
            match activity {
                Activity::Fetching(shuffle) => {
                    self.record(id, shuffle, Outcome::Disconnected, outbox);
                }
                _ => self.proceed(id, activity, outbox),
            }
        }
        outbox.push(match self.worker.is_idle() {
            true => (SERVER, Message::Poll(self.worker.heartbeat(), self.worker.version())),
            false => (SERVER, Message::Heartbeat(self.worker.heartbeat())),
        });
    }

    /// Damages all outputs on the disk.
    pub fn damage(&mut self) {
        self.outputs.values_mut().for_each(|output| output.is_damaged = true);
    }

    /// Returns one partition of the output of a map.
    pub fn serve(&self, map: AttemptId, partition: u32) -> Option<Run> {
        let MapOutput { shape, is_damaged } = *self.outputs.get(&map)?;
        let split = map.task.index;
        Some(Run { split, counts: shape.count(split..=split, Some(partition)), is_damaged })
    }

    /// Takes the response to a fetch, unless it belongs to a closed connection.
    pub fn fetched(&mut self, id: AttemptId, map: AttemptId, run: Option<Run>, out: &mut Outbox) {
        if let Some(Activity::Fetching(shuffle)) = self.attempts.get(&id)
            && shuffle.source().is_some_and(|source| source.maps[0] == map)
        {
            self.record(id, shuffle.clone(), outcome(run), out);
        }
    }

    /// Takes the result of the call with this number, unless it is a duplicate.
    pub fn returned(
        &mut self,
        id: AttemptId,
        number: usize,
        result: Result<bool, FileError>,
        outbox: &mut Outbox,
    ) {
        let Some(activity) = self.attempts.get(&id).cloned() else { return };
        let report = match (activity, result) {
            (Activity::Publishing(_, awaited), _) if awaited != number => return,
            (_, Err(FileError::Unavailable)) => Report::Interrupted("no response".into()),
            (_, Err(FileError::Failed)) => Report::Failed("I/O error".into()),
            (Activity::Publishing(mut publisher, _), Ok(answer)) => {
                publisher.returned(answer);
                return self.proceed(id, Activity::Publishing(publisher, number + 1), outbox);
            }
            (_, Ok(false)) => Report::Failed("no such directory".into()),
            (activity, Ok(true)) => done(id, matches!(activity, Activity::Writing(_))),
        };
        self.finish(id, report, outbox);
    }

    fn start(&mut self, Assignment { attempt: id, plan, work }: Assignment, outbox: &mut Outbox) {
        let (shape, index) = (Shape::from_plan(&plan), id.task.index);
        let activity = match work {
            Work::Map(_) if index == 0 && id.number < shape.failures.into() => {
                return self.finish(id, Report::Failed("exit code 1".into()), outbox);
            }
            Work::Map(_) if shape.reduces == 0 => {
                let counts = shape.count(index..=index, None);
                Activity::Writing(Content { counts, splits: vec![index], signature: id.number })
            }
            Work::Map(_) => {
                self.outputs.insert(id, MapOutput { shape, is_damaged: false });
                return self.finish(id, done(id, false), outbox);
            }
            Work::Reduce(sources) => {
                let own = &self.worker.profile().address;
                Activity::Fetching(Shuffle::new(index, &sources, own, self.mutant))
            }
            Work::Publish(parts) => Activity::Publishing(Publisher::new(parts, self.mutant), 0),
            Work::Clean => Activity::Cleaning,
        };
        self.proceed(id, activity, outbox);
    }

    /// Runs an attempt until it ends, or waits for a response.
    fn proceed(&mut self, id: AttemptId, mut activity: Activity, outbox: &mut Outbox) {
        let call = |number, operation| (SERVER, Message::Call(id, number, operation));
        let request = match &mut activity {
            Activity::Fetching(shuffle) => match shuffle.source() {
                None => {
                    let content = Content::reduce(shuffle.clone().into_runs(), id.number);
                    return self.proceed(id, Activity::Writing(content), outbox);
                }
                Some(source) if source.is_own => {
                    let run = self.serve(source.maps[0], id.task.index);
                    return self.record(id, shuffle.clone(), outcome(run), outbox);
                }
                Some(source) => {
                    let node = source.address[1..].parse().expect("An address names a node.");
                    (NodeId(node), Message::Fetch(id, source.maps[0]))
                }
            },
            Activity::Writing(content) => call(0, Operation::Write(content.clone())),
            Activity::Publishing(publisher, number) => match publisher.step() {
                Step::Call(next) => call(*number, Operation::Publish(next)),
                // As in GFS, a name is durable once its call has returned.
                Step::SyncStaged | Step::SyncParent => {
                    publisher.returned(true);
                    return self.proceed(id, activity, outbox);
                }
                Step::Published => return self.finish(id, done(id, false), outbox),
                Step::Obstructed(why) => {
                    return self.finish(id, Report::Obstructed(why.to_string()), outbox);
                }
            },
            Activity::Cleaning => call(0, Operation::Remove),
        };
        outbox.push(request);
        self.attempts.insert(id, activity);
    }

    fn record(
        &mut self,
        id: AttemptId,
        mut shuffle: Shuffle<Run>,
        outcome: Outcome<Run>,
        outbox: &mut Outbox,
    ) {
        match shuffle.record(outcome) {
            Next::GiveUp(maps) => self.finish(id, Report::LacksMaps(maps), outbox),
            Next::Continue | Next::NextSource | Next::Retry => {
                self.proceed(id, Activity::Fetching(shuffle), outbox);
            }
        }
    }

    fn finish(&mut self, id: AttemptId, report: Report, outbox: &mut Outbox) {
        self.attempts.remove(&id);
        self.worker.report(id, report);
        outbox.push((SERVER, Message::Heartbeat(self.worker.heartbeat())));
    }

    /// Returns whether a reduce waits for the output of a map.
    pub fn is_fetching(&self) -> bool {
        self.attempts.values().any(|activity| matches!(activity, Activity::Fetching(_)))
    }
}

fn outcome(run: Option<Run>) -> Outcome<Run> {
    match run {
        None => Outcome::Missing,
        Some(run) if run.is_damaged => Outcome::Damaged,
        Some(run) => Outcome::Fetched(run),
    }
}

fn done(id: AttemptId, has_written: bool) -> Report {
    let mut counters = Counters::default();
    if id.task.stage == Stage::Map {
        counters.add(GROUP, WORDS, WORDS_PER_SPLIT.into());
    }
    if has_written {
        counters.add(GROUP, SIGNATURES, i64::from(id.number) + 1);
    }
    Report::Done(counters)
}
