//! NFS in the lab: the served gateway and router on the model of GFS, between caching clients.
//!
//! Node 0 is `G`, which stands for GFS. Half of the others are the gateways `N1`, `N2` and so on,
//! and the rest are the clients `C1`, `C2` and so on. Any of them may crash at any time.
//!
//! Of version 4.1, the simulation covers only the sessions, locks, reads and writes of `nfs-locks`,
//! and a rehearsal of open files that are removed. It does not cover ACLs, the limit on requests in
//! flight, the port mapper, PATHCONF, MOUNT apart from MNT, or the expiry of errors that a COMMIT
//! has reported. It leaves snapshots and the sticky and set-ID bits to the simulation of GFS, and
//! has its own version of the steps that a GFS node takes for each request.

mod checks;
mod client;
pub mod compound;
mod costs;
mod exhibit;
mod host;
mod identity;
mod interface;
mod locks;
mod loopback;
mod monitor;
mod rehearsal;
mod session;
mod storage;
mod volume;

use std::sync::Arc;
use std::time::Duration;

use model::{NodeId, Out, Process};

pub use crate::procedures::procedure_name;
use crate::{Gateway, Mutant, Settings};
use client::Client;
pub use exhibit::entries;
use host::Host;
use interface::{Action, Indication, Message, Record, Request, Timer};
pub use loopback::{Loopback, fuzz};
use storage::{Job, Storage};
pub use volume::Volume;

const GFS: NodeId = NodeId(0);

/// The number of servers that `G` stands for.
const SERVERS: usize = 3;

/// The time after which a client repeats a call.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(500);

/// The low bits of a write verifier that count losses. The others name the start of a gateway.
const BOOT_SHIFT: u32 = 16;

/// Returns an error with a formatted text, unless a condition holds.
macro_rules! ensure {
    ($condition:expr, $($why:tt)*) => {
        if !$condition {
            return Err(format!($($why)*));
        }
    };
}
use ensure;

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

    /// Saves what a step has changed in GFS.
    fn save_files(&mut self, out: &mut Out<Self>) {
        if let Role::Storage(storage) = &mut self.role {
            let records = storage.take_records();
            self.save(records, out);
        }
    }
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        if let (Role::Storage(storage), Record::Files(change)) = (&mut self.role, &record) {
            storage.replay(change.clone());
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
                let boot = starts << 32 | u64::from(self.me.0) << BOOT_SHIFT;
                let gateway = Gateway::new(settings.clone(), boot, *mutant);
                self.role = Role::Gateway(Host::new(gateway, boot).into());
            }
            Role::Client(client) => client.start(self.me, starts as u32),
            Role::Storage(storage) => {
                storage.heal(out);
                return self.save_files(out);
            }
            Role::Gateway(_) => return,
        }
        self.save(vec![Record::Start], out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (&mut self.role, request.action) {
            (Role::Storage(storage), Action::Fail(fault)) => storage.inject(fault, out),
            (_, Action::Rehearse(seed)) => {
                if let Err(why) = rehearsal::perform(seed) {
                    out.indicate(Indication::Failed(request.id, why));
                }
            }
            (Role::Client(client), _) => client.begin(request, out),
            _ => {}
        }
        self.save_files(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (&mut self.role, message) {
            (Role::Gateway(host), Message::Call(header, arguments)) => {
                host.call(from, header, arguments, out);
            }
            (Role::Gateway(host), Message::Reply(tag, reply, data)) => {
                host.reply(tag, reply, data, out)
            }
            (Role::Gateway(host), Message::Reset(tag)) => host.reset(tag, out),
            (Role::Client(client), Message::Result(header, result)) => {
                client.take(from, header, result, out)
            }
            (Role::Storage(storage), Message::Request(tag, request, data)) => {
                storage.take(Job { gateway: from, tag, request: *request, data }, out);
            }
            _ => {}
        }
        self.save_files(out);
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match (&mut self.role, timer) {
            (Role::Storage(storage), Timer::Recovery) => storage.heal(out),
            (Role::Storage(storage), _) => storage.store(out),
            (Role::Gateway(host), _) => host.time_out(out),
            (Role::Client(client), _) => client.retry(out),
            (Role::Stopped(..), _) => {}
        }
        self.save_files(out);
    }
}
