//! The numbers and names of clients.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// A client as a recorded history names it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Client {
    /// By number.
    Number(u64),
    /// By name: a string, a keyword, or a number that does not fit in 64 bits.
    Named(Arc<str>),
}

impl Client {
    /// Returns the client with this name. A name that is a whole number, in its usual notation,
    /// stands for the client with that number.
    pub(crate) fn named(name: &str) -> Client {
        match name.parse::<u64>() {
            Ok(number) if number.to_string() == name => Client::Number(number),
            // A line break in a name could forge a line of a report.
            _ if name.contains(char::is_control) => Client::Named(format!("{name:?}").into()),
            _ => Client::Named(name.into()),
        }
    }

    /// Returns the client of events that name none.
    pub(crate) fn unnamed() -> Client {
        Client::Named("unnamed".into())
    }

    /// Returns whether this is a nemesis, which injects faults and is not a client of the object.
    /// Its name may include a number or a package.
    pub(crate) fn is_nemesis(&self) -> bool {
        let Client::Named(name) = self else {
            return false;
        };
        let mut words = name.split(|c: char| !c.is_alphabetic());
        words.any(|word| word.eq_ignore_ascii_case("nemesis"))
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Client::Number(number) => write!(f, "{number}"),
            Client::Named(name) => f.write_str(name),
        }
    }
}

/// Assigns numbers to clients with names.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ClientNames {
    names: Vec<Arc<str>>,
    numbers: HashMap<Arc<str>, u64>,
}

impl ClientNames {
    /// The number of the first client with a name; the others follow. An unnamed client whose
    /// number is not below this one is treated as named. No history has 2^52 clients, so all
    /// numbers stay below 2^53, and a program that stores them as floats can still distinguish
    /// them.
    const FIRST_NAMED: u64 = 1 << 52;

    /// Returns the number of a client. It is always the same for the same client.
    pub(crate) fn number(&mut self, client: &Client) -> u64 {
        let name: Arc<str> = match client {
            Client::Number(number) if *number < Self::FIRST_NAMED => return *number,
            Client::Number(number) => number.to_string().into(),
            Client::Named(name) => name.clone(),
        };
        *self.numbers.entry(name).or_insert_with_key(|name| {
            self.names.push(name.clone());
            Self::FIRST_NAMED + self.names.len() as u64 - 1
        })
    }

    /// Returns the name of the client with this number, if it has one.
    pub(crate) fn name(&self, number: u64) -> Option<&str> {
        let index = usize::try_from(number.checked_sub(Self::FIRST_NAMED)?).ok()?;
        self.names.get(index).map(|name| &**name)
    }

    /// Returns the client's name, or its number if it has no name.
    pub(crate) fn label(&self, number: u64) -> String {
        self.name(number).map_or_else(|| number.to_string(), str::to_owned)
    }
}
