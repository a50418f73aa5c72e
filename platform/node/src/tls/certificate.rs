//! What a single certificate says: its names, its purpose, its key and its period of validity.

use std::net::IpAddr;
use std::sync::Arc;
use std::{error, fmt};

use rustls::client::verify_server_name;
use rustls::pki_types::{
    CertificateDer, ServerName, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, OtherError};
use x509_parser::asn1_rs::{Any, FromDer, Oid, ToDer};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::oid_registry::{OID_X509_EXT_NAME_CONSTRAINTS, OID_X509_EXT_POLICY_CONSTRAINTS};
use x509_parser::x509::{AttributeTypeAndValue, X509Version};

/// The extensions that restrict a chain even if they are not marked as critical.
const CONSTRAINTS: [Oid<'_>; 2] = [OID_X509_EXT_NAME_CONSTRAINTS, OID_X509_EXT_POLICY_CONSTRAINTS];

/// The organizational unit in the subject of a certificate that only a worker may use.
const WORKER_UNIT: &str = "synod-worker";

/// Ways to verify a signature.
pub type Algorithms = [&'static dyn SignatureVerificationAlgorithm];

/// The end of a connection at which a certificate is presented.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Usage {
    Server,
    Client,
}

/// The reason why a certificate is refused, as a sentence for an operator.
#[derive(Clone, Debug)]
pub struct Refusal(pub String);

/// A parsed certificate of any version.
#[derive(Debug)]
pub struct Certificate<'a> {
    pub(super) der: &'a CertificateDer<'a>,
    pub(super) fields: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    /// Parses a certificate.
    ///
    /// # Errors
    /// Fails if it is not valid X.509.
    pub fn parse(der: &'a CertificateDer<'a>) -> Result<Certificate<'a>, Refusal> {
        match X509Certificate::from_der(der) {
            Ok(([], fields)) if fields.extensions_map().is_ok() => Ok(Certificate { der, fields }),
            _ => Err(Refusal("a certificate is not valid X.509".into())),
        }
    }

    /// Returns the refusal of this certificate. `reason` continues a sentence about it.
    pub fn refusal(&self, reason: impl fmt::Display) -> Refusal {
        // The other end has chosen the subject, so it is escaped.
        Refusal(format!("the certificate of {:?} {reason}", self.fields.subject().to_string()))
    }

    /// Returns the common name. The last one counts, as in etcd.
    pub fn common_name(&self) -> Option<&str> {
        let name = self.fields.subject().iter_common_name().last()?;
        name.as_str().ok().filter(|name| !name.is_empty())
    }

    /// Returns whether its holder is limited to the role of a worker.
    pub(crate) fn is_of_worker(&self) -> bool {
        let mut units = self.fields.subject().iter_organizational_unit();
        units.any(|unit| unit.as_str().is_ok_and(|unit| unit == WORKER_UNIT))
    }

    /// Returns the subject as RFC 2253 writes it, with the last part first: `CN=client,O=Example`.
    pub fn distinguished_name(&self) -> String {
        let parts = self
            .fields
            .subject()
            .iter_rdn()
            .map(|part| Vec::from_iter(part.iter().map(describe_attribute)).join("+"));
        Vec::from_iter(Vec::from_iter(parts).into_iter().rev()).join(",")
    }

    /// Returns the host names and IP addresses among the subject's alternative names.
    pub fn hosts(&self) -> Vec<String> {
        let names = self.fields.subject_alternative_name().ok().flatten();
        let host = |name: &GeneralName<'_>| match *name {
            GeneralName::DNSName(name) => Some(name.to_string()),
            GeneralName::IPAddress(bytes) => {
                let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
                let address = short.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from));
                address.ok().map(|address| address.to_string())
            }
            _ => None,
        };
        names.iter().flat_map(|names| &names.value.general_names).filter_map(host).collect()
    }

    /// Returns whether the certificate is valid for a host name or an IP address.
    pub fn is_for(&self, host: &str) -> bool {
        match (ParsedCertificate::try_from(self.der), ServerName::try_from(host)) {
            (Ok(parsed), Ok(name)) => verify_server_name(&parsed, &name).is_ok(),
            // A pattern such as *.example.com matches only itself.
            (Ok(_), Err(_)) => self.hosts().iter().any(|own| own.eq_ignore_ascii_case(host)),
            (Err(_), _) => false,
        }
    }

    pub(super) fn key(&self) -> SubjectPublicKeyInfoDer<'_> {
        self.fields.public_key().raw.into()
    }

    pub(super) fn is_version_3(&self) -> bool {
        self.fields.version() == X509Version::V3
    }

    /// Checks the period of validity.
    pub fn check_time(&self, now: UnixTime) -> Result<(), Refusal> {
        let (validity, now) = (self.fields.validity(), now.as_secs().cast_signed());
        if now < validity.not_before.timestamp() {
            return Err(self.refusal(format_args!("is not valid before {}", validity.not_before)));
        }
        if now > validity.not_after.timestamp() {
            return Err(self.refusal(format_args!("has expired on {}", validity.not_after)));
        }
        Ok(())
    }

    /// Checks that the extended key usage, if there is one, includes this usage.
    pub fn check_usage(&self, usage: Usage) -> Result<(), Refusal> {
        let (is_allowed, name) = match (self.fields.extended_key_usage(), usage) {
            (Ok(None), _) => return Ok(()),
            (Ok(Some(it)), Usage::Server) => (it.value.any || it.value.server_auth, "serverAuth"),
            (Ok(Some(it)), Usage::Client) => (it.value.any || it.value.client_auth, "clientAuth"),
            (Err(_), _) => return Err(self.refusal("has an invalid extended key usage")),
        };
        match is_allowed {
            true => Ok(()),
            false => Err(self.refusal(format_args!("lacks the extended key usage {name}"))),
        }
    }

    /// Checks that every extension that must be obeyed is one that this file knows.
    pub fn check_extensions(&self) -> Result<(), Refusal> {
        let unknown =
            self.fields.extensions().iter().find(|extension| match extension.parsed_extension() {
                ParsedExtension::BasicConstraints(_)
                | ParsedExtension::KeyUsage(_)
                | ParsedExtension::ExtendedKeyUsage(_)
                | ParsedExtension::CertificatePolicies(_)
                | ParsedExtension::SubjectAlternativeName(_) => false,
                _ => extension.critical || CONSTRAINTS.contains(&extension.oid),
            });
        unknown.map_or(Ok(()), |extension| {
            Err(self.refusal(match CONSTRAINTS.contains(&extension.oid) {
                true => "has constraints that this chain breaks, or that cannot be checked".into(),
                false => format!("has the unknown critical extension {}", extension.oid),
            }))
        })
    }

    /// Checks that this certificate may sign others, with `below` authorities between it and the
    /// end of the chain. RFC 5280, 4.2.1.3 and 4.2.1.9.
    pub fn check_authority(&self, below: usize) -> Result<(), Refusal> {
        let may_sign = match self.fields.key_usage() {
            Ok(usage) => usage.is_none_or(|usage| usage.value.key_cert_sign()),
            Err(_) => false,
        };
        if !may_sign || (self.is_version_3() && !self.fields.is_ca()) {
            return Err(self.refusal("has signed another one, but is not that of a CA"));
        }
        let constraints = self.fields.basic_constraints().ok().flatten();
        match constraints.and_then(|constraints| constraints.value.path_len_constraint) {
            Some(most) if below > most as usize => {
                Err(self.refusal(format_args!("allows at most {most} CAs below it")))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether this certificate names the other one as its issuer.
    pub fn names_as_issuer(&self, issuer: &Certificate<'_>) -> bool {
        self.fields.issuer().as_raw() == issuer.fields.subject().as_raw()
    }

    /// Returns whether the issuer's key has signed this certificate.
    pub fn is_signed_by(&self, issuer: &Certificate<'_>, algorithms: &Algorithms) -> bool {
        let Some(identifier) = self.signature_algorithm() else { return false };
        let named = algorithms.iter().filter(|it| *it.signature_alg_id() == *identifier);
        let (signed, signature) = (&self.fields.tbs_certificate, &self.fields.signature_value);
        self.fields.signature_algorithm == signed.signature
            && signature.unused_bits == 0
            && issuer.has_signed(
                signed.as_ref(),
                &signature.data,
                &named.copied().collect::<Vec<_>>(),
            )
    }

    /// Returns whether this certificate's key has signed a message with one of these algorithms.
    pub fn has_signed(&self, message: &[u8], signature: &[u8], algorithms: &Algorithms) -> bool {
        let key = self.key();
        let Ok(key) = webpki::RawPublicKeyEntity::try_from(&key) else { return false };
        algorithms.iter().any(|it| key.verify_signature(*it, message, signature).is_ok())
    }

    /// Returns the content of the second of a certificate's three parts. RFC 5280, 4.1.
    fn signature_algorithm(&self) -> Option<&[u8]> {
        let (_, whole) = Any::from_der(self.der).ok()?;
        let (rest, _signed) = Any::from_der(whole.data).ok()?;
        Some(Any::from_der(rest).ok()?.1.data)
    }
}

/// Returns one attribute of a name as RFC 2253 writes it. Escapes keep a value from passing for
/// several.
fn describe_attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let number = attribute.attr_type().to_id_string();
    let keyword = match number.as_str() {
        "2.5.4.3" => Some("CN"),
        "2.5.4.6" => Some("C"),
        "2.5.4.7" => Some("L"),
        "2.5.4.8" => Some("ST"),
        "2.5.4.9" => Some("STREET"),
        "2.5.4.10" => Some("O"),
        "2.5.4.11" => Some("OU"),
        "0.9.2342.19200300.100.1.1" => Some("UID"),
        "0.9.2342.19200300.100.1.25" => Some("DC"),
        _ => None,
    };
    let Some((keyword, text)) = keyword.zip(attribute.as_str().ok()) else {
        let der = attribute.attr_value().to_der_vec().unwrap_or_default();
        let digits = String::from_iter(der.iter().map(|byte| format!("{byte:02x}")));
        return format!("{}=#{digits}", keyword.unwrap_or(&number));
    };
    let escaped = text.char_indices().flat_map(|(at, letter)| {
        let is_outer_space = letter == ' ' && (at == 0 || at + 1 == text.len());
        (is_outer_space || ",=+<>#;\"\\".contains(letter))
            .then_some('\\')
            .into_iter()
            .chain([letter])
    });
    format!("{keyword}={}", String::from_iter(escaped))
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl error::Error for Refusal {}

impl From<Refusal> for rustls::Error {
    fn from(refusal: Refusal) -> rustls::Error {
        CertificateError::Other(OtherError(Arc::new(refusal))).into()
    }
}
