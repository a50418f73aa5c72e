//! FAST (RFC 6113, 5.4): a request and its response travel inside a second, strong key.
//!
//! That armor key comes from a ticket that the client's machine has already. An eavesdropper then
//! sees nothing that depends on the password alone, and can change no part of the request.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::{Refusal, code, require};

use crate::acceptor::Accepted;
use crate::crypto::{Entropy, Key};
use crate::extensions::{
    ArmoredReply, ArmoredRequest, Choice, FastRequest, FastResponse, Finished, usage,
};
use crate::messages::{
    Der, ErrorMessage, KdcReply, Name, Preauthentication, RequestBody, Time, Timestamp, padata,
};

/// The type of armor that is an `AP-REQ`.
pub const TICKET_ARMOR: i64 = 1;

/// The options that a KDC must understand, and the one of them that this one does.
const CRITICAL_OPTIONS: u32 = 0xffff_0000;
const HIDE_CLIENT_NAMES: u32 = 1 << 30;

/// The name and the realm that stand in for a hidden client (RFC 8062, 3).
const ANONYMOUS: &str = "WELLKNOWN/ANONYMOUS";
const ANONYMOUS_REALM: &str = "WELLKNOWN:ANONYMOUS";

/// The armor of one exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Armor {
    key: Key,
    nonce: i64,
    hides_client: bool,
}

/// The request inside the armor.
pub struct Unwrapped {
    pub armor: Armor,
    pub items: Vec<Preauthentication>,
    pub body: RequestBody,
}

/// Returns the armored request among the items of a request, if there is one.
pub fn find(items: &[Preauthentication]) -> Result<Option<ArmoredRequest>, Refusal> {
    let Some(item) = Preauthentication::find(Some(items), padata::FX_FAST) else { return Ok(None) };
    let Choice(request) = Choice::decode(item).ok_or_else(|| Refusal::malformed("the armor"))?;
    Ok(Some(request))
}

/// Opens a request with the keys of a verified ticket. Its checksum must be that of `covered`.
pub fn unwrap(it: &ArmoredRequest, with: &Accepted, covered: &[u8]) -> Result<Unwrapped, Refusal> {
    let missing = || Refusal::new(code::POLICY, "the authenticator of the armor needs a subkey");
    let key = with.subkey.ok_or_else(missing)?.combine("subkeyarmor", &with.key, "ticketarmor");
    let is_bound = key.verify(usage::FAST_CHECKSUM, covered, &it.checksum);
    require(is_bound, code::MODIFIED, "the armor belongs to another request")?;
    let malformed = || Refusal::malformed("the armored request");
    let plain = key.decrypt(usage::FAST_REQUEST, &it.content).ok_or_else(malformed)?;
    let request = FastRequest::decode(&plain).ok_or_else(malformed)?;
    let body = RequestBody::decode(&request.body.0).ok_or_else(malformed)?;
    let is_known = !request.options.has(CRITICAL_OPTIONS & !HIDE_CLIENT_NAMES);
    require(is_known, code::UNKNOWN_CRITICAL_FAST_OPTIONS, "an option of FAST is not supported")?;
    let armor =
        Armor { key, nonce: body.nonce, hides_client: request.options.has(HIDE_CLIENT_NAMES) };
    Ok(Unwrapped { armor, items: request.preauthentication, body })
}

impl Armor {
    /// Returns the key with which a client proves this long-term key (RFC 6113, 5.4.6).
    pub fn challenge_key(&self, long_term: &Key) -> Key {
        self.key.combine("clientchallengearmor", long_term, "challengelongterm")
    }

    /// Returns the item with which the KDC proves that it knows that key too.
    pub fn answer_challenge(&self, key: &Key, time: i64, with: &mut Entropy) -> Preauthentication {
        let key = self.key.combine("kdcchallengearmor", key, "challengelongterm");
        let timestamp = Timestamp { time: Time(time), microseconds: None }.encode();
        let proof = key.encrypt(usage::KDC_CHALLENGE, &timestamp, with);
        Preauthentication::new(padata::ENCRYPTED_CHALLENGE, &proof)
    }

    /// Moves the items of a reply into the armor, with the key that has strengthened its key.
    pub fn wrap_reply(&self, reply: &mut KdcReply, key: Key, time: i64, entropy: &mut Entropy) {
        let finished = Finished {
            time: Time(time),
            microseconds: 0,
            realm: reply.realm.clone(),
            client: reply.client.clone(),
            ticket_checksum: self.key.checksum(usage::FAST_FINISHED, &reply.ticket.encode()),
        };
        let response = FastResponse {
            preauthentication: reply.preauthentication.take().unwrap_or_default(),
            strengthening_key: Some(key.to_wire()),
            finished: Some(finished),
            nonce: self.nonce,
        };
        reply.preauthentication = Some(self.seal(&response, entropy));
        if self.hides_client {
            reply.client = Name::new(ANONYMOUS);
            reply.realm = String::from(ANONYMOUS_REALM);
        }
    }

    /// Moves an error and the items in its details into the armor.
    pub fn wrap_error(&self, error: &mut ErrorMessage, entropy: &mut Entropy) {
        let details = error.details.take().and_then(|details| Vec::decode(&details));
        let mut items: Vec<Preauthentication> = details.unwrap_or_default();
        if !items.is_empty() {
            // MIT's client tries again only with a cookie. This KDC needs no state in it.
            let value = Bytes::from_static(b"synod");
            items.push(Preauthentication { kind: padata::FX_COOKIE, value });
        }
        items.push(Preauthentication::new(padata::FX_ERROR, error));
        let response = FastResponse {
            preauthentication: items,
            strengthening_key: None,
            finished: None,
            nonce: self.nonce,
        };
        error.details = Some(self.seal(&response, entropy).encode().into());
        if self.hides_client {
            error.client = None;
            error.client_realm = None;
        }
    }

    fn seal(&self, response: &FastResponse, entropy: &mut Entropy) -> Vec<Preauthentication> {
        let content = self.key.encrypt(usage::FAST_RESPONSE, &response.encode(), entropy);
        vec![Preauthentication::new(padata::FX_FAST, &Choice(ArmoredReply { content }))]
    }
}
