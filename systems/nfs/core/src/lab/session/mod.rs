//! A client that makes calls of every kind in a directory of its own, and compares each result
//! with a reference. Nobody else uses that directory, so the client knows what it must contain.

mod draw;
mod judge;
mod operation;
mod tree;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use gfs_model::FileId;
use model::{NodeId, Out, Random};

use super::identity::{Identity, ROOT};
use super::interface::{Header, Message, Timer};
use super::{CLIENT_TIMEOUT, Node, ensure};
use crate::handle::Handle;
use crate::wire::{MOUNT_PROGRAM, NFS_PROGRAM, NewAttributes, Status};
use draw::{Batch, Draw};
use judge::Judge;
use operation::{Creation, Detail, Entry, Operation};
pub use operation::{bytes, opaque};
use tree::{Caller, Inode};

/// The number of times that one request draws calls.
const DRAWS: u8 = 12;

/// The number of xids that a session uses again and again, as clients behind one address may. Only
/// the arguments then tell their calls apart.
const SHARED_XIDS: u32 = 3;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Session {
    pub gateways: u16,
    /// The gateway that it calls, counted from 0.
    pub gateway: u16,
    /// The number of its last call. No other start of its client uses the same numbers.
    pub serial: u32,
    /// The mount of its directory, once that exists.
    mount: Option<Operation>,
    judge: Judge,
    seed: u64,
    focus: FileId,
    remaining_draws: u8,
    planned: VecDeque<(Identity, Batch)>,
    in_flight: BTreeMap<u32, (Header, Operation)>,
    /// The xid, the procedure and the checksum of each change or COMMIT with a shared xid.
    used: BTreeSet<(u32, u32, u32)>,
}

impl Session {
    pub fn begin(&mut self, seed: u64, out: &mut Out<Node>) {
        self.seed = seed;
        self.remaining_draws = DRAWS;
        if self.mount.is_none() {
            let name = format!("s{}", self.serial).into();
            let top = Entry { directory: ROOT, name };
            let mode = Some(Box::new(0o777));
            let attributes = NewAttributes { mode, ..NewAttributes::default() };
            let creation = Operation::Create(top, Creation::Directory, attributes);
            self.planned.push_back((Identity::Root, vec![creation]));
        }
        self.go_on(out);
    }

    /// Returns whether the calls of the last request have ended.
    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Checks a result, and makes the next calls.
    pub fn take(
        &mut self,
        from: NodeId,
        header: Header,
        result: Bytes,
        out: &mut Out<Node>,
    ) -> Result<(), String> {
        let status = xdr::decode(result.clone()).unwrap_or(Status::ServerFault);
        // MOUNT has no status that asks for a retry.
        let is_later = match header.program {
            MOUNT_PROGRAM => status == Status::ServerFault,
            _ => status == Status::TryLater,
        };
        if from != self.address() || is_later {
            return Ok(());
        }
        let Some((_, operation)) = self.in_flight.remove(&header.serial) else { return Ok(()) };
        let checked = match self.mount {
            None => self.enter_directory(&operation, status, result),
            Some(_) => self.judge.check(&operation, header.identity, (status, result)),
        };
        checked.map_err(|why| format!("{header} as {}: {why}", header.identity))?;
        for next in self.judge.follow_ups.drain(..) {
            let is_commit = matches!(next, Operation::Commit(_));
            let identity = if is_commit { Identity::Root } else { header.identity };
            self.planned.push_front((identity, vec![next]));
        }
        self.go_on(out);
        Ok(())
    }

    /// Repeats the calls in flight, at the same gateway or at the next.
    pub fn retry(&mut self, out: &mut Out<Node>) {
        if self.gateways > 1 && self.random().chance(1, 3) {
            self.gateway = (self.gateway + 1) % self.gateways;
            self.judge.note_failover(self.in_flight.values().map(|(_, operation)| operation));
        }
        self.send(out);
    }

    fn enter_directory(
        &mut self,
        operation: &Operation,
        status: Status,
        result: Bytes,
    ) -> Result<(), String> {
        ensure!(status == Status::Ok, "it fails with {status:?}");
        let detail = operation.decode(result).map(|it| it.detail);
        let (Operation::Create(at, creation, attributes), Some(Detail::Handle(top))) =
            (operation, detail)
        else {
            return Err("its result is malformed".into());
        };
        let top = Handle::parse(&top).map_err(|_| "its handle is malformed")?.file;
        self.judge.tree.0.insert(top, Inode::new(Caller(0, &[0]), creation, attributes));
        self.mount = Some(Operation::Mount(top, [b"/", &at.name[..]].concat().into()));
        Ok(())
    }

    fn go_on(&mut self, out: &mut Out<Node>) {
        if !self.is_idle() {
            return;
        }
        while self.planned.is_empty() && self.remaining_draws > 0 {
            self.draw();
        }
        let Some((identity, batch)) = self.planned.pop_front() else { return };
        for operation in batch {
            let header = self.next_header(&operation, identity);
            self.in_flight.insert(header.serial, (header, operation));
        }
        self.send(out);
    }

    fn draw(&mut self) {
        self.remaining_draws -= 1;
        let random = &mut self.random();
        let mount = self.mount.as_ref().expect("The first call has made the directory.");
        let mut draw = Draw { judge: &self.judge, random, focus: &mut self.focus, mount };
        let identity = draw.identity();
        self.planned.extend(draw.batches().into_iter().map(|batch| (identity, batch)));
    }

    fn next_header(&mut self, operation: &Operation, identity: Identity) -> Header {
        self.serial += 1;
        let (serial, (procedure, arguments)) = (self.serial, operation.encode());
        let is_mount = matches!(operation, Operation::Mount(..));
        let program = if is_mount { MOUNT_PROGRAM } else { NFS_PROGRAM };
        let shared = serial % SHARED_XIDS;
        let is_remembered = operation.is_change() || matches!(operation, Operation::Commit(_));
        let is_new =
            !is_remembered || self.used.insert((shared, procedure, crc32c::crc32c(&arguments)));
        Header { serial, xid: if is_new { shared } else { serial }, program, procedure, identity }
    }

    fn send(&self, out: &mut Out<Node>) {
        out.set(Timer::Retry, CLIENT_TIMEOUT..CLIENT_TIMEOUT);
        for (header, operation) in self.in_flight.values() {
            // A serial must not be used again after a crash, so the record of this start comes
            // first.
            out.send_durable(self.address(), Message::Call(*header, operation.encode().1));
        }
    }

    fn address(&self) -> NodeId {
        NodeId(1 + self.gateway)
    }

    fn random(&mut self) -> Random {
        let mut random = Random::new(self.seed);
        self.seed = random.bits();
        random
    }
}
