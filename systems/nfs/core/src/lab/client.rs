//! A client as a kernel has one: it caches files, and repeats a call at the next gateway.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use model::{NodeId, Out};

use super::identity::{Identity, ROOT, handle};
use super::interface::{Action, Header, Indication, Message, Request, Timer, cells, file_name};
use super::session::{Session, bytes, opaque};
use super::{CELL, CLIENT_TIMEOUT, Node};
use crate::Mutant;
use crate::procedures::procedure_name;
use crate::wire::*;

/// The numbers of calls that one start of a client has, for its steps and for its session each.
const CALLS_PER_START: u32 = 100_000;

/// The first number of the calls of sessions, and the numbers that each client has for them. The
/// first call names the session's directory.
const SESSION_CALLS: u32 = 400_000_000;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Client {
    pub mutant: Option<Mutant>,
    pub cells: u8,
    pub gateways: u16,
    /// The gateway that it calls, counted from 0.
    pub gateway: u16,
    xid: u32,
    session: Session,
    request: Option<Request>,
    /// The calls that the request still needs. The first is in flight.
    steps: VecDeque<Step>,
    /// The verifiers of the unstable writes since the last COMMIT.
    verifiers: BTreeSet<Verifier>,
    /// For each file, the time of change at its last opening, and the cells read since.
    cache: BTreeMap<u8, (Time, BTreeMap<u8, u64>)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Step {
    Write(u8, u8, Stability),
    Commit(u8),
    Open(u8),
    Read(u8, u8),
    Mkdir,
    Rmdir,
    /// Looks the request's directory up, and expects this status.
    Lookup(Status),
    /// Renames a file away, or back.
    Rename(u8, bool),
}

impl Client {
    /// Prepares a client that has started so many times before.
    pub fn start(&mut self, me: NodeId, starts: u32) {
        self.xid = starts * CALLS_PER_START;
        self.session.serial = u32::from(me.0) * SESSION_CALLS + self.xid;
        self.session.gateways = self.gateways;
        self.session.gateway = self.gateway;
    }

    pub fn begin(&mut self, request: Request, out: &mut Out<Node>) {
        if self.request.is_some() {
            return;
        }
        let is_open = |file| self.cache.contains_key(&file);
        self.steps = match request.action {
            Action::Save(file) => self.saving(file, Stability::Unstable),
            Action::Load { file, first, count } => {
                let trusts = is_open(file) && self.mutant == Some(Mutant::NoRevalidation);
                let reads = (first..first.saturating_add(count)).map(|cell| Step::Read(file, cell));
                (!trusts).then_some(Step::Open(file)).into_iter().chain(reads).collect()
            }
            Action::Reread(file) if is_open(file) => [Step::Read(file, 0)].into(),
            Action::Reread(_) => return,
            Action::MakeDirectory => [Step::Mkdir].into(),
            Action::Cycle => {
                [Step::Mkdir, Step::Lookup(Status::Ok), Step::Rmdir, Step::Lookup(Status::NotFound)]
                    .into()
            }
            Action::Rename(file) => [Step::Rename(file, false), Step::Rename(file, true)].into(),
            Action::Work(seed) => {
                self.request = Some(request);
                out.indicate(Indication::Begun(request));
                return self.session.begin(seed, out);
            }
            Action::Fail(_) | Action::Rehearse(_) => return,
        };
        self.request = Some(request);
        out.indicate(Indication::Begun(request));
        self.go_on(request, out);
    }

    /// Repeats the call at the next gateway, with the same xid.
    pub fn retry(&mut self, out: &mut Out<Node>) {
        if !self.session.is_idle() {
            return self.session.retry(out);
        }
        self.gateway = (self.gateway + 1) % self.gateways;
        self.send(out);
    }

    pub fn take(&mut self, from: NodeId, header: Header, result: Bytes, out: &mut Out<Node>) {
        let Some(Request { id, action: Action::Work(_) }) = self.request else {
            return self.take_step(header.serial, &result, out);
        };
        let indication = match self.session.take(from, header, result, out) {
            Ok(()) if !self.session.is_idle() => return,
            Ok(()) => Indication::Done(id),
            Err(why) => Indication::Failed(id, why),
        };
        out.cancel(Timer::Retry);
        out.indicate(indication);
        self.request = None;
    }

    fn take_step(&mut self, xid: u32, result: &Bytes, out: &mut Out<Node>) {
        let (Some(request), Some(&step), true) =
            (self.request, self.steps.front(), xid == self.xid)
        else {
            return;
        };
        let status = xdr::decode(result.clone()).unwrap_or(Status::ServerFault);
        // The program waits for room, and then makes a new call.
        if status == Status::NoSpace && matches!(step, Step::Write(..)) {
            self.xid += 1;
            return;
        }
        if status == Status::TryLater {
            return;
        }
        self.steps.pop_front();
        match (step, status) {
            (Step::Commit(file), Status::Ok | Status::Io | Status::NoSpace) => {
                self.close(request.id, file, result, out)
            }
            (Step::Lookup(expected), _) if status == expected => {}
            // A crash of this client can leave the file under either name.
            (Step::Rename(..), Status::NotFound) => {}
            (_, Status::Ok) if !matches!(step, Step::Lookup(_)) => self.note(step, result),
            _ => {
                let procedure = procedure_name(self.call(step, request.id).0);
                out.indicate(Indication::Failed(
                    request.id,
                    format!("{procedure} returns {status:?}"),
                ));
                self.request = None;
                return out.cancel(Timer::Retry);
            }
        }
        self.go_on(request, out);
    }

    fn saving(&self, file: u8, stability: Stability) -> VecDeque<Step> {
        (0..self.cells)
            .map(|cell| Step::Write(file, cell, stability))
            .chain([Step::Commit(file)])
            .collect()
    }

    /// Sends all writes again, unless the COMMIT has the verifier that each of them has had.
    fn close(&mut self, id: u64, file: u8, result: &Bytes, out: &mut Out<Node>) {
        let verifiers = std::mem::take(&mut self.verifiers);
        let is_careless = self.mutant == Some(Mutant::IgnoresVerifier);
        let is_durable = matches!(xdr::decode(result.clone()), Ok(CommitResult::Ok(committed))
            if is_careless || verifiers.iter().all(|it| *it == committed.verifier));
        self.cache.remove(&file);
        if !is_durable {
            out.indicate(Indication::Resends(id));
            // Stable writes need no verifier, so they end even if each call meets another gateway.
            self.steps = self.saving(file, Stability::FileSync);
        }
    }

    fn note(&mut self, step: Step, result: &Bytes) {
        match step {
            Step::Write(..) => {
                if let Ok(WriteResult::Ok(written)) = xdr::decode(result.clone())
                    && written.stability == Stability::Unstable
                {
                    self.verifiers.insert(written.verifier);
                }
            }
            Step::Open(file) => {
                if let Ok(GetattrResult::Ok(Attributes { changed, .. })) =
                    xdr::decode(result.clone())
                    && self.cache.get(&file).is_none_or(|(cached, _)| *cached != changed)
                {
                    self.cache.insert(file, (changed, BTreeMap::new()));
                }
            }
            Step::Read(file, cell) => {
                if let (Ok(ReadResult::Ok(content)), Some((_, cached))) =
                    (xdr::decode(result.clone()), self.cache.get_mut(&file))
                {
                    cached.extend(cells(&content.data).first().map(|value| (cell, *value)));
                }
            }
            _ => {}
        }
    }

    fn cached(&self, file: u8, cell: u8) -> Option<u64> {
        self.cache.get(&file)?.1.get(&cell).copied()
    }

    /// Makes the next call that the cache does not spare, or ends the request.
    fn go_on(&mut self, Request { id, action }: Request, out: &mut Out<Node>) {
        while let Some(&Step::Read(file, cell)) = self.steps.front()
            && self.cached(file, cell).is_some()
        {
            self.steps.pop_front();
        }
        if !self.steps.is_empty() {
            self.xid += 1;
            return self.send(out);
        }
        let read = |file, first: u8, count| {
            let cells =
                (first..first.saturating_add(count)).filter_map(|cell| self.cached(file, cell));
            Indication::Read(id, cells.collect())
        };
        out.cancel(Timer::Retry);
        out.indicate(match action {
            Action::Load { file, first, count } => read(file, first, count),
            Action::Reread(file) => read(file, 0, 1),
            _ => Indication::Done(id),
        });
        self.request = None;
    }

    fn send(&self, out: &mut Out<Node>) {
        let (Some(request), Some(&step)) = (self.request, self.steps.front()) else { return };
        let (procedure, arguments) = self.call(step, request.id);
        let (xid, identity) = (self.xid, Identity::Root);
        let header = Header { serial: xid, xid, program: NFS_PROGRAM, procedure, identity };
        out.set(Timer::Retry, CLIENT_TIMEOUT..CLIENT_TIMEOUT);
        // The xid must not be used again after a crash, so the record of this start comes first.
        out.send_durable(NodeId(1 + self.gateway), Message::Call(header, arguments));
    }

    /// Returns the procedure and the arguments of a step.
    fn call(&self, step: Step, id: u64) -> (u32, Bytes) {
        let of = |file: u8| handle(ROOT + 1 + u64::from(file));
        let span = |file, cell: u8| Span {
            file: of(file),
            offset: u64::from(cell) * u64::from(CELL),
            count: CELL,
        };
        let place = |name: String| Place { directory: handle(ROOT), name: name.into() };
        let directory = place(format!("d{id}"));
        match step {
            Step::Write(file, cell, stability) => {
                let (span, data) = (span(file, cell), id.to_be_bytes().to_vec().into());
                (NFSPROC3_WRITE, bytes(&WriteArguments { span, stability, data }))
            }
            Step::Commit(file) => (NFSPROC3_COMMIT, bytes(&Span { count: 0, ..span(file, 0) })),
            Step::Open(file) => (NFSPROC3_GETATTR, opaque(&of(file))),
            Step::Read(file, cell) => (NFSPROC3_READ, bytes(&span(file, cell))),
            Step::Mkdir => {
                let attributes = NewAttributes::default();
                (NFSPROC3_MKDIR, bytes(&MkdirArguments { place: directory, attributes }))
            }
            Step::Rmdir => (NFSPROC3_RMDIR, bytes(&directory)),
            Step::Lookup(_) => (NFSPROC3_LOOKUP, bytes(&directory)),
            Step::Rename(file, is_back) => {
                let [own, other] = ["", "~"].map(|end| place(format!("{}{end}", file_name(file))));
                let (from, to) = if is_back { (other, own) } else { (own, other) };
                (NFSPROC3_RENAME, bytes(&RenameArguments { from, to }))
            }
        }
    }
}
