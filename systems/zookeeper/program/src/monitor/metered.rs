//! The process that a node serves: the server, and a [`Meter`] that watches its messages and
//! records. The meter reads real clocks, so it stays out of the server. It decides nothing.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::mem;

use model::{Effect, Never, NodeId, Out, Process};
use replica::{EffectBuffer, Message};
use served::{Connection, Input, Output, Progress, Report, Served};
use zookeeper::server::{Call, Reply};

use super::meter::{Meter, Server};

/// A server with its meter.
#[derive(Clone)]
pub struct Metered {
    pub server: Server,
    meter: Meter,
    effects: EffectBuffer<Server>,
}

impl Metered {
    pub fn new(server: Server, meter: Meter) -> Metered {
        Metered { server, meter, effects: EffectBuffer::default() }
    }

    /// Runs a handler of the server, and passes its effects on.
    fn step(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Server, &mut Out<Server>)) {
        let effects = &mut self.effects.0;
        effects.set_now(out.now());
        effects.set_time_of_day(out.time_of_day());
        mem::swap(effects.choices(), out.choices());
        run(&mut self.server, effects);
        mem::swap(effects.choices(), out.choices());
        for effect in effects.drain() {
            match effect {
                Effect::Send(to, message) => out.send(to, message),
                Effect::SendDurable(to, message) => out.send_durable(to, message),
                Effect::Set(timer, range) => out.set(timer, range),
                Effect::Cancel(timer) => out.cancel(timer),
                Effect::Save(record) => {
                    if self.meter.note_saved(&record, &self.server) {
                        // The message returns after the sync. A server never forwards to itself.
                        out.send_durable(self.server.member().id(), Message::Forward(Vec::new()));
                    }
                    out.save(record);
                }
                Effect::Indicate(output) => {
                    if let Output::Leader { leader: Some(leader), .. } = output {
                        self.meter.note_leader(leader, &self.server);
                    }
                    out.indicate(output);
                }
            }
        }
    }
}

impl Process for Metered {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = <Server as Process>::Message;
    type Timer = <Server as Process>::Timer;
    type Record = <Server as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.meter.time_recovery(record, |record| self.server.recover(record));
    }

    fn records(&self) -> Vec<Self::Record> {
        self.server.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.server.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.server.check_disk(&disk.server)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.meter.note_start(&self.server);
        self.step(out, Server::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        if let Input::Connection(Connection::Connected(members)) = &input {
            self.meter.note_connections(members, &self.server);
        }
        self.step(out, |server, out| server.request(input, out));
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        if from != self.server.member().id() {
            self.meter.note_message(from, &message, &self.server);
        } else if matches!(message, Message::Forward(_)) {
            return self.meter.note_durable();
        }
        self.step(out, |server, out| server.message(from, message, out));
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        self.step(out, |server, out| server.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.step(out, Server::flush);
        self.meter.note_flush(&self.server);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.server.sends_early(to, message)
    }
}

impl Served for Metered {
    type Call = Call;
    type Reply = Reply;
    type Work = Never;

    fn report(&self) -> Report {
        self.server.report()
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static> {
        self.server.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.server.can_checkpoint()
    }

    fn check_recovered(&self) -> Result<(), String> {
        self.server.check_recovered()
    }

    fn progress(&self) -> Progress {
        self.server.progress()
    }

    fn is_commit_notice(message: &Self::Message) -> bool {
        Server::is_commit_notice(message)
    }

    fn awaits_commit(message: &Self::Message) -> bool {
        Server::awaits_commit(message)
    }

    fn leader(&self) -> Option<NodeId> {
        self.server.leader()
    }
}

impl PartialEq for Metered {
    fn eq(&self, other: &Metered) -> bool {
        self.server == other.server
    }
}

impl Eq for Metered {}

impl Hash for Metered {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.server.hash(hasher);
    }
}

impl Debug for Metered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.server.fmt(f)
    }
}
