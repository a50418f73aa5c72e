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

/// The options of a ticket that is neither renewable nor postdated.
pub const PLAIN: Wish = Wish { is_renewable: false, is_postdated: false };

/// The realm of Carol.
pub const OTHER_REALM: &str = "CORP.COM";

named! {
    /// A user with a password, a service with random keys, the ticket-granting service, the trust
    /// from [`OTHER_REALM`], and a service that never changes.
    pub enum Account { Alice, Web, Tickets, Trust, Db, }
}

named! {
    /// The client of a ticket. Carol has no account here.
    pub enum Holder { Alice, Web, Carol, }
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
    /// Sets whether [`Account::Web`] may act for its clients at [`Account::Db`].
    AllowDelegation(bool),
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

/// What a client asks of a node. `age` chooses among the tickets there: 0 is the newest that suits.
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
    /// Carol presents a ticket that her realm has issued in this key, for one to [`Account::Web`].
    Visit {
        secret: Secret,
        wish: Wish,
    },
    /// [`Account::Web`] fetches a ticket-granting ticket of its own.
    ServiceLogin(Secret),
    /// [`Account::Web`] presents its newest one, and the ticket of one of its clients, for a ticket
    /// to [`Account::Db`].
    Delegate {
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
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Ticket {
    pub holder: Holder,
    pub service: Account,
    /// The key that opens it, and the version that it names.
    pub key: (Secret, i64),
    pub start: i64,
    pub end: i64,
    pub renew_until: Option<i64>,
    pub is_invalid: bool,
}

/// The ids of the requests that have fetched the tickets in a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Presented {
    /// The ticket of the sender.
    pub own: Option<u64>,
    /// The ticket of the client for whom it acts.
    pub evidence: Option<u64>,
}

/// The end of the request with this id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    Administered {
        id: u64,
        is_done: bool,
    },
    Answered {
        id: u64,
        presented: Presented,
        issued: Option<Ticket>,
    },
    /// The request has no answer: the client has no ticket to present, or it asks for none.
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
            Account::Trust => "krbtgt/LAB@CORP.COM",
            Account::Db => "db",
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
            Task::AllowDelegation(is_allowed) => write!(f, "allow-delegation {is_allowed}"),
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
            Action::Visit { secret, wish } => write!(f, "visit {secret}{wish}"),
            Action::ServiceLogin(secret) => write!(f, "service-login {secret}"),
            Action::Delegate { age } => write!(f, "delegate {age}"),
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
        let Ticket { holder, service, key: (secret, version), start, end, .. } = self;
        write!(f, "{holder} to {service} {secret} v{version} {start}..{end}")?;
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
                let mut all = presented.own.iter().chain(&presented.evidence);
                all.try_for_each(|earlier| write!(f, " for #{earlier}"))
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
