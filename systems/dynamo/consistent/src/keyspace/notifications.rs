//! Keyspace notifications: which events a cluster publishes, and on which channels.
//!
//! The setting is a key of the servers' own database, so it holds for all nodes and survives them.
//! The messages are no part of the state: each node derives them from the log for its subscribers.

use alloc::format;
use alloc::vec::Vec;
use core::fmt::{self, Display, Write};

use bytes::Bytes;
use dynamo_types::channels::{Publication, Space};
use serde::{Deserialize, Serialize};

/// The letters of the setting, in the order of their bits and of Redis' replies.
const LETTERS: &[u8] = b"g$lshzxetdnKEm";

/// The classes for which `A` stands.
const USUAL_CLASSES: &[u8] = b"g$lshzxetd";

/// The value of Redis' setting `notify-keyspace-events`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Notifications {
    letters: u16,
}

/// Something that has happened to a key.
#[derive(Clone, Copy)]
pub struct KeyEvent {
    pub class: Class,
    pub name: &'static str,
}

/// A class of events, with its letter.
#[derive(Clone, Copy)]
#[repr(u8)]
pub enum Class {
    Generic = b'g',
    String = b'$',
    List = b'l',
    Set = b's',
    Hash = b'h',
    SortedSet = b'z',
    Stream = b't',
    Expired = b'x',
    Evicted = b'e',
    New = b'n',
    Miss = b'm',
}

impl KeyEvent {
    pub const EXPIRED: KeyEvent = Class::Expired.event("expired");
    pub const FIELDS_EXPIRED: KeyEvent = Class::Hash.event("hexpired");
    pub const DELETED: KeyEvent = Class::Generic.event("del");
    pub const EVICTED: KeyEvent = Class::Evicted.event("evicted");
    pub const NEW: KeyEvent = Class::New.event("new");
    pub const MISS: KeyEvent = Class::Miss.event("keymiss");
}

impl Class {
    pub const fn event(self, name: &'static str) -> KeyEvent {
        KeyEvent { class: self, name }
    }
}

impl Notifications {
    /// The name of the setting, and of the string that stores it after the clients' databases.
    pub const NAME: &str = "notify-keyspace-events";

    /// Parses the letters of the setting, or says what is wrong with them.
    pub fn parse(letters: &[u8]) -> Result<Notifications, &'static str> {
        let mut chosen = Notifications::default();
        for letter in letters {
            chosen.letters |= match letter {
                b'A' => bits(USUAL_CLASSES),
                _ if LETTERS.contains(letter) => bits(&[*letter]),
                _ => return Err("Invalid event class character. Use 'Ag$lshzxeKEtmdn'."),
            };
        }
        Ok(chosen)
    }

    /// Returns whether any event is published.
    pub(super) fn are_on(self) -> bool {
        let channels = bits(b"KE");
        self.letters & channels != 0 && self.letters & !channels != 0
    }

    pub(super) fn has_class(self, class: Class) -> bool {
        self.are_on() && self.has(&[class as u8])
    }

    /// Returns the messages for an event.
    pub(super) fn messages(self, event: KeyEvent, database: u8, key: &Bytes) -> Vec<Publication> {
        let KeyEvent { class, name } = event;
        let mut messages = Vec::new();
        if self.has(&[class as u8, b'K']) {
            let channel = [format!("__keyspace@{database}__:").as_bytes(), key].concat();
            messages.push(Publication::new(Space::Channel, channel.into(), name.into()));
        }
        if self.has(&[class as u8, b'E']) {
            let channel = format!("__keyevent@{database}__:{name}");
            messages.push(Publication::new(Space::Channel, channel.into(), key.clone()));
        }
        messages
    }

    fn has(self, letters: &[u8]) -> bool {
        self.letters & bits(letters) == bits(letters)
    }
}

impl Display for Notifications {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = LETTERS;
        if self.has(USUAL_CLASSES) {
            f.write_char('A')?;
            rest = &LETTERS[USUAL_CLASSES.len()..];
        }
        rest.iter().filter(|it| self.has(&[**it])).try_for_each(|it| f.write_char((*it).into()))
    }
}

fn bits(letters: &[u8]) -> u16 {
    let places = (0..).zip(LETTERS).filter(|(_, letter)| letters.contains(letter));
    places.map(|(place, _)| 1 << place).sum()
}
