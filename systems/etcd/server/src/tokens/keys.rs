//! The keys that sign and check JWTs, for every method that etcd has (RFC 7518, §3; RFC 8037).

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    self, EcdsaKeyPair, EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair, ParsedPublicKey,
    RsaEncoding, RsaKeyPair, RsaParameters, VerificationAlgorithm,
};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};
use x509_parser::public_key::RSAPublicKey;

/// The sizes of an RSA key in bits that the library accepts.
const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

/// The keys of one method.
#[derive(Debug)]
pub enum Keys {
    /// One secret both signs and checks.
    Secret(Box<hmac::Key>),
    /// A node without the private key checks tokens, but does not make any.
    Pair(ParsedPublicKey, Option<PrivateKey>),
}

#[derive(Debug)]
pub enum PrivateKey {
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// A method with a public and a private key.
#[derive(Clone, Copy)]
enum Method {
    Rsa(&'static dyn RsaEncoding, &'static RsaParameters),
    Ecdsa(&'static EcdsaSigningAlgorithm),
    Ed25519,
}

impl Keys {
    /// Reads the keys for a method from the contents of their files.
    ///
    /// # Errors
    /// Returns what is missing or wrong.
    pub fn new(name: &str, public: Option<&[u8]>, private: Option<&[u8]>) -> Result<Keys, String> {
        let secret = |algorithm| match private {
            Some(secret) => Ok(Keys::Secret(hmac::Key::new(algorithm, secret).into())),
            None => Err(format!("{name} needs priv-key, a file with the secret")),
        };
        use signature::*;
        let method = match name {
            "HS256" => return secret(hmac::HMAC_SHA256),
            "HS384" => return secret(hmac::HMAC_SHA384),
            "HS512" => return secret(hmac::HMAC_SHA512),
            "RS256" => Method::Rsa(&RSA_PKCS1_SHA256, &RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Method::Rsa(&RSA_PKCS1_SHA384, &RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Method::Rsa(&RSA_PKCS1_SHA512, &RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Method::Rsa(&RSA_PSS_SHA256, &RSA_PSS_2048_8192_SHA256),
            "PS384" => Method::Rsa(&RSA_PSS_SHA384, &RSA_PSS_2048_8192_SHA384),
            "PS512" => Method::Rsa(&RSA_PSS_SHA512, &RSA_PSS_2048_8192_SHA512),
            "ES256" => Method::Ecdsa(&ECDSA_P256_SHA256_FIXED_SIGNING),
            "ES384" => Method::Ecdsa(&ECDSA_P384_SHA384_FIXED_SIGNING),
            "ES512" => Method::Ecdsa(&ECDSA_P521_SHA512_FIXED_SIGNING),
            "EdDSA" => Method::Ed25519,
            _ => {
                return Err(format!(
                    "sign-method is {name:?}: use EdDSA, or HS, RS, PS or ES with 256, 384 or 512"
                ));
            }
        };
        let invalid = |option, kind| {
            format!("{option} is no {kind} key for {name}: use {} in PEM", method.describe())
        };
        let read = |file| method.private_key(file).ok_or_else(|| invalid("priv-key", "private"));
        let private = private.map(read).transpose()?;
        let read = |file| public_key(file).ok_or_else(|| invalid("pub-key", "public"));
        let public = match (public.map(read).transpose()?, private.as_ref().map(PrivateKey::public))
        {
            (Some(given), Some(own)) if given != own => {
                return Err("pub-key does not belong to priv-key: leave it out".into());
            }
            (Some(given), _) => given,
            (None, Some(own)) => own.to_vec(),
            (None, None) => return Err(format!("{name} needs priv-key, or pub-key")),
        };
        let public = method.parse(&public).ok_or_else(|| invalid("pub-key", "public"))?;
        Ok(Keys::Pair(public, private))
    }

    /// Returns the signature of a message, or `None` without a private key.
    pub fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        let private = match self {
            Keys::Secret(secret) => return Some(hmac::sign(secret, message).as_ref().to_vec()),
            Keys::Pair(_, private) => private.as_ref()?,
        };
        let random = SystemRandom::new();
        Some(match private {
            PrivateKey::Rsa(key, encoding) => {
                let mut signature = vec![0; key.public_modulus_len()];
                key.sign(*encoding, &random, message, &mut signature).ok()?;
                signature
            }
            PrivateKey::Ecdsa(key) => key.sign(&random, message).ok()?.as_ref().to_vec(),
            PrivateKey::Ed25519(key) => key.sign(message).as_ref().to_vec(),
        })
    }

    /// Returns whether a signature is that of a message.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            Keys::Secret(secret) => hmac::verify(secret, message, signature).is_ok(),
            Keys::Pair(public, _) => public.verify_sig(message, signature).is_ok(),
        }
    }
}

impl PrivateKey {
    /// Returns the public key, in the form that a certificate has.
    fn public(&self) -> &[u8] {
        match self {
            PrivateKey::Rsa(key, _) => key.public_key().as_ref(),
            PrivateKey::Ecdsa(key) => key.public_key().as_ref(),
            PrivateKey::Ed25519(key) => key.public_key().as_ref(),
        }
    }
}

impl Method {
    /// Returns the first private key of a file, in PKCS #8, PKCS #1 or SEC 1.
    fn private_key(self, file: &[u8]) -> Option<PrivateKey> {
        let der = sections(file).find(|pem| pem.label.ends_with("PRIVATE KEY"))?.contents;
        Some(match self {
            Method::Rsa(encoding, _) => {
                let key = RsaKeyPair::from_pkcs8(&der).or_else(|_| RsaKeyPair::from_der(&der));
                PrivateKey::Rsa(key.ok()?, encoding)
            }
            Method::Ecdsa(algorithm) => {
                PrivateKey::Ecdsa(EcdsaKeyPair::from_private_key_der(algorithm, &der).ok()?)
            }
            Method::Ed25519 => PrivateKey::Ed25519(Ed25519KeyPair::from_pkcs8(&der).ok()?),
        })
    }

    fn parse(self, public: &[u8]) -> Option<ParsedPublicKey> {
        let algorithm: &'static dyn VerificationAlgorithm = match self {
            Method::Rsa(_, parameters) => {
                // The library would take a key of any size, and then refuse every signature.
                let modulus = RSAPublicKey::from_der(public).ok()?.1.modulus;
                let bytes = modulus.iter().skip_while(|byte| **byte == 0).count();
                RSA_BITS.contains(&(8 * bytes)).then_some(parameters)?
            }
            Method::Ecdsa(algorithm) => &**algorithm,
            Method::Ed25519 => &signature::ED25519,
        };
        ParsedPublicKey::new(algorithm, public).ok()
    }

    fn describe(self) -> &'static str {
        match self {
            Method::Rsa(..) => "an unencrypted RSA key of 2048 to 8192 bits",
            Method::Ecdsa(_) => "an unencrypted key on its curve (P-256, P-384 or P-521)",
            Method::Ed25519 => "an unencrypted Ed25519 key",
        }
    }
}

/// Returns the first public key of a file, which may be a certificate.
fn public_key(file: &[u8]) -> Option<Vec<u8>> {
    let bits = |key: &SubjectPublicKeyInfo| key.subject_public_key.data.to_vec();
    sections(file).find_map(|pem| match pem.label.as_str() {
        "CERTIFICATE" => Some(bits(pem.parse_x509().ok()?.public_key())),
        "PUBLIC KEY" => Some(bits(&SubjectPublicKeyInfo::from_der(&pem.contents).ok()?.1)),
        "RSA PUBLIC KEY" => Some(pem.contents),
        _ => None,
    })
}

fn sections(file: &[u8]) -> impl Iterator<Item = Pem> {
    Pem::iter_from_buffer(file).map_while(Result::ok)
}
