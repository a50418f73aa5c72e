//! The servers and GFS as one node. Its log stands for the replicated logs of both, so its crash is
//! a change of leader.

use bytes::Bytes;
use replica::{Machine, Operation};

use super::checks;
use super::interface::{Blobs, Message, Record};
use crate::interface::{Command, Query, Reply};
use crate::volume::{Policy, Volume};

/// The milliseconds of the log that pass with each collection.
pub const TICK: u64 = 100;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub volume: Volume,
    pub blobs: Blobs,
    /// The first merge that has differed from the reference.
    pub violation: Option<String>,
    policy: Policy,
    time: u64,
}

impl Server {
    pub fn new(policy: Policy) -> Server {
        Server {
            volume: Volume::new(policy),
            blobs: Blobs::new(),
            violation: None,
            policy,
            time: 0,
        }
    }

    /// Handles a message, and returns the response.
    pub fn handle(&mut self, message: Message) -> Option<Message> {
        match message {
            Message::Call(call, Operation::Update(command)) => {
                Some(Message::Reply(call, self.apply(command)))
            }
            Message::Call(call, Operation::Read(query)) => {
                Some(Message::Reply(call, self.volume.query(&query)))
            }
            // An upload that arrives after its commit could bring back a collected blob.
            Message::Upload(call, id, piece, bytes) => {
                Some(match self.volume.query(&Query::Progress(id)) {
                    Reply::Staged(parts) if parts == id.parts => {
                        self.blobs.insert(piece.blob, bytes);
                        Message::Uploaded(call, piece)
                    }
                    reply => Message::Reply(call, reply),
                })
            }
            Message::Watch(known) => {
                Some(self.version()).filter(|it| *it > known).map(Message::Callback)
            }
            Message::Download(id, blob) => {
                Some(Message::Contents(id, blob, self.blobs.get(&blob)?.clone()))
            }
            Message::Compare(call, pair) => {
                let [one, other] = pair.map(|blob| self.blobs.get(&blob));
                Some(Message::Compared(call, pair, one.is_some() && one == other))
            }
            _ => None,
        }
    }

    pub fn collect(&mut self) {
        self.time += TICK;
        if let Some((_, command)) = self.volume.due().filter(|(at, _)| *at <= self.time) {
            self.apply(command);
        }
        let Reply::Garbage(_, garbage) = self.volume.query(&Query::Garbage) else { return };
        self.blobs.retain(|blob, _| garbage.iter().all(|(_, it)| it != blob));
        garbage.last().iter().for_each(|(last, _)| _ = self.apply(Command::Collected(*last)));
    }

    pub fn version(&self) -> u64 {
        let Reply::Version(version) = self.volume.query(&Query::Version) else { unreachable!() };
        version
    }

    pub fn record(&self) -> Record {
        let (mut parts, mut next) = (Vec::new(), Some(Bytes::new()));
        while let Some((part, after)) = next.map(|place| self.volume.part(&place)) {
            parts.push(part);
            next = after;
        }
        Record::Server { parts, blobs: self.blobs.clone(), time: self.time }
    }

    pub fn recover(&mut self, record: Record) {
        let Record::Server { parts, blobs, time } = record else { return };
        (self.volume, self.blobs, self.time) = (Volume::new(self.policy), blobs, time);
        parts.into_iter().for_each(|part| self.volume.add_part(part));
    }

    fn apply(&mut self, command: Command) -> Reply {
        let Command::Merge { id, .. } = command else {
            return self.volume.apply(command, self.time);
        };
        let (before, version) = (self.volume.clone(), self.version());
        let reply = self.volume.apply(command, self.time);
        if self.version() != version && self.violation.is_none() {
            self.violation =
                checks::check_merge(&before, id.identity.client, self.volume.names()).err();
        }
        reply
    }
}
