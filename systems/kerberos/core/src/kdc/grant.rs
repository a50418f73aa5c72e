//! The ticket-granting service (RFC 4120, 3.3): a client presents one ticket, and gets another.
//!
//! It writes nothing. The authenticator has a checksum of the request's body, so a copy of it can
//! only ask for the same ticket again, in a response that only the client can read.

use alloc::string::String;
use alloc::vec::Vec;

use gss::{Refusal, code, require};

use super::issue::{IF_RELEVANT, Issue, is_exchangeable, session_kind, take_identity};
use super::login::{LOGIN_ONLY, is_management};
use super::terms::Terms;
use super::{Kdc, Request, Step, get, principals, unknown_service};
use crate::Mutant;
use crate::acceptor::{Accepted, Acceptor, open_ticket};
use crate::crypto::{Key, is_same, usage};
use crate::database::{Identity, Reply};
use crate::messages::flag::{ENC_TKT_IN_SKEY, FORWARDED, PROXY, RENEW, VALIDATE};
use crate::messages::{
    ApRequest, Der, Encoded, KdcRequest, Name, Preauthentication, RequestBody, Ticket,
    TicketContent, Typed, padata,
};
use crate::principal::Principal;

/// The number of arrivals in a generation: a second at full speed. A later retransmission gets a
/// new ticket, which is as good.
const ARRIVALS: usize = 32_768;

/// The types that a service believes because a KDC has written them, or that a KDC must understand:
/// KDC-ISSUED, MANDATORY-FOR-KDC, CAMMAC, the authentication indicator, the PAC and SIGNTICKET.
const OF_THE_KDC: [i64; 6] = [4, 8, 96, 97, 128, 512];

/// The depth to which a client may nest authorization data.
const MAX_NESTING: usize = 4;

/// A request for a further ticket, in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Grant {
    pub body: RequestBody,
    encoded_body: Encoded,
    presented: ApRequest,
    service: Name,
    /// The service of the presented ticket: the ticket-granting one, except in a renewal.
    issuer: String,
    /// The content of that ticket, and the record whose key has opened it.
    opened: Option<(TicketContent, Principal)>,
}

impl Grant {
    pub fn new(kdc: &Kdc, message: KdcRequest, body: RequestBody) -> Result<Grant, Refusal> {
        let find = |kind| Preauthentication::find(message.preauthentication.as_deref(), kind);
        let is_for_user = find(padata::FOR_USER).or(find(padata::FOR_X509_USER)).is_some();
        require(!is_for_user, code::BADOPTION, "tickets for other users (S4U) are not supported")?;
        let presented = find(padata::TGS_REQ)
            .ok_or_else(|| Refusal::new(code::PADATA_TYPE_NOSUPP, "the request has no ticket"))?;
        let presented =
            ApRequest::decode(presented).ok_or_else(|| Refusal::malformed("the ticket"))?;
        let service = body.service.clone().ok_or_else(unknown_service)?;
        let (ticket, issuer) = (&presented.ticket, presented.ticket.service.text());
        require(ticket.realm == kdc.realm, code::NOT_US, "the ticket is of another realm")?;
        if body.options.has(RENEW | VALIDATE) {
            let is_same = service.parts == ticket.service.parts;
            require(is_same, code::SERVER_NOMATCH, "a renewed ticket is for the same service")?;
        } else {
            require(issuer == kdc.ticket_service, code::NOT_US, "the ticket grants no tickets")?;
        }
        let known = kdc.last_ticket_service.as_ref().filter(|_| issuer == kdc.ticket_service);
        let opened = known.and_then(|it| Some((open(kdc, ticket, &issuer, it).ok()?, it.clone())));
        Ok(Grant { body, encoded_body: message.body, presented, service, issuer, opened })
    }

    pub fn read(&self) -> Step {
        let client = self.opened.as_ref().map(|(ticket, _)| ticket.client.text());
        get([self.issuer.clone(), self.service.text(), client.unwrap_or_default()])
    }

    pub fn advance(
        &mut self,
        kdc: &mut Kdc,
        request: &Request,
        reply: Reply,
    ) -> Result<Step, Refusal> {
        let [issuer, service, client] = principals(reply)?;
        let issuer = issuer.ok_or_else(unknown_service)?;
        let is_current = |(_, with): &(_, Principal)| with.keys == issuer.keys;
        let Some((mut ticket, _)) = self.opened.take().filter(is_current) else {
            if self.issuer == kdc.ticket_service {
                kdc.last_ticket_service = Some(issuer.clone());
            } else {
                check_renewable(&self.presented.ticket, &issuer)?;
            }
            self.opened = Some((open(kdc, &self.presented.ticket, &self.issuer, &issuer)?, issuer));
            return Ok(self.read());
        };
        let is_granting = self.issuer == kdc.ticket_service;
        let text = "the ticket is neither renewable nor postdated";
        require(is_granting || is_exchangeable(ticket.flags), code::BADOPTION, text)?;
        let identity = take_identity(&mut ticket)?;
        let acceptor = kdc.acceptor(request, usage::TGS_AUTHENTICATOR);
        let is_validating = self.body.options.has(VALIDATE);
        let accepted = Acceptor { is_validating, ..acceptor }.accept(&self.presented, ticket)?;
        if kdc.mutant != Some(Mutant::NoChecksum) {
            self.check_body(&accepted)?;
        }
        let exists = client.is_some_and(|it| it.id == identity.id);
        require(exists, code::TGT_REVOKED, "the client of the ticket has been removed")?;
        let service = service.ok_or_else(unknown_service)?;
        let name = self.service.text();
        require(!is_management(&name), code::POLICY, "a ticket for this service needs a login")?;
        let (keys, version) = if self.body.options.has(ENC_TKT_IN_SKEY) {
            (Vec::from([self.key_of_user(kdc, &acceptor, &issuer, &service)?]), None)
        } else {
            require(!service.rights.is_login_only, code::MUST_USE_USER2USER, LOGIN_ONLY)?;
            (kdc.keys(&name, &service)?, Some(service.version))
        };
        self.respond(kdc, request, &accepted, &identity, (&keys, version))
    }

    fn respond(
        &self,
        kdc: &mut Kdc,
        request: &Request,
        accepted: &Accepted,
        identity: &Identity,
        (keys, version): (&[Key], Option<u32>),
    ) -> Result<Step, Refusal> {
        let (body, ticket) = (&self.body, &accepted.ticket);
        let is_proxy = body.options.has(PROXY) && self.service.text() == kdc.ticket_service;
        require(!is_proxy, code::BADOPTION, "a ticket-granting ticket cannot be a proxy")?;
        let time = first_arrival(kdc, request);
        let (key, offset) = accepted.subkey.map_or((accepted.key, 0), |subkey| (subkey, 1));
        let mut authorization = ticket.authorization.clone().unwrap_or_default();
        if let Some(encrypted) = &body.authorization {
            let plain = key.decrypt(usage::AUTHORIZATION + offset, encrypted);
            let plain = plain.or_else(|| accepted.key.decrypt(usage::AUTHORIZATION, encrypted));
            let items = plain.and_then(|plain| Vec::<Typed>::decode(&plain));
            let items = items.ok_or_else(|| Refusal::malformed("the authorization data"))?;
            let text = "a client cannot add authorization data of this type";
            require(may_add(&items, MAX_NESTING), code::POLICY, text)?;
            authorization.extend(items);
        }
        let moves = body.options.has(FORWARDED | PROXY);
        let issue = Issue {
            body,
            client: &ticket.client,
            identity,
            service: &self.service,
            terms: Terms::of_grant(body, &kdc.policy, ticket, time)?,
            addresses: if moves { body.addresses.clone() } else { ticket.addresses.clone() },
            authorization,
            session_kind: session_kind(body, keys)?,
            service_key: (keys[0], version),
            reply_key: (key, usage::TGS_REPLY + offset),
            login: None,
        };
        Ok(Step::Respond(issue.respond(kdc, request)))
    }

    fn check_body(&self, accepted: &Accepted) -> Result<(), Refusal> {
        let expected = accepted.key.checksum(usage::TGS_BODY, &self.encoded_body.0);
        let found = accepted.authenticator.checksum.as_ref().filter(|it| it.kind == expected.kind);
        let text = "the authenticator needs the keyed checksum of its session key";
        let found = found.ok_or_else(|| Refusal::new(code::INAPP_CKSUM, text))?;
        let text = "the authenticator belongs to another request";
        require(is_same(&found.value, &expected.value), code::MODIFIED, text)
    }

    /// Returns the session key of the service's own ticket-granting ticket (RFC 4120, 3.7).
    fn key_of_user(
        &self,
        kdc: &Kdc,
        acceptor: &Acceptor,
        issuer: &Principal,
        service: &Principal,
    ) -> Result<Key, Refusal> {
        let ticket = self.body.more_tickets.iter().flatten().next();
        let ticket = ticket.filter(|_| !self.body.options.has(RENEW | VALIDATE));
        let text = "user-to-user needs the service's ticket, and cannot renew";
        let ticket = ticket.ok_or_else(|| Refusal::new(code::BADOPTION, text))?;
        let mut content = open(kdc, ticket, &self.issuer, issuer)?;
        acceptor.check_period(&content)?;
        let owner = take_identity(&mut content)?;
        let is_service = owner.name == self.service.text() && owner.id == service.id;
        require(is_service, code::SERVER_NOMATCH, "the second ticket is not the service's")?;
        Key::from_wire(&content.key).ok_or_else(|| Refusal::malformed("the second ticket"))
    }
}

/// Decrypts a ticket with the key of a principal.
pub fn open(kdc: &Kdc, it: &Ticket, name: &str, of: &Principal) -> Result<TicketContent, Refusal> {
    open_ticket(it, &kdc.keys_of_version(name, of, it.content.key_version)?)
}

/// Refuses to open a service's ticket with a key that may come from a password. Anybody can make a
/// ticket in the key of a guess, and the error would confirm the guess without a lockout. A record
/// does not say where its previous keys came from.
fn check_renewable(ticket: &Ticket, service: &Principal) -> Result<(), Refusal> {
    let text = "a ticket for a service with a password cannot be renewed or validated";
    require(!service.has_password, code::POLICY, text)?;
    let is_current = ticket.content.key_version.is_none_or(|it| it == i64::from(service.version));
    require(is_current, code::BADKEYVER, "the service has new keys: ask for a new ticket")
}

/// Returns when this node first saw an authenticated request.
fn first_arrival(kdc: &mut Kdc, request: &Request) -> i64 {
    let id = u64::from_be_bytes(core::array::from_fn(|index| request.digest[index]));
    let [new, old] = &mut kdc.arrivals;
    if new.len() >= ARRIVALS {
        *old = core::mem::take(new);
    }
    *old.get(&id).unwrap_or_else(|| new.entry(id).or_insert(request.arrival.now.seconds))
}

fn may_add(items: &[Typed], depth: usize) -> bool {
    items.iter().all(|item| match item.kind {
        IF_RELEVANT => {
            depth > 0 && Vec::decode(&item.value).is_some_and(|inner| may_add(&inner, depth - 1))
        }
        kind => !OF_THE_KDC.contains(&kind),
    })
}
