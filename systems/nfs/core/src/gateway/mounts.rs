//! The steps of a MOUNT. GFS finds the directory, and then notes the call, by which it recognizes
//! a client that restarts with the same xids.
//!
//! The note waits for this gateway's earlier requests from the same address. An unstable write of
//! the client's last start would otherwise count as a call of the new one.

use alloc::vec::Vec;

use bytes::Bytes;
use gfs_names::inodes::{RequestId, sharing};
use xdr::Encoded;

use super::{Call, Effect, Gateway, Pending, Response};
use crate::mount;
use crate::requests::Plan;
use crate::results::{encode, status};
use crate::wire::{MountV3Call, Mounts, Status};

/// A MOUNT in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Mount {
    /// The number of the call.
    number: u64,
    id: RequestId,
    port: u16,
    /// The key of the export.
    export: u32,
    /// The result, once GFS has found the directory.
    result: Option<Encoded>,
}

impl Gateway {
    pub(super) fn begin_mount(&mut self, number: u64, call: &Call, arguments: MountV3Call) {
        let result = match arguments {
            MountV3Call::Null | MountV3Call::Umnt(_) | MountV3Call::Umntall => Encoded::default(),
            // No gateway knows who has mounted what.
            MountV3Call::Dump => encode(&Mounts { all: Vec::new() }),
            MountV3Call::Export => encode(&mount::list(&self.settings.exports)),
            MountV3Call::Mnt(path) => {
                match mount::request(&self.settings.exports, call.client, &path) {
                    Ok((export, request)) => {
                        let (id, port) = (self.request_id(number, call), call.client.port());
                        let mount = Mount { number, id, port, export, result: None };
                        self.pending.insert(number, Pending::Mount(mount));
                        return self.effects.push(Effect::Send(number, request, Bytes::new()));
                    }
                    Err(why) => {
                        self.effects.push(Effect::Warn(why));
                        failure(Status::Denied)
                    }
                }
            }
        };
        self.answer(number, result);
    }

    /// Continues a MOUNT with the response to one of its requests.
    pub(super) fn advance_mount(&mut self, mount: Mount, response: Response) {
        // A client can mount without the note, which a full GFS refuses.
        if let Some(result) = mount.result {
            return self.answer(mount.number, result);
        }
        let Response::Reply(reply, _) = response else {
            return self.answer(mount.number, failure(Status::ServerFault));
        };
        match reply.result {
            Err(error) => self.answer(mount.number, failure(status(error))),
            Ok(outcome) => {
                let file = reply.other.after.map_or(0, |directory| directory.file);
                let result = encode(&mount::result(mount.export, Ok((outcome, file)), self.salt()));
                self.mounts.push(Mount { result: Some(result), ..mount });
            }
        }
    }

    /// Sends the notes of the mounts that no earlier request from their address holds up.
    pub(super) fn note_mounts(&mut self) {
        for mount in core::mem::take(&mut self.mounts) {
            let mut tasks = self.pending.values().filter_map(Pending::task);
            if tasks.any(|task| task.id.client == mount.id.client && task.number < mount.number) {
                self.mounts.push(mount);
                continue;
            }
            let plan = Plan::without_file(mount.id, sharing::Request::Mounted(mount.port));
            let ticket = self.next_number();
            self.pending.insert(ticket, Pending::Mount(mount));
            self.effects.push(Effect::Send(ticket, plan.request, Bytes::new()));
        }
    }
}

fn failure(status: Status) -> Encoded {
    encode(&mount::result(0, Err(status), 0))
}
