//! Turns the requests of simulated clients into calls of a node, as the port for WebHDFS does.

use std::collections::BTreeMap;

use bytes::Bytes;
use gfs_names::inodes::{self, RequestId, Scope};
use gfs_names::{Caller, FileId, Layout};

use super::interface::{Action, Answer, Change, READ_LENGTH, Request, Response};
use super::{CHUNK_SIZE, FIRST_FILES};
use crate::metadata::{Applied, Command, Query};
use crate::node::Call;
use crate::task::{Outcome, Read, StreamId, Target, Task};

/// The milliseconds after which others may end an idle stream.
const IDLE: u64 = 500;

/// The requests without a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Gateway {
    replication: u8,
    /// The step that waits for each call or task.
    waiting: BTreeMap<u64, (Request, Step)>,
    last: u64,
    /// The number of pieces that each stream still waits for, by its request.
    pieces: BTreeMap<u64, u8>,
    /// The first files, once it has found them. So a client can begin while its node lags.
    files: BTreeMap<u64, FileId>,
    /// The calls for the node, each with its number.
    pub calls: Vec<(u64, Call)>,
    pub responses: Vec<Response>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Step {
    Finding,
    Creating,
    Opening(FileId),
    /// A piece of a stream that has begun at this offset.
    Streaming(FileId, StreamId, u64),
    /// A write whose result the log must record.
    WritingOnce(FileId, RequestId),
    Closing(u64),
    /// The result is the response.
    Last,
    /// Nobody waits for the result.
    Ignored,
}

impl Gateway {
    pub fn new(replication: u8) -> Gateway {
        Gateway { replication, ..Gateway::default() }
    }

    pub fn request(&mut self, request: Request) {
        let names = |command| Call::command(Command::Names(command));
        let call = match request.action {
            Action::Change { file, .. } | Action::Read { file, .. } => {
                return self.find(request, file);
            }
            Action::Snapshot { from, to } => {
                names(gfs_names::Command::clone_to(&path(from), &path(to)))
            }
            Action::Delete { file } => names(gfs_names::Command::purge(&path(file))),
            Action::Drain { server, drains } => Call::command(Command::Drain(server, drains)),
            Action::Replicate { file, replicas } => {
                let change = gfs_names::Change::SetReplication(replicas);
                names(gfs_names::Command::new(&path(file), change))
            }
            Action::Rot | Action::Fill | Action::Wipe | Action::Outage { .. } => return,
        };
        self.call(request, Step::Last, |_| call);
    }

    /// Continues with the reply of the master, or with `None` if that is lost.
    pub fn applied(&mut self, number: u64, reply: Option<Applied>) {
        let Some((request, step)) = self.waiting.remove(&number) else { return };
        let (Action::Change { file: name, .. } | Action::Read { file: name, .. }) = request.action
        else {
            return self.respond(request, conclude(reply, Answer::Done));
        };
        match (step, reply) {
            (Step::Ignored, _) => {}
            (Step::Finding, Some(Applied::Names(gfs_names::Reply::Status(status), _))) => {
                self.files.extend((name < FIRST_FILES).then_some((name, status.file)));
                self.begin(request, status.file);
            }
            (Step::Finding, _) if name < FIRST_FILES => {
                let layout = Layout { replication: self.replication, chunk_size: CHUNK_SIZE };
                let create = Command::Names(gfs_names::Command::create(&path(name), layout));
                self.call(request, Step::Creating, |_| Call::command(create));
            }
            (Step::Creating, _) => self.find(request, name),
            (Step::Opening(file), Some(Applied::Opened(stream, start))) => {
                self.stream(request, file, stream, start);
            }
            (Step::Closing(start), reply) => {
                self.respond(request, conclude(reply, Answer::Written(start)))
            }
            (_, reply) => self.respond(request, conclude(reply, Answer::Failed("no file".into()))),
        }
    }

    /// Continues with the result of a task.
    pub fn finished(&mut self, ticket: u64, result: Result<Outcome, String>) {
        let Some((request, step)) = self.waiting.remove(&ticket) else { return };
        match (step, result) {
            (Step::Streaming(file, stream, start), result) => {
                let Some(left) = self.pieces.remove(&request.id) else { return };
                let Action::Change { length, .. } = request.action else { return };
                let (length, closes) = (start + length, true);
                let close = Command::Extend { file, stream, length, closes, time_of_day: 0 };
                match result {
                    Ok(_) if left > 1 => drop(self.pieces.insert(request.id, left - 1)),
                    Ok(_) => self.call(request, Step::Closing(start), |_| Call::command(close)),
                    Err(why) => self.abandon(request, file, stream, why),
                }
            }
            (Step::WritingOnce(file, id), Ok(Outcome::Written(offset))) => {
                let upgrade = gfs_names::Command::new("/", gfs_names::Change::Upgrade);
                self.call(request, Step::Ignored, |_| Call::command(Command::Names(upgrade)));
                let wrote = Command::Inodes(Box::new(inodes::Command {
                    scope: Scope { caller: Caller::superuser(), top: "/".into(), volume: 0 },
                    file,
                    id,
                    now: 0,
                    layout: Layout { replication: self.replication, chunk_size: CHUNK_SIZE },
                    change: inodes::Change::Wrote,
                }));
                self.call(request, Step::Closing(offset), |_| Call::command(wrote));
            }
            (_, Ok(Outcome::Written(offset))) => self.respond(request, Answer::Written(offset)),
            (_, Ok(Outcome::Read(bytes, _))) => self.respond(request, Answer::Read(bytes.into())),
            (_, result) => self.respond(request, Answer::Failed(result.err().unwrap_or_default())),
        }
    }

    fn find(&mut self, request: Request, file: u64) {
        if let Some(file) = self.files.get(&file) {
            return self.begin(request, *file);
        }
        let (caller, read) = (Caller::superuser(), gfs_names::Read::Status);
        let query = Query::Names(gfs_names::Query { caller, path: path(file), read });
        self.call(request, Step::Finding, |_| Call::query(query));
    }

    fn begin(&mut self, request: Request, file: FileId) {
        let task = match request.action {
            Action::Read { offset, only, .. } => {
                Task::Read(Read { file, offset, length: READ_LENGTH as u32, only, hint: None })
            }
            Action::Change { change: Change::Write(offset), letter, length, .. } => {
                Task::Mutate(file, Target::At(offset), bytes(letter, length))
            }
            Action::Change { change: Change::WriteOnce(offset), letter, length, .. } => {
                let id = RequestId { number: letter.into(), ..RequestId::default() };
                let task = Task::WriteOnce(id, file, offset, bytes(letter, length));
                return self.call(request, Step::WritingOnce(file, id), |it| Call::Start(it, task));
            }
            Action::Change { change: Change::Append, letter, length, .. } => {
                Task::Mutate(file, Target::Record, bytes(letter, length))
            }
            _ => {
                let open = Call::command(Command::Open { file, idle: IDLE });
                return self.call(request, Step::Opening(file), |_| open);
            }
        };
        self.call(request, Step::Last, |ticket| Call::Start(ticket, task));
    }

    fn stream(&mut self, request: Request, file: FileId, stream: StreamId, start: u64) {
        let Action::Change { change, letter, length, .. } = request.action else { return };
        for (offset, length) in [(0, length / 2), (length / 2, length - length / 2)] {
            let task =
                Task::Mutate(file, Target::Stream(stream, start + offset), bytes(letter, length));
            self.call(request, Step::Streaming(file, stream, start), |it| Call::Start(it, task));
        }
        match change {
            Change::Stream => drop(self.pieces.insert(request.id, 2)),
            _ => self.abandon(request, file, stream, "the client has left".into()),
        }
    }

    fn abandon(&mut self, request: Request, file: FileId, stream: StreamId, why: String) {
        self.call(request, Step::Ignored, |_| Call::command(Command::Abandon { file, stream }));
        self.respond(request, Answer::Failed(why));
    }

    fn call(&mut self, request: Request, step: Step, call: impl FnOnce(u64) -> Call) {
        self.last += 1;
        self.waiting.insert(self.last, (request, step));
        self.calls.push((self.last, call(self.last)));
    }

    fn respond(&mut self, request: Request, answer: Answer) {
        self.responses.push(Response { id: request.id, answer });
    }
}

/// Returns the answer to a command that has succeeded, or why it has not.
fn conclude(reply: Option<Applied>, success: Answer) -> Answer {
    match reply {
        None => Answer::Failed("the result is unknown".into()),
        Some(Applied::Failed(failure)) => Answer::Failed(failure.to_string()),
        Some(Applied::Names(reply, _)) if reply.is_refusal() => Answer::Failed(reply.to_string()),
        Some(_) => success,
    }
}

fn path(file: u64) -> String {
    format!("/{file}")
}

fn bytes(letter: u8, length: u64) -> Bytes {
    vec![letter; length as usize].into()
}
