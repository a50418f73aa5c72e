//! The ticket-granting service (RFC 4120, 3.3): a client presents one ticket, and gets another.
//!
//! It writes nothing. The authenticator has a checksum of the request's body, so a copy of it can
//! only ask for the same ticket again, in a response that only the client can read.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use gss::{Refusal, code, require};

use super::authorization::{self, is_exchangeable};
use super::delegation::Deputy;
use super::issue::{Issue, session_kind};
use super::terms::{Limits, Terms};
use super::{Kdc, Request, Step, checksums, fast, get, principals, standing, trust};
use super::{display_name, unknown_client, unknown_service};
use crate::Mutant;
use crate::acceptor::{Accepted, Acceptor, open_ticket};
use crate::account::Account;
use crate::account::attribute::{DISALLOW_DUP_SKEY, DISALLOW_TGT_BASED, REQUIRES_PRE_AUTH};
use crate::crypto::{Key, usage};
use crate::database::{Identity, Reply};
use crate::messages::flag::{ENC_TKT_IN_SKEY, FORWARDED, PRE_AUTHENT, PROXY, RENEW, VALIDATE};
use crate::messages::{
    ApRequest, Der, Encoded, KdcRequest, Name, Preauthentication, RequestBody, Ticket,
    TicketContent, Typed, padata,
};
use crate::principal::{
    IMPORTED, Principal, is_built_in, is_management, is_name_of_user, stored_name,
};

/// The number of arrivals in a generation: a second at full speed. A later retransmission gets a
/// new ticket, which is as good.
const ARRIVALS: usize = 32_768;

/// A request for a further ticket, in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Grant {
    pub body: RequestBody,
    encoded_body: Encoded,
    items: Vec<Preauthentication>,
    presented: ApRequest,
    service: Name,
    /// The principal whose key opens the presented ticket: the ticket-granting service, a trust, or
    /// in a renewal any service.
    issuer: String,
    /// The content of that ticket, and the record whose key has opened it.
    opened: Option<(TicketContent, Principal)>,
    /// It is there while the node reads the user for whom a service asks, who must have this id.
    delegated: Option<(Box<Order>, Option<u64>)>,
}

/// A request that has passed the checks of its ticket and its service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Order {
    accepted: Accepted,
    /// The ticket from which the new one follows.
    basis: TicketContent,
    /// The client of that ticket, unless it is of another realm.
    identity: Option<Identity>,
    client: Account,
    service: Account,
    keys: Vec<Key>,
    version: Option<u32>,
}

impl Grant {
    pub fn new(kdc: &Kdc, message: KdcRequest, body: RequestBody) -> Result<Grant, Refusal> {
        let items = message.preauthentication.unwrap_or_default();
        let presented = Preauthentication::find(Some(&items), padata::TGS_REQ)
            .ok_or_else(|| Refusal::new(code::PADATA_TYPE_NOSUPP, "the request has no ticket"))?;
        let presented =
            ApRequest::decode(presented).ok_or_else(|| Refusal::malformed("the ticket"))?;
        let service = body.service.clone().ok_or_else(unknown_service)?;
        let ticket = &presented.ticket;
        if body.options.has(RENEW | VALIDATE) {
            require(ticket.realm == kdc.realm, code::NOT_US, "the ticket is of another realm")?;
            let is_same = service.parts == ticket.service.parts;
            require(is_same, code::SERVER_NOMATCH, "a renewed ticket is for the same service")?;
        } else {
            require(grants_tickets(kdc, ticket), code::NOT_US, "the ticket grants no tickets")?;
        }
        let issuer = issuer_of(kdc, ticket);
        let known = kdc.last_ticket_service.as_ref().filter(|_| issuer == kdc.ticket_service);
        let opened = known.and_then(|it| Some((open(kdc, ticket, &issuer, it).ok()?, it.clone())));
        let encoded_body = message.body;
        Ok(Grant { body, encoded_body, items, presented, service, issuer, opened, delegated: None })
    }

    pub fn read(&self, kdc: &Kdc) -> Step {
        let client = self.opened.as_ref().and_then(|(ticket, _)| client_record(kdc, ticket));
        get([self.issuer.clone(), stored_name(&self.service), client.unwrap_or_default()])
    }

    pub fn advance(
        &mut self,
        kdc: &mut Kdc,
        request: &mut Request,
        reply: Reply,
    ) -> Result<Step, Refusal> {
        let now = request.arrival.now.seconds;
        if let Some((mut order, id)) = self.delegated.take() {
            let [user] = principals(reply)?;
            let user = user.filter(|user| id.is_none_or(|id| id == user.id));
            let name = stored_name(&order.basis.client);
            let user = user.ok_or_else(unknown_client)?;
            order.client = kdc.account(&name, &user)?.1;
            order.identity = Some(Identity::of(&name, &user));
            standing::check_client(&order.client, now)?;
            return self.respond(kdc, request, *order);
        }
        let [issuer, service, client] = principals(reply)?;
        let issuer = issuer.ok_or_else(unknown_service)?;
        let is_current = |(_, with): &(_, Principal)| with.keys == issuer.keys;
        let Some((ticket, _)) = self.opened.take().filter(is_current) else {
            if self.issuer == kdc.ticket_service {
                kdc.last_ticket_service = Some(issuer.clone());
            } else if !grants_tickets(kdc, &self.presented.ticket) {
                check_renewable(kdc, &self.presented.ticket, &self.issuer, &issuer)?;
            }
            self.opened = Some((open(kdc, &self.presented.ticket, &self.issuer, &issuer)?, issuer));
            return Ok(self.read(kdc));
        };
        let accepted = self.authenticate(kdc, request, ticket)?;
        let mut order = self.admit_client(kdc, accepted, &issuer, client.as_ref(), now)?;
        self.admit_service(kdc, request, &mut order, &issuer, service)?;
        let deputy = Deputy {
            body: &self.body,
            items: &self.items,
            accepted: &order.accepted,
            name: &stored_name(&order.basis.client),
            record: if order.basis.realm == kdc.realm { client.as_ref() } else { None },
            account: &order.client,
        };
        let Some(user) = deputy.check(kdc, &stored_name(&self.service), now)? else {
            return self.respond(kdc, request, order);
        };
        request.event.detail =
            Some(format!("for {}", display_name(&user.basis.client, &kdc.realm)));
        let step = get([stored_name(&user.basis.client)]);
        self.delegated = Some((Box::new(Order { basis: user.basis, ..order }), user.id));
        Ok(step)
    }

    /// Checks that the ticket's client has sent this request, and removes any armor.
    fn authenticate(
        &mut self,
        kdc: &Kdc,
        request: &mut Request,
        ticket: TicketContent,
    ) -> Result<Accepted, Refusal> {
        let is_granting = grants_tickets(kdc, &self.presented.ticket);
        let text = "the ticket is neither renewable nor postdated";
        require(is_granting || is_exchangeable(ticket.flags), code::BADOPTION, text)?;
        request.event.client = Some(display_name(&ticket.client, &ticket.realm));
        let acceptor = kdc.acceptor(request, usage::TGS_AUTHENTICATOR);
        let is_validating = self.body.options.has(VALIDATE);
        let accepted = Acceptor { is_validating, ..acceptor }.accept(&self.presented, ticket)?;
        if kdc.mutant != Some(Mutant::NoChecksum) {
            self.check_body(&accepted)?;
        }
        let Some(armored) = fast::find(&self.items)? else { return Ok(accepted) };
        let text = "the presented ticket is the only armor of this request";
        require(armored.armor.is_none(), code::PREAUTH_FAILED, text)?;
        let covered = Preauthentication::find(Some(&self.items), padata::TGS_REQ);
        let inner = fast::unwrap(&armored, &accepted, covered.map_or(&[], |it| &it[..]))?;
        request.armor = Some(inner.armor);
        // The reads and the checks so far have depended on these fields.
        let essence = |body: &RequestBody| {
            (body.service.clone(), body.realm.clone(), body.options.0 & (RENEW | VALIDATE))
        };
        let text = "the armored request asks for another ticket than the outer one";
        require(essence(&inner.body) == essence(&self.body), code::MODIFIED, text)?;
        self.body = inner.body;
        self.items = inner.items;
        Ok(accepted)
    }

    fn check_body(&self, accepted: &Accepted) -> Result<(), Refusal> {
        let verify = |found| {
            checksums::verify_encrypted(&accepted.key, usage::TGS_BODY, &self.encoded_body.0, found)
        };
        let text = "the authenticator needs the keyed checksum of its session key, or RSA-MD5";
        let is_right = accepted.authenticator.checksum.as_ref().and_then(verify);
        let is_right = is_right.ok_or_else(|| Refusal::new(code::INAPP_CKSUM, text))?;
        require(is_right, code::MODIFIED, "the authenticator belongs to another request")
    }

    /// Checks that the client may still get tickets, or that its realm may vouch for it. `record`
    /// is the [`client_record`].
    fn admit_client(
        &self,
        kdc: &Kdc,
        accepted: Accepted,
        issuer: &Principal,
        record: Option<&Principal>,
        now: i64,
    ) -> Result<Order, Refusal> {
        let mut basis = accepted.ticket.clone();
        let mut client = Account::default();
        let mut identity = None;
        if self.presented.ticket.realm != kdc.realm {
            standing::check_service(&kdc.account(&self.issuer, issuer)?.1, now)?;
            trust::admit(kdc, &self.presented.ticket.realm, &mut basis)?;
            // Such a ticket would outlast the removal of the trust.
            let text = "a client of another realm gets no ticket-granting ticket of this one";
            require(stored_name(&self.service) != kdc.ticket_service, code::POLICY, text)?;
        } else if basis.realm == kdc.realm {
            let claimed = authorization::identity(&basis);
            let text = "the ticket's client has been removed, or is not identified: log in again";
            let record = record.filter(|it| it.id == claimed.id);
            let record = record.ok_or_else(|| Refusal::new(code::TGT_REVOKED, text))?;
            client = kdc.account(&claimed.name, record)?.1;
            standing::check_client(&client, now)?;
            identity = Some(claimed);
        } else {
            let text = "the trust through which the ticket's client has come has been removed";
            let removed = || Refusal::new(code::TGT_REVOKED, text);
            let (name, record) = trust::entrance(kdc, &basis).zip(record).ok_or_else(removed)?;
            standing::check_service(&kdc.account(&name, record)?.1, now)?;
        }
        let service = Account::default();
        Ok(Order { accepted, basis, identity, client, service, keys: Vec::new(), version: None })
    }

    /// Checks that the service takes such a ticket, and adds its account and its keys to an order.
    fn admit_service(
        &self,
        kdc: &Kdc,
        request: &Request,
        order: &mut Order,
        issuer: &Principal,
        record: Option<Principal>,
    ) -> Result<(), Refusal> {
        let name = stored_name(&self.service);
        let record = record.ok_or_else(unknown_service)?;
        let (keys, account) = kdc.account(&name, &record)?;
        standing::check_service(&account, request.arrival.now.seconds)?;
        let needs_login = is_management(&name) || account.has(DISALLOW_TGT_BASED);
        require(!needs_login, code::POLICY, "a ticket for this service needs a login")?;
        let is_proved = order.basis.flags.has(PRE_AUTHENT) || !account.has(REQUIRES_PRE_AUTH);
        require(is_proved, code::POLICY, "the service needs a login with preauthentication")?;
        if self.body.options.has(ENC_TKT_IN_SKEY) {
            let is_allowed = !account.has(DISALLOW_DUP_SKEY) && self.issuer == kdc.ticket_service;
            require(is_allowed, code::POLICY, "user-to-user is not allowed here")?;
            let acceptor = kdc.acceptor(request, usage::TGS_AUTHENTICATOR);
            order.keys.push(self.key_of_user(kdc, &acceptor, issuer, &record)?);
        } else {
            standing::check_key_of_service(&name, &record, &account)?;
            order.keys = keys;
            order.version = Some(record.version);
        }
        order.service = account;
        Ok(())
    }

    fn respond(&self, kdc: &mut Kdc, request: &Request, order: Order) -> Result<Step, Refusal> {
        let Order { accepted, basis, .. } = &order;
        let body = &self.body;
        let is_proxy = body.options.has(PROXY) && is_built_in(&stored_name(&self.service));
        require(!is_proxy, code::BADOPTION, "a ticket-granting ticket cannot be a proxy")?;
        let time = first_arrival(kdc, request);
        let (key, offset) = accepted.subkey.map_or((accepted.key, 0), |subkey| (subkey, 1));
        let mut authorization = authorization::inherited(basis)?;
        if let Some(encrypted) = &body.authorization {
            let plain = key.decrypt(usage::AUTHORIZATION + offset, encrypted);
            let plain = plain.or_else(|| accepted.key.decrypt(usage::AUTHORIZATION, encrypted));
            let items = plain.and_then(|plain| Vec::<Typed>::decode(&plain));
            let items = items.ok_or_else(|| Refusal::malformed("the authorization data"))?;
            let text = "a client cannot add authorization data of this type";
            require(items.iter().all(authorization::may_add), code::POLICY, text)?;
            authorization.extend(items);
        }
        let moves = body.options.has(FORWARDED | PROXY);
        let limits = Limits::new(&kdc.policy, &order.client, &order.service);
        let session_kind = session_kind(body, &order.keys, &order.service)?;
        let issue = Issue {
            body,
            client: &basis.client,
            client_realm: &basis.realm,
            identity: order.identity.as_ref(),
            transited: basis.transited.clone(),
            service: &self.service,
            terms: Terms::of_grant(body, &limits, basis, time)?,
            addresses: if moves { body.addresses.clone() } else { basis.addresses.clone() },
            authorization,
            // A service can forge a ticket to itself, so a renewed one is no evidence.
            may_delegate: !order.service.delegates_to.is_empty()
                && !body.options.has(RENEW | VALIDATE),
            session_kind,
            service_key: (order.keys[0], order.version),
            reply_key: (key, usage::TGS_REPLY + offset),
            login: None,
        };
        Ok(Step::Respond(issue.respond(kdc, request)))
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
        let content = open(kdc, ticket, &self.issuer, issuer)?;
        acceptor.check_period(&content)?;
        let owner = authorization::identity(&content);
        let is_service = content.realm == kdc.realm
            && owner.name == stored_name(&self.service)
            && owner.id == service.id;
        require(is_service, code::SERVER_NOMATCH, "the second ticket is not the service's")?;
        Key::from_wire(&content.key).ok_or_else(|| Refusal::malformed("the second ticket"))
    }
}

/// Returns whether a ticket is for the ticket-granting service of this realm, from any realm.
pub fn grants_tickets(kdc: &Kdc, ticket: &Ticket) -> bool {
    stored_name(&ticket.service) == kdc.ticket_service
}

/// Returns the name of the principal whose key opens a ticket.
pub fn issuer_of(kdc: &Kdc, ticket: &Ticket) -> String {
    let name = stored_name(&ticket.service);
    if ticket.realm == kdc.realm { name } else { format!("{name}@{}", ticket.realm) }
}

/// Returns the name of the record that says whether a ticket's client gets further ones: its own,
/// or for a client of another realm that of its trust.
fn client_record(kdc: &Kdc, ticket: &TicketContent) -> Option<String> {
    if ticket.realm == kdc.realm {
        Some(stored_name(&ticket.client))
    } else {
        trust::entrance(kdc, ticket)
    }
}

/// Decrypts a ticket with the key of a principal.
pub fn open(kdc: &Kdc, it: &Ticket, name: &str, of: &Principal) -> Result<TicketContent, Refusal> {
    // Two realms number the versions of their shared key independently.
    if name.contains('@') {
        let record = kdc.record(name, of).map_err(|it| Refusal::new(code::GENERIC, it.text))?;
        return open_ticket(it, &[record.keys, record.previous_keys].concat());
    }
    open_ticket(it, &kdc.keys_of_version(name, of, it.content.key_version)?)
}

/// Refuses to open a service's ticket with a key that may come from a password. Anybody can make a
/// ticket in the key of a guess, and the error would confirm the guess without a lockout. A record
/// does not say where its previous keys came from.
fn check_renewable(
    kdc: &Kdc,
    ticket: &Ticket,
    name: &str,
    service: &Principal,
) -> Result<(), Refusal> {
    let text = "a ticket for a service with a password cannot be renewed or validated";
    // An import takes some passwords for random keys. Only a policy limits the guesses at those.
    let is_doubtful = service.id == IMPORTED
        && is_name_of_user(name)
        && kdc.account(name, service)?.1.policy.is_some();
    require(!service.has_password && !is_doubtful, code::POLICY, text)?;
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
