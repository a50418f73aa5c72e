//! Derives the notifications of a command from what it has done to its keys. The steps of a command
//! on several keys cause none of their own.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::is;

use super::keys::{Keyspace, Name};
use super::notifications::KeyEvent::{self, Expired, Generic};

/// The keys that one command has changed in one database.
#[derive(Default)]
pub struct Changes {
    /// The keys in the order of their first changes, each with whether it has existed before.
    changed: Vec<(Name, bool)>,
    seen: BTreeSet<Name>,
}

impl Changes {
    pub fn note(&mut self, name: Name, has_existed: bool) {
        if self.seen.insert(name.clone()) {
            self.changed.push((name, has_existed));
        }
    }

    /// Publishes the events of the command with this name and these words, which has just run.
    pub fn notify(self, keyspace: &mut Keyspace, database: u8, command: &str, words: &[Bytes]) {
        for (name, has_existed) in self.changed {
            let events = match keyspace.get(database, &name) {
                Some(slot) => events_of_survivor(command, words, slot.object.expiry().is_some()),
                // The key has got a time in the past.
                None if command == "set" => &[Generic("expire"), Expired],
                None if has_existed => &[Generic("del")],
                None => &[],
            };
            events.iter().for_each(|event| keyspace.notify(*event, database, &name.bytes));
        }
    }
}

/// Returns the events of a key that exists after a command has changed it.
fn events_of_survivor(command: &str, words: &[Bytes], expires: bool) -> &'static [KeyEvent] {
    match command {
        "set" if words.iter().skip(3).any(|option| is(option, "keepttl")) => &[],
        "set" | "getex" if expires => &[Generic("expire")],
        "setex" | "psetex" | "expire" | "pexpire" | "expireat" | "pexpireat" => {
            &[Generic("expire")]
        }
        "getex" | "persist" => &[Generic("persist")],
        "restore" => &[Generic("restore")],
        _ => &[],
    }
}
