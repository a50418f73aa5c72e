//! The two checksums with MD5 that clients send even with keys for AES.

use md5::{Digest, Md5};

use crate::crypto::{Key, is_same};
use crate::messages::Typed;

const RSA_MD5: i64 = 7;
const HMAC_MD5: i64 = -138;

/// The bytes of a block of MD5.
const BLOCK: usize = 64;

/// Checks a checksum of the key's own type, or the one that MS-SFU prescribes (RFC 4757, 4).
pub fn verify_keyed(key: &Key, usage: u32, bytes: &[u8], found: &Typed) -> bool {
    if found.kind != HMAC_MD5 {
        return key.verify(usage, bytes, found);
    }
    let signing_key = hmac(key.bytes(), b"signaturekey\0");
    let digest = Md5::digest([&usage.to_le_bytes(), bytes].concat());
    is_same(&hmac(&signing_key, &digest), &found.value)
}

/// Returns whether a checksum inside an encrypted authenticator is right, unless its type is not
/// accepted. It needs no key there (RFC 4120, 5.2.7.1), and Java 8 uses none.
pub fn verify_encrypted(key: &Key, usage: u32, bytes: &[u8], found: &Typed) -> Option<bool> {
    if found.kind == RSA_MD5 {
        return Some(is_same(&Md5::digest(bytes), &found.value));
    }
    let expected = key.checksum(usage, bytes);
    (found.kind == expected.kind).then(|| is_same(&found.value, &expected.value))
}

/// Returns the HMAC of RFC 2104 with a key of at most one block. The libraries for HMAC and for MD5
/// implement different versions of their common trait.
fn hmac(key: &[u8], message: &[u8]) -> [u8; 16] {
    let hash = |pad: u8, text: &[u8]| -> [u8; 16] {
        let padded: [u8; BLOCK] = core::array::from_fn(|at| key.get(at).unwrap_or(&0) ^ pad);
        Md5::new().chain_update(padded).chain_update(text).finalize().into()
    };
    hash(0x5c, &hash(0x36, message))
}
