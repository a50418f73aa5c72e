//! The notifications of class `m`: reads of keys that do not exist.
//!
//! Each node derives its messages from the log. So such a read is logged if somebody listens.

use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::{Access, is};

use super::keys::Keyspace;
use super::notifications::Class;
use super::slots::Name;
use super::table::{Known, look_up};

impl Keyspace {
    /// Returns whether the read of a missing key may reach a subscriber.
    pub fn reports_misses(&self) -> bool {
        !self.channels.subscriptions.counts().is_empty()
            && self.notifications().has_class(Class::Miss)
    }

    /// Returns the missing keys that a command reads.
    pub fn misses<'a>(&self, database: u8, words: &'a [Bytes]) -> Vec<&'a Bytes> {
        let mut keys = read_keys(words);
        keys.retain(|key| self.get(database, &Name::new((*key).clone())).is_none());
        keys
    }
}

/// Returns the keys that Redis looks up in order to read them.
fn read_keys(words: &[Bytes]) -> Vec<&Bytes> {
    let Ok(Known::Keys(command)) = look_up(words) else { return Vec::new() };
    let keys = command.keys_of(words);
    match command.name {
        "object" | "memory" => Vec::new(),
        _ if command.access == Access::Read => keys.collect(),
        "getdel" | "getex" | "getset" | "pfmerge" => keys.collect(),
        "xack" | "xautoclaim" | "xclaim" | "xreadgroup" => keys.collect(),
        "set" if words[3..].iter().any(|word| is(word, "get")) => keys.collect(),
        "bitfield" if !words[2..].iter().any(|it| is(it, "set") || is(it, "incrby")) => {
            keys.collect()
        }
        "copy" | "sort" | "georadius" | "georadiusbymember" => keys.take(1).collect(),
        "restore" => Vec::new(),
        name if name == "bitop" || name.ends_with("store") => keys.skip(1).collect(),
        _ => Vec::new(),
    }
}
