//! The attacker of Dolev and Yao. She is the network, and she breaks no cipher.
//!
//! She records every message, and decrypts every part of it with every key that she knows, for
//! every use. What she finds in a plaintext she knows too.

use std::collections::BTreeSet;

use bytes::Bytes;
use model::Out;

use super::Party;
use super::interface::{Indication, Message, Parsed, Request};
use crate::client::{Client, decode_content, encode_request};
use crate::crypto::{Cipher, Key, usage};
use crate::lab::realm::{self, REALM, TICKETS, after};
use crate::messages::{
    ApRequest, Authenticator, Constant, Der, Encrypted, Flags, Name, RequestBody, Ticket,
    TicketContent, Time, Typed, tag,
};

/// The minutes for which she waits: more than the clocks may differ.
const WAIT: i64 = 6;

/// The uses of keys whose plaintexts can hold a further key.
const USES: [u32; 5] = [
    usage::TICKET,
    usage::AS_REPLY,
    usage::TGS_AUTHENTICATOR,
    usage::TGS_REPLY,
    usage::AUTHENTICATOR,
];

/// What she knows.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Mallory {
    pub keys: BTreeSet<Key>,
    recorded: BTreeSet<Bytes>,
    minute: i64,
    /// The number of her moves so far.
    pub moves: u8,
}

impl Mallory {
    pub fn new() -> Mallory {
        let keys = [realm::key("mallory")].into();
        Mallory { keys, recorded: BTreeSet::new(), minute: 0, moves: 0 }
    }

    /// Records a message, and passes it on. The network may delay or lose what she passes on.
    pub fn overhear(&mut self, bytes: Bytes, out: &mut Out<Party>) {
        let parsed = Parsed::new(&bytes);
        if parsed.recipient().is_none() {
            return;
        }
        if !matches!(&parsed, Parsed::Reply(reply) if reply.client.text() == "mallory") {
            self.send(bytes.clone(), out);
        }
        let mut found = open(&bytes, &self.keys);
        self.recorded.insert(bytes);
        while let Some(key) = found.pop() {
            if self.keys.insert(key) {
                out.indicate(Indication::LearnsKey);
                found.extend(self.recorded.iter().flat_map(|bytes| open(bytes, &[key].into())));
            }
        }
    }

    pub fn attack(&mut self, request: Request, out: &mut Out<Party>) {
        self.moves = self.moves.saturating_add(1);
        self.minute += if request == Request::Wait { WAIT } else { 0 };
        let (now, mut forger) = (after(60 * self.minute), realm::client("mallory"));
        if request != Request::Login {
            forger.name = Name::new("alice");
        }
        let forgery = match request {
            Request::Connect | Request::Wait => None,
            Request::Replay => pick(self.recorded.iter().cloned(), out),
            Request::Splice => pick(self.tickets(), out).and_then(|ticket| {
                Some(self.present(&mut forger, ticket, pick(self.keys.iter().copied(), out)?))
            }),
            Request::Redirect => pick(self.recorded.iter().filter_map(|it| redirect(it)), out),
            Request::Impersonate => {
                let body = forger.body(TICKETS);
                let proofs = self.keys.iter().map(|&key| forger.log_in(&body, key, now).bytes);
                pick(
                    [encode_request(tag::AS_REQ, Vec::new(), &body)].into_iter().chain(proofs),
                    out,
                )
            }
            Request::Login => {
                let body = forger.body("bob");
                Some(forger.log_in(&body, realm::key("mallory"), now).bytes)
            }
            Request::Mint => pick(self.keys.iter().copied(), out).map(|key| {
                let ticket = mint(&mut forger, key, now.seconds);
                self.present(&mut forger, ticket, key)
            }),
            Request::Garble => pick(self.recorded.iter(), out).map(|bytes| {
                let mut bytes = bytes.to_vec();
                let place = (bytes.len() - 1) * (1 + out.choose(3) as usize) / 3;
                bytes[place] ^= 1;
                bytes.into()
            }),
        };
        forgery.into_iter().for_each(|bytes| self.send(bytes, out));
    }

    fn send(&self, bytes: Bytes, out: &mut Out<Party>) {
        if let Some(to) = Parsed::new(&bytes).recipient() {
            out.send(to, Message { bytes, minute: self.minute });
        }
    }

    /// Returns every ticket that the KDC has issued.
    fn tickets(&self) -> impl Iterator<Item = Ticket> {
        self.recorded.iter().filter_map(|bytes| Some(crate::client::decode_reply(bytes)?.ticket))
    }

    /// Returns a message for the service of a ticket, as if `key` were its session key.
    fn present(&self, forger: &mut Client, ticket: Ticket, key: Key) -> Bytes {
        let now = after(60 * self.minute);
        if ticket.service.text() == TICKETS {
            let body = forger.body("mallory");
            return forger.ask_with(&body, &ticket, key, now).bytes;
        }
        let authenticator = forger.authenticator(now);
        forger.present(&ticket, key, usage::AUTHENTICATOR, authenticator).request.encode().into()
    }
}

fn pick<T>(options: impl Iterator<Item = T>, out: &mut Out<Party>) -> Option<T> {
    let mut all = Vec::from_iter(options);
    (!all.is_empty()).then(|| all.swap_remove(out.choose(all.len() as u32) as usize))
}

/// Returns the keys that these keys reveal in a message.
fn open(bytes: &[u8], keys: &BTreeSet<Key>) -> Vec<Key> {
    let presented = |it: ApRequest| [it.ticket.content, it.authenticator];
    let parts: Vec<Encrypted> = match Parsed::new(bytes) {
        Parsed::Request(request, _) => {
            let items = request.preauthentication.into_iter().flatten();
            items.filter_map(|item| ApRequest::decode(&item.value)).flat_map(presented).collect()
        }
        Parsed::Reply(reply) => vec![reply.ticket.content, reply.content],
        Parsed::Presentation(request) => presented(request).into(),
        Parsed::Confirmation(reply) => vec![reply.content],
        Parsed::Error(_) | Parsed::Garbage => Vec::new(),
    };
    let ciphers = keys.iter().flat_map(|key| USES.map(|usage| key.cipher(usage)));
    let decrypt = |cipher: Cipher| parts.iter().filter_map(move |it| cipher.decrypt(&it.cipher));
    let key_in = |plain: Vec<u8>| {
        let key = TicketContent::decode(&plain).map(|ticket| ticket.key);
        let key = key.or_else(|| decode_content(&plain).map(|content| content.key));
        Key::from_wire(&key.or_else(|| Authenticator::decode(&plain)?.subkey)?)
    };
    ciphers.flat_map(decrypt).filter_map(key_in).collect()
}

fn redirect(bytes: &[u8]) -> Option<Bytes> {
    let Parsed::Request(request, body) = Parsed::new(bytes) else { return None };
    let body = RequestBody { service: Some(Name::new("mallory")), ..body };
    Some(encode_request(request.kind as u8, request.preauthentication?, &body))
}

/// Returns a ticket from Alice to Bob, whose session key is also the key that encrypts it.
fn mint(forger: &mut Client, key: Key, now: i64) -> Ticket {
    let content = TicketContent {
        flags: Flags(0),
        key: key.to_wire(),
        realm: REALM.into(),
        client: forger.name.clone(),
        transited: Typed { kind: 1, value: Bytes::new() },
        login_time: Time(now),
        start: None,
        end: Time(now + 3600),
        renew_until: None,
        addresses: None,
        authorization: None,
    };
    let content = key.encrypt(usage::TICKET, &content.encode(), &mut forger.entropy);
    Ticket { version: Constant, realm: REALM.into(), service: Name::new("bob"), content }
}
