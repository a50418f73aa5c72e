//! Turns the requests of simulated clients into calls of a node, as its program does.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use gfs_names::inodes::{self, RequestId};
use gfs_names::{FileId, Layout};
use model::Fingerprint;
use replica::workers::{WorkerChange, is_worker};
use replica::{Member, MemberChange, Operation, ReplicatedCommand};

use super::interface::{Action, Answer, Change, READ_LENGTH, Request, Response, byte};
use super::scripts::{by_number, find, inode_command, path, script, status, temporary_path};
use super::upload::Upload;
use super::{CHUNK_SIZE, FIRST_FILES, FIRST_LOG, is_created_on_demand, member_among};
use crate::chunk::{ChunkId, Version};
use crate::departure::{self, Departure};
use crate::message::Removal;
use crate::metadata::{Applied, Command, FORMAT_WITHOUT_WORKERS, Metadata, Query};
use crate::node::Call;
use crate::stream::{self, Stream, Window};
use crate::task::{Failure, Outcome, Read, StreamId, Target, Task};

/// The milliseconds after which others may end an idle stream.
const IDLE: u16 = 500;

/// The requests without a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Gateway {
    replication: u8,
    piece: usize,
    volume: u64,
    pub per_host: u16,
    pub may_use_reserve: bool,
    /// Whether its first file upgrades the log to the newest format.
    pub is_newest: bool,
    /// The step that waits for each call or task.
    waiting: BTreeMap<u64, (Request, Step)>,
    last: u64,
    /// The open streams, by their requests.
    uploads: BTreeMap<u64, (FileId, Upload)>,
    /// The first files, once it has found them. So a client can begin while its node lags.
    files: BTreeMap<u64, FileId>,
    /// The calls for the node, each with its number.
    pub calls: Vec<(u64, Call)>,
    pub responses: Vec<Response>,
    /// The versions under which chunks could be overwritten when each open snapshot began.
    exposed: BTreeMap<u64, Vec<(ChunkId, Version)>>,
    /// The first snapshot that has returned too early.
    pub violation: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Step {
    Finding(u64),
    /// The upgrade that precedes the creation of a first file.
    Upgrading(u64),
    Creating(u64),
    /// The upgrade that precedes a write of NFS. Before it, a late copy can lengthen its file.
    UpgradingToWrite(u64),
    /// The creation of the source of a concat.
    CreatingSource,
    /// A concat, whose source begins with this chunk, to the file with this name.
    Concatenating(ChunkId, u64),
    Opening(FileId),
    /// A piece or a command of a stream.
    Streaming,
    /// A write whose result the log must record.
    WritingOnce(FileId, u64),
    /// The first half of a read, whose hint serves this second half.
    ReadingAhead(Read),
    /// The rest of a read, after these bytes.
    Reading(Bytes),
    /// The command with this index in a script.
    Script(usize),
    /// A check or a command before the removal of a member.
    Vacating(Departure),
    /// The change of the members that ends a removal.
    Removing(Departure),
    /// The last command or task. This is the answer if a command succeeds.
    Last(Answer),
    /// Nobody waits for the result.
    Ignored,
}

impl Gateway {
    pub fn new(replication: u8, piece: usize, volume: u64) -> Gateway {
        Gateway { replication, piece, volume, per_host: 1, ..Gateway::default() }
    }

    /// Returns a request that has no response yet.
    pub fn unanswered(&self) -> Option<Request> {
        self.waiting.values().next().map(|(request, _)| *request)
    }

    pub fn request(&mut self, request: Request, state: &Metadata) {
        match request.action {
            Action::Change { change: Change::Concat, .. } if state.table.has_format_11() => {
                let create = gfs_names::Command::create(&temporary_path(request.id), self.layout());
                let command = Command::CreateAndOpen { create: create.into(), idle: IDLE.into() };
                self.log(request, Step::CreatingSource, command)
            }
            Action::Change { change: Change::Concat, .. } => {
                self.create(request, &temporary_path(request.id), Step::CreatingSource)
            }
            // An older primary cannot refuse a stalled attempt, which may then follow its retry.
            Action::Change { change: Change::WriteOnce(_) | Change::WriteWithin(_), .. }
                if !state.table.is_upgraded() =>
            {
                self.respond(request, Answer::Refused("the cluster has an earlier format".into()))
            }
            Action::Change { file, change: Change::WriteWithin(_), .. }
                if !state.table.has_format_11() =>
            {
                self.log(request, Step::UpgradingToWrite(file), Command::UpgradeTo11)
            }
            Action::Change { file, change: Change::WriteOnce(_), .. }
                if !state.table.has_format_10() =>
            {
                self.log(request, Step::UpgradingToWrite(file), Command::UpgradeTo10)
            }
            Action::Change { file, .. }
            | Action::Read { file, .. }
            | Action::Seal { file }
            | Action::Resize { file, .. } => self.find(request, file),
            Action::Drain { server, drains } => {
                self.log(request, Step::Last(Answer::Done), Command::Drain(server, drains))
            }
            Action::Add { server, is_learner } => {
                let member = member_among(server, self.per_host);
                let unstarted = Member { name: String::new(), is_learner, ..member };
                self.change_members(request, MemberChange::Add(unstarted));
            }
            Action::Promote { server } => {
                self.change_members(request, MemberChange::Promote(server))
            }
            Action::Assess { server } => {
                self.check_removal(request, Departure::new(server, FORMAT_WITHOUT_WORKERS), 0)
            }
            Action::Remove { server } => {
                let departure = Departure::new(server, FORMAT_WITHOUT_WORKERS);
                self.log(request, Step::Vacating(departure), Command::UpgradeTo7)
            }
            Action::Purge { deletion } => {
                self.log(request, Step::Last(Answer::Done), Command::Purge(vec![deletion]))
            }
            Action::Snapshot { .. } | Action::Restore { .. } => {
                let exposed = state.table.chunks(0).filter(|(_, chunk)| chunk.is_overwritable);
                self.exposed.insert(request.id, exposed.map(|(id, it)| (id, it.version)).collect());
                self.run_script(request, 0);
            }
            _ => self.run_script(request, 0),
        }
    }

    /// Continues with the reply of the master, which has led to this state.
    pub fn applied(&mut self, number: u64, reply: Applied, state: &Metadata) {
        let Some((request, step)) = self.waiting.remove(&number) else { return };
        match (step, reply) {
            (Step::Ignored, _) => {}
            (Step::Finding(name), Applied::Names(gfs_names::Reply::Status(status), _)) => {
                self.files.extend((name < FIRST_FILES).then_some((name, status.file)));
                self.begin(request, status.file);
            }
            (Step::Finding(name), _) if is_created_on_demand(name) => self.upgrade(request, name),
            (Step::Upgrading(name), Applied::Done) => {
                self.create(request, &path(name), Step::Creating(name))
            }
            (Step::UpgradingToWrite(name), Applied::Done) => self.find(request, name),
            (Step::Upgrading(name) | Step::Creating(name), _) => self.find(request, name),
            (Step::CreatingSource, Applied::Names(gfs_names::Reply::Created(file), _)) => {
                self.begin(request, file)
            }
            (Step::Opening(file), Applied::Opened(stream, length))
            | (_, Applied::CreatedAndOpened { file, stream, length }) => {
                self.open(request, file, stream, length);
                self.upload(request, state);
            }
            (Step::Streaming, reply) => {
                let (_, upload) = self.uploads.get_mut(&request.id).expect("The stream waits.");
                let result = if let Applied::Failed(why) = reply { Err(why) } else { Ok(()) };
                upload.stream.note_logged(result);
                upload.is_logging = false;
                self.upload(request, state);
            }
            (Step::Finding(_) | Step::Opening(_), reply) => {
                self.respond(request, Answer::Refused(reply.to_string()))
            }
            (Step::Removing(_), Applied::Failed(unknown @ Failure::Unknown(_))) => {
                self.fail(request, &unknown)
            }
            (Step::Vacating(departure) | Step::Removing(departure), Applied::Failed(failure)) => {
                self.abandon(request, departure, Answer::Failed(failure.to_string()))
            }
            (_, Applied::Failed(failure)) => self.fail(request, &failure),
            (_, reply @ Applied::BeingRemoved) => {
                self.respond(request, Answer::Refused(reply.to_string()))
            }
            (_, Applied::Names(gfs_names::Reply::Refused(why), _)) => {
                self.respond(request, Answer::Refused(why.message))
            }
            (_, Applied::Inodes(reply)) if reply.result.is_err() => match request.action {
                Action::Resize { .. } => self.respond(request, Answer::Refused(reply.to_string())),
                _ => self.fail(request, &reply),
            },
            (Step::Concatenating(chunk, name), _) => match find_chunk(state, name, chunk) {
                Some(offset) => self.respond(request, Answer::Written(offset)),
                None => self.fail(request, &"the file has changed since"),
            },
            (Step::Script(index), reply) => {
                if let Applied::Names(gfs_names::Reply::Created(copy), _) = reply {
                    self.check_snapshot(request, copy, state);
                }
                self.run_script(request, index + 1);
            }
            (Step::Vacating(mut departure), reply) => {
                departure.note_logged(&reply);
                self.check_removal(request, departure, 0);
            }
            (Step::Removing(_), _) => self.respond(request, Answer::Done),
            (Step::Last(answer), _) => self.respond(request, answer),
            (step, reply) => panic!("The reply `{reply}` does not fit {step:?}."),
        }
    }

    /// Continues with the result of a task.
    pub fn finished(&mut self, ticket: u64, result: Result<Outcome, Failure>, state: &Metadata) {
        let (request, step) = self.waiting.remove(&ticket).expect("A task ends once.");
        match (step, result) {
            (Step::Streaming, result) => {
                let Some((_, upload)) = self.uploads.get_mut(&request.id) else { return };
                let piece = upload.pieces.iter_mut().find(|(it, _)| *it == ticket);
                piece.expect("The piece is in flight.").1 = Some(result.map(drop));
                self.upload(request, state);
            }
            (Step::Vacating(departure), Err(failure)) => {
                self.abandon(request, departure, Answer::Failed(failure.to_string()))
            }
            (_, Err(failure)) => self.fail(request, &failure),
            (Step::WritingOnce(_, offset), Ok(Outcome::Recorded(reply))) => match reply.result {
                Ok(_) => self.respond(request, Answer::Written(offset)),
                Err(_) => self.fail(request, &reply),
            },
            (Step::WritingOnce(file, _), Ok(Outcome::Written(offset))) => {
                self.change_inode(request, file, inodes::Change::Wrote, Answer::Written(offset))
            }
            (_, Ok(Outcome::Written(offset))) => self.respond(request, Answer::Written(offset)),
            (Step::ReadingAhead(rest), Ok(Outcome::Read(bytes, hint)))
                if bytes.len() == rest.length as usize =>
            {
                self.start(request, Step::Reading(bytes), Task::Read(Read { hint, ..rest }));
            }
            (Step::Reading(first), Ok(Outcome::Read(rest, _))) => {
                self.respond(request, Answer::Read([first, rest].concat()))
            }
            (_, Ok(Outcome::Read(bytes, _))) => self.respond(request, Answer::Read(bytes.into())),
            (Step::Vacating(departure), Ok(Outcome::Checked(removal))) => {
                self.vacate(request, departure, removal)
            }
            (step, Ok(outcome)) => panic!("{outcome:?} does not fit {step:?}."),
        }
    }

    /// Logs the upgrade that precedes a first file.
    fn upgrade(&mut self, request: Request, name: u64) {
        let upgrade = if self.is_newest || name >= FIRST_LOG {
            Command::UpgradeTo11
        } else {
            Command::UpgradeTo7
        };
        self.log(request, Step::Upgrading(name), upgrade);
    }

    fn find(&mut self, request: Request, name: u64) {
        match self.files.get(&name) {
            Some(file) => self.begin(request, *file),
            None => self.call(
                request,
                Step::Finding(name),
                Call::query(Query::Names(status(&path(name)))),
            ),
        }
    }

    fn begin(&mut self, request: Request, file: FileId) {
        let last = Step::Last(Answer::Done);
        match request.action {
            Action::Read { offset, only, .. } => {
                let read =
                    |offset, length| Read { file, offset, length: length as u32, only, hint: None };
                // Reads at odd offsets take two steps, as long ones of real clients do.
                let half = READ_LENGTH / 2;
                let (step, length) = match offset % 2 {
                    0 => (last, READ_LENGTH),
                    _ => (Step::ReadingAhead(read(offset + half, half)), half),
                };
                self.start(request, step, Task::Read(read(offset, length)));
            }
            Action::Resize { length, .. } => {
                let settings = inodes::Settings { length: Some(length), ..Default::default() };
                self.change_inode(request, file, inodes::Change::Set(settings, None), Answer::Done);
            }
            Action::Change { change: Change::Write(offset), letter, length, .. } => {
                let task = Task::Mutate(file, Target::At(offset), bytes(letter, length));
                self.start(request, last, task);
            }
            Action::Change { change: Change::WriteOnce(offset), letter, length, .. } => {
                self.write_once(request, file, inodes::Change::Wrote, offset, bytes(letter, length))
            }
            Action::Change { change: Change::WriteWithin(offset), letter, length, .. } => {
                let record = inodes::Change::Zero(offset, length as u32);
                self.write_once(request, file, record, offset, bytes(letter, length));
            }
            Action::Change { change: Change::Append, letter, length, .. } => {
                self.start(request, last, Task::Mutate(file, Target::Record, bytes(letter, length)))
            }
            Action::Change { change: Change::Log, letter, length, .. } => {
                let (record, may_use_reserve) = (bytes(letter, length), self.may_use_reserve);
                self.start(request, last, Task::AppendToLog { file, record, may_use_reserve })
            }
            Action::Seal { .. } => self.log(request, last, Command::Seal(file)),
            Action::Change { change: Change::Upload { idle, .. }, .. } => {
                self.log(request, Step::Opening(file), Command::Open { file, idle: idle.into() })
            }
            _ => self.log(request, Step::Opening(file), Command::Open { file, idle: IDLE.into() }),
        }
    }

    fn write_once(
        &mut self,
        request: Request,
        file: FileId,
        record: inodes::Change,
        offset: u64,
        data: Bytes,
    ) {
        self.upgrade_names(request);
        let digest = identify(request).digest;
        let record = inode_command(self.volume, file, digest, self.layout(), record);
        let task = Task::WriteAndRecord(record, offset, data);
        self.start(request, Step::WritingOnce(file, offset), task);
    }

    fn open(&mut self, request: Request, file: FileId, id: StreamId, start: u64) {
        let Action::Change { change, letter, length, .. } = request.action else { return };
        let window = match change {
            Change::Stream => Window { piece: length.div_ceil(2).max(1) as usize, pieces: 2 },
            Change::Upload { window, .. } => {
                Window { piece: self.piece, pieces: window.max(1).into() }
            }
            _ => Window { piece: self.piece, pieces: usize::MAX },
        };
        let upload = Upload {
            stream: Stream::new(file, id, start, window),
            start,
            rest: bytes(letter, length),
            reports: matches!(change, Change::Upload { .. }),
            leaves: change == Change::AbandonedStream,
            pieces: VecDeque::new(),
            is_logging: false,
            ends: VecDeque::new(),
            stored: start,
        };
        self.uploads.insert(request.id, (file, upload));
    }

    /// Carries out the steps of a stream until it waits or ends.
    fn upload(&mut self, request: Request, state: &Metadata) {
        let Some((file, mut upload)) = self.uploads.remove(&request.id) else { return };
        while !upload.is_logging {
            match upload.step() {
                Ok(stream::Step::Send(file, target, piece)) => {
                    self.start(request, Step::Streaming, Task::Mutate(file, target, piece));
                    upload.pieces.push_back((self.last, None));
                }
                Ok(stream::Step::Log(command)) => {
                    self.log(request, Step::Streaming, command);
                    upload.is_logging = true;
                }
                Ok(stream::Step::AwaitPiece) => break,
                Ok(stream::Step::Idle) => {
                    return self.end_upload(request, file, upload.start, state);
                }
                Err(failure) => {
                    self.log(request, Step::Ignored, upload.stream.abandon());
                    return self.fail(request, &failure);
                }
            }
        }
        self.uploads.insert(request.id, (file, upload));
    }

    fn end_upload(&mut self, request: Request, file: FileId, start: u64, state: &Metadata) {
        let Action::Change { file: name, change: Change::Concat, .. } = request.action else {
            return self.respond(request, Answer::Written(start));
        };
        let first = state.table.places(file, 0).next().map_or(0, |place| place.chunk);
        let concat = gfs_names::Change::Concat(vec![temporary_path(request.id)]);
        let command = Command::Names(gfs_names::Command::new(&path(name), concat));
        self.log(request, Step::Concatenating(first, name), command);
    }

    fn run_script(&mut self, request: Request, index: usize) {
        match script(request, self.volume, self.layout()).into_iter().nth(index) {
            Some(command) => self.log(request, Step::Script(index), command),
            None => self.respond(request, Answer::Done),
        }
    }

    /// Checks that no lease from before a snapshot can still change its bytes.
    fn check_snapshot(&mut self, request: Request, copy: FileId, state: &Metadata) {
        let exposed = self.exposed.remove(&request.id).unwrap_or_default();
        let mut places = state.table.places(copy, 0);
        if let Some(place) = places.find(|it| exposed.contains(&(it.chunk, it.version))) {
            let why = format!("answers `{request}` while c{} can be overwritten", place.chunk);
            self.violation.get_or_insert(why);
        }
    }

    fn create(&mut self, request: Request, path: &str, step: Step) {
        self.log(request, step, Command::Names(gfs_names::Command::create(path, self.layout())));
    }

    fn change_inode(
        &mut self,
        request: Request,
        file: FileId,
        change: inodes::Change,
        success: Answer,
    ) {
        self.upgrade_names(request);
        let command = by_number(self.volume, file, identify(request).digest, self.layout(), change);
        self.log(request, Step::Last(success), command);
    }

    /// Brings the namespace to the format that has files by number, as a mount does.
    fn upgrade_names(&mut self, request: Request) {
        let upgrade = gfs_names::Command::new("/", gfs_names::Change::Upgrade);
        self.log(request, Step::Ignored, Command::Names(upgrade));
    }

    fn check_removal(&mut self, request: Request, departure: Departure, first: ChunkId) {
        let task = Task::CheckRemoval(departure.member(), first);
        self.start(request, Step::Vacating(departure), task);
    }

    /// Continues a removal with the master's answer.
    fn vacate(&mut self, request: Request, mut departure: Departure, removal: Removal) {
        match departure.note_checked(removal) {
            departure::Step::Check(next) => self.check_removal(request, departure, next),
            _ if matches!(request.action, Action::Assess { .. }) => {
                self.respond(request, Answer::Done)
            }
            departure::Step::Log(command) => self.log(request, Step::Vacating(departure), command),
            departure::Step::Remove => {
                let call = match departure.member() {
                    node if is_worker(node) => {
                        Call::command(Command::Workers(WorkerChange::Remove(node)))
                    }
                    node => member_call(MemberChange::Remove(node)),
                };
                self.call(request, Step::Removing(departure), call);
            }
            departure::Step::Blocked(why) => {
                self.abandon(request, departure, Answer::Refused(format!("{why:?}")))
            }
        }
    }

    /// Gives up a removal, and then answers.
    fn abandon(&mut self, request: Request, departure: Departure, answer: Answer) {
        match departure.abandon() {
            Some(command) => self.log(request, Step::Last(answer), command),
            None => self.respond(request, answer),
        }
    }

    fn change_members(&mut self, request: Request, change: MemberChange) {
        self.call(request, Step::Last(Answer::Done), member_call(change));
    }

    fn layout(&self) -> Layout {
        Layout { replication: self.replication, chunk_size: CHUNK_SIZE }
    }

    fn log(&mut self, request: Request, step: Step, command: Command) {
        self.call(request, step, Call::command(command));
    }

    fn start(&mut self, request: Request, step: Step, task: Task) {
        let task = match task {
            Task::Mutate(file, target, data) if self.may_use_reserve => {
                Task::MutateInReserve(file, target, data)
            }
            task => task,
        };
        self.call(request, step, Call::Start(self.last + 1, task));
    }

    fn call(&mut self, request: Request, step: Step, call: Call) {
        self.last += 1;
        self.waiting.insert(self.last, (request, step));
        self.calls.push((self.last, call));
    }

    fn fail(&mut self, request: Request, why: &impl ToString) {
        self.respond(request, Answer::Failed(why.to_string()));
    }

    fn respond(&mut self, request: Request, answer: Answer) {
        self.exposed.remove(&request.id);
        self.responses.push(Response { id: request.id, answer });
    }
}

fn member_call(change: MemberChange) -> Call {
    Call::Master(Operation::Update(ReplicatedCommand::Member(change)))
}

/// Returns the ID under which the log records a result. Equal writes share one.
fn identify(request: Request) -> RequestId {
    let digest = match request.action {
        Action::Change { .. } => Fingerprint::of(&request.action),
        _ => request.id,
    };
    RequestId { digest, ..RequestId::default() }
}

/// Returns the offset of a chunk in a file. The reply to a concat has none.
fn find_chunk(state: &Metadata, name: u64, chunk: ChunkId) -> Option<u64> {
    let mut places = state.table.places(find(state, &path(name))?, 0);
    places.find(|place| place.chunk == chunk).map(|place| place.start)
}

fn bytes(letter: u8, length: u64) -> Bytes {
    (0..length).map(|index| byte(letter, index)).collect()
}
