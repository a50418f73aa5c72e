//! The handshake in which both ends of a connection prove that they share a key. It comes before
//! the hello, and does no I/O.
//!
//! The caller proves first, so a stranger who only connects gets nothing to test guesses against.
//! Each proof covers both challenges and the caller's request, so it is useless on a later
//! connection or for another request.
//!
//! The handshake runs inside TLS if there is any. It has four messages:
//!
//! 1. The caller sends the opening: `SYNODKEY` and 24 random bytes.
//! 2. The listener sends a random challenge of 32 bytes.
//! 3. The caller sends 128 bytes: the SHA-256 digest of its hello and its question, then a proof
//!    for each of up to three secrets, then zeros.
//! 4. The listener sends 32 bytes: its proof with the secret that has matched, or zeros.
//!
//! A proof is the HMAC-SHA-256 of the opening, the challenge, the digest, and one byte: 0 for the
//! caller, 1 for the listener. Later frames are not signed. A listener refuses a request that lacks
//! a required proof with 32 bytes that begin with `SYNODDEN`. The empty question needs no proof.

use aws_lc_rs::digest::{self, SHA256};
use aws_lc_rs::hmac::{self, Key};

use super::format::{HELLO, Hello};

/// The unit of the handshake: a challenge, a digest or a keyed hash. It is as long as a hello.
pub(super) type Block = [u8; HELLO];

/// The first bytes of the handshake. They stand in the place of those of a hello.
pub(super) const MAGIC: [u8; 8] = *b"SYNODKEY";

/// The response to a hello or a question that lacks a required proof.
pub(super) const DENIAL: Block = *b"SYNODDEN a credential is needed\n";

/// The reason why an end that requires the token refuses the other one.
pub(super) const NO_TOKEN: &str = "it has no token, or another one: check --peer-token-file";

/// The reason why an end without the secret of the logins is refused.
pub(super) const NO_SECRET: &str = "it proves neither a token nor this node's file of logins";

/// The most keys that a caller offers, such as two tokens and the secret of the logins.
const MAX_KEYS: usize = 3;

/// The size of an offer in bytes: the digest of the request, and a proof for each key.
pub(super) const OFFER: usize = (1 + MAX_KEYS) * HELLO;

/// The end that makes a proof. One end's proof never passes for the other's.
#[derive(Clone, Copy)]
enum Role {
    Caller = 0,
    Listener = 1,
}

/// The end that has opened the connection.
#[derive(Debug)]
pub(super) struct Caller {
    keys: Vec<Key>,
    opening: Block,
    request: Block,
    challenge: Option<Block>,
}

/// What a caller does after a block from the listener.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// It sends this offer, and reads another block.
    Offer(Vec<u8>),
    /// The handshake is over, and the listener has one of the keys.
    Proven,
    /// The handshake is over, and the listener has none of them.
    Unproven,
}

/// The end that has accepted the connection, once it has the opening.
#[derive(Debug)]
pub(super) struct Listener {
    pub opening: Block,
    pub challenge: Block,
}

impl Caller {
    /// Begins a handshake for the request with this [`digest()`].
    pub fn new(keys: Vec<Key>, request: Block, random: Block) -> Caller {
        let mut opening = random;
        opening[..MAGIC.len()].copy_from_slice(&MAGIC);
        Caller { keys, opening, request, challenge: None }
    }

    /// Returns the first bytes of the connection.
    pub fn opening(&self) -> Block {
        self.opening
    }

    /// Takes the listener's challenge, and then its proof.
    pub fn receive(&mut self, block: &Block) -> Step {
        let Some(challenge) = &self.challenge else {
            self.challenge = Some(*block);
            let text = transcript(Role::Caller, &self.opening, block, &self.request);
            let mut offer = self.request.to_vec();
            for key in &self.keys {
                offer.extend_from_slice(hmac::sign(key, &text).as_ref());
            }
            offer.resize(OFFER, 0);
            return Step::Offer(offer);
        };
        let text = transcript(Role::Listener, &self.opening, challenge, &self.request);
        let is_proven = self.keys.iter().any(|key| hmac::verify(key, &text, block).is_ok());
        if is_proven { Step::Proven } else { Step::Unproven }
    }
}

impl Listener {
    /// Returns the response to an offer. If the caller has one of the keys, also returns the digest
    /// of the only request that its proof is valid for.
    pub fn check(&self, keys: &[Key], offer: &[u8; OFFER]) -> (Block, Option<Block>) {
        let (request, proofs) = offer.split_first_chunk().expect("An offer has several blocks.");
        let text = |role| transcript(role, &self.opening, &self.challenge, request);
        let signed = text(Role::Caller);
        for key in keys {
            if proofs.chunks(HELLO).any(|proof| hmac::verify(key, &signed, proof).is_ok()) {
                return (block(hmac::sign(key, &text(Role::Listener))), Some(*request));
            }
        }
        (Block::default(), None)
    }
}

/// Returns the digest of a request. The question of a peer's hello is empty.
pub(super) fn digest(hello: &Hello, question: &[u8]) -> Block {
    let mut context = digest::Context::new(&SHA256);
    context.update(&hello.encode());
    context.update(question);
    block(context.finish())
}

/// Returns a block that nobody can predict.
pub(super) fn random() -> Block {
    let mut bytes = Block::default();
    aws_lc_rs::rand::fill(&mut bytes).expect("The system has random numbers.");
    bytes
}

fn transcript(role: Role, opening: &Block, challenge: &Block, request: &Block) -> Vec<u8> {
    [&opening[..], challenge, request, &[role as u8]].concat()
}

fn block(hash: impl AsRef<[u8]>) -> Block {
    hash.as_ref().try_into().expect("SHA-256 has 32 bytes.")
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: Block = [7; HELLO];

    /// Returns a key for each bit of a set.
    fn keys(set: u8) -> Vec<Key> {
        let members = (0..MAX_KEYS as u8).filter(|bit| set >> bit & 1 == 1);
        members.map(|bit| Key::new(hmac::HMAC_SHA256, &[bit + 1])).collect()
    }

    fn begin(set: u8) -> (Caller, Listener, [u8; OFFER]) {
        let mut caller = Caller::new(keys(set), REQUEST, [1; HELLO]);
        let listener = Listener { opening: caller.opening(), challenge: [2; HELLO] };
        let Step::Offer(offer) = caller.receive(&listener.challenge) else { panic!("no offer") };
        (caller, listener, offer.try_into().unwrap())
    }

    #[test]
    fn both_ends_are_proven_exactly_if_they_share_a_key() {
        for (offered, accepted) in (0..8).flat_map(|one| (0..8).map(move |other| (one, other))) {
            let (mut caller, listener, offer) = begin(offered);
            let (response, request) = listener.check(&keys(accepted), &offer);
            let is_shared = offered & accepted != 0;
            assert_eq!(request, is_shared.then_some(REQUEST));
            assert_eq!(caller.receive(&response) == Step::Proven, is_shared);
        }
    }

    #[test]
    fn a_proof_holds_only_for_its_connection_its_request_and_its_end() {
        let (mut caller, listener, mut offer) = begin(1);
        let later = Listener { challenge: [3; HELLO], ..listener };
        assert_eq!(later.check(&keys(1), &offer).1, None);
        assert_eq!(caller.receive(&block(&offer[HELLO..2 * HELLO])), Step::Unproven);
        offer[0] ^= 1;
        assert_eq!(listener.check(&keys(1), &offer).1, None);
    }
}
