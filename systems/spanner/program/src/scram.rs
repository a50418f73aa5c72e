//! SCRAM-SHA-256 (RFC 5802 and 7677), by which a client proves that it knows a password. The server
//! keeps only a verifier, and the password never travels. What follows the login needs TLS.

use std::fmt::{self, Display};
use std::num::NonZeroU32;
use std::str::FromStr;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::{digest, hmac, pbkdf2, rand};
use base64::Engine;
use base64::prelude::BASE64_STANDARD as BASE64;

/// The name of the mechanism.
pub const MECHANISM: &str = "SCRAM-SHA-256";

/// The iterations of a new verifier. PostgreSQL has as many.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();

/// The iterations that a client does at most: about a second of work.
const MAX_ITERATIONS: u32 = 10_000_000;

const SALT_BYTES: usize = 16;

type Key = [u8; 32];

/// What a server keeps of a password. Its text is that of PostgreSQL's `pg_authid`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Verifier {
    iterations: NonZeroU32,
    salt: Vec<u8>,
    stored_key: Key,
    server_key: Key,
}

/// The state of a server that waits for the client's proof.
pub struct Challenge {
    verifier: Verifier,
    /// How the proof must begin: with the header of the first message, and with both nonces.
    expected: String,
    /// The messages so far, which the proof signs.
    transcript: String,
}

impl Verifier {
    /// Returns the verifier of a password, with a random salt.
    pub fn new(password: &str) -> Verifier {
        Verifier::derive(password, random::<SALT_BYTES>().into(), ITERATIONS).0
    }

    /// Returns a verifier that no password matches. Its salt depends only on the arguments, so an
    /// exchange does not show that the user is unknown.
    pub fn for_unknown_user(user: &str, secret: &[u8]) -> Verifier {
        let salt = sign(secret, user)[..SALT_BYTES].into();
        Verifier { iterations: ITERATIONS, salt, stored_key: random(), server_key: random() }
    }

    /// Returns the verifier and the client's key (RFC 5802, 3).
    fn derive(password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> (Verifier, Key) {
        let (mut salted, algorithm) = (Key::default(), pbkdf2::PBKDF2_HMAC_SHA256);
        pbkdf2::derive(algorithm, iterations, &salt, password.as_bytes(), &mut salted);
        let (client_key, server_key) = (sign(&salted, "Client Key"), sign(&salted, "Server Key"));
        (Verifier { iterations, salt, stored_key: hash(&client_key), server_key }, client_key)
    }

    fn final_message(&self, transcript: &str) -> String {
        format!("v={}", BASE64.encode(sign(&self.server_key, transcript)))
    }
}

impl Display for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [salt, stored, server] =
            [&self.salt[..], &self.stored_key, &self.server_key].map(|it| BASE64.encode(it));
        write!(f, "{MECHANISM}${}:{salt}${stored}:{server}", self.iterations)
    }
}

impl FromStr for Verifier {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Verifier, &'static str> {
        let parse = || {
            let parts = Vec::from_iter(text.split(['$', ':']));
            let [MECHANISM, iterations, salt, stored, server] = parts[..] else { return None };
            Some(Verifier {
                iterations: iterations.parse().ok()?,
                salt: BASE64.decode(salt).ok()?,
                stored_key: decode_key(stored)?,
                server_key: decode_key(server)?,
            })
        };
        parse().ok_or("expected a verifier, SCRAM-SHA-256$ITERATIONS:SALT$KEY:KEY, and no password")
    }
}

impl Challenge {
    /// Takes the client's first message. Returns the server's first, or `None` if the client's is
    /// malformed or demands channel binding, another identity or an extension.
    pub fn new(verifier: Verifier, first: &str, own_nonce: &str) -> Option<(Challenge, String)> {
        // With "y", the client could bind the channel, and rightly believes that the server cannot.
        let (header, bare) =
            first.split_at_checked(3).filter(|it| ["n,,", "y,,"].contains(&it.0))?;
        // The name of the user is that of the first packet, as in PostgreSQL.
        let nonce = bare.strip_prefix("n=")?.split(',').nth(1)?.strip_prefix("r=")?;
        if nonce.is_empty() || !nonce.bytes().all(|byte| byte.is_ascii_graphic()) {
            return None;
        }
        let (salt, iterations) = (BASE64.encode(&verifier.salt), verifier.iterations);
        let answer = format!("r={nonce}{own_nonce},s={salt},i={iterations}");
        let expected = format!("c={},r={nonce}{own_nonce},", BASE64.encode(header));
        Some((Challenge { verifier, expected, transcript: format!("{bare},{answer}") }, answer))
    }

    /// Takes the client's final message. Returns the server's, if the proof is right.
    pub fn verify(self, last: &str) -> Option<String> {
        let (unproved, proof) =
            last.rsplit_once(",p=").filter(|_| last.starts_with(&self.expected))?;
        let (transcript, stored) = (self.transcript + "," + unproved, self.verifier.stored_key);
        let client_key = xor(decode_key(proof)?, sign(&stored, &transcript));
        verify_slices_are_equal(&hash(&client_key), &stored).ok()?;
        Some(self.verifier.final_message(&transcript))
    }
}

/// Returns the first message of a client.
pub fn first_message(nonce: &str) -> String {
    format!("n,,n=,r={nonce}")
}

/// Returns the final message of a client, and the one that the server must answer it with. Returns
/// `None` if the server's first message is invalid.
pub fn prove(password: &str, nonce: &str, challenge: &str) -> Option<(String, String)> {
    let mut parts = challenge.split(',');
    let mut next = |name| parts.next()?.strip_prefix(name);
    let nonces = next("r=").filter(|both| both.starts_with(nonce))?;
    let salt = BASE64.decode(next("s=")?).ok()?;
    let iterations =
        next("i=")?.parse().ok().filter(|it: &NonZeroU32| it.get() <= MAX_ITERATIONS)?;
    let (verifier, client_key) = Verifier::derive(password, salt, iterations);
    let unproved = format!("c=biws,r={nonces}");
    let transcript = format!("n=,r={nonce},{challenge},{unproved}");
    let proof = BASE64.encode(xor(client_key, sign(&verifier.stored_key, &transcript)));
    Some((format!("{unproved},p={proof}"), verifier.final_message(&transcript)))
}

/// Returns a new nonce.
pub fn nonce() -> String {
    BASE64.encode(random::<18>())
}

/// Returns bytes that nobody can predict.
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    rand::fill(&mut bytes).expect("The operating system has random numbers.");
    bytes
}

fn sign(key: &[u8], text: &str) -> Key {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
    tag.as_ref().try_into().expect("SHA-256 has 32 bytes.")
}

fn hash(key: &Key) -> Key {
    digest::digest(&digest::SHA256, key).as_ref().try_into().expect("SHA-256 has 32 bytes.")
}

fn xor(left: Key, right: Key) -> Key {
    std::array::from_fn(|index| left[index] ^ right[index])
}

fn decode_key(text: &str) -> Option<Key> {
    BASE64.decode(text).ok()?.try_into().ok()
}
