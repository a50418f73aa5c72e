//! A new ticket, and the response that carries it.
//!
//! The session key is written twice: into the ticket, which only the service can read, and beside
//! it for the client.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::{Refusal, code};

use super::terms::Terms;
use super::{Kdc, Request};
use crate::crypto::{Key, KeyKind, usage};
use crate::database::Identity;
use crate::messages::{
    Constant, Der, Encrypted, Flags, KdcReply, LastRequest, Name, Preauthentication, ReplyContent,
    RequestBody, Ticket, TicketContent, Time, Typed, flag, tag,
};
use crate::principal::is_built_in;

/// The type of the first item of authorization data in every ticket that can come back. It has the
/// client's id and key version. Negative types are for local use (RFC 4120, 5.2.6).
const IDENTITY: i64 = -5301;

/// The type of authorization data that holds further items.
pub const IF_RELEVANT: i64 = 1;

/// Everything that a response says.
pub struct Issue<'a> {
    pub body: &'a RequestBody,
    pub client: &'a Name,
    pub identity: &'a Identity,
    pub service: &'a Name,
    pub terms: Terms,
    pub addresses: Option<Vec<Typed>>,
    pub authorization: Vec<Typed>,
    pub session_kind: KeyKind,
    /// The key of the ticket, with its version unless it is a session key.
    pub service_key: (Key, Option<u32>),
    /// The key of the client's copy, with its use.
    pub reply_key: (Key, u32),
    /// The version of that key, and how it follows from the password. Only a login has them.
    pub login: Option<(u32, Preauthentication)>,
}

impl Issue<'_> {
    /// Returns the encoded response.
    pub fn respond(self, kdc: &Kdc, request: &Request) -> Vec<u8> {
        let Issue { client, service, terms, addresses, .. } = self;
        let ((service_key, version), (reply_key, reply_usage)) = (self.service_key, self.reply_key);
        let inputs = (terms.start, terms.end, terms.renew_until, service_key, reply_key);
        let entropy = &mut kdc.sessions.child(&[&request.digest, &crate::pack(&inputs)]);
        let identity = identity_item(self.identity, service, Flags(terms.flags));
        let authorization = Vec::from_iter(identity.into_iter().chain(self.authorization));
        let ticket = TicketContent {
            flags: Flags(terms.flags),
            key: entropy.key(self.session_kind).to_wire(),
            realm: kdc.realm.clone(),
            client: client.clone(),
            transited: Typed { kind: 1, value: Bytes::new() },
            login_time: Time(terms.login_time),
            start: Some(Time(terms.start)),
            end: Time(terms.end),
            renew_until: terms.renew_until.map(Time),
            addresses: addresses.filter(|all| !all.is_empty()),
            authorization: Some(authorization).filter(|all| !all.is_empty()),
        };
        let sealed = service_key.encrypt(usage::TICKET, &ticket.encode(), entropy);
        let (outer, inner) = match self.login {
            Some(_) => (tag::AS_REP, tag::ENC_AS_REP_PART),
            None => (tag::TGS_REP, tag::ENC_TGS_REP_PART),
        };
        let (key_version, recipe) = self.login.map(|(version, it)| (version.into(), it)).unzip();
        let copy = ReplyContent {
            key: ticket.key,
            last_requests: vec![LastRequest { kind: 0, time: Time(0) }],
            nonce: self.body.nonce,
            key_expiry: None,
            flags: ticket.flags,
            login_time: ticket.login_time,
            start: ticket.start,
            end: ticket.end,
            renew_until: ticket.renew_until,
            realm: kdc.realm.clone(),
            service: service.clone(),
            addresses: ticket.addresses,
            preauthentication: None,
        };
        let content = reply_key.encrypt(reply_usage, &copy.encode_as(inner), entropy);
        let reply = KdcReply {
            version: Constant,
            kind: outer.into(),
            preauthentication: recipe.map(|item| vec![item]),
            realm: ticket.realm,
            client: ticket.client,
            ticket: Ticket {
                version: Constant,
                realm: copy.realm,
                service: copy.service,
                content: Encrypted { key_version: version.map(i64::from), ..sealed },
            },
            content: Encrypted { key_version, ..content },
        };
        reply.encode_as(outer)
    }
}

/// Returns the first type in a request that the service knows too, since it has such a key.
pub fn session_kind(body: &RequestBody, service_keys: &[Key]) -> Result<KeyKind, Refusal> {
    let mut wanted = body.key_kinds.iter().filter_map(|&number| KeyKind::from_number(number));
    wanted
        .find(|&kind| service_keys.iter().any(|key| key.kind() == kind))
        .ok_or_else(no_common_kind)
}

pub fn no_common_kind() -> Refusal {
    let text = "no encryption type of the request has a key: only AES with SHA-1 or SHA-2 is used";
    Refusal::new(code::ETYPE_NOSUPP, text)
}

/// Returns whether a service ticket with these flags can be exchanged for another one.
pub fn is_exchangeable(flags: Flags) -> bool {
    flags.has(flag::RENEWABLE | flag::INVALID)
}

/// Returns the item that names the client, if its ticket can come back to the KDC.
fn identity_item(client: &Identity, service: &Name, flags: Flags) -> Option<Typed> {
    let item = Typed { kind: IDENTITY, value: crate::pack(&(client.id, client.version)).into() };
    if is_built_in(&service.text()) {
        return Some(item);
    }
    // A service must reject an unknown item outside this container (RFC 4120, 5.2.6).
    is_exchangeable(flags).then(|| Typed { kind: IF_RELEVANT, value: vec![item].encode().into() })
}

/// Removes that item from such a ticket, and returns the client.
pub fn take_identity(ticket: &mut TicketContent) -> Result<Identity, Refusal> {
    let mut take = || {
        let mut item = ticket.authorization.as_mut().filter(|all| !all.is_empty())?.remove(0);
        if item.kind == IF_RELEVANT {
            item = Vec::<Typed>::decode(&item.value)?.pop()?;
        }
        if item.kind == IDENTITY { postcard::from_bytes(&item.value).ok() } else { None }
    };
    let text = "the ticket does not identify its client: ask for a new one";
    let (id, version) = take().ok_or_else(|| Refusal::new(code::TGT_REVOKED, text))?;
    Ok(Identity { name: ticket.client.text(), id, version })
}
