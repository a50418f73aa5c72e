//! The requests, indications and messages of the exhibit.

use std::fmt::{self, Display};

use model::named;
use replica::Operation;
use serde::{Deserialize, Serialize};

use crate::crypto::Key;
use crate::database::{Command, Query, Reply};
use crate::lab::realm::{self, TICKETS};

/// The seconds between two requests.
const PACE: i64 = 10;

/// The longest life of a ticket in seconds. A ticket ends within a run.
pub const LIFE: i64 = 30 * PACE;

/// The seconds for which a ticket can be renewed.
pub const RENEWABLE_LIFE: i64 = 45 * PACE;

/// The seconds after which a postdated ticket starts.
pub const DELAY: i64 = 4 * PACE;

/// The seconds after the start at which an expiring account ends: within a run.
pub const EXPIRY: i64 = 60 * PACE;

named! {
    /// A user with a password, a service with random keys, and the ticket-granting service.
    pub enum Account { Alice, Web, Tickets, }
}

named! {
    /// One of the keys that the administrator gives out. Every account begins with the usual one.
    pub enum Secret { Usual, Second, Third, }
}

named! {
    /// Whether an account gets tickets.
    pub enum Status { Open, Disabled, Expiring, }
}

/// What happens to the principals. Each task takes effect at once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Task {
    Add(Account, Secret),
    SetKey(Account, Secret),
    Remove(Account),
    /// Somebody guesses Alice's password, which locks her.
    Guess,
    Unlock,
    Backup,
    /// Restores the latest backup.
    Restore,
    /// Disables an account, lets it expire at [`EXPIRY`], or opens it again.
    Set(Account, Status),
    Kadmin(Account, Call),
}

/// A call of `kadmin`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    Set(Status),
    /// Sets a password, and drops the keys before it.
    SetPassword(Secret),
    PurgeKeys,
    Delete,
    /// Gives the account its [other name](Account::other_name), for which nobody asks.
    RenameAway,
    RenameBack,
}

/// The options of a new ticket.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Wish {
    pub is_renewable: bool,
    pub is_postdated: bool,
}

/// What Alice asks of a node. `age` chooses among her tickets there: 0 is the newest that suits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    Login {
        service: Account,
        secret: Secret,
        wish: Wish,
    },
    /// Presents a ticket-granting ticket, for a ticket to [`Account::Web`].
    Ask {
        age: u8,
        wish: Wish,
    },
    Renew {
        age: u8,
    },
    Validate {
        age: u8,
    },
    /// Bob changes a setting that no ticket shows, with `kadmin` if the request's id is odd.
    /// Nothing else may change with it.
    Edit(Account),
    /// The node changes the master key. No answer may change with it.
    Rotate,
}

/// A request with its id, from which its [`time`] follows.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    Administer(u64, Task),
    Fetch(u64, Action),
}

/// A ticket as its service reads it. Times are seconds since the start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Ticket {
    pub service: Account,
    /// The key that opens it, and the version that it names.
    pub key: (Secret, i64),
    pub start: i64,
    pub end: i64,
    pub renew_until: Option<i64>,
    pub is_invalid: bool,
}

/// The end of the request with this id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    Administered {
        id: u64,
        is_done: bool,
    },
    /// `presented` is the id of the request that has fetched the presented ticket.
    Answered {
        id: u64,
        presented: Option<u64>,
        issued: Option<Ticket>,
    },
    /// The request has no answer: Alice has no ticket to present, or it asks for none.
    Skipped {
        id: u64,
    },
}

/// An operation for the request with this id, or its reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Execute(u64, Operation<Command, Query>),
    Reply(u64, Reply),
}

/// Returns the time of a request in seconds since the start. The low bits of ids restart after the
/// faults, so the last requests find all clocks set back.
pub fn time(id: u64) -> i64 {
    i64::from(id as u16) * PACE
}

impl Account {
    /// Returns the name of its principal.
    pub fn principal(self) -> &'static str {
        match self {
            Account::Alice => "alice",
            Account::Web => "web",
            Account::Tickets => TICKETS,
        }
    }

    /// Returns the name of its principal after [`Call::RenameAway`].
    pub fn other_name(self) -> String {
        format!("former-{self}")
    }
}

impl Secret {
    pub fn key(self) -> Key {
        realm::key(&self.to_string())
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Administer(id, task) => write!(f, "#{id} {task}"),
            Request::Fetch(id, action) => write!(f, "#{id} {action} t={}", time(*id)),
        }
    }
}

impl Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Task::Add(account, secret) => write!(f, "add {account} {secret}"),
            Task::SetKey(account, secret) => write!(f, "set-key {account} {secret}"),
            Task::Remove(account) => write!(f, "remove {account}"),
            Task::Guess => f.write_str("guess"),
            Task::Unlock => f.write_str("unlock"),
            Task::Backup => f.write_str("backup"),
            Task::Restore => f.write_str("restore"),
            Task::Set(account, status) => write!(f, "set {account} {status}"),
            Task::Kadmin(account, call) => write!(f, "kadmin {account} {call}"),
        }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Set(status) => write!(f, "set {status}"),
            Call::SetPassword(secret) => write!(f, "set-password {secret}"),
            Call::PurgeKeys => f.write_str("purge-keys"),
            Call::Delete => f.write_str("delete"),
            Call::RenameAway => f.write_str("rename-away"),
            Call::RenameBack => f.write_str("rename-back"),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Login { service, secret, wish } => write!(f, "login {service} {secret}{wish}"),
            Action::Ask { age, wish } => write!(f, "ask {age}{wish}"),
            Action::Renew { age } => write!(f, "renew {age}"),
            Action::Validate { age } => write!(f, "validate {age}"),
            Action::Edit(account) => write!(f, "edit {account}"),
            Action::Rotate => f.write_str("rotate"),
        }
    }
}

impl Display for Wish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_renewable {
            f.write_str(" renewable")?;
        }
        if self.is_postdated {
            f.write_str(" postdated")?;
        }
        Ok(())
    }
}

impl Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ticket { service, key: (secret, version), start, end, .. } = self;
        write!(f, "{service} {secret} v{version} {start}..{end}")?;
        if let Some(last) = self.renew_until {
            write!(f, "..{last}")?;
        }
        if self.is_invalid {
            f.write_str(" invalid")?;
        }
        Ok(())
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Administered { id, is_done: true } => write!(f, "#{id} done"),
            Indication::Administered { id, is_done: false } => write!(f, "#{id} refused"),
            Indication::Skipped { id } => write!(f, "#{id} skipped"),
            Indication::Answered { id, presented, issued } => {
                match issued {
                    Some(ticket) => write!(f, "#{id} {ticket}")?,
                    None => write!(f, "#{id} refused")?,
                }
                presented.iter().try_for_each(|earlier| write!(f, " for #{earlier}"))
            }
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Execute(id, operation) => write!(f, "#{id} {operation}"),
            Message::Reply(id, reply) => write!(f, "#{id} {reply}"),
        }
    }
}
