//! A simulated node: n0 has the servers, and each other node is a client.
//!
//! A step saves the whole disk if it has changed. All messages wait for that: a client's own syncs
//! and power cuts happen inside a step.

use std::ops::Range;
use std::time::Duration;

use model::{NodeId, Out, Process};

use super::client::Client;
use super::interface::{Message, Record, Request, Timer};
use super::server::{Server, TICK};
use super::{counters, large_files, sparse_files};

pub const SERVER: NodeId = NodeId(0);

/// The pause between a client's attempts, and the length of a disconnection.
const PAUSE: Range<Duration> = Duration::from_millis(100)..Duration::from_millis(500);
const ABSENCE: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(3);

/// The time of a slow step of a server. A client may have asked again by then.
const DELAY: Range<Duration> = Duration::from_millis(1)..Duration::from_millis(400);

/// A node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Server(Box<Server>),
    Client(Box<Client>),
}

impl Process for Node {
    type Request = Request;
    type Indication = String;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match self {
            Node::Server(server) => server.recover(record),
            Node::Client(client) => client.recover(record),
        }
    }

    fn records(&self) -> Vec<Record> {
        match self {
            Node::Server(server) => vec![server.record()],
            Node::Client(client) => vec![client.record()],
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self {
            Node::Server(server) => await_garbage(server, out),
            Node::Client(client) => {
                client.start();
                out.save(client.record());
                out.set(Timer::Connect, PAUSE);
            }
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (self, &request) {
            (Node::Server(server), Request::Disturb(seed)) => {
                step_server(server, out, |it| it.disturb(*seed));
            }
            (Node::Server(server), Request::LargeFile(seed)) => {
                if let Err(why) = large_files::check(*seed) {
                    server.violation.get_or_insert(format!("A large file fails: {why}."));
                }
            }
            (Node::Server(server), Request::SparseFile(seed)) => {
                if let Err(why) =
                    sparse_files::check(*seed, server.policy.max_batch, server.policy.mutant)
                {
                    server.violation.get_or_insert(format!("A sparse file fails: {why}."));
                }
            }
            (Node::Server(server), Request::Counter(seed)) => {
                if let Err(why) = counters::check(*seed, server.policy.mutant) {
                    server.violation.get_or_insert(format!("Locks fail: {why}."));
                }
            }
            (Node::Server(server), Request::Undelete(seed)) => {
                step_server(server, out, |it| it.undelete(*seed));
            }
            (Node::Server(_), _) => {}
            (Node::Client(client), _) => {
                let mut seen = None;
                step_client(client, out, |client| {
                    let downloads;
                    (seen, downloads) = client.serve(&request);
                    downloads
                });
                seen.into_iter().for_each(|seen| out.indicate(seen));
                if request == Request::Disconnect {
                    out.set(Timer::Connect, ABSENCE);
                }
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match self {
            Node::Server(server) => step_server(server, out, |it| it.handle(from, message)),
            Node::Client(client) => step_client(client, out, |it| it.handle(message)),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match (self, timer) {
            (Node::Server(server), Timer::Resume) => {
                step_server(server, out, Server::resume);
                if !server.delayed.is_empty() {
                    out.set(Timer::Resume, DELAY);
                }
            }
            (Node::Server(server), _) => {
                step_server(server, out, Server::collect);
                await_garbage(server, out);
            }
            (Node::Client(client), _) => {
                step_client(client, out, Client::retry);
                out.set(Timer::Connect, PAUSE);
            }
        }
    }
}

fn step_client<M: IntoIterator<Item = Message>>(
    client: &mut Client,
    out: &mut Out<Node>,
    handle: impl FnOnce(&mut Client) -> M,
) {
    let before = client.record();
    let messages = handle(client);
    let after = client.record();
    if after != before {
        out.save(after);
    }
    messages.into_iter().for_each(|message| out.send_durable(SERVER, message));
}

fn step_server(server: &mut Server, out: &mut Out<Node>, handle: impl FnOnce(&mut Server)) {
    let (expected_garbage, had_delayed) = (server.expects_garbage(), !server.delayed.is_empty());
    if server.track(handle) {
        out.save(server.record());
    }
    server.outbox.drain(..).for_each(|(client, message)| out.send_durable(client, message));
    if !expected_garbage {
        await_garbage(server, out);
    }
    if !had_delayed && !server.delayed.is_empty() {
        out.set(Timer::Resume, DELAY);
    }
}

fn await_garbage(server: &Server, out: &mut Out<Node>) {
    if server.expects_garbage() {
        out.set(Timer::Collect, Duration::from_millis(TICK)..Duration::from_millis(TICK));
    }
}
