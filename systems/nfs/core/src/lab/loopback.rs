//! A gateway in front of a GFS in memory, for tests and fuzzers.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use gfs_names::inodes::{self, Request};

use super::compound::{Replies, compound, create_session, exchange_id, sequence};
use super::session::opaque;
use super::volume::Volume;
use crate::exports::{Exports, Hosts};
use crate::ids::Ids;
use crate::wire::nlm::{NLM_PROGRAM, NSM_PROGRAM};
use crate::wire::v4::{self, NFS_V4, NFSPROC4_COMPOUND, Operation};
use crate::wire::{ACL_PROGRAM, MOUNT_PROGRAM, MOUNTPROC3_MNT, MountResult, NFS_PROGRAM, NFS_V3};
use crate::{Call, Callback, Effect, Gateway, Rejection, Response, Settings, User, names};

/// The position of the last byte of the count in a COMPOUND without a tag.
const COUNT_BYTE: usize = 11;

/// A gateway, a GFS that answers at once, and one client.
pub struct Loopback {
    /// The gateway.
    pub gateway: Gateway,
    /// The files.
    pub volume: Volume,
    /// The address of the client.
    pub client: SocketAddr,
    /// The user whom its calls name.
    pub user: Option<User>,
    /// The number of its last call.
    pub xid: u32,
    /// The requests that GFS has not executed, each with its ticket.
    pub requests: VecDeque<(u64, Request, Bytes)>,
    /// The answers that the client has not taken.
    pub answers: VecDeque<Result<Bytes, Rejection>>,
    /// The callbacks that the client has not taken.
    pub callbacks: VecDeque<Callback>,
    /// The number of requests that GFS has needed its log for.
    pub commands: usize,
    /// The last number in the first slot of each session, by its secret and its client.
    sequences: BTreeMap<[u64; 2], u32>,
}

impl Loopback {
    /// Returns an empty file system, whose client is root on this machine.
    pub fn new(settings: Settings) -> Loopback {
        let (gateway, client) =
            (Gateway::new(settings.into(), 0, None), ([127, 0, 0, 1], 700).into());
        let mut volume = Volume::default();
        volume.names.begin_orphans();
        let (requests, answers) = Default::default();
        Loopback {
            gateway,
            volume,
            client,
            user: Some(User::default()),
            xid: 0,
            requests,
            answers,
            callbacks: VecDeque::new(),
            commands: 0,
            sequences: BTreeMap::new(),
        }
    }

    /// Makes a call, and returns its answer once GFS has executed all requests.
    pub fn call(
        &mut self,
        program: u32,
        procedure: u32,
        arguments: Bytes,
    ) -> Result<Bytes, Rejection> {
        self.begin(program, procedure, arguments);
        self.wait()
    }

    /// Makes a call of version 4.1, and returns its results.
    pub fn compound(&mut self, operations: &[Operation]) -> Replies {
        self.begin_compound(compound(operations));
        Replies::new(self.wait().expect("The call is well-formed."))
    }

    /// Returns the next SEQUENCE in the first slot of a session.
    pub fn next_sequence(&mut self, session: v4::SessionId) -> Operation {
        let last = self.sequences.entry([session.secret(), session.client]).or_default();
        *last += 1;
        sequence(session, *last)
    }

    /// Returns a session for a start of a host.
    ///
    /// # Errors
    /// Returns the status of the operation that has failed.
    pub fn create_session(&mut self, host: &str, boot: u64) -> Result<v4::SessionId, v4::Status> {
        let id: v4::ExchangedId = self.compound(&[exchange_id(host, boot)]).take()?;
        let mut replies = self.compound(&[create_session(id.client, id.sequence)]);
        Ok(replies.take::<v4::CreatedSession>()?.session)
    }

    /// Begins a call of version 3, or of a protocol that accompanies it.
    pub fn begin(&mut self, program: u32, procedure: u32, arguments: Bytes) {
        self.send([program, NFS_V3, procedure], arguments);
    }

    /// Begins a call of version 4.1.
    pub fn begin_compound(&mut self, arguments: Bytes) {
        self.send([NFS_PROGRAM, NFS_V4, NFSPROC4_COMPOUND], arguments);
    }

    /// Returns the next answer. Time passes while the gateway holds all calls.
    pub fn wait(&mut self) -> Result<Bytes, Rejection> {
        self.settle();
        while self.answers.is_empty() {
            self.set_time(self.gateway.deadline().expect("Every call is answered."));
        }
        self.answers.pop_front().expect("The loop has ended.")
    }

    /// Sets the clocks of the gateway and of GFS, and lets GFS execute all requests.
    pub fn set_time(&mut self, now: Duration) {
        self.volume.time = now.as_millis() as u64;
        self.gateway.set_time(now);
        self.collect();
        self.settle();
    }

    fn send(&mut self, [program, version, procedure]: [u32; 3], arguments: Bytes) {
        self.xid += 1;
        let (client, xid, user) = (self.client, self.xid, self.user.clone());
        let checksum = crc32c::crc32c(&arguments);
        let call = Call { client, xid, program, version, procedure, user, arguments, checksum };
        self.gateway.call(&call);
        self.collect();
    }

    /// Lets GFS execute all requests.
    pub fn settle(&mut self) {
        while let Some((ticket, request, data)) = self.requests.pop_front() {
            let is_read = matches!(
                request.operation,
                inodes::Operation::Query(_) | inodes::Operation::Read(..)
            );
            self.commands += usize::from(!is_read);
            let (reply, bytes) = self.volume.execute(&request, &data);
            self.respond(ticket, Response::Reply(reply.into(), bytes));
        }
    }

    /// Passes a response to the gateway.
    pub fn respond(&mut self, ticket: u64, response: Response) {
        self.gateway.respond(ticket, response);
        self.collect();
    }

    /// Mounts a path.
    pub fn mount(&mut self, path: &str) -> MountResult {
        let arguments = opaque(&Bytes::copy_from_slice(path.as_bytes()));
        let result = self.call(MOUNT_PROGRAM, MOUNTPROC3_MNT, arguments).unwrap_or_default();
        xdr::decode(result).expect("The path is short enough.")
    }

    fn collect(&mut self) {
        for effect in self.gateway.take_effects() {
            match effect {
                Effect::Send(ticket, request, data) => {
                    self.requests.push_back((ticket, request, data))
                }
                Effect::Answer(_, answer) => {
                    self.answers.push_back(answer.map(|it| it.to_vec().into()))
                }
                Effect::Callback(callback) => self.callbacks.push_back(callback),
                Effect::Warn(_) => {}
            }
        }
    }
}

/// Panics if a parser or the gateway mishandles some bytes. After each byte 254 come a procedure,
/// the low digit of a file's number, and the arguments that follow the handle of that file. For
/// version 4.1, the procedure is the first operation after PUTFH.
pub fn fuzz(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Ok(exports) = Exports::parse(&text) {
        let (mut hosts, client) = (Hosts::default(), SocketAddr::from(([10, 0, 0, 1], 700)));
        hosts.names.insert(client.ip(), text.split_whitespace().map(String::from).collect());
        exports.resolve(hosts).all().iter().for_each(|export| _ = export.options(client));
    }
    _ = (Ids::parse(&text), text.parse::<gfs_names::Special>());
    assert!(!names::encode(input).contains(':'));
    assert_eq!(names::decode(&names::encode(input)), input);
    assert_eq!(names::decode(&names::encode_target(input)), input);

    let mut it = Loopback::new(Settings::default());
    let MountResult::Ok(root) = it.mount("/") else { panic!("The usual export is the root.") };
    let session = it.create_session("fuzzer", 1).expect("The usual export has this client.");
    for call in input.split(|byte| *byte == 254) {
        let [procedure, file, rest @ ..] = call else { continue };
        let handle = [&[0, 0, 0, 24], &root.directory[..23], &[1 + file % 8]].concat();
        _ = it.call(NFS_PROGRAM, u32::from(procedure % 23), [&handle, rest].concat().into());
        _ = it.call(MOUNT_PROGRAM, u32::from(procedure % 7), Bytes::copy_from_slice(rest));
        _ = it.call(ACL_PROGRAM, u32::from(procedure % 4), [&handle, rest].concat().into());
        _ = it.call(NSM_PROGRAM, u32::from(procedure % 7), Bytes::copy_from_slice(rest));
        // The cookie, the flags of the procedure and the name of the host precede the handle.
        let head = &[0; 16][..[8, 12, 16, 16, 8][usize::from(procedure % 5)]];
        _ = it.call(NLM_PROGRAM, u32::from(procedure % 5), [head, &handle, rest].concat().into());
        let put = Operation::Putfh(v4::FileHandle { bytes: handle[4..].to_vec().into() });
        let mut head = compound(&[it.next_sequence(session), put]).to_vec();
        head[COUNT_BYTE] = 3 + file / 64;
        it.begin_compound([&head[..], &[0, 0, 0, procedure % 77], rest].concat().into());
        it.wait().expect("A COMPOUND with a head has a result.");
        assert_eq!((it.gateway.counts().requests, it.answers.len()), (0, 0));
    }
}
