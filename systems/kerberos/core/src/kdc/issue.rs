//! A new ticket, and the response that carries it.
//!
//! The session key is written twice: into the ticket, which only the service can read, and beside
//! it for the client.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use gss::{Refusal, code};

use super::authorization::{evidence_item, identity_item};
use super::terms::Terms;
use super::{Kdc, Request};
use crate::account::Account;
use crate::crypto::{Entropy, Key, KeyKind, usage};
use crate::database::Identity;
use crate::extensions::{self, empty_item};
use crate::messages::{
    Constant, Der, Encrypted, Flags, KdcReply, LastRequest, Name, Preauthentication, ReplyContent,
    RequestBody, Ticket, TicketContent, Time, Typed, flag, padata, tag,
};
use crate::principal::stored_name;

/// The string in which a service lists the types of session keys that it knows.
const SESSION_KINDS: &str = "session_enctypes";

/// Everything that a response says.
pub struct Issue<'a> {
    pub body: &'a RequestBody,
    pub client: &'a Name,
    pub client_realm: &'a str,
    /// It is `None` for a client of another realm.
    pub identity: Option<&'a Identity>,
    pub transited: Typed,
    pub service: &'a Name,
    pub terms: Terms,
    pub addresses: Option<Vec<Typed>>,
    pub authorization: Vec<Typed>,
    /// Whether the service may use a forwardable ticket to act for the client.
    pub may_delegate: bool,
    pub session_kind: KeyKind,
    /// The key of the ticket, with its version unless it is a session key.
    pub service_key: (Key, Option<u32>),
    /// The key of the client's copy, with its use.
    pub reply_key: (Key, u32),
    pub login: Option<LoginReply>,
}

/// The parts that only the response to a login has.
pub struct LoginReply {
    /// The name of the service in the database, of which the request may have an alias.
    pub service: String,
    /// How the client's key follows from its password.
    pub recipe: Preauthentication,
    /// When the password or the account expires.
    pub expiry: Option<Time>,
    /// Whether the client has proved its key with an encrypted challenge.
    pub has_challenge: bool,
}

impl Issue<'_> {
    /// Returns the encoded response.
    pub fn respond(self, kdc: &Kdc, request: &Request) -> Vec<u8> {
        let Terms { start, end, renew_until, .. } = self.terms;
        let (service_key, version) = self.service_key;
        let (client_key, reply_usage) = self.reply_key;
        let inputs = (start, end, renew_until, service_key, client_key);
        let entropy = &mut kdc.sessions.child(&[&request.digest, &crate::pack(&inputs)]);
        let ticket = self.ticket(kdc, entropy);
        let sealed = service_key.encrypt(usage::TICKET, &ticket.encode(), entropy);
        let armor = request.armor.as_ref().map(|armor| (armor, entropy.key(client_key.kind())));
        let reply_key = match armor {
            Some((_, strong)) => strong.combine("strengthenkey", &client_key, "replykey"),
            None => client_key,
        };
        let (outer, inner) = match self.login {
            Some(_) => (tag::AS_REP, tag::ENC_AS_REP_PART),
            None => (tag::TGS_REP, tag::ENC_TGS_REP_PART),
        };
        let copy = self.copy(kdc, request, ticket, &reply_key);
        let mut content = reply_key.encrypt(reply_usage, &copy.encode_as(inner), entropy);
        let mut items = Vec::new();
        if let Some(login) = self.login {
            content.key_version = self.identity.map(|client| client.version.into());
            items.push(login.recipe);
            if login.has_challenge
                && let Some((armor, _)) = armor
            {
                items.push(armor.answer_challenge(&client_key, self.terms.login_time, entropy));
            }
        }
        let mut reply = KdcReply {
            version: Constant,
            kind: outer.into(),
            preauthentication: Some(items).filter(|items| !items.is_empty()),
            realm: self.client_realm.into(),
            client: self.client.clone(),
            ticket: Ticket {
                version: Constant,
                realm: copy.realm,
                service: copy.service,
                content: Encrypted { key_version: version.map(i64::from), ..sealed },
            },
            content,
        };
        if let Some((armor, strong)) = armor {
            armor.wrap_reply(&mut reply, strong, start, entropy);
        }
        reply.encode_as(outer)
    }

    fn ticket(&self, kdc: &Kdc, entropy: &mut Entropy) -> TicketContent {
        let terms = self.terms;
        let mut ticket = TicketContent {
            flags: Flags(terms.flags),
            key: entropy.key(self.session_kind).to_wire(),
            realm: self.client_realm.into(),
            client: self.client.clone(),
            transited: self.transited.clone(),
            login_time: Time(terms.login_time),
            start: Some(Time(terms.start)),
            end: Time(terms.end),
            renew_until: terms.renew_until.map(Time),
            addresses: self.addresses.clone().filter(|all| !all.is_empty()),
            authorization: Some(self.authorization.clone()),
        };
        let mut own = Vec::new();
        if let Some(client) = self.identity {
            let service = match &self.login {
                Some(login) => login.service.clone(),
                None => stored_name(self.service),
            };
            own.extend(identity_item(kdc, client, &service, ticket.flags));
            if self.may_delegate && ticket.flags.has(flag::FORWARDABLE) {
                own.push(evidence_item(kdc, &ticket, client.id, &service));
            }
        }
        own.extend(self.authorization.iter().cloned());
        ticket.authorization = Some(own).filter(|all| !all.is_empty());
        ticket
    }

    /// Returns the client's copy of a ticket. With a checksum of the request, the client notices if
    /// anybody has changed that, or has removed the offer of FAST (RFC 6806, 11).
    fn copy(&self, kdc: &Kdc, request: &Request, ticket: TicketContent, key: &Key) -> ReplyContent {
        let preauthentication = ticket.flags.has(flag::ENC_PA_REP).then(|| {
            let checksum = key.checksum(extensions::usage::LOGIN_REQUEST, &request.bytes);
            let item = Preauthentication::new(padata::REQ_ENC_PA_REP, &checksum);
            vec![item, empty_item(padata::FX_FAST)]
        });
        ReplyContent {
            key: ticket.key,
            last_requests: vec![LastRequest { kind: 0, time: Time(0) }],
            nonce: self.body.nonce,
            key_expiry: self.login.as_ref().and_then(|login| login.expiry),
            flags: ticket.flags,
            login_time: ticket.login_time,
            start: ticket.start,
            end: ticket.end,
            renew_until: ticket.renew_until,
            realm: kdc.realm.clone(),
            service: self.service.clone(),
            addresses: ticket.addresses,
            preauthentication,
        }
    }
}

/// Returns the first type in a request that the service knows too. Unless it lists some types of
/// AES, it knows those of its keys. Fails if it has no keys.
pub fn session_kind(
    body: &RequestBody,
    service_keys: &[Key],
    service: &Account,
) -> Result<KeyKind, Refusal> {
    let mut known = service.strings.get(SESSION_KINDS).map_or(Vec::new(), |it| listed_kinds(it));
    if known.is_empty() || service_keys.is_empty() {
        known = service_keys.iter().map(Key::kind).collect();
    }
    let mut wanted = body.key_kinds.iter().filter_map(|&number| KeyKind::from_number(number));
    wanted.find(|kind| known.contains(kind)).ok_or_else(no_common_kind)
}

pub fn no_common_kind() -> Refusal {
    let text = "no encryption type of the request has a key: only AES with SHA-1 or SHA-2 is used";
    Refusal::new(code::ETYPE_NOSUPP, text)
}

/// Returns the types in a list of MIT's, such as `aes -aes256-cts`. It skips unknown names.
fn listed_kinds(list: &str) -> Vec<KeyKind> {
    let mut kinds = Vec::new();
    for word in list.to_ascii_lowercase().split([' ', '\t', ',']) {
        let name = word.trim_start_matches(['+', '-']);
        for kind in KeyKind::ALL {
            let aliases: &[&str] = match kind {
                KeyKind::Aes256Sha1 => &["aes256-cts", "aes256-sha1"],
                KeyKind::Aes128Sha1 => &["aes128-cts", "aes128-sha1"],
                KeyKind::Aes256Sha2 => &["aes256-sha2"],
                KeyKind::Aes128Sha2 => &["aes128-sha2"],
            };
            if !["aes", "default", kind.name()].contains(&name) && !aliases.contains(&name) {
                continue;
            }
            kinds.retain(|&other| other != kind);
            if !word.starts_with('-') {
                kinds.push(kind);
            }
        }
    }
    kinds
}
