//! The checks of a ticket and its authenticator (RFC 4120, 3.2.3), for services and for a KDC.
//!
//! Every function fails with the error that the RFC names. Times are seconds since 1970.

use crate::crypto::{Key, usage};
use crate::messages::{ApRequest, Authenticator, Der, Ticket, TicketContent, Typed, flag};
use crate::refusal::{Refusal, code, require};

/// The seconds by which a client's clock may differ from a server's. RFC 4120, 1.6 suggests them.
pub const MAX_SKEW: i64 = 300;

/// The sentence for a client whose clock is wrong.
pub const SKEW: &str = "the clocks of the client and the server differ too much: set them";

/// Decrypts a ticket with one of the keys of its service.
pub fn open_ticket(ticket: &Ticket, keys: &[Key]) -> Result<TicketContent, Refusal> {
    let plain = keys.iter().find_map(|key| key.decrypt(usage::TICKET, &ticket.content));
    let content = plain.and_then(|plain| TicketContent::decode(&plain));
    content.ok_or_else(|| Refusal::new(code::BAD_INTEGRITY, "the ticket is forged or damaged"))
}

/// Returns the key in a ticket or in an authenticator.
pub fn read_key(key: &Typed) -> Result<Key, Refusal> {
    Key::from_wire(key).ok_or_else(|| Refusal::new(code::ETYPE_NOSUPP, "keys must be AES"))
}

/// Decrypts the authenticator of a request with the session key, for this use.
pub fn open_authenticator(it: &ApRequest, key: &Key, usage: u32) -> Result<Authenticator, Refusal> {
    let plain = key.decrypt(usage, &it.authenticator);
    let authenticator = plain.and_then(|plain| Authenticator::decode(&plain));
    authenticator.ok_or_else(|| Refusal::new(code::BAD_INTEGRITY, "the authenticator is forged"))
}

/// Checks that an authenticator names the client of its ticket.
pub fn check_client(authenticator: &Authenticator, ticket: &TicketContent) -> Result<(), Refusal> {
    let is_client =
        authenticator.client.parts == ticket.client.parts && authenticator.realm == ticket.realm;
    require(is_client, code::BADMATCH, "the ticket is that of another client")
}

/// Checks that an authenticator is fresh.
pub fn check_time(authenticator: &Authenticator, now: i64) -> Result<(), Refusal> {
    require((authenticator.time.0 - now).abs() <= MAX_SKEW, code::SKEW, SKEW)
}

/// Checks that a ticket is valid now.
pub fn check_period(ticket: &TicketContent, now: i64) -> Result<(), Refusal> {
    let start = ticket.start.unwrap_or(ticket.login_time).0;
    let has_begun = start <= now + MAX_SKEW && !ticket.flags.has(flag::INVALID);
    require(has_begun, code::TKT_NYV, "the ticket is not valid yet")?;
    check_end(ticket, now)
}

/// Checks that a ticket has not ended.
pub fn check_end(ticket: &TicketContent, now: i64) -> Result<(), Refusal> {
    require(now < ticket.end.0, code::TKT_EXPIRED, "the ticket has expired: log in again")
}
