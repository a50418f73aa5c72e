//! NFS in the lab: the served gateway and the real namespace of GFS, between caching clients.
//!
//! Node 0 is `G`, which stands for GFS. Half of the others are the gateways `N1`, `N2` and so on,
//! and the rest are the clients `C1`, `C2` and so on. Any of them may crash at any time.

mod client;
mod exhibit;
mod host;
mod interface;
mod loopback;
mod monitor;
mod storage;

use std::sync::Arc;

use model::{NodeId, Out, Process};

use crate::{Gateway, Mutant, Settings};
use client::Client;
pub use exhibit::entries;
use host::Host;
pub use interface::procedure_name;
use interface::{Indication, Message, Record, Request, Timer};
pub use loopback::{Loopback, fuzz};
use storage::Storage;
pub use storage::Volume;

const GFS: NodeId = NodeId(0);

/// The number of files.
const FILES: u8 = 2;

/// The bytes of a cell, which holds the number of the request that has written it.
const CELL: u32 = 8;

/// A node of the lab.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Node {
    me: NodeId,
    role: Role,
    /// Everything that it has saved.
    journal: Vec<Record>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role {
    Storage(Box<Storage>),
    /// A gateway before its start.
    Stopped(Arc<Settings>, Option<Mutant>),
    Gateway(Box<Host>),
    Client(Box<Client>),
}

impl Node {
    fn save(&mut self, records: Vec<Record>, out: &mut Out<Self>) {
        records.iter().for_each(|record| out.save(record.clone()));
        self.journal.extend(records);
    }
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        if let Role::Storage(storage) = &mut self.role {
            storage.replay(&record);
        }
        self.journal.push(record);
    }

    fn records(&self) -> Vec<Record> {
        self.journal.clone()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        let starts = self.journal.len() as u64;
        match &mut self.role {
            Role::Stopped(settings, mutant) => {
                let boot = starts << 32 | u64::from(self.me.0) << 16;
                let gateway = Gateway::new(settings.clone(), boot, *mutant);
                self.role = Role::Gateway(Host::new(gateway, boot).into());
            }
            Role::Client(client) => client.xid = 10_000 * starts as u32,
            Role::Storage(_) | Role::Gateway(_) => return,
        }
        self.save(vec![Record::Start], out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let Role::Client(client) = &mut self.role {
            client.begin(request, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (&mut self.role, message) {
            (Role::Gateway(host), Message::Call(xid, procedure, arguments)) => {
                host.call(from, (xid, procedure), arguments, out);
            }
            (Role::Gateway(host), Message::Reply(tag, reply, data)) => {
                host.reply(tag, reply, data, out)
            }
            (Role::Client(client), Message::Result(xid, _, result)) => {
                client.take(xid, &result, out)
            }
            (Role::Storage(storage), Message::Request(tag, request, data)) => {
                let records = storage.take((from, tag, *request, data), out);
                self.save(records, out);
            }
            _ => {}
        }
    }

    fn timer(&mut self, _: Timer, out: &mut Out<Self>) {
        match &mut self.role {
            Role::Storage(storage) => {
                let records = storage.store(out);
                self.save(records, out);
            }
            Role::Gateway(host) => host.retry(out),
            Role::Client(client) => client.retry(out),
            Role::Stopped(..) => {}
        }
    }
}
