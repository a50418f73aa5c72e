//! The keyspace notifications of the commands that clients draw.

use bytes::Bytes;
use dynamo_types::channels::{Publication, Space};
use dynamo_types::commands::{self, Access, DATABASES, field_events};

use super::commands::ChangedKey;
use super::specification::{Key, Specification};
use super::text;
use crate::keyspace::{ChannelEvent, Name, Notifications};

/// The one event that is not specified, because only the inside of a stream tells it.
const NEW_CONSUMER: &str = "xgroup-createconsumer";

pub fn is_specified(event: &ChannelEvent) -> bool {
    let ChannelEvent::Published(message, _) = event else { return true };
    message.payload != NEW_CONSUMER && !text(&message.channel.name).ends_with(NEW_CONSUMER)
}

impl Specification {
    /// Publishes a message, and returns the number of its subscribers.
    pub fn publish(&mut self, message: Publication) -> usize {
        let (nodes, count) = self.channels.subscriptions.receivers(&message);
        if count > 0 {
            self.results.events.push(ChannelEvent::Published(message, nodes));
        }
        count
    }

    /// Publishes an event of the class with this letter, if the setting asks for it.
    pub fn notify(&mut self, class: char, event: &str, (database, name): &Key) {
        if *database == DATABASES || !self.is_wanted(class) {
            return;
        }
        let name = text(&name.bytes);
        let of_key = ('K', format!("__keyspace@{database}__:{name}"), event);
        let of_event = ('E', format!("__keyevent@{database}__:{event}"), name);
        for (letter, channel, payload) in [of_key, of_event] {
            if self.letters().contains(letter) {
                let payload = payload.to_owned().into();
                self.publish(Publication::new(Space::Channel, channel.into(), payload));
            }
        }
    }

    /// Returns the missing keys that a command reads, if somebody may hear of them.
    pub fn missed_keys(&self, database: u8, words: &[Bytes]) -> Vec<Bytes> {
        let is_heard = self.is_wanted('m') && !self.channels.subscriptions.counts().is_empty();
        let (true, Some(command)) = (is_heard, commands::find(&words[0])) else {
            return Vec::new();
        };
        let keys = command.keys_of(words).cloned();
        let mut keys: Vec<Bytes> = match command.name {
            "getdel" | "getex" | "xautoclaim" | "xreadgroup" => keys.collect(),
            "set" if words.last().is_some_and(|word| word == "get") => keys.collect(),
            "copy" => keys.take(1).collect(),
            "sunionstore" => keys.skip(1).collect(),
            _ if command.access == Access::Read => keys.collect(),
            _ => Vec::new(),
        };
        keys.retain(|name| self.get(&(database, Name::new(name.clone()))).is_none());
        keys
    }

    /// Publishes what a command, which has just run, has done to its keys.
    pub fn notify_of_command(&mut self, words: &[Bytes], mut changed: Vec<ChangedKey>) {
        if self.letters().is_empty() {
            return;
        }
        // Redis pushes to a list before it pops, but takes from a set before it adds.
        match text(&words[0]) {
            "lmove" | "rpoplpush" => changed.sort_by_key(|change| change.key.1.bytes != words[2]),
            "smove" => changed.sort_by_key(|change| change.key.1.bytes != words[1]),
            _ => {}
        }
        changed.iter().for_each(|change| self.notify_of_key(words, change));
    }

    fn notify_of_key(&mut self, words: &[Bytes], change: &ChangedKey) {
        let ChangedKey { key, old } = change;
        let new = self.get(key).map(|slot| &slot.value);
        if words[0] == "setbit" && new == old.as_ref() {
            return;
        }
        let exists = new.is_some();
        let has_existed = old.is_some();
        let words_as_text = Vec::from_iter(words.iter().map(text));
        let mut events = events_of(&words_as_text, text(&key.1.bytes), has_existed, exists);
        for event in field_events(words_as_text[0], words, self.clock.now) {
            events.push(('h', event));
        }
        // A key that is set with a time in the past begins, and expires at once.
        match (has_existed, exists || words[0] == "set") {
            (false, true) => events.insert(0, ('n', "new")),
            (true, false) => events.push(('g', "del")),
            _ => {}
        }
        events.into_iter().for_each(|(class, event)| self.notify(class, event, key));
    }

    fn letters(&self) -> &str {
        self.setting(Notifications::NAME).unwrap_or_default()
    }

    fn is_wanted(&self, class: char) -> bool {
        let letters = self.letters();
        letters.contains(['K', 'E'])
            && (letters.contains(class) || letters.contains('A') && !"nm".contains(class))
    }
}

/// Returns the classes and the names of a command's own events for a key that it has changed.
fn events_of<'a>(
    words: &[&'a str],
    key: &str,
    has_existed: bool,
    exists: bool,
) -> Vec<(char, &'a str)> {
    let of_move = |first: (&str, &'a str), second: (&str, &'a str), class| {
        let own = [first, second].into_iter().filter(|(name, _)| *name == key);
        own.map(|(_, event)| (class, event)).collect()
    };
    match *words {
        ["set", .., "px", _] => vec![('$', "set"), ('g', "expire")],
        ["set", .., "pxat", _] => vec![('$', "set"), ('g', "expire"), ('x', "expired")],
        ["mset", one, _, other, _] if one == other => vec![('$', "set"); 2],
        ["set" | "mset", ..] => vec![('$', "set")],
        ["incr", _] => vec![('$', "incrby")],
        [name @ ("append" | "setrange" | "setbit"), ..] => vec![('$', name)],
        ["pexpire", ..] | ["getex", _, "px", _] if exists => vec![('g', "expire")],
        ["restore", ..] if exists => vec![('g', "restore")],
        ["persist", _] | ["getex", _, "persist"] => vec![('g', "persist")],
        [name @ ("rpush" | "lpop" | "ltrim"), ..] => vec![('l', name)],
        ["lmpop", .., "right"] => vec![('l', "rpop")],
        ["lmove", from, to, "left", "right"] => of_move((to, "rpush"), (from, "lpop"), 'l'),
        ["rpoplpush", from, to] => of_move((to, "lpush"), (from, "rpop"), 'l'),
        ["smove", from, to, _] => of_move((from, "srem"), (to, "sadd"), 's'),
        [name @ ("sadd" | "spop"), ..] => vec![('s', name)],
        ["sunionstore", ..] if exists => vec![('s', "sunionstore")],
        ["zincrby", ..] | ["zadd", _, "incr", ..] => vec![('z', "zincr")],
        [name @ ("zadd" | "zpopmin"), ..] => vec![('z', name)],
        [name @ ("hset" | "hdel"), ..] => vec![('h', name)],
        ["xadd", _, "maxlen", "1", ..] if has_existed => vec![('t', "xadd"), ('t', "xtrim")],
        ["xadd", ..] => vec![('t', "xadd")],
        ["xgroup", "create", ..] => vec![('t', "xgroup-create")],
        _ => Vec::new(),
    }
}
