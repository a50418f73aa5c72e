//! The client's side of a login, with which the tests of a service need no KDC.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::context::{Agreement, Context};
use crate::crypto::{Entropy, Key, usage};
use crate::keytab::Entry;
use crate::messages::{
    ApReply, ApReplyContent, ApRequest, Authenticator, Constant, Der, Flags, Name, Ticket,
    TicketContent, Time, Typed,
};
use crate::names::Principal;
use crate::refusal::{Refusal, code};
use crate::spnego::{Choice, Mechanism, Offer};
use crate::token;

/// The life of a ticket that [`Initiator::without_kdc`] writes, in seconds.
const LIFE: i64 = 3600;

/// A client with a ticket. Times are seconds since 1970.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Initiator {
    ticket: Ticket,
    key: Key,
    /// The authenticator of the latest token.
    authenticator: Authenticator,
    is_mutual: bool,
    entropy: Entropy,
}

impl Initiator {
    /// Returns a client with a ticket and its session key.
    pub fn new(client: &Principal, ticket: Ticket, key: Key, entropy: Entropy) -> Initiator {
        let authenticator = Authenticator::new(&client.realm, &client.name(), Time(0), 0);
        Initiator { ticket, key, authenticator, is_mutual: true, entropy }
    }

    /// Returns a client whose ticket is written with the key of the service, and lasts an hour.
    pub fn without_kdc(client: &Principal, service: &Entry, now: i64, seed: Entropy) -> Initiator {
        let mut entropy = seed;
        let key = entropy.key(service.key.kind());
        let content = TicketContent {
            flags: Flags(0),
            key: key.to_wire(),
            realm: client.realm.clone(),
            client: client.name(),
            transited: Typed { kind: 1, value: Bytes::new() },
            login_time: Time(now),
            start: None,
            end: Time(now + LIFE),
            renew_until: None,
            addresses: None,
            authorization: None,
        };
        let mut content = service.key.encrypt(usage::TICKET, &content.encode(), &mut entropy);
        content.key_version = Some(service.version.into());
        let realm = service.realm.clone();
        let ticket =
            Ticket { version: Constant, realm, service: Name::new(&service.name), content };
        Initiator::new(client, ticket, key, entropy)
    }

    /// Returns a new token. With `is_mutual`, it asks the service to prove itself.
    pub fn token(&mut self, now: i64, is_mutual: bool) -> Vec<u8> {
        let mut checksum = vec![0; token::FLAGS_OFFSET];
        // The checksum begins with the length of its empty channel bindings.
        checksum[0] = 16;
        checksum.extend((if is_mutual { token::MUTUAL } else { 0 }).to_le_bytes());
        self.is_mutual = is_mutual;
        self.authenticator = Authenticator {
            checksum: Some(Typed { kind: token::FLAGS_CHECKSUM, value: checksum.into() }),
            time: Time(now),
            subkey: Some(self.entropy.key(self.key.kind()).to_wire()),
            sequence: Some(self.entropy.number()),
            ..self.authenticator.clone()
        };
        let plain = self.authenticator.encode();
        let request = ApRequest {
            version: Constant,
            kind: Constant,
            options: Flags(0),
            ticket: self.ticket.clone(),
            authenticator: self.key.encrypt(usage::AUTHENTICATOR, &plain, &mut self.entropy),
        };
        token::frame(token::KERBEROS, &[token::REQUEST, &request.encode()])
    }

    /// Returns a new token of SPNEGO, which asks the service to prove itself.
    pub fn spnego_token(&mut self, now: i64) -> Vec<u8> {
        let offer = Offer {
            mechanisms: vec![Mechanism(token::KERBEROS.into())],
            flags: None,
            token: Some(self.token(now, true).into()),
            signature: None,
        };
        token::frame(token::SPNEGO, &[&offer.to_token()])
    }

    /// Returns the context, given the service's reply to the latest token.
    ///
    /// # Errors
    /// Fails if the token has asked for a proof of the service, and the reply is none.
    pub fn finish(&mut self, reply: &[u8]) -> Result<Context, Refusal> {
        let forged = || Refusal::new(code::MODIFIED, "the service has not proved itself");
        let agreement = self.agreement(reply).ok_or_else(forged)?;
        Ok(agreement.context(false, &mut self.entropy))
    }

    fn agreement(&self, reply: &[u8]) -> Option<Agreement> {
        let sent = &self.authenticator;
        let mut agreement = Agreement {
            key: Key::from_wire(sent.subkey.as_ref()?)?,
            is_key_of_acceptor: false,
            initiator_sequence: sent.sequence,
            acceptor_sequence: sent.sequence,
        };
        if !self.is_mutual {
            return Some(agreement);
        }
        let inner = Choice::from_token(reply).and_then(|choice| choice.token);
        let (_, content) = token::unframe(inner.as_deref().unwrap_or(reply))?;
        let reply = ApReply::decode(content.strip_prefix(token::REPLY)?)?;
        let content = ApReplyContent::decode(&self.key.decrypt(usage::AP_REPLY, &reply.content)?)?;
        if let Some(subkey) = &content.subkey {
            agreement.key = Key::from_wire(subkey)?;
            agreement.is_key_of_acceptor = true;
        }
        agreement.acceptor_sequence = content.sequence;
        (content.time == sent.time).then_some(agreement)
    }
}
