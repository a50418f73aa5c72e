//! What a service does with a ticket and an authenticator (RFC 4120, 3.2.3).
//!
//! Anybody can copy a ticket from the network. The authenticator proves that the sender knows the
//! session key inside it, and its time bounds how long a copy of both must be remembered.

use core::net::IpAddr;

use crate::Mutant;
use crate::crypto::{Entropy, Key, usage};
use crate::database::{MAX_SKEW, Proof};
use crate::messages::{
    ApReply, ApReplyContent, ApRequest, Authenticator, Constant, Der, Ticket, TicketContent, Time,
    Typed, flag,
};
use crate::refusal::{Refusal, code, require};

/// The sentence for a client whose clock is wrong. The error also carries the server's time.
pub(crate) const SKEW: &str = "the clocks of the client and the server differ too much: set them";

/// The circumstances in which a service receives a ticket.
#[derive(Clone, Copy, Debug)]
pub struct Acceptor {
    /// The time in seconds since 1970.
    pub now: i64,
    /// The address of the sender.
    pub sender: IpAddr,
    /// The use of the session key for the authenticator.
    pub usage: u32,
    /// Whether the request is one to validate a postdated ticket.
    pub is_validating: bool,
    /// A deliberate bug.
    pub mutant: Option<Mutant>,
}

/// A client that has proved itself. The service must still check for a replay.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Accepted {
    /// The content of its ticket.
    pub ticket: TicketContent,
    /// Its authenticator.
    pub authenticator: Authenticator,
    /// The session key.
    pub key: Key,
    /// The key that it has chosen for this exchange.
    pub subkey: Option<Key>,
}

/// Decrypts a ticket with one of the keys of its service.
///
/// # Errors
/// Fails if none of them has made it.
pub fn open_ticket(ticket: &Ticket, keys: &[Key]) -> Result<TicketContent, Refusal> {
    let plain = keys.iter().find_map(|key| key.decrypt(usage::TICKET, &ticket.content));
    let content = plain.and_then(|plain| TicketContent::decode(&plain));
    content.ok_or_else(|| Refusal::new(code::BAD_INTEGRITY, "the ticket is forged or damaged"))
}

impl Acceptor {
    /// Checks a request, given the content of its ticket.
    ///
    /// # Errors
    /// Fails if the sender is not the ticket's client, or if the ticket is not valid here and now.
    pub fn accept(&self, request: &ApRequest, ticket: TicketContent) -> Result<Accepted, Refusal> {
        let read = |key| {
            Key::from_wire(key).ok_or_else(|| Refusal::new(code::ETYPE_NOSUPP, "keys must be AES"))
        };
        let key = read(&ticket.key)?;
        let plain = key.decrypt(self.usage, &request.authenticator);
        let mut authenticator = match plain.and_then(|plain| Authenticator::decode(&plain)) {
            Some(authenticator) => authenticator,
            None if self.mutant == Some(Mutant::NoAuthenticator) => {
                Authenticator::new(&ticket.realm, &ticket.client, Time(self.now), 0)
            }
            None => {
                return Err(Refusal::new(code::BAD_INTEGRITY, "the authenticator is forged"));
            }
        };
        if self.mutant == Some(Mutant::NoTimestamp) {
            authenticator.time = Time(self.now);
        }
        let is_client = authenticator.client.parts == ticket.client.parts
            && authenticator.realm == ticket.realm;
        let is_client = is_client || self.mutant == Some(Mutant::TrustsName);
        require(is_client, code::BADMATCH, "the ticket is that of another client")?;
        require((authenticator.time.0 - self.now).abs() <= MAX_SKEW, code::SKEW, SKEW)?;
        let is_here = |all: &[Typed]| all.is_empty() || all.contains(&Typed::address(self.sender));
        let is_here = ticket.addresses.as_deref().is_none_or(is_here);
        require(is_here, code::BADADDR, "the ticket is for other addresses")?;
        self.check_period(&ticket)?;
        let subkey = authenticator.subkey.as_ref().map(read).transpose()?;
        Ok(Accepted { ticket, authenticator, key, subkey })
    }

    /// Checks that a ticket is valid now.
    ///
    /// # Errors
    /// Fails if it has not begun, or has ended.
    pub fn check_period(&self, ticket: &TicketContent) -> Result<(), Refusal> {
        let start = ticket.start.unwrap_or(ticket.login_time).0;
        let has_begun = match self.is_validating {
            true => start <= self.now,
            false => start <= self.now + MAX_SKEW && !ticket.flags.has(flag::INVALID),
        };
        require(has_begun, code::TKT_NYV, "the ticket is not valid yet")?;
        require(self.now < ticket.end.0, code::TKT_EXPIRED, "the ticket has expired: log in again")
    }
}

impl Accepted {
    /// Returns what the replay cache remembers of a request with this digest.
    pub fn proof(&self, request: &ApRequest, digest: &[u8; 32], now: i64) -> Proof {
        Proof::new(&request.authenticator, self.authenticator.time, digest, now)
    }

    /// Returns the reply that proves the service to the client: the client's own time, encrypted.
    pub fn reply(&self, sequence: Option<i64>, entropy: &mut Entropy) -> ApReply {
        let Authenticator { time, microseconds, .. } = self.authenticator;
        let content = ApReplyContent { time, microseconds, subkey: None, sequence };
        let content = self.key.encrypt(usage::AP_REPLY, &content.encode(), entropy);
        ApReply { version: Constant, kind: Constant, content }
    }
}

impl Authenticator {
    /// Returns an authenticator without its optional fields.
    pub fn new(realm: &str, client: &crate::messages::Name, time: Time, microseconds: i64) -> Self {
        Authenticator {
            version: Constant,
            realm: realm.into(),
            client: client.clone(),
            checksum: None,
            microseconds,
            time,
            subkey: None,
            sequence: None,
        }
    }
}
