//! A simulated node: n0 has the master and the file system, and each other node has a worker.
//!
//! The log of n0 stands for the replicated logs of both. A crash of n0 is thus a change of leader:
//! what was not durable is lost, and nothing is answered for a while.

use std::time::Duration;

use bytes::Bytes;
use model::{Event, Invariant, Mark, NodeId, Out, Process, Protocol};
use replica::Machine;

use super::files::{Files, Job, JobFiles, Shape};
use super::interface::{
    Ending, Fault, FileError, MAX_FAILURES, Message, Operation, Record, Request, Timer,
};
use super::runner::{Outbox, Runner, SERVER};
use crate::interface::{Command, Policy, Query, Reply, Split, Submission};
use crate::names::{AttemptId, JobId};
use crate::publication::Call;
use crate::status::{JobState, Status, Summary, Verdict};
use crate::{Master, Mutant};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// The milliseconds without a heartbeat after which a worker is lost.
const WORKER_TIMEOUT: u64 = 450;

/// A node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    me: NodeId,
    mutant: Option<Mutant>,
    backup_after: Option<u64>,
    master: Master,
    files: Files,
    fault: Option<Fault>,
    /// The time of the log, and the node's own clock when that was last advanced.
    time: (u64, u64),
    starts: u64,
    runner: Option<Runner>,
}

impl Node {
    pub(super) fn new(
        me: NodeId,
        backup_after: Option<u64>,
        max_batch: usize,
        mutant: Option<Mutant>,
    ) -> Node {
        let (mut master, files) = (Master::with_mutant(mutant), Files::default());
        master.max_batch = Some(max_batch);
        Node {
            me,
            mutant,
            backup_after,
            master,
            files,
            fault: None,
            time: (0, 0),
            starts: 0,
            runner: None,
        }
    }

    fn apply(&mut self, command: Command, out: &mut Out<Self>) -> Reply {
        let clock = out.now().0 / 1_000_000;
        self.time = (self.time.0 + clock.saturating_sub(self.time.1), clock);
        let before = self.jobs();
        out.save(Record::Applied(self.time.0, command.clone()));
        let reply = self.master.apply(command, self.time.0);
        for summary in self.jobs().into_iter().filter(|it| !before.contains(it)) {
            if let JobState::Ended(verdict) = summary.state {
                let (job, known) = (summary.job, &self.files.jobs[&summary.job]);
                let (counters, output) = (self.status(job).counters, self.files.output(job));
                let (shape, is_hindered) = (known.shape, known.is_occupied || known.has_failed);
                out.indicate(Ending { job, shape, verdict, counters, output, is_hindered });
            }
        }
        self.await_expiry(out);
        reply
    }

    fn await_expiry(&self, out: &mut Out<Self>) {
        if let Some((at, _)) = self.master.due() {
            let delay = Duration::from_millis(at.saturating_sub(self.time.0));
            out.set(Timer::Expiry, delay..delay);
        }
    }

    fn submit(&mut self, shape: Shape, out: &mut Out<Self>) {
        let split = |map: u8| Split { place: Bytes::new(), hosts: vec![format!("n{}", map + 1)] };
        let submission = Submission {
            nonce: self.files.jobs.len() as u64,
            name: String::new(),
            plan: shape.plan(),
            splits: (0..shape.maps).map(split).collect(),
            reduces: shape.reduces.into(),
            policy: Policy {
                max_failures: [MAX_FAILURES.into(), 1],
                // A loss takes 0.4 s or a crash, so the faults of one run cannot cause as many.
                max_losses: 100,
                backup_after: [self.backup_after; 2],
            },
        };
        if let Reply::Submitted(job) = self.apply(Command::Submit(submission), out) {
            self.files.stage(job, shape);
            self.save_files(out);
        }
    }

    fn save_files(&mut self, out: &mut Out<Self>) {
        out.save(Record::Files(self.files.gfs.take_changes(), self.files.jobs.clone()));
    }

    fn call(&mut self, id: AttemptId, operation: Operation) -> Result<bool, FileError> {
        let Some(fault) = self.fault.take() else { return Ok(self.execute(id, operation)) };
        if fault.after > 0 {
            self.fault = Some(Fault { after: fault.after - 1, ..fault });
            return Ok(self.execute(id, operation));
        }
        if fault.takes_effect {
            self.execute(id, operation);
        }
        let job = self.files.jobs.get_mut(&id.job).expect("Orders follow the job's record.");
        job.has_failed |= fault.error == FileError::Failed;
        Err(fault.error)
    }

    fn execute(&mut self, id: AttemptId, operation: Operation) -> bool {
        match operation {
            Operation::Write(content) => {
                let needs_parent = self.mutant != Some(Mutant::RecreatesFolder);
                if needs_parent && !self.files.has_staging(id.job) {
                    return false;
                }
                self.files.write(id, &content);
            }
            Operation::Publish(call) => {
                return call.execute(&mut JobFiles(&mut self.files, id.job)) == Ok(true);
            }
            Operation::Remove => self.files.remove_staging(id.job),
        }
        true
    }

    /// Lets the worker act. Its messages wait for the record of its start, so that no later worker
    /// of this node has the same name.
    fn work(&mut self, out: &mut Out<Self>, act: impl FnOnce(&mut Runner, &mut Outbox)) {
        let mut outbox = Outbox::new();
        self.runner.iter_mut().zip([act]).for_each(|(runner, act)| act(runner, &mut outbox));
        outbox.into_iter().for_each(|(to, message)| out.send_durable(to, message));
    }

    fn jobs(&self) -> Vec<Summary> {
        let Reply::Jobs(jobs) = self.master.query(&Query::Jobs) else { unreachable!() };
        jobs
    }

    fn status(&self, job: JobId) -> Status {
        let Reply::Status(status) = self.master.query(&Query::Status(job)) else { unreachable!() };
        status
    }

    fn has_counted(&self, name: &str) -> bool {
        let count = |job| self.status(job).counters.get(crate::master::SCHEDULING, name);
        self.jobs().iter().map(|it| it.job).max().is_some_and(|job| count(job) > 0)
    }
}

impl Process for Node {
    type Request = Request;
    type Indication = Ending;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match record {
            Record::Applied(time, command) => _ = self.master.apply(command, time),
            Record::Part(part) => self.master.add_part(part),
            Record::Files(changes, jobs) => {
                changes.into_iter().for_each(|change| self.files.gfs.replay(change));
                self.files.jobs = jobs;
            }
            Record::Starts(starts) => self.starts = starts,
        }
    }

    fn records(&self) -> Vec<Record> {
        if self.me != SERVER {
            return vec![Record::Starts(self.starts)];
        }
        let mut records = vec![Record::Files(self.files.gfs.checkpoint(), self.files.jobs.clone())];
        let mut next = Some(Bytes::new());
        while let Some(place) = next {
            let (part, after) = self.master.part(&place);
            records.push(Record::Part(part));
            next = after;
        }
        records
    }

    /// Compares whole masters, because a checkpoint leaves their indexes out.
    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        let is_same = disk.master == self.master && disk.files == self.files;
        if is_same && disk.starts == self.starts { Ok(()) } else { Err("another state".into()) }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if self.me == SERVER {
            self.time = (self.master.time(), out.now().0 / 1_000_000);
            return self.await_expiry(out);
        }
        self.starts += 1;
        out.save(Record::Starts(self.starts));
        self.runner = Some(Runner::new(self.me, self.starts, WORKER_TIMEOUT, self.mutant));
        self.timer(Timer::Heartbeat, out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Damage => self.work(out, |it, _| it.damage()),
            _ if self.me != SERVER => {}
            Request::Occupy => {
                self.files.occupy();
                self.save_files(out);
            }
            Request::Fail(fault) => self.fault = Some(fault),
            Request::Submit(shape) => self.submit(shape, out),
            Request::Kill => {
                _ = self.apply(Command::Kill(JobId(self.files.jobs.len() as u64)), out)
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Heartbeat(heartbeat) => {
                if let Reply::Orders(orders) = self.apply(Command::Heartbeat(heartbeat), out) {
                    out.send_durable(from, Message::Orders(orders));
                }
            }
            Message::Poll(heartbeat, version) => {
                let query = Query::HasNews(heartbeat.worker.id, version);
                if self.master.query(&query) == Reply::HasNews(true) {
                    self.message(from, Message::Heartbeat(heartbeat), out);
                }
            }
            Message::Call(id, step, operation) => {
                let result = self.call(id, operation);
                self.save_files(out);
                out.send_durable(from, Message::Returned(id, step, result));
            }
            Message::Orders(orders) => self.work(out, |it, outbox| it.obey(orders, outbox)),
            Message::Fetch(id, map) => self.work(out, |it, outbox| {
                outbox.push((from, Message::Fetched(id, map, it.serve(map, id.task.index))));
            }),
            Message::Fetched(id, map, run) => {
                self.work(out, |it, outbox| it.fetched(id, map, run, outbox));
            }
            Message::Returned(id, step, result) => {
                self.work(out, |it, outbox| it.returned(id, step, result, outbox));
            }
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match (timer, self.master.due()) {
            (Timer::Heartbeat, _) => {
                self.work(out, Runner::tick);
                out.set(Timer::Heartbeat, HEARTBEAT_INTERVAL..HEARTBEAT_INTERVAL);
            }
            (Timer::Expiry, Some((at, command))) => {
                // The checker has no clocks: there, only this timer lets time pass.
                self.time = (self.time.0.max(at), out.now().0 / 1_000_000);
                self.apply(command, out);
            }
            (Timer::Expiry, None) => {}
        }
    }
}

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "OutputIsWhole", holds: output_is_whole },
        Invariant { name: "EndIsFinal", holds: end_is_final },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a task gets a backup", seen: |_, it| it.has_counted("Backup attempts") },
        Mark { name: "an attempt is lost", seen: |_, it| it.has_counted("Lost attempts") },
        Mark {
            name: "a job succeeds",
            seen: |_, it| {
                it.jobs().iter().any(|it| it.state == JobState::Ended(Verdict::Succeeded))
            },
        },
        Mark {
            name: "a reduce connects again",
            seen: |event, it| {
                matches!(event, Event::Timer(_))
                    && it.runner.as_ref().is_some_and(Runner::is_fetching)
            },
        },
        Mark {
            name: "a reduce fetches a damaged output",
            seen: |event, _| match event {
                Event::Message(_, Message::Fetched(_, _, Some(run))) => run.is_damaged,
                _ => false,
            },
        },
        Mark {
            name: "a publisher finds the staged directory gone",
            seen: |event, _| match event {
                Event::Message(_, Message::Call(_, _, operation)) => {
                    *operation == Operation::Publish(Call::HasOwnOutput)
                }
                _ => false,
            },
        },
        Mark {
            name: "a job ends as unknown",
            seen: |_, it| {
                it.jobs().iter().any(|it| matches!(it.state, JobState::Ended(Verdict::Unknown(_))))
            },
        },
    ];

    fn is_periodic(message: &Message) -> bool {
        matches!(message, Message::Poll(..))
    }

    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        for node in nodes {
            let is_running = |it: &Summary| matches!(it.state, JobState::Running(_));
            if let Some(Summary { job, state, .. }) = node.jobs().into_iter().find(is_running) {
                return Err(format!("{job} never leaves the stage {state}."));
            }
            if node.runner.as_ref().is_some_and(|runner| !runner.worker.is_idle()) {
                return Err(format!(
                    "{} keeps attempts or files of a job that has ended.",
                    node.me
                ));
            }
        }
        Ok(())
    }
}

/// An output that exists is that of a sequential run.
fn output_is_whole(nodes: &[&Node]) -> Result<(), String> {
    for (job, Job { shape, .. }) in &nodes[0].files.jobs {
        let Some(parts) = nodes[0].files.output(*job) else { continue };
        let found = parts.values().map(|part| (part.counts.clone(), part.splits.clone()));
        if !found.eq(shape.reference()) {
            return Err(format!("The output of {job} differs from that of a sequential run."));
        }
    }
    Ok(())
}

/// A job that has ended has no staging folder, and has an output exactly if it has succeeded. Only
/// an error of the file system can leave the folder, or the verdict open.
fn end_is_final(nodes: &[&Node]) -> Result<(), String> {
    for Summary { job, state, .. } in nodes[0].jobs() {
        let JobState::Ended(verdict) = state else { continue };
        let files = &nodes[0].files;
        let (has_failed, has_output) = (files.jobs[&job].has_failed, files.has_output(job));
        if files.has_staging(job) && !has_failed {
            return Err(format!("The staging directory of {job} exists after its clean-up."));
        }
        let is_open = matches!(verdict, Verdict::Unknown(_)) && has_failed;
        if !is_open && has_output != (verdict == Verdict::Succeeded) {
            let has = if has_output { "an" } else { "no" };
            return Err(format!("The verdict of {job} is \"{verdict}\", but it has {has} output."));
        }
    }
    Ok(())
}
