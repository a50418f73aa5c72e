//! memberlist's encryption: a version, a random nonce, and AES-GCM.

use aws_lc_rs::aead::{AES_128_GCM, AES_192_GCM, AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use base64::prelude::{BASE64_STANDARD, Engine};

/// The version without padding, which every protocol after the first one uses.
const VERSION: u8 = 1;

const NONCE: usize = 12;

/// The bytes that encryption adds: the version, the nonce and the tag.
pub const OVERHEAD: usize = 1 + NONCE + 16;

/// The keys of a group. The first one encrypts, and each may decrypt, so that they can be replaced
/// one member at a time.
pub struct Keys {
    all: Vec<LessSafeKey>,
    pub(super) plaintext: Option<Plaintext>,
}

/// The use of unencrypted gossip by an agent with keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Plaintext {
    /// Send it and accept it, because some agents have no key yet
    Send,
    /// Only accept it, because some agents still send it
    Accept,
}

impl Keys {
    /// Reads keys in Base64, one on each line.
    pub fn parse(text: &str) -> Result<Keys, String> {
        let parse = |word: &str| {
            let bytes = BASE64_STANDARD.decode(word).ok()?;
            let ciphers = [&AES_128_GCM, &AES_192_GCM, &AES_256_GCM].into_iter();
            ciphers.filter_map(|cipher| UnboundKey::new(cipher, &bytes).ok()).next()
        };
        let keys = text.split_whitespace().map(|word| parse(word).map(LessSafeKey::new));
        let keys = keys.collect::<Option<Vec<_>>>().filter(|keys| (1..=8).contains(&keys.len()));
        let rule =
            "write 1 to 8 keys, each 16, 24 or 32 bytes in Base64: `openssl rand -base64 32`";
        Ok(Keys { all: keys.ok_or(rule)?, plaintext: None })
    }

    /// Returns these keys for one step of a switch from unencrypted gossip.
    pub fn with_plaintext(self, plaintext: Option<Plaintext>) -> Keys {
        Keys { plaintext, ..self }
    }

    pub(super) fn encrypt(&self, mut bytes: Vec<u8>, header: &[u8]) -> Vec<u8> {
        let mut nonce = [0; NONCE];
        aws_lc_rs::rand::fill(&mut nonce).expect("The system has random numbers.");
        let unique = Nonce::assume_unique_for_key(nonce);
        let sealed = self.all[0].seal_in_place_append_tag(unique, Aad::from(header), &mut bytes);
        sealed.expect("A message is shorter than the cipher's limit.");
        [&[VERSION], &nonce[..], &bytes].concat()
    }

    pub(super) fn decrypt(&self, bytes: &[u8], header: &[u8]) -> Result<Vec<u8>, String> {
        let open = |key: &LessSafeKey| {
            let (nonce, sealed) = bytes.strip_prefix(&[VERSION])?.split_first_chunk::<NONCE>()?;
            let (nonce, mut sealed) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
            Some(key.open_in_place(nonce, Aad::from(header), &mut sealed).ok()?.to_vec())
        };
        self.all.iter().find_map(open).ok_or_else(|| "no key of this agent decrypts it".into())
    }
}
