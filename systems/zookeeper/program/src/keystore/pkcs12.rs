//! Stores in PKCS 12 (RFC 7292), as keytool and OpenSSL write them.

use x509_parser::parse_x509_certificate;

use super::asn1::{self, Any, DAMAGED, fields, identifier, items, octets};
use super::{Purpose, Store, password};

const PLAIN_CONTENT: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_CONTENT: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";

/// The attribute that a key shares with its certificate.
const KEY_ID: &str = "1.2.840.113549.1.9.21";

/// The attribute with which Java marks a trusted certificate.
const TRUSTED: &str = "2.16.840.1.113894.746875.1.1";

/// The most certificates in a chain.
const MAX_CHAIN: usize = 10;

/// The content of the bags so far.
#[derive(Default)]
struct Bags {
    store: Store,
    key_id: Option<Vec<u8>>,
    /// The certificates, each with the id of its key.
    certificates: Vec<(Option<Vec<u8>>, Vec<u8>)>,
}

pub fn read(bytes: &[u8], password: &str, purpose: Purpose) -> Result<Store, String> {
    let file = items(&asn1::parse(bytes)?)?;
    let [_, wrapped] = fields(file.get(1).ok_or(DAMAGED)?)?;
    let safes = octets(&asn1::parse(wrapped.data)?)?;
    if let Some(mac) = file.get(2) {
        password::check_mac(mac, &safes, password)?;
    }
    let mut bags = Bags::default();
    for safe in items(&asn1::parse(&safes)?)? {
        let [kind, wrapped] = fields(&safe)?;
        let inner = asn1::parse(wrapped.data)?;
        let content = match identifier(&kind)?.as_str() {
            PLAIN_CONTENT => octets(&inner)?,
            ENCRYPTED_CONTENT => {
                let [_, encrypted] = fields(&inner)?;
                let [_, algorithm, bytes] = fields(&encrypted)?;
                password::decrypt(&algorithm, octets(&bytes)?, password)?
            }
            _ => return Err(DAMAGED.into()),
        };
        for bag in items(&asn1::parse(&content)?)? {
            bags.add(&bag, password, purpose)?;
        }
    }
    bags.store.chain = bags.chain();
    Ok(bags.store)
}

impl Bags {
    fn add(&mut self, bag: &Any<'_>, password: &str, purpose: Purpose) -> Result<(), String> {
        let [kind, wrapped] = fields(bag)?;
        let mut key_id = None;
        let mut is_trusted = false;
        for attribute in items(bag)?.get(2).map(items).transpose()?.unwrap_or_default() {
            let [name, values] = fields(&attribute)?;
            match identifier(&name)?.as_str() {
                KEY_ID => key_id = Some(values.data.to_vec()),
                TRUSTED => is_trusted = true,
                _ => {}
            }
        }
        let needs_key = purpose == Purpose::Identity && self.store.key.is_none();
        match identifier(&kind)?.as_str() {
            KEY_BAG if needs_key => {
                self.store.key = Some(wrapped.data.to_vec());
                self.key_id = key_id;
            }
            ENCRYPTED_KEY_BAG if needs_key => {
                let key = password::decrypt_key(&asn1::parse(wrapped.data)?, password)?;
                self.store.key = Some(key);
                self.key_id = key_id;
            }
            CERTIFICATE_BAG => {
                let [_, wrapped] = fields(&asn1::parse(wrapped.data)?)?;
                let certificate = octets(&asn1::parse(wrapped.data)?)?;
                if is_trusted || key_id.is_some() {
                    self.store.trusted.push(certificate.clone());
                }
                self.certificates.push((key_id, certificate));
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the certificate of the key, followed by each one's issuer. Bags have no order.
    fn chain(&self) -> Vec<Vec<u8>> {
        let own = self.certificates.iter().find(|(id, _)| *id == self.key_id);
        let issuer_of = |der: &&Vec<u8>| {
            let (_, signed) = parse_x509_certificate(der).ok()?;
            if signed.issuer() == signed.subject() {
                return None;
            }
            self.certificates.iter().map(|(_, other)| other).find(|other| {
                parse_x509_certificate(other).is_ok_and(|(_, it)| it.subject() == signed.issuer())
            })
        };
        let chain = std::iter::successors(own.map(|(_, der)| der), issuer_of);
        chain.take(MAX_CHAIN).cloned().collect()
    }
}
