//! The four encryption types with AES: RFC 3962 with SHA-1, and RFC 8009 with SHA-2.
//!
//! Ciphers, modes and hash functions come from libraries. This module combines them as the RFCs
//! say. Every use of a key has a number, from which its own keys are derived, so a ciphertext that
//! was made for one purpose is useless for another.

mod primitives;

use alloc::vec::Vec;
use core::fmt::{self, Debug};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::messages::{Encrypted, Typed};
use primitives::{BLOCK, derive, hmac};

/// The numbers of the uses of keys (RFC 4120, 7.5.1).
#[allow(missing_docs, reason = "Each name is that of what the key protects.")]
pub mod usage {
    pub const TIMESTAMP: u32 = 1;
    pub const TICKET: u32 = 2;
    pub const AS_REPLY: u32 = 3;
    /// With a subkey, the number is one higher.
    pub const AUTHORIZATION: u32 = 4;
    pub const TGS_BODY: u32 = 6;
    pub const TGS_AUTHENTICATOR: u32 = 7;
    /// With a subkey, the number is one higher.
    pub const TGS_REPLY: u32 = 8;
    pub const AUTHENTICATOR: u32 = 11;
    pub const AP_REPLY: u32 = 12;
    pub const PRIVATE: u32 = 13;
    pub const STORED_KEYS: u32 = 1024;
    pub const BACKUP: u32 = 1026;
}

/// An encryption type.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum KeyKind {
    /// `aes256-cts-hmac-sha1-96`.
    Aes256Sha1 = 18,
    /// `aes128-cts-hmac-sha1-96`.
    Aes128Sha1 = 17,
    /// `aes256-cts-hmac-sha384-192`.
    Aes256Sha2 = 20,
    /// `aes128-cts-hmac-sha256-128`.
    Aes128Sha2 = 19,
}

/// A long-term key or a session key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    kind: KeyKind,
    /// A short key is followed by zeros.
    bytes: [u8; 32],
}

/// The keys for encryption and integrity that a key has for one use.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Cipher {
    encryption: Key,
    integrity: Key,
}

/// A stream of bytes that nobody can predict without its secret: HMAC-SHA-256 of a counter.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entropy {
    secret: Key,
    counter: u64,
}

impl KeyKind {
    /// All types, with the one first that every client and service knows.
    pub const ALL: [KeyKind; 4] =
        [KeyKind::Aes256Sha1, KeyKind::Aes128Sha1, KeyKind::Aes256Sha2, KeyKind::Aes128Sha2];

    /// Returns the type with this number in the protocol, unless it is weak or unknown.
    pub fn from_number(number: i64) -> Option<KeyKind> {
        KeyKind::ALL.into_iter().find(|&kind| kind as i64 == number)
    }

    /// Returns its name in the RFC.
    pub fn name(self) -> &'static str {
        match self {
            KeyKind::Aes256Sha1 => "aes256-cts-hmac-sha1-96",
            KeyKind::Aes128Sha1 => "aes128-cts-hmac-sha1-96",
            KeyKind::Aes256Sha2 => "aes256-cts-hmac-sha384-192",
            KeyKind::Aes128Sha2 => "aes128-cts-hmac-sha256-128",
        }
    }

    fn has_sha2(self) -> bool {
        matches!(self, KeyKind::Aes128Sha2 | KeyKind::Aes256Sha2)
    }

    fn key_length(self) -> usize {
        if matches!(self, KeyKind::Aes128Sha1 | KeyKind::Aes128Sha2) { 16 } else { 32 }
    }

    fn tag_length(self) -> usize {
        match self {
            KeyKind::Aes128Sha1 | KeyKind::Aes256Sha1 => 12,
            KeyKind::Aes128Sha2 => 16,
            KeyKind::Aes256Sha2 => 24,
        }
    }

    fn mac_key_length(self) -> usize {
        if self.has_sha2() { self.tag_length() } else { self.key_length() }
    }
}

impl Key {
    /// Returns a key, if the bytes have the length of its type.
    pub fn new(kind: KeyKind, bytes: &[u8]) -> Option<Key> {
        let mut key = (bytes.len() == kind.key_length()).then_some(Key { kind, bytes: [0; 32] })?;
        key.bytes[..bytes.len()].copy_from_slice(bytes);
        Some(key)
    }

    /// Returns the key of a password. That is slow on purpose, with the RFCs' usual rounds.
    pub fn from_password(kind: KeyKind, password: &[u8], salt: &[u8]) -> Key {
        Key::stretched(kind, password, salt, if kind.has_sha2() { 32_768 } else { 4096 })
    }

    /// Does the same with any number of rounds.
    pub fn stretched(kind: KeyKind, password: &[u8], salt: &[u8], rounds: u32) -> Key {
        let prefix = if kind.has_sha2() { [kind.name(), "\0"] } else { [""; 2] };
        let salt = [prefix[0].as_bytes(), prefix[1].as_bytes(), salt].concat();
        let (mut bytes, length) = ([0; 32], kind.key_length());
        primitives::stretch(kind, password, &salt, rounds, &mut bytes[..length]);
        Key { kind, bytes: derive(kind, &bytes[..length], b"kerberos", length) }
    }

    /// Returns the key in a message, unless it is weak or malformed.
    pub fn from_wire(key: &Typed) -> Option<Key> {
        Key::new(KeyKind::from_number(key.kind)?, &key.value)
    }

    /// Returns the key as a message has it.
    pub fn to_wire(self) -> Typed {
        Typed { kind: self.kind as i64, value: self.bytes().to_vec().into() }
    }

    /// Returns its type.
    pub fn kind(&self) -> KeyKind {
        self.kind
    }

    /// Returns its bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..self.kind.key_length()]
    }

    /// Returns its keys for one use.
    pub fn cipher(&self, usage: u32) -> Cipher {
        Cipher {
            encryption: self.derive(usage, 0xaa, self.kind.key_length()),
            integrity: self.derive(usage, 0x55, self.kind.mac_key_length()),
        }
    }

    /// Encrypts a part of a message.
    pub fn encrypt(&self, usage: u32, plain: &[u8], entropy: &mut Entropy) -> Encrypted {
        let cipher = self.cipher(usage).encrypt(entropy.bytes(), plain).into();
        Encrypted { kind: self.kind as i64, key_version: None, cipher }
    }

    /// Returns the plaintext, unless another key or use has made it, or somebody has changed it.
    pub fn decrypt(&self, usage: u32, encrypted: &Encrypted) -> Option<Vec<u8>> {
        (encrypted.kind == self.kind as i64)
            .then(|| self.cipher(usage).decrypt(&encrypted.cipher))?
    }

    /// Returns the keyed checksum of some bytes.
    pub fn checksum(&self, usage: u32, bytes: &[u8]) -> Typed {
        let key = self.derive(usage, 0x99, self.kind.mac_key_length());
        let kind = self.kind as i64 - if self.kind.has_sha2() { 0 } else { 2 };
        Typed { kind, value: key.mac(&[bytes])[..self.kind.tag_length()].to_vec().into() }
    }

    /// Returns whether a keyed checksum of some bytes is right.
    pub fn verify(&self, usage: u32, bytes: &[u8], found: &Typed) -> bool {
        let expected = self.checksum(usage, bytes);
        found.kind == expected.kind && is_same(&found.value, &expected.value)
    }

    /// Returns a key of this one's type that only the holder of both keys knows: `KRB-FX-CF2` of
    /// RFC 6113, 5.1. Each key comes with a text that names its role.
    pub fn combine(&self, pepper: &str, other: &Key, other_pepper: &str) -> Key {
        let own = self.expand(pepper);
        let others = other.expand(other_pepper);
        let mut bytes: [u8; 32] = core::array::from_fn(|index| own[index] ^ others[index]);
        bytes[self.kind.key_length()..].fill(0);
        Key { kind: self.kind, bytes }
    }

    /// Returns at least 32 bytes of `PRF+`.
    fn expand(&self, pepper: &str) -> Vec<u8> {
        let block = |counter: u8| {
            let input = [&[counter], pepper.as_bytes()].concat();
            primitives::pseudo_random(self.kind, self.bytes(), &input)
        };
        [block(1), block(2)].concat()
    }

    fn derive(&self, usage: u32, purpose: u8, length: usize) -> Key {
        let [a, b, c, d] = usage.to_be_bytes();
        let bytes = derive(self.kind, self.bytes(), &[a, b, c, d, purpose], length);
        Key { kind: self.kind, bytes }
    }

    fn mac(&self, parts: &[&[u8]]) -> [u8; 48] {
        hmac(self.kind, &self.bytes[..self.kind.mac_key_length()], parts)
    }
}

/// Shows no byte of the key, so that none reaches a log.
impl Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.name())
    }
}

impl Cipher {
    /// Encrypts a random block and the plaintext, and appends a tag. With SHA-1 the tag covers the
    /// plaintext, and with SHA-2 the ciphertext.
    pub fn encrypt(&self, confounder: [u8; BLOCK], plain: &[u8]) -> Vec<u8> {
        let kind = self.encryption.kind;
        let mut text = Vec::with_capacity(BLOCK + plain.len() + kind.tag_length());
        text.extend_from_slice(&confounder);
        text.extend_from_slice(plain);
        let early = (!kind.has_sha2()).then(|| self.integrity.mac(&[&text]));
        primitives::encrypt(self.encryption.bytes(), &mut text);
        let tag = early.unwrap_or_else(|| self.integrity.mac(&[&[0; BLOCK], &text]));
        text.extend_from_slice(&tag[..kind.tag_length()]);
        text
    }

    /// Returns the plaintext, if the tag is right.
    pub fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        let kind = self.encryption.kind;
        let length = encrypted.len().checked_sub(kind.tag_length()).filter(|it| *it >= BLOCK)?;
        let (cipher, tag) = encrypted.split_at(length);
        let mut text = cipher.to_vec();
        primitives::decrypt(self.encryption.bytes(), &mut text);
        let covered: [&[u8]; 2] =
            if kind.has_sha2() { [&[0; BLOCK], cipher] } else { [&[], &text] };
        is_same(&self.integrity.mac(&covered)[..tag.len()], tag).then(|| {
            text.drain(..BLOCK);
            text
        })
    }
}

impl Entropy {
    /// Returns the stream of a secret.
    pub fn new(secret: [u8; 32]) -> Entropy {
        Entropy { secret: Key { kind: KeyKind::Aes256Sha2, bytes: secret }, counter: 0 }
    }

    /// Returns an independent stream that depends only on this one's secret and on some parts.
    /// Only the last of them may vary in length.
    pub fn child(&self, parts: &[&[u8]]) -> Entropy {
        Entropy::new(self.hash(1, &parts.concat()))
    }

    /// Returns the next bytes: at most 32.
    pub fn bytes<const N: usize>(&mut self) -> [u8; N] {
        self.counter += 1;
        let block = self.hash(0, &self.counter.to_be_bytes());
        *block.first_chunk().expect("At most 32 bytes are needed at once.")
    }

    /// Returns a positive number that fits every client's nonces and sequence numbers.
    pub fn number(&mut self) -> i64 {
        i64::from(u32::from_be_bytes(self.bytes()) >> 2) + 1
    }

    /// Returns a new key.
    pub fn key(&mut self, kind: KeyKind) -> Key {
        let mut bytes: [u8; 32] = self.bytes();
        bytes[kind.key_length()..].fill(0);
        Key { kind, bytes }
    }

    fn hash(&self, domain: u8, input: &[u8]) -> [u8; 32] {
        let tag = hmac(KeyKind::Aes128Sha2, &self.secret.bytes, &[&[domain], input]);
        core::array::from_fn(|index| tag[index])
    }
}

/// Returns the first bytes of the SHA-256 of some bytes: at most 32.
pub fn digest<const N: usize>(bytes: &[u8]) -> [u8; N] {
    *Sha256::digest(bytes).first_chunk().expect("At most 32 bytes are needed.")
}

/// Compares in a time that does not depend on the content.
pub fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.ct_eq(other).into()
}
