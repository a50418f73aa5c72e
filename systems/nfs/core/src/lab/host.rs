//! A gateway with the part of its program that repeats requests.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use gfs_names::inodes::{Outcome, Reply, Request};
use model::{NodeId, Out};

use super::interface::{Message, Tag, Timer};
use super::{GFS, Node};
use crate::wire::NFS_PROGRAM;
use crate::{Call, Effect, Gateway, Response, User};

const RETRY: Duration = Duration::from_millis(300);

/// The number of times that a request is sent.
const ATTEMPTS: u8 = 6;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Host {
    pub gateway: Gateway,
    boot: u64,
    /// The client, the xid and the procedure of each call, by its number.
    calls: BTreeMap<u64, (NodeId, u32, u32)>,
    /// The requests without a last reply, each with the number of its attempts.
    requests: BTreeMap<u64, (Request, Bytes, u8)>,
}

impl Host {
    pub fn new(gateway: Gateway, boot: u64) -> Host {
        Host { gateway, boot, calls: BTreeMap::new(), requests: BTreeMap::new() }
    }

    pub fn call(
        &mut self,
        from: NodeId,
        (xid, procedure): (u32, u32),
        arguments: Bytes,
        out: &mut Out<Node>,
    ) {
        let client = SocketAddr::from(([127, 0, 0, from.0 as u8], 700));
        let (user, checksum) = (Some(User::default()), crc32c::crc32c(&arguments));
        let call = Call { client, xid, program: NFS_PROGRAM, procedure, user, arguments, checksum };
        self.calls.insert(self.gateway.call(&call), (from, xid, procedure));
        self.carry_out(out);
    }

    pub fn reply(
        &mut self,
        (boot, ticket): Tag,
        reply: Box<Reply>,
        data: Bytes,
        out: &mut Out<Node>,
    ) {
        if boot != self.boot {
            return;
        }
        if reply.result != Ok(Outcome::Accepted) {
            self.requests.remove(&ticket);
        }
        self.gateway.respond(ticket, Response::Reply(reply, data));
        self.carry_out(out);
    }

    pub fn retry(&mut self, out: &mut Out<Node>) {
        for (ticket, (request, data, attempts)) in std::mem::take(&mut self.requests) {
            if attempts == ATTEMPTS {
                self.gateway.respond(ticket, Response::Failed);
            } else {
                self.send(ticket, (request, data, attempts + 1), out);
            }
        }
        self.carry_out(out);
    }

    fn send(&mut self, ticket: u64, entry: (Request, Bytes, u8), out: &mut Out<Node>) {
        if self.requests.is_empty() {
            out.set(Timer::Retry, RETRY..RETRY);
        }
        // The tag must not be used again after a crash, so the record of this start comes first.
        out.send_durable(
            GFS,
            Message::Request((self.boot, ticket), entry.0.clone().into(), entry.1.clone()),
        );
        self.requests.insert(ticket, entry);
    }

    fn carry_out(&mut self, out: &mut Out<Node>) {
        for effect in self.gateway.take_effects() {
            match effect {
                Effect::Send(ticket, request, data) => self.send(ticket, (request, data, 1), out),
                Effect::Answer(number, result) => {
                    if let (Some((to, xid, procedure)), Ok(result)) =
                        (self.calls.remove(&number), result)
                    {
                        out.send(to, Message::Result(xid, procedure, result.to_vec().into()));
                    }
                }
                Effect::Warn(_) => {}
            }
        }
        if self.requests.is_empty() {
            out.cancel(Timer::Retry);
        }
    }
}
