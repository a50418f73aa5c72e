//! A gateway in front of a GFS in memory, for tests and fuzzers.

use std::collections::VecDeque;
use std::net::SocketAddr;

use bytes::Bytes;
use gfs_names::inodes::Request;

use super::session::opaque;
use super::volume::Volume;
use crate::exports::Exports;
use crate::ids::Ids;
use crate::wire::{MOUNT_PROGRAM, MOUNTPROC3_MNT, MountResult, NFS_PROGRAM};
use crate::{Call, Effect, Gateway, Rejection, Response, Settings, User, names};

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
}

impl Loopback {
    /// Returns an empty file system, whose client is root on this machine.
    pub fn new(settings: Settings) -> Loopback {
        let (gateway, client) =
            (Gateway::new(settings.into(), 0, None), ([127, 0, 0, 1], 700).into());
        let (volume, requests, answers) = Default::default();
        Loopback { gateway, volume, client, user: Some(User::default()), xid: 0, requests, answers }
    }

    /// Makes a call, and returns its answer once GFS has executed all requests.
    pub fn call(
        &mut self,
        program: u32,
        procedure: u32,
        arguments: Bytes,
    ) -> Result<Bytes, Rejection> {
        self.begin(program, procedure, arguments);
        self.settle();
        self.answers.pop_front().expect("Every call is answered.")
    }

    /// Begins a call.
    pub fn begin(&mut self, program: u32, procedure: u32, arguments: Bytes) {
        self.xid += 1;
        let (client, xid, user) = (self.client, self.xid, self.user.clone());
        let checksum = crc32c::crc32c(&arguments);
        self.gateway.call(&Call { client, xid, program, procedure, user, arguments, checksum });
        self.collect();
    }

    /// Lets GFS execute all requests.
    pub fn settle(&mut self) {
        while let Some((ticket, request, data)) = self.requests.pop_front() {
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
                Effect::Warn(_) => {}
            }
        }
    }
}

/// Panics if a parser or the gateway mishandles some bytes. After each byte 254 come a procedure,
/// the low digit of a file's number, and the arguments that follow the handle of that file.
pub fn fuzz(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    _ = (Exports::parse(&text), Ids::parse(&text), text.parse::<gfs_names::Special>());
    assert!(!names::encode(input).contains(':'));
    assert_eq!(names::decode(&names::encode(input)), input);
    assert_eq!(names::decode(&names::encode_target(input)), input);

    let mut it = Loopback::new(Settings::default());
    let MountResult::Ok(root) = it.mount("/") else { panic!("The usual export is the root.") };
    for call in input.split(|byte| *byte == 254) {
        let [procedure, file, rest @ ..] = call else { continue };
        let handle = [&[0, 0, 0, 24], &root.directory[..23], &[1 + file % 8]].concat();
        _ = it.call(NFS_PROGRAM, u32::from(procedure % 23), [&handle, rest].concat().into());
        _ = it.call(MOUNT_PROGRAM, u32::from(procedure % 7), Bytes::copy_from_slice(rest));
        assert_eq!((it.gateway.counts().requests, it.answers.len()), (0, 0));
    }
}
