//! The name of a client or a service, and the local user that it stands for.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display, Write};

use crate::messages::Name;

/// A name with its realm. It is displayed as `alice@EXAMPLE.ORG`, with MIT's escapes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Principal {
    /// The components between the slashes.
    pub parts: Vec<String>,
    /// The realm.
    pub realm: String,
}

/// The rule that turns a principal into the name of a user.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct UserNames {
    /// The realms whose principals are local users, beside the realm of the service.
    pub realms: Vec<String>,
    /// Whether `hdfs/node1` is the user `hdfs`, as in Hadoop. Otherwise it is `hdfs/node1`.
    pub drops_instance: bool,
}

impl Principal {
    /// Returns the principal with a name such as `host/www` in a realm.
    pub fn new(name: &str, realm: &str) -> Principal {
        Principal::of(&Name::new(name), realm)
    }

    /// Returns the principal that a message names.
    pub fn of(name: &Name, realm: &str) -> Principal {
        Principal { parts: name.parts.clone(), realm: realm.into() }
    }

    /// Returns the name as a message has it.
    pub fn name(&self) -> Name {
        Name { kind: 1, parts: self.parts.clone() }
    }

    /// Returns whether no component is empty or needs an escape. Only then is the text of each
    /// component safe to use as a name by itself.
    pub fn is_plain(&self) -> bool {
        let is_plain = |part: &String| !part.is_empty() && !part.contains(needs_escape);
        !self.parts.is_empty() && self.parts.iter().all(is_plain)
    }
}

impl UserNames {
    /// Returns a rule.
    pub fn new(realms: Vec<String>, drops_instance: bool) -> UserNames {
        UserNames { realms, drops_instance }
    }

    /// Returns the user that a client of a service is. A client of any other realm is none, because
    /// that realm's administrator could otherwise be any local user.
    pub fn user(&self, client: &Principal, service: &Principal) -> Option<String> {
        let is_local = client.realm == service.realm || self.realms.contains(&client.realm);
        if !is_local || !client.is_plain() {
            return None;
        }
        Some(if self.drops_instance { client.parts[0].clone() } else { client.parts.join("/") })
    }
}

impl Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, part) in self.parts.iter().enumerate() {
            if index > 0 {
                f.write_char('/')?;
            }
            escape(part, f)?;
        }
        f.write_char('@')?;
        escape(&self.realm, f)
    }
}

fn needs_escape(letter: char) -> bool {
    matches!(letter, '/' | '@' | '\\') || letter.is_control()
}

fn escape(text: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    text.chars().try_for_each(|letter| match letter {
        '/' | '@' => write!(f, "\\{letter}"),
        _ if needs_escape(letter) => write!(f, "{}", letter.escape_debug()),
        _ => f.write_char(letter),
    })
}
