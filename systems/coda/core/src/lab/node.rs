//! A simulated node: n0 has the servers, and each other node is a client.

use std::ops::Range;
use std::time::Duration;

use model::{NodeId, Out, Process};
use replica::Machine;

use super::client::Client;
use super::interface::{Message, Record, Request, Timer};
use super::server::{Server, TICK};

pub const SERVER: NodeId = NodeId(0);

/// The pause between a client's attempts, and the length of a disconnection.
const PAUSE: Range<Duration> = Duration::from_millis(100)..Duration::from_millis(500);
const ABSENCE: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(3);

/// A node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Server(Box<Server>),
    Client(Box<Client>),
}

impl Node {
    /// Runs a handler, and saves the disk if that has changed it. All messages wait for it: the
    /// client's own syncs and power cuts happen inside a step.
    fn step(
        &mut self,
        to: NodeId,
        out: &mut Out<Self>,
        handle: impl FnOnce(&mut Node) -> Option<Message>,
    ) {
        let before = self.record();
        let message = handle(self);
        let after = self.record();
        if after != before {
            out.save(after);
        }
        message.into_iter().for_each(|message| out.send_durable(to, message));
    }

    fn record(&self) -> Record {
        match self {
            Node::Server(server) => server.record(),
            Node::Client(client) => client.record(),
        }
    }

    fn await_garbage(&self, out: &mut Out<Self>) {
        if matches!(self, Node::Server(server) if server.volume.due().is_some()) {
            out.set(Timer::Collect, Duration::from_millis(TICK)..Duration::from_millis(TICK));
        }
    }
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
        vec![self.record()]
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.await_garbage(out);
        if let Node::Client(client) = self {
            client.start();
            out.save(client.record());
            out.set(Timer::Connect, PAUSE);
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        let mut seen = None;
        self.step(SERVER, out, |node| {
            let Node::Client(client) = node else { return None };
            let download;
            (seen, download) = client.serve(&request);
            download
        });
        seen.into_iter().for_each(|seen| out.indicate(seen));
        if request == Request::Disconnect {
            out.set(Timer::Connect, ABSENCE);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let was_idle = matches!(self, Node::Server(server) if server.volume.due().is_none());
        self.step(from, out, |node| match node {
            Node::Server(server) => server.handle(message),
            Node::Client(client) => client.handle(message),
        });
        if was_idle {
            self.await_garbage(out);
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.step(SERVER, out, |node| match node {
            Node::Server(server) => {
                server.collect();
                None
            }
            Node::Client(client) => {
                client.retry().or_else(|| Some(Message::Watch(client.venus.as_ref()?.version())))
            }
        });
        match timer {
            Timer::Connect => out.set(Timer::Connect, PAUSE),
            Timer::Collect => self.await_garbage(out),
        }
    }
}
