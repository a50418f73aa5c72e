//! The authorization data of tickets (RFC 4120, 5.2.6): what this KDC writes, and what it copies.

use alloc::vec;
use alloc::vec::Vec;

use gss::{Refusal, code, require};

use super::Kdc;
use crate::crypto::{Entropy, is_same};
use crate::database::Identity;
use crate::messages::{Der, Flags, TicketContent, Typed, flag};
use crate::principal::{IMPORTED, is_reserved, stored_name};

/// The type of the first item in every ticket that can come back. It has the client's id and key
/// version. Negative types are for local use.
const IDENTITY: i64 = -5301;

/// The type of the item with which a service proves that this KDC has issued a ticket.
const EVIDENCE: i64 = -5302;

/// The type that holds further items, which a service may ignore.
const IF_RELEVANT: i64 = 1;

const MANDATORY_FOR_KDC: i64 = 8;

/// The types that a service believes because a KDC has written them, or that a KDC must understand.
/// The others are KDC-ISSUED, CAMMAC, the authentication indicator, the PAC and SIGNTICKET.
const OF_THE_KDC: [i64; 8] = [IDENTITY, EVIDENCE, MANDATORY_FOR_KDC, 4, 96, 97, 128, 512];

/// The depth to which a client may nest items.
const MAX_NESTING: usize = 4;

/// Returns whether a service ticket with these flags can be exchanged for another one.
pub fn is_exchangeable(flags: Flags) -> bool {
    flags.has(flag::RENEWABLE | flag::INVALID)
}

/// Returns the item that names the client, if its ticket can come back to the KDC.
pub fn identity_item(kdc: &Kdc, client: &Identity, service: &str, flags: Flags) -> Option<Typed> {
    let item = Typed { kind: IDENTITY, value: crate::pack(&(client.id, client.version)).into() };
    if is_reserved(&kdc.realm, service) {
        return Some(item);
    }
    is_exchangeable(flags).then(|| optional(item))
}

/// Returns the client of such a ticket. One without the item may come from MIT's KDC, so it is
/// valid only for a principal that was imported from there.
pub fn identity(ticket: &TicketContent) -> Identity {
    let first = ticket.authorization.iter().flatten().next();
    let item = first.and_then(|item| unwrap(item, IDENTITY));
    let (id, version) =
        item.and_then(|item| postcard::from_bytes(&item.value).ok()).unwrap_or((IMPORTED, 0));
    Identity { name: stored_name(&ticket.client), id, version }
}

/// Returns the item that makes a ticket evidence. Its service could forge all the rest.
pub fn evidence_item(kdc: &Kdc, ticket: &TicketContent, client: u64, service: &str) -> Typed {
    let signature = sign(&kdc.sessions, ticket, client, service);
    optional(Typed { kind: EVIDENCE, value: crate::pack(&(client, signature)).into() })
}

/// Returns the id of the client of a ticket that is evidence for this service.
pub fn check_evidence(kdc: &Kdc, ticket: &TicketContent, service: &str) -> Option<u64> {
    let item = ticket.authorization.iter().flatten().find_map(|item| unwrap(item, EVIDENCE))?;
    let (client, found): (u64, [u8; 32]) = postcard::from_bytes(&item.value).ok()?;
    let mut expected = kdc.masters.iter().map(|it| sign(&it.sessions(), ticket, client, service));
    expected.any(|signature| is_same(&signature, &found)).then_some(client)
}

/// Returns the items of a ticket that the next one inherits: those that a client could have added.
pub fn inherited(ticket: &TicketContent) -> Result<Vec<Typed>, Refusal> {
    let all = ticket.authorization.iter().flatten();
    let is_understood = all.clone().all(|item| item.kind != MANDATORY_FOR_KDC);
    require(is_understood, code::POLICY, "the ticket has a demand that this KDC does not know")?;
    Ok(all.filter(|item| may_add(item)).cloned().collect())
}

/// Returns whether a client may add an item.
pub fn may_add(item: &Typed) -> bool {
    fn check(item: &Typed, depth: usize) -> bool {
        if item.kind != IF_RELEVANT {
            return !OF_THE_KDC.contains(&item.kind);
        }
        let inner = if depth > 0 { Vec::<Typed>::decode(&item.value) } else { None };
        inner.is_some_and(|inner| inner.iter().all(|item| check(item, depth - 1)))
    }
    check(item, MAX_NESTING)
}

/// Wraps an item, because a service must reject an unknown one outside this container.
fn optional(item: Typed) -> Typed {
    Typed { kind: IF_RELEVANT, value: vec![item].encode().into() }
}

fn unwrap(item: &Typed, kind: i64) -> Option<Typed> {
    let inner = match item.kind {
        IF_RELEVANT => Vec::<Typed>::decode(&item.value)?.pop()?,
        _ => item.clone(),
    };
    (inner.kind == kind).then_some(inner)
}

/// Signs all that a ticket says, except for the KDC's own items.
fn sign(secret: &Entropy, ticket: &TicketContent, client: u64, service: &str) -> [u8; 32] {
    let signed = TicketContent { authorization: inherited(ticket).ok(), ..ticket.clone() };
    secret.child(&[b"evidence", &crate::pack(&(client, service, signed.encode()))]).bytes()
}
