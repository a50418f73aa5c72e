//! Java's key stores and trust stores. They are converted to PEM, which the ports read.
//!
//! Both formats are only read, so their parsers are short, and share their errors and their ASN.1.
//! All ciphers come from libraries.

mod asn1;
mod jks;
mod password;
mod pkcs12;

use std::fs;
use std::path::PathBuf;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use node::{data_folder, private};
use serde::{Deserialize, Serialize};
use x509_parser::pem::Pem;

const WRONG_PASSWORD: &str = "the password is wrong";

const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";

/// The first byte of a file of PKCS 12.
const SEQUENCE: u8 = 0x30;

/// The first bytes of a store of the type JCEKS.
const JCEKS: [u8; 4] = [0xce; 4];

/// The characters in a line of PEM (RFC 7468, 2).
const PEM_COLUMNS: usize = 64;

/// A store, and the file that gets its content.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Conversion {
    pub source: PathBuf,
    pub password: String,
    /// The file that has the password instead, which can change with the store.
    pub password_file: Option<PathBuf>,
    pub purpose: Purpose,
    pub directory: PathBuf,
    pub name: String,
}

/// The part of a store that is needed.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// The first key, with its certificates.
    Identity,
    /// The certificates that Java would trust.
    Trust,
}

/// The entries of a store, in DER.
#[derive(Default)]
struct Store {
    /// The first key in PKCS 8. It is decrypted only for [`Purpose::Identity`].
    key: Option<Vec<u8>>,
    /// Its certificate, and those that have signed it.
    chain: Vec<Vec<u8>>,
    /// The trusted entries, and the certificate of each key.
    trusted: Vec<Vec<u8>>,
}

impl Conversion {
    /// Returns the path of the file in PEM.
    pub fn target(&self) -> PathBuf {
        self.directory.join(&self.name)
    }

    /// Returns the bytes of the store, and its password.
    pub fn read(&self) -> Result<(Vec<u8>, String), String> {
        let password = match &self.password_file {
            Some(path) => {
                let text = commands::file::read(path).map_err(|why| why.to_string())?;
                text.trim_end_matches(['\r', '\n']).into()
            }
            None => self.password.clone(),
        };
        Ok((fs::read(&self.source).map_err(|why| why.to_string())?, password))
    }

    /// Converts what was read, and writes the result unless the file has it already.
    pub fn write(&self, (bytes, password): &(Vec<u8>, String)) -> Result<(), String> {
        let text = to_pem(bytes, password, self.purpose)?;
        if fs::read(self.target()).is_ok_and(|old| old == text.as_bytes()) {
            return Ok(());
        }
        private::create_dir_all(&self.directory)
            .and_then(|()| data_folder::replace(&self.directory, &self.name, text.as_bytes()))
            .map_err(|error| format!("cannot write {}: {error}", self.target().display()))
    }
}

/// Returns whether a file is anything but PEM without a password.
pub(crate) fn needs_conversion(bytes: &[u8]) -> bool {
    is_binary(bytes) || String::from_utf8_lossy(bytes).contains(ENCRYPTED_KEY)
}

/// Returns the needed part of a store. As in Java, its content decides its type.
pub fn to_pem(bytes: &[u8], password: &str, purpose: Purpose) -> Result<String, String> {
    let store = match bytes.first_chunk() {
        Some(&jks::MAGIC) => jks::read(bytes, password, purpose)?,
        Some(&JCEKS) => return Err("convert it with keytool -importkeystore to PKCS12".into()),
        _ if is_binary(bytes) => pkcs12::read(bytes, password, purpose)?,
        _ => read_pem(bytes, password, purpose)?,
    };
    let certificates =
        |all: &[Vec<u8>]| String::from_iter(all.iter().map(|it| pem("CERTIFICATE", it)));
    match (purpose, store.key) {
        (Purpose::Trust, _) if store.trusted.is_empty() => {
            Err("it has no trusted certificate: add one with keytool -importcert".into())
        }
        (Purpose::Trust, _) => Ok(certificates(&store.trusted)),
        (Purpose::Identity, Some(key)) if !store.chain.is_empty() => {
            Ok(pem("PRIVATE KEY", &key) + &certificates(&store.chain))
        }
        (Purpose::Identity, _) => Err("it has no private key with a certificate".into()),
    }
}

/// A length of ASN.1 above 127 begins with a byte that no text has after a digit.
fn is_binary(bytes: &[u8]) -> bool {
    matches!(bytes, [SEQUENCE, 0x80..=0xff, ..])
        || matches!(bytes.first_chunk(), Some(&(jks::MAGIC | JCEKS)))
}

fn read_pem(bytes: &[u8], password: &str, purpose: Purpose) -> Result<Store, String> {
    let mut store = Store::default();
    let text = String::from_utf8_lossy(bytes);
    for block in Pem::iter_from_buffer(text.replace('\u{feff}', "").as_bytes()) {
        let block = block.map_err(|_| "it is neither JKS, PKCS12 nor PEM")?;
        match block.label.as_str() {
            "CERTIFICATE" => store.chain.push(block.contents),
            ENCRYPTED_KEY if purpose == Purpose::Identity => {
                store.key = Some(password::decrypt_key(&asn1::parse(&block.contents)?, password)?);
            }
            _ => {}
        }
    }
    store.trusted.clone_from(&store.chain);
    Ok(store)
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = BASE64_STANDARD.encode(der);
    let lines = Vec::from_iter(text.as_bytes().chunks(PEM_COLUMNS).map(String::from_utf8_lossy));
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

/// Returns a password as both formats hash it: in UTF-16, with the high byte first.
fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}
