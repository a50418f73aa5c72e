//! Java's own format of stores, JKS.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN, digest};

use super::asn1::{self, DAMAGED};
use super::{Purpose, Store, WRONG_PASSWORD, utf16};

pub const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

const VERSION: usize = 2;
const KEY_ENTRY: usize = 1;
const TRUSTED_ENTRY: usize = 2;

/// The text between the password and the content in the checksum of a store.
const CHECKSUM_SALT: &[u8] = b"Mighty Aphrodite";

/// The unread bytes of a store.
struct Input<'a>(&'a [u8]);

pub fn read(bytes: &[u8], password: &str, purpose: Purpose) -> Result<Store, String> {
    let (content, checksum) = bytes.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(DAMAGED)?;
    let password = utf16(password);
    // Java reads certificates without a password, and then checks nothing.
    if !password.is_empty() && sha1(&[&password, CHECKSUM_SALT, content]) != checksum {
        return Err(format!("{WRONG_PASSWORD}, or the file is damaged"));
    }
    let mut input = Input(content);
    input.take(MAGIC.len())?;
    if input.number()? != VERSION {
        return Err(DAMAGED.into());
    }
    let mut store = Store::default();
    for _ in 0..input.number()? {
        let kind = input.number()?;
        input.skip_text()?; // The alias.
        input.take(size_of::<i64>())?; // The date.
        match kind {
            TRUSTED_ENTRY => store.trusted.push(input.certificate()?),
            KEY_ENTRY => {
                let key = input.bytes()?;
                let chain = (0..input.number()?).map(|_| input.certificate());
                let chain: Vec<Vec<u8>> = chain.collect::<Result<_, _>>()?;
                store.trusted.extend(chain.first().cloned());
                if purpose == Purpose::Identity && store.key.is_none() {
                    store.key = Some(decrypt(key, &password)?);
                    store.chain = chain;
                }
            }
            _ => return Err(DAMAGED.into()),
        }
    }
    Ok(store)
}

/// Returns a key. It is stored between a salt and its hash, masked by a chain of hashes.
fn decrypt(stored: &[u8], password: &[u8]) -> Result<Vec<u8>, &'static str> {
    let [_, protected] = asn1::fields(&asn1::parse(stored)?)?;
    let (salt, rest) = protected.data.split_at_checked(SHA1_OUTPUT_LEN).ok_or(DAMAGED)?;
    let (masked, hash) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(DAMAGED)?;
    let mut mask = salt.to_vec();
    let mut key = Vec::new();
    for block in masked.chunks(SHA1_OUTPUT_LEN) {
        mask = sha1(&[password, &mask]);
        key.extend(block.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[password, &key]) != hash {
        return Err("its key has another password: change that with keytool -keypasswd");
    }
    Ok(key)
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat()).as_ref().to_vec()
}

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], &'static str> {
        self.0.split_off(..length).ok_or(DAMAGED)
    }

    fn unsigned(&mut self, length: usize) -> Result<usize, &'static str> {
        Ok(self.take(length)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    fn number(&mut self) -> Result<usize, &'static str> {
        self.unsigned(size_of::<u32>())
    }

    fn skip_text(&mut self) -> Result<(), &'static str> {
        let length = self.unsigned(size_of::<u16>())?;
        self.take(length).map(drop)
    }

    fn bytes(&mut self) -> Result<&'a [u8], &'static str> {
        let length = self.number()?;
        self.take(length)
    }

    fn certificate(&mut self) -> Result<Vec<u8>, &'static str> {
        self.skip_text()?; // Its type, X.509.
        self.bytes().map(<[u8]>::to_vec)
    }
}
