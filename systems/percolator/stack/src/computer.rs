//! A simulated computer, which passes each event to the one system that it runs.

use model::{NodeId, Out, Process};

use crate::client::Client;
use crate::gfs_server::GfsServer;
use crate::lock_server::LockServer;
use crate::tablet_server::TabletServer;
use crate::wire::{Indication, Message, Record, Request, Timer};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Computer {
    Gfs(Box<GfsServer>),
    Locks(Box<LockServer>),
    Client(Box<Client>),
    Tablets(Box<TabletServer>),
}

impl Process for Computer {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match (self, record) {
            (Computer::Gfs(server), Record::Gfs(record)) => server.node.recover(record),
            (Computer::Gfs(server), Record::File(name, bytes)) => server.disk.recover(name, bytes),
            (Computer::Locks(server), Record::Store(record)) => server.node.recover(record),
            (Computer::Tablets(server), Record::Identity(it)) => server.setup.remembered = Some(it),
            _ => unreachable!("A computer keeps its role."),
        }
    }

    fn records(&self) -> Vec<Record> {
        match self {
            Computer::Gfs(server) => {
                let log = server.node.records().into_iter().map(Record::Gfs);
                log.chain(server.disk.records()).collect()
            }
            Computer::Locks(server) => {
                server.node.records().into_iter().map(Record::Store).collect()
            }
            Computer::Client(_) => Vec::new(),
            Computer::Tablets(server) => {
                Vec::from_iter(server.setup.remembered.map(Record::Identity))
            }
        }
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        match (self, disk) {
            (Computer::Gfs(own), Computer::Gfs(disk)) => own.node.check_disk(&disk.node),
            (Computer::Locks(own), Computer::Locks(disk)) => own.node.check_disk(&disk.node),
            _ => Ok(()),
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self {
            Computer::Gfs(server) => server.start(out),
            Computer::Locks(server) => server.with_node(out, Process::start),
            Computer::Client(client) => client.start(out),
            Computer::Tablets(server) => server.start(out),
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (self, request) {
            (Computer::Tablets(server), Request::Fault(_, fault)) => server.inject(fault, out),
            (_, Request::Fault(..)) => {}
            (Computer::Client(client), request) => client.request(request, out),
            _ => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match self {
            Computer::Gfs(server) => server.message(from, message, out),
            Computer::Locks(server) => server.message(from, message, out),
            Computer::Client(client) => client.message(message, out),
            Computer::Tablets(server) => server.message(from, message, out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match (self, timer) {
            (Computer::Gfs(it), Timer::Gfs(timer)) => it.with_node(out, |n, o| n.timer(timer, o)),
            (Computer::Gfs(server), Timer::Work) => server.step_disk(out),
            (Computer::Locks(it), Timer::Store(timer)) => {
                it.with_node(out, |n, o| n.timer(timer, o))
            }
            (Computer::Client(client), Timer::Call(number)) => client.time_out(number, out),
            (Computer::Tablets(server), Timer::Bigtable(timer)) => server.timer(timer, out),
            (Computer::Tablets(server), Timer::Work) => server.finish_work(out),
            _ => unreachable!("A computer keeps its role."),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        match self {
            Computer::Gfs(server) => server.with_node(out, Process::flush),
            Computer::Locks(server) => server.with_node(out, Process::flush),
            Computer::Client(_) => {}
            Computer::Tablets(server) => server.with_node(out, Process::flush),
        }
    }
}
