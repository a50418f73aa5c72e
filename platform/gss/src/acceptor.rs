//! `GSS_Accept_sec_context` for Kerberos 5, alone or within SPNEGO. It takes one round.
//!
//! A service that proves itself also chooses the key of the context. If its protocol uses that key,
//! as SASL does, a recording is useless at another node with the same keytab. Otherwise it needs
//! TLS, a key for each node, or a record of each [`Login::digest`] that all nodes share.
//! Channel bindings, the addresses in a ticket and forwarded tickets are ignored.

use alloc::format;
use alloc::vec::Vec;

use crate::context::{Agreement, Context};
use crate::crypto::{Entropy, digest, usage};
use crate::keytab::Entry;
use crate::messages::{
    ApReply, ApReplyContent, ApRequest, Authenticator, Constant, Der, Ticket, TicketContent, flag,
};
use crate::names::Principal;
use crate::refusal::{Refusal, code, require};
use crate::replays::ReplayCache;
use crate::spnego::{Choice, Completed, Offer};
use crate::{ticket, token};

/// The maximum size of a token in bytes. Windows sends up to 48,000, with many groups.
pub const MAX_TOKEN: usize = 65_535;

/// The option of an `AP-REQ` that asks the service to prove itself.
const MUTUAL_REQUIRED: u32 = 1 << 29;

/// The keys of a service, and the tokens that it has accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acceptor {
    keys: Vec<Entry>,
    replays: ReplayCache,
}

/// A client that has proved itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Login {
    /// The client.
    pub client: Principal,
    /// The principal of the keytab for which it has a ticket.
    pub service: Principal,
    /// The content of that ticket.
    pub ticket: TicketContent,
    /// The token for the client. It is empty if the client expects none.
    pub reply: Vec<u8>,
    /// The protection of further messages.
    pub context: Context,
    /// The time in the authenticator, in seconds since 1970.
    pub time: i64,
    /// The same for every token with this authenticator, for a replay cache that nodes share.
    pub digest: [u8; 16],
}

impl Acceptor {
    /// Returns an acceptor for tickets in any of these keys. An earlier process may have accepted
    /// the tokens from before `start`, in seconds since 1970, so it refuses them.
    pub fn new(keys: Vec<Entry>, start: i64) -> Acceptor {
        let mut replays = ReplayCache::default();
        replays.floor = start;
        Acceptor { keys, replays }
    }

    /// Replaces the keys, and keeps the replay cache.
    pub fn set_keys(&mut self, keys: Vec<Entry>) {
        self.keys = keys;
    }

    /// Accepts a client's first token at a time in seconds since 1970.
    ///
    /// # Errors
    /// Fails unless the token has a valid ticket for one of the keys, and an unused authenticator.
    pub fn accept(&mut self, it: &[u8], now: i64, entropy: &mut Entropy) -> Result<Login, Refusal> {
        require(it.len() <= MAX_TOKEN, code::FIELD_TOOLONG, "a token has at most 65,535 bytes")?;
        let Some((token::SPNEGO, content)) = token::unframe(it) else {
            return self.accept_kerberos(it, now, entropy);
        };
        let offer = Offer::from_token(content).ok_or_else(|| Refusal::malformed("the token"))?;
        let preferred = offer.mechanisms.first().filter(|it| token::is_kerberos(&it.0));
        let (mechanism, inner) = preferred.zip(offer.token.as_ref()).ok_or_else(not_kerberos)?;
        let mut login = self.accept_kerberos(inner, now, entropy)?;
        // RFC 4178, 5: the client gets its first choice, so it need not sign its list.
        let mut signature = None;
        if let Some(found) = &offer.signature {
            let list = offer.mechanisms.encode();
            login.context.verify(&list, found)?;
            signature = Some(login.context.sign(&list).into());
        }
        let token = if login.reply.is_empty() { None } else { Some(login.reply.into()) };
        let choice = Choice { state: Completed, mechanism: mechanism.clone(), token, signature };
        Ok(Login { reply: choice.to_token(), ..login })
    }

    fn accept_kerberos(
        &mut self,
        token: &[u8],
        now: i64,
        entropy: &mut Entropy,
    ) -> Result<Login, Refusal> {
        let (mechanism, request) = read_request(token).ok_or_else(not_kerberos)?;
        let (service, ticket) = self.open(&request.ticket)?;
        let session_key = ticket::read_key(&ticket.key)?;
        let authenticator =
            ticket::open_authenticator(&request, &session_key, usage::AUTHENTICATOR)?;
        ticket::check_client(&authenticator, &ticket)?;
        ticket::check_time(&authenticator, now)?;
        ticket::check_period(&ticket, now)?;
        let is_path_trusted =
            ticket.transited.value.is_empty() || ticket.flags.has(flag::TRANSITED_POLICY_CHECKED);
        let text = "the ticket has passed through realms that the KDC has not checked";
        require(is_path_trusted, code::PATH_NOT_ACCEPTED, text)?;
        let subkey = authenticator.subkey.as_ref().map(ticket::read_key).transpose()?;
        self.replays.admit(&request.authenticator, authenticator.time.0, now)?;
        let mut agreement = Agreement {
            key: subkey.unwrap_or(session_key),
            is_key_of_acceptor: false,
            initiator_sequence: authenticator.sequence,
            acceptor_sequence: authenticator.sequence,
        };
        let mut reply = Vec::new();
        if request.options.has(MUTUAL_REQUIRED) || flags(&authenticator) & token::MUTUAL != 0 {
            agreement.key = entropy.key(agreement.key.kind());
            agreement.is_key_of_acceptor = true;
            agreement.acceptor_sequence = Some(entropy.number());
            let content = ApReplyContent {
                time: authenticator.time,
                microseconds: authenticator.microseconds,
                subkey: Some(agreement.key.to_wire()),
                sequence: agreement.acceptor_sequence,
            };
            let content = session_key.encrypt(usage::AP_REPLY, &content.encode(), entropy);
            let message = ApReply { version: Constant, kind: Constant, content };
            reply = token::frame(mechanism, &[token::REPLY, &message.encode()]);
        }
        let client = Principal::of(&ticket.client, &ticket.realm);
        let context = agreement.context(true, entropy);
        let digest = digest(&request.authenticator.cipher);
        Ok(Login { client, service, ticket, reply, context, time: authenticator.time.0, digest })
    }

    /// Decrypts a ticket. The name on it is not protected, and may be an alias, so the key that
    /// fits decides which service it is for.
    fn open(&self, sealed: &Ticket) -> Result<(Principal, TicketContent), Refusal> {
        let name = sealed.service.text();
        let is_named = |entry: &&Entry| entry.name == name && entry.realm == sealed.realm;
        let others = self.keys.iter().filter(|entry| !is_named(entry));
        for entry in self.keys.iter().filter(is_named).chain(others) {
            if let Ok(content) = ticket::open_ticket(sealed, &[entry.key]) {
                return Ok((Principal::new(&entry.name, &entry.realm), content));
            }
        }
        let service = Principal::of(&sealed.service, &sealed.realm);
        if !self.keys.iter().any(|entry| is_named(&entry)) {
            return Err(Refusal::new(code::NOT_US, format!("the keytab has no key of {service}")));
        }
        let version = sealed.content.key_version.unwrap_or(0);
        let text = format!(
            "no AES key of {service} in the keytab opens the ticket, which names version \
             {version}: export the keys again, or get a new ticket"
        );
        Err(Refusal::new(code::BADKEYVER, text))
    }
}

/// Returns the mechanism that a token names, and its request.
fn read_request(token: &[u8]) -> Option<(&[u8], ApRequest)> {
    let (mechanism, content) = token::unframe(token)?;
    let request = ApRequest::decode(content.strip_prefix(token::REQUEST)?)?;
    token::is_kerberos(mechanism).then_some((mechanism, request))
}

/// Returns the flags that a client asks for (RFC 4121, 4.1.1).
fn flags(authenticator: &Authenticator) -> u32 {
    let checksum = authenticator.checksum.as_ref().filter(|it| it.kind == token::FLAGS_CHECKSUM);
    let bytes = checksum.and_then(|it| it.value.get(token::FLAGS_OFFSET..)?.first_chunk());
    bytes.map_or(0, |bytes| u32::from_le_bytes(*bytes))
}

fn not_kerberos() -> Refusal {
    Refusal::new(code::GENERIC, "the token has no ticket of Kerberos 5: get one with kinit")
}
