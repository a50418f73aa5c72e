//! Keyspace notifications: which events a cluster publishes, and on which channels.
//!
//! The setting is a key of the servers' own database, so it holds for all nodes and survives them.
//! The messages are no part of the state: each node derives them from the log for its subscribers.

use alloc::format;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use dynamo_types::channels::{Publication, Space};
use serde::{Deserialize, Serialize};

/// The letters of the classes that Redis has too, such as the commands on lists.
const OTHER_CLASSES: &[u8] = b"A$lshztdmn";

/// The value of Redis' setting `notify-keyspace-events`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Notifications {
    has_generic: bool,
    has_expired: bool,
    has_evicted: bool,
    /// Whether an event is published on the channel of its key, and on that of its name.
    uses_key_channels: bool,
    uses_event_channels: bool,
}

/// Something that has happened to a key.
#[derive(Clone, Copy)]
pub enum KeyEvent {
    /// The event with this name, which concerns keys of any type.
    Generic(&'static str),
    Expired,
    Evicted,
}

impl Notifications {
    /// The name of the setting, and of the string that stores it after the clients' databases.
    pub const NAME: &str = "notify-keyspace-events";

    /// Parses the letters of the setting, or says what is wrong with them.
    pub fn parse(letters: &[u8]) -> Result<Notifications, &'static str> {
        let mut chosen = Notifications::default();
        for letter in letters {
            match letter {
                b'g' => chosen.has_generic = true,
                b'x' => chosen.has_expired = true,
                b'e' => chosen.has_evicted = true,
                b'K' => chosen.uses_key_channels = true,
                b'E' => chosen.uses_event_channels = true,
                _ if OTHER_CLASSES.contains(letter) => {
                    return Err("only the classes g, x and e are supported, with K and E");
                }
                _ => return Err("Invalid event class character. Use 'gxeKE'."),
            }
        }
        Ok(chosen)
    }

    /// Returns whether any event is published.
    pub(super) fn are_on(self) -> bool {
        (self.has_generic || self.has_expired || self.has_evicted)
            && (self.uses_key_channels || self.uses_event_channels)
    }

    /// Returns the messages for an event.
    pub(super) fn messages(self, event: KeyEvent, database: u8, key: &Bytes) -> Vec<Publication> {
        let (is_wanted, name) = match event {
            KeyEvent::Generic(name) => (self.has_generic, name),
            KeyEvent::Expired => (self.has_expired, "expired"),
            KeyEvent::Evicted => (self.has_evicted, "evicted"),
        };
        let mut messages = Vec::new();
        if is_wanted && self.uses_key_channels {
            let channel = [format!("__keyspace@{database}__:").as_bytes(), key].concat();
            messages.push(Publication::new(Space::Channel, channel.into(), name.into()));
        }
        if is_wanted && self.uses_event_channels {
            let channel = format!("__keyevent@{database}__:{name}");
            messages.push(Publication::new(Space::Channel, channel.into(), key.clone()));
        }
        messages
    }
}

impl Display for Notifications {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let letters = [
            (self.has_generic, "g"),
            (self.has_expired, "x"),
            (self.has_evicted, "e"),
            (self.uses_key_channels, "K"),
            (self.uses_event_channels, "E"),
        ];
        letters.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, it)| f.write_str(it))
    }
}
