//! The seal of an object: AES-256-GCM under a key of its own, or without a key a BLAKE3 digest.
//! Both cover the object's name, so one that was moved is noticed too.

use std::io;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

/// The bytes before the content: the salt of the object's key, or the digest.
const HEAD_BYTES: usize = 32;

/// The least size of a key file. Nothing slows guesses down, so a password is too short.
const MIN_KEY_BYTES: usize = 32;

/// The key of a repository, or its absence.
#[derive(Clone, Copy)]
pub struct Key(Option<[u8; 32]>);

impl Key {
    /// No encryption.
    pub const NONE: Key = Key(None);

    /// Returns the key with the content of a file. A byte order mark, and spaces and line ends
    /// around it, do not count.
    ///
    /// # Errors
    /// Fails if it is too short.
    pub fn new(file: &[u8]) -> io::Result<Key> {
        let secret = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file).trim_ascii();
        // Random bytes may end in a space.
        let length = if secret.is_ascii() { secret.len() } else { file.len() };
        if length < MIN_KEY_BYTES {
            return Err(io::Error::other(format!(
                "a key has at least {MIN_KEY_BYTES} random bytes: `openssl rand -hex 32` prints one"
            )));
        }
        Ok(Key(Some(blake3::derive_key("synod repository 1 key", secret))))
    }

    /// Returns a text that tells this key from others, and reveals nothing about it.
    pub(super) fn fingerprint(&self) -> Option<String> {
        self.0.map(|_| self.tag("fingerprint"))
    }

    /// Returns 32 hexadecimal digits that only a holder of the key can compute for a text.
    pub(super) fn tag(&self, text: &str) -> String {
        let key = blake3::derive_key("synod repository 1 tags", &self.0.unwrap_or_default());
        blake3::keyed_hash(&key, text.as_bytes()).to_hex()[..32].into()
    }

    pub(super) fn seal(&self, name: &str, mut content: Vec<u8>) -> Vec<u8> {
        let Some(key) = &self.0 else { return [&digest(name, &content)[..], &content].concat() };
        let salt: [u8; HEAD_BYTES] = random();
        cipher(key, &salt)
            .seal_in_place_append_tag(only_nonce(), Aad::from(name), &mut content)
            .expect("An object is far below the cipher's limit.");
        [&salt[..], &content].concat()
    }

    /// Returns the content of an object, unless it has changed.
    pub(super) fn unseal<'a>(&self, name: &str, object: &'a mut [u8]) -> Option<&'a [u8]> {
        let (head, content) = object.split_at_mut_checked(HEAD_BYTES)?;
        let Some(key) = &self.0 else {
            return (*head == digest(name, content)).then_some(content);
        };
        Some(cipher(key, head).open_in_place(only_nonce(), Aad::from(name), content).ok()?)
    }
}

pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).expect("The operating system has random bytes.");
    bytes
}

fn cipher(key: &[u8; 32], salt: &[u8]) -> LessSafeKey {
    let key = UnboundKey::new(&AES_256_GCM, blake3::keyed_hash(key, salt).as_bytes());
    LessSafeKey::new(key.expect("The digest is as long as a key."))
}

/// Returns the nonce of all objects. That is safe, because no two share a key.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn digest(name: &str, content: &[u8]) -> [u8; HEAD_BYTES] {
    let name = blake3::hash(name.as_bytes());
    blake3::keyed_hash(name.as_bytes(), content).into()
}
