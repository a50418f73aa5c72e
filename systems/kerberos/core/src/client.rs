//! A client: it makes requests and checks responses. The commands, the load and the lab use it.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::net::Ipv4Addr;

use bytes::Bytes;
use gss::{Refusal, code, require};

use crate::crypto::{Entropy, Key, KeyKind, usage};
use crate::messages::{
    ApReply, ApReplyContent, ApRequest, Authenticator, Constant, Der, Encoded, ErrorMessage, Flags,
    KdcReply, KdcRequest, Name, Preauthentication, ReplyContent, RequestBody, Ticket, Time,
    Timestamp, padata, tag,
};
use crate::{Mutant, Now, envelope};

/// A principal as a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    /// Its realm.
    pub realm: String,
    /// Its name.
    pub name: Name,
    /// The source of its nonces, subkeys and confounders.
    pub entropy: Entropy,
}

/// A ticket with its session key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Credential {
    /// The ticket.
    pub ticket: Ticket,
    /// The session key.
    pub key: Key,
    /// What the KDC says about the ticket.
    pub content: ReplyContent,
}

/// A request for a ticket.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TicketRequest {
    /// The bytes to send.
    pub bytes: Bytes,
    nonce: i64,
    service: Option<Name>,
    /// The key of the response, and its use.
    key: (Key, u32),
}

/// A ticket with a new authenticator.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Presentation {
    /// The message to send.
    pub request: ApRequest,
    /// The authenticator in it.
    pub authenticator: Authenticator,
    key: Key,
}

/// A request in an [`envelope`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Call {
    /// The bytes to send.
    pub bytes: Bytes,
    presentation: Presentation,
    subkey: Key,
}

impl Client {
    /// Returns a client.
    pub fn new(realm: &str, name: &str, entropy: Entropy) -> Client {
        Client { realm: realm.into(), name: Name::new(name), entropy }
    }

    /// Returns the body of a request for the longest ticket to a service, without options.
    pub fn body(&mut self, service: &str) -> RequestBody {
        RequestBody {
            options: Flags(0),
            client: Some(self.name.clone()),
            realm: self.realm.clone(),
            service: Some(Name::new(service)),
            from: None,
            until: Some(Time(0)),
            renew_until: None,
            nonce: self.entropy.number(),
            key_kinds: KeyKind::ALL.map(|kind| kind as i64).into(),
            addresses: None,
            authorization: None,
            more_tickets: None,
        }
    }

    /// Returns a login that proves this key.
    pub fn log_in(&mut self, body: &RequestBody, key: Key, now: Now) -> TicketRequest {
        let time =
            Timestamp { time: Time(now.seconds), microseconds: Some(now.microseconds.into()) };
        let proof = key.encrypt(usage::TIMESTAMP, &time.encode(), &mut self.entropy);
        let items = vec![Preauthentication::new(padata::ENC_TIMESTAMP, &proof)];
        let bytes = encode_request(tag::AS_REQ, items, body);
        let (nonce, service) = (body.nonce, body.service.clone());
        TicketRequest { bytes, nonce, service, key: (key, usage::AS_REPLY) }
    }

    /// Returns a request to the ticket-granting service.
    pub fn ask(&mut self, body: &RequestBody, with: &Credential, now: Now) -> TicketRequest {
        self.ask_with(body, &with.ticket, with.key, now)
    }

    /// Does the same with any ticket and key.
    pub fn ask_with(
        &mut self,
        body: &RequestBody,
        ticket: &Ticket,
        key: Key,
        now: Now,
    ) -> TicketRequest {
        let body = &RequestBody { client: None, ..body.clone() };
        let checksum = Some(key.checksum(usage::TGS_BODY, &body.encode()));
        let authenticator = Authenticator { checksum, ..self.authenticator(now) };
        let presented = self.present(ticket, key, usage::TGS_AUTHENTICATOR, authenticator);
        let items = vec![Preauthentication::new(padata::TGS_REQ, &presented.request)];
        let bytes = encode_request(tag::TGS_REQ, items, body);
        let (nonce, service) = (body.nonce, body.service.clone());
        TicketRequest { bytes, nonce, service, key: (key, usage::TGS_REPLY) }
    }

    /// Returns an authenticator of this client.
    pub fn authenticator(&self, now: Now) -> Authenticator {
        Authenticator::new(&self.realm, &self.name, Time(now.seconds), now.microseconds.into())
    }

    /// Returns a ticket with an authenticator, which its session key encrypts for this use.
    pub fn present(
        &mut self,
        ticket: &Ticket,
        key: Key,
        usage: u32,
        authenticator: Authenticator,
    ) -> Presentation {
        let request = ApRequest {
            version: Constant,
            kind: Constant,
            options: Flags(0),
            ticket: ticket.clone(),
            authenticator: key.encrypt(usage, &authenticator.encode(), &mut self.entropy),
        };
        Presentation { request, authenticator, key }
    }

    /// Returns a request with an encrypted payload, in this version of the envelope.
    pub fn call(&mut self, version: u16, payload: Bytes, with: &Credential, now: Now) -> Call {
        let (subkey, sequence) = (self.entropy.key(with.key.kind()), self.entropy.number());
        let authenticator = Authenticator {
            subkey: Some(subkey.to_wire()),
            sequence: Some(sequence),
            ..self.authenticator(now)
        };
        let presentation =
            self.present(&with.ticket, with.key, usage::AUTHENTICATOR, authenticator);
        let sender = Ipv4Addr::UNSPECIFIED.into();
        let second = envelope::seal(&subkey, payload, sequence, sender, &mut self.entropy);
        let bytes = envelope::join(version, &presentation.request.encode(), &second).into();
        Call { bytes, presentation, subkey }
    }
}

impl TicketRequest {
    /// Returns the credential in a response.
    ///
    /// # Errors
    /// Returns the server's error, or why the response is not the KDC's answer to this request.
    pub fn finish(&self, response: &[u8], mutant: Option<Mutant>) -> Result<Credential, Refusal> {
        let reply = decode_reply(response).ok_or_else(|| error(response))?;
        let (key, usage) = self.key;
        let content = key.decrypt(usage, &reply.content).and_then(|plain| decode_content(&plain));
        let content = content.ok_or_else(forged)?;
        if mutant != Some(Mutant::TrustsReply) {
            let is_service =
                self.service.as_ref().is_some_and(|it| it.parts == content.service.parts);
            let holds = content.nonce == self.nonce && is_service;
            require(holds, code::MODIFIED, "the response answers another request")?;
        }
        let key = Key::from_wire(&content.key).ok_or_else(forged)?;
        Ok(Credential { ticket: reply.ticket, key, content })
    }
}

impl Presentation {
    /// Checks that a reply comes from the ticket's service, and answers this authenticator.
    ///
    /// # Errors
    /// Fails if it does not.
    pub fn finish(&self, reply: &[u8]) -> Result<ApReplyContent, Refusal> {
        let reply = ApReply::decode(reply).ok_or_else(|| error(reply))?;
        let plain = self.key.decrypt(usage::AP_REPLY, &reply.content);
        let sent = (self.authenticator.time, self.authenticator.microseconds);
        let content = plain.and_then(|plain| ApReplyContent::decode(&plain));
        content.filter(|it| (it.time, it.microseconds) == sent).ok_or_else(forged)
    }
}

impl Call {
    /// Returns the [result](envelope::result) in a response, and the rest of its payload.
    ///
    /// # Errors
    /// Returns the server's error, or why the response is not the service's answer to this request.
    pub fn finish(&self, response: &[u8]) -> Result<(u8, Bytes), Refusal> {
        let (_, first, second) = envelope::split(response).ok_or_else(|| error(response))?;
        if first.is_empty() {
            return Err(error(second));
        }
        let payload =
            envelope::open(&self.subkey, self.presentation.finish(first)?.sequence, second)?;
        match payload[..] {
            [0, result, ..] => Ok((result, payload.slice(2..))),
            _ => Err(forged()),
        }
    }
}

/// Returns an encoded request of one of the two kinds.
pub fn encode_request(kind: u8, items: Vec<Preauthentication>, body: &RequestBody) -> Bytes {
    let preauthentication = Some(items).filter(|items| !items.is_empty());
    let body = Encoded(body.encode().into());
    KdcRequest { version: 5, kind: kind.into(), preauthentication, body }.encode_as(kind).into()
}

/// Decodes a response of either kind.
pub fn decode_reply(bytes: &[u8]) -> Option<KdcReply> {
    [tag::AS_REP, tag::TGS_REP].into_iter().find_map(|kind| KdcReply::decode_as(kind, bytes))
}

/// Decodes the client's copy. Some KDCs use one tag for both kinds (RFC 4120, 5.4.2).
pub fn decode_content(plain: &[u8]) -> Option<ReplyContent> {
    let tags = [tag::ENC_AS_REP_PART, tag::ENC_TGS_REP_PART];
    tags.into_iter().find_map(|kind| ReplyContent::decode_as(kind, plain))
}

/// Returns the error in a response that is nothing else.
pub fn error(response: &[u8]) -> Refusal {
    let Some(ErrorMessage { code, text, details, .. }) = ErrorMessage::decode(response) else {
        return forged();
    };
    Refusal { code, text: text.unwrap_or_else(|| alloc::format!("error {code}")), details }
}

fn forged() -> Refusal {
    Refusal::new(code::MODIFIED, "the response is forged or damaged")
}
