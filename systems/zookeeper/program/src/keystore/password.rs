//! Encryption and checksums by password: PBES2 (RFC 8018), and the older schemes of PKCS 12, which
//! Java 8 and OpenSSL 1 write.

use std::num::NonZeroU32;

use aes::{Aes128, Aes192, Aes256};
use aws_lc_rs::{digest, hmac, pbkdf2};
use cbc::cipher::{Block, BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use des::TdesEde3;
use rc2::Rc2;

use super::asn1::{Any, DAMAGED, fields, identifier, items, octets};
use super::{WRONG_PASSWORD, utf16};

const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";
const SHA1_AND_TRIPLE_DES: &str = "1.2.840.113549.1.12.1.3";
const SHA1_AND_RC2_128: &str = "1.2.840.113549.1.12.1.5";
const SHA1_AND_RC2_40: &str = "1.2.840.113549.1.12.1.6";

const AES_128: &str = "2.16.840.1.101.3.4.1.2";
const AES_192: &str = "2.16.840.1.101.3.4.1.22";
const AES_256: &str = "2.16.840.1.101.3.4.1.42";
const TRIPLE_DES: &str = "1.2.840.113549.3.7";

const HMAC_SHA1: &str = "1.2.840.113549.2.7";
const HMAC_SHA256: &str = "1.2.840.113549.2.9";
const HMAC_SHA384: &str = "1.2.840.113549.2.10";
const HMAC_SHA512: &str = "1.2.840.113549.2.11";

const SHA1: &str = "1.3.14.3.2.26";
const SHA256: &str = "2.16.840.1.101.3.4.2.1";
const SHA384: &str = "2.16.840.1.101.3.4.2.2";
const SHA512: &str = "2.16.840.1.101.3.4.2.3";

/// The most iterations of a derivation, as in Java. It takes a few seconds.
const MAX_ITERATIONS: u32 = 5_000_000;

/// The bytes of a block of DES and of RC2.
const SMALL_BLOCK: usize = 8;

#[derive(Clone, Copy)]
enum Cipher {
    Aes128,
    Aes192,
    Aes256,
    TripleDes,
    /// With the bytes of its key.
    Rc2(usize),
}

/// The secrets that PKCS 12 derives from one password, with their numbers (RFC 7292, B.3).
#[derive(Clone, Copy)]
enum Secret {
    Key = 1,
    InitialVector = 2,
    MacKey = 3,
}

/// The inputs of that derivation.
struct Derivation<'a> {
    hash: &'static digest::Algorithm,
    password: &'a str,
    salt: &'a [u8],
    iterations: NonZeroU32,
}

/// Returns the key in an `EncryptedPrivateKeyInfo`.
pub fn decrypt_key(value: &Any<'_>, password: &str) -> Result<Vec<u8>, String> {
    let [algorithm, bytes] = fields(value)?;
    decrypt(&algorithm, octets(&bytes)?, password)
}

/// Decrypts bytes by the scheme in an `AlgorithmIdentifier`.
pub fn decrypt(algorithm: &Any<'_>, bytes: Vec<u8>, password: &str) -> Result<Vec<u8>, String> {
    let [scheme, parameters] = fields(algorithm)?;
    let cipher = match identifier(&scheme)?.as_str() {
        PBES2 => return decrypt_pbes2(&parameters, bytes, password),
        SHA1_AND_TRIPLE_DES => Cipher::TripleDes,
        SHA1_AND_RC2_128 => Cipher::Rc2(128 / 8),
        SHA1_AND_RC2_40 => Cipher::Rc2(40 / 8),
        other => return Err(unknown(other)),
    };
    let [salt, count] = fields(&parameters)?;
    let hash = &digest::SHA1_FOR_LEGACY_USE_ONLY;
    let from = Derivation { hash, password, salt: salt.data, iterations: iterations(&count)? };
    let key = from.derive(Secret::Key, cipher.key_length());
    cipher.decrypt(&key, &from.derive(Secret::InitialVector, SMALL_BLOCK), bytes)
}

/// Checks the `MacData` of a store.
pub fn check_mac(mac: &Any<'_>, content: &[u8], password: &str) -> Result<(), String> {
    let [described, salt] = fields(mac)?;
    let [algorithm, tag] = fields(&described)?;
    let [name] = fields(&algorithm)?;
    let algorithm = match identifier(&name)?.as_str() {
        SHA1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        SHA256 => hmac::HMAC_SHA256,
        SHA384 => hmac::HMAC_SHA384,
        SHA512 => hmac::HMAC_SHA512,
        other => return Err(unknown(other)),
    };
    let iterations = items(mac)?.get(2).map_or(Ok(NonZeroU32::MIN), iterations)?;
    let hash = algorithm.digest_algorithm();
    let from = Derivation { hash, password, salt: salt.data, iterations };
    let key = hmac::Key::new(algorithm, &from.derive(Secret::MacKey, hash.output_len()));
    hmac::verify(&key, content, tag.data)
        .map_err(|_| format!("{WRONG_PASSWORD}, or the file is damaged"))
}

fn decrypt_pbes2(parameters: &Any<'_>, bytes: Vec<u8>, password: &str) -> Result<Vec<u8>, String> {
    let [derivation, encryption] = fields(parameters)?;
    let [function, inputs] = fields(&derivation)?;
    let function = identifier(&function)?;
    if function != PBKDF2 {
        return Err(unknown(&function));
    }
    let [salt, count] = fields(&inputs)?;
    // The length of the key may come before the hash function. Both are optional.
    let hash = match items(&inputs)?.last().filter(|it| it.header.is_constructed()) {
        Some(algorithm) => identifier(&fields::<1>(algorithm)?[0])?,
        None => HMAC_SHA1.into(),
    };
    let hash = match hash.as_str() {
        HMAC_SHA1 => pbkdf2::PBKDF2_HMAC_SHA1,
        HMAC_SHA256 => pbkdf2::PBKDF2_HMAC_SHA256,
        HMAC_SHA384 => pbkdf2::PBKDF2_HMAC_SHA384,
        HMAC_SHA512 => pbkdf2::PBKDF2_HMAC_SHA512,
        other => return Err(unknown(other)),
    };
    let [cipher, vector] = fields(&encryption)?;
    let cipher = match identifier(&cipher)?.as_str() {
        AES_128 => Cipher::Aes128,
        AES_192 => Cipher::Aes192,
        AES_256 => Cipher::Aes256,
        TRIPLE_DES => Cipher::TripleDes,
        other => return Err(unknown(other)),
    };
    let mut key = vec![0; cipher.key_length()];
    pbkdf2::derive(hash, iterations(&count)?, salt.data, password.as_bytes(), &mut key);
    cipher.decrypt(&key, vector.data, bytes)
}

fn iterations(value: &Any<'_>) -> Result<NonZeroU32, &'static str> {
    let count = value.as_u32().ok().filter(|count| *count <= MAX_ITERATIONS);
    count.and_then(NonZeroU32::new).ok_or(DAMAGED)
}

fn unknown(algorithm: &str) -> String {
    format!(
        "it uses the unknown algorithm {algorithm}: write it again with keytool -importkeystore"
    )
}

impl Cipher {
    fn key_length(self) -> usize {
        match self {
            Cipher::Aes128 => 128 / 8,
            Cipher::Aes192 | Cipher::TripleDes => 192 / 8,
            Cipher::Aes256 => 256 / 8,
            Cipher::Rc2(bytes) => bytes,
        }
    }

    /// Decrypts in the mode CBC, and removes the padding.
    fn decrypt(self, key: &[u8], vector: &[u8], mut bytes: Vec<u8>) -> Result<Vec<u8>, String> {
        let decrypt = match self {
            Cipher::Aes128 => decrypt_blocks::<Aes128>,
            Cipher::Aes192 => decrypt_blocks::<Aes192>,
            Cipher::Aes256 => decrypt_blocks::<Aes256>,
            Cipher::TripleDes => decrypt_blocks::<TdesEde3>,
            Cipher::Rc2(_) => decrypt_blocks::<Rc2>,
        };
        decrypt(key, vector, &mut bytes).ok_or(DAMAGED)?;
        let padding = *bytes.last().ok_or(DAMAGED)?;
        let length = bytes.len().checked_sub(padding.into()).ok_or(WRONG_PASSWORD)?;
        if padding == 0 || bytes.drain(length..).any(|byte| byte != padding) {
            return Err(WRONG_PASSWORD.into());
        }
        Ok(bytes)
    }
}

fn decrypt_blocks<C: BlockCipherDecrypt + KeyInit>(
    key: &[u8],
    vector: &[u8],
    bytes: &mut [u8],
) -> Option<()> {
    let mut mode =
        cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, vector).ok()?;
    let (blocks, []) = Block::<C>::slice_as_chunks_mut(bytes) else { return None };
    mode.decrypt_blocks(blocks);
    Some(())
}

impl Derivation<'_> {
    /// Derives a secret (RFC 7292, B.2).
    fn derive(&self, secret: Secret, length: usize) -> Vec<u8> {
        let block = self.hash.block_len();
        let fill = |bytes: &[u8]| {
            Vec::from_iter(bytes.iter().copied().cycle().take(bytes.len().next_multiple_of(block)))
        };
        let mut input = [fill(self.salt), fill(&utf16(&format!("{}\0", self.password)))].concat();
        let mut output = Vec::new();
        while output.len() < length {
            let mut hash =
                digest::digest(self.hash, &[&vec![secret as u8; block][..], &input].concat());
            for _ in 1..self.iterations.get() {
                hash = digest::digest(self.hash, hash.as_ref());
            }
            output.extend(hash.as_ref());
            // Each block of the input is a number, which grows by the repeated hash plus one.
            let addend = fill(hash.as_ref());
            for number in input.chunks_mut(block) {
                let mut carry = 1;
                for (digit, added) in number.iter_mut().zip(&addend).rev() {
                    let sum = u16::from(*digit) + u16::from(*added) + carry;
                    *digit = sum as u8;
                    carry = sum >> 8;
                }
            }
        }
        output.truncate(length);
        output
    }
}
