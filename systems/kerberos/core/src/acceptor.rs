//! What a service does with a ticket and an authenticator (RFC 4120, 3.2.3).
//!
//! Anybody can copy a ticket from the network. The authenticator proves that the sender knows the
//! session key inside it, and its time bounds how long a copy of both must be remembered.

use core::net::IpAddr;

pub use gss::ticket::open_ticket;
use gss::ticket::{
    check_client, check_end, check_period, check_time, open_authenticator, read_key,
};
use gss::{Refusal, code, require};

use crate::Mutant;
use crate::crypto::{Entropy, Key, usage};
use crate::database::Proof;
use crate::messages::{
    ApReply, ApReplyContent, ApRequest, Authenticator, Constant, Der, TicketContent, Time, Typed,
};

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

impl Acceptor {
    /// Checks a request, given the content of its ticket.
    ///
    /// # Errors
    /// Fails if the sender is not the ticket's client, or if the ticket is not valid here and now.
    pub fn accept(&self, request: &ApRequest, ticket: TicketContent) -> Result<Accepted, Refusal> {
        let key = read_key(&ticket.key)?;
        let mut authenticator = match open_authenticator(request, &key, self.usage) {
            Err(_) if self.mutant == Some(Mutant::NoAuthenticator) => {
                Authenticator::new(&ticket.realm, &ticket.client, Time(self.now), 0)
            }
            opened => opened?,
        };
        if self.mutant == Some(Mutant::NoTimestamp) {
            authenticator.time = Time(self.now);
        }
        if self.mutant != Some(Mutant::TrustsName) {
            check_client(&authenticator, &ticket)?;
        }
        check_time(&authenticator, self.now)?;
        let is_here = |all: &[Typed]| all.is_empty() || all.contains(&Typed::address(self.sender));
        let is_here = ticket.addresses.as_deref().is_none_or(is_here);
        require(is_here, code::BADADDR, "the ticket is for other addresses")?;
        self.check_period(&ticket)?;
        let subkey = authenticator.subkey.as_ref().map(read_key).transpose()?;
        Ok(Accepted { ticket, authenticator, key, subkey })
    }

    /// Checks that a ticket is valid now.
    ///
    /// # Errors
    /// Fails if it has not begun, or has ended.
    pub fn check_period(&self, ticket: &TicketContent) -> Result<(), Refusal> {
        if !self.is_validating {
            return check_period(ticket, self.now);
        }
        let start = ticket.start.unwrap_or(ticket.login_time).0;
        require(start <= self.now, code::TKT_NYV, "the ticket is not valid yet")?;
        check_end(ticket, self.now)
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
