//! What a node demands of a TLS connection beyond a trusted certificate.

use std::path::PathBuf;
use std::str::FromStr;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use super::certificate::Certificate;
use crate::address::Address;

/// The suites that etcd knows and rustls lacks, because they have no forward secrecy or no
/// authenticated encryption.
const WEAK_SUITES: [&str; 16] = [
    "TLS_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
];

/// The settings of TLS beside its [`TlsFiles`](super::TlsFiles). Later versions add fields, so a
/// program begins with [`TlsPolicy::default`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TlsPolicy {
    /// The certificate and the key with which this node opens connections, if they are not those
    /// with which it accepts them.
    pub client_identity: Option<(PathBuf, PathBuf)>,
    /// Further certificates that may sign those of the nodes that this one calls.
    pub also_trusted: Option<PathBuf>,
    /// The list of revoked certificates, in DER or PEM.
    pub revocation_list: Option<PathBuf>,
    /// The names of those who may connect to this node.
    pub allowed_callers: AllowedNames,
    /// Whether a caller may show no certificate. One that it shows is still checked.
    pub allows_anonymous_callers: bool,
    /// The names of those to whom this node may connect.
    pub allowed_servers: AllowedNames,
    /// How the certificate of a node that this one calls must name its host.
    pub host_rule: HostRule,
    /// Whether the common name of a client's certificate is ignored. Otherwise it names a user.
    pub ignores_common_name: bool,
    /// Whether a peer's certificate must name the peer's host or the address that it connects from.
    pub checks_peer_hosts: bool,
    /// Whether this node may connect to a peer without TLS if the peer's URL begins with `http://`.
    pub allows_plain_peers: bool,
    /// The versions and the cipher suites.
    pub ciphers: Ciphers,
    /// The addresses whose URLs begin with `http://`, although this node has a certificate.
    pub plain_addresses: Vec<Address>,
}

/// The names of which a certificate must have one. An empty list allows all.
#[derive(Clone, Debug, Default)]
pub struct AllowedNames {
    /// The allowed common names.
    pub common_names: Vec<String>,
    /// The allowed host names and IP addresses.
    pub hosts: Vec<String>,
}

/// How a certificate must name a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum HostRule {
    /// As a subject alternative name.
    #[default]
    AlternativeName,
    /// The same, or as its common name if it has no alternative ones (RFC 2818, 3.1).
    OrCommonName,
    /// Not at all: a trusted signature is enough.
    Unchecked,
}

impl HostRule {
    /// Returns whether a certificate is valid for a host name or an IP address.
    pub fn accepts(self, certificate: &Certificate<'_>, host: &str) -> bool {
        let matches = |name: &str| match (name.strip_prefix("*."), host.split_once('.')) {
            (Some(wanted), Some((_, domain))) => wanted.eq_ignore_ascii_case(domain),
            _ => name.eq_ignore_ascii_case(host),
        };
        match self {
            HostRule::Unchecked => true,
            HostRule::OrCommonName if certificate.hosts().is_empty() => {
                certificate.common_name().is_some_and(matches)
            }
            HostRule::OrCommonName | HostRule::AlternativeName => certificate.is_for(host),
        }
    }
}

impl FromStr for HostRule {
    type Err = String;

    fn from_str(text: &str) -> Result<HostRule, String> {
        match text {
            "san" => Ok(HostRule::AlternativeName),
            "cn" => Ok(HostRule::OrCommonName),
            "none" => Ok(HostRule::Unchecked),
            _ => Err("it must be san, cn or none".into()),
        }
    }
}

/// A version of TLS.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TlsVersion {
    /// TLS 1.2.
    V1_2,
    /// TLS 1.3.
    V1_3,
}

/// The cipher suites that a connection may use. Each belongs to one version of TLS.
#[derive(Clone, Debug)]
pub struct Ciphers {
    suites: Vec<SupportedCipherSuite>,
    /// The suites that were asked for and are never offered.
    omitted: Vec<String>,
}

impl Ciphers {
    /// Selects the suites of these versions. `names` are those of the IANA, and none means all.
    /// TLS 1.3 keeps its suites unless one of them is named, because etcd cannot restrict them.
    ///
    /// # Errors
    /// Fails if a name is unknown, or if no suite remains.
    pub fn select(min: TlsVersion, max: TlsVersion, names: &[String]) -> Result<Ciphers, String> {
        if min > max {
            return Err("--tls-min-version is above --tls-max-version: change one of them".into());
        }
        let all = aws_lc_rs::DEFAULT_CIPHER_SUITES;
        let (mut named, mut omitted) = (Vec::new(), Vec::new());
        for name in names.iter().map(|name| name.trim()) {
            // Go also has the names of ChaCha20's suites without their hash.
            let long = name.replace("_POLY1305_SHA256", "_POLY1305").replace("1305", "1305_SHA256");
            match all.iter().find(|suite| name_of(suite) == long) {
                Some(suite) => named.push(*suite),
                None if WEAK_SUITES.contains(&name) => omitted.push(name.to_string()),
                None => {
                    let all = all.iter().map(name_of).collect::<Vec<_>>().join(", ");
                    return Err(format!("--cipher-suites has the unknown {name:?}: use {all}"));
                }
            }
        }
        let names_new = named.iter().any(|suite| version_of(suite) == TlsVersion::V1_3);
        if min == TlsVersion::V1_3 && !names.is_empty() && !names_new {
            return Err("--cipher-suites names only suites of TLS 1.2, which --tls-min-version \
                        rules out: remove one of the two flags"
                .into());
        }
        let is_wanted = |suite: &&SupportedCipherSuite| {
            let version = version_of(suite);
            let is_free = names.is_empty() || (version == TlsVersion::V1_3 && !names_new);
            (min..=max).contains(&version) && (is_free || named.contains(suite))
        };
        let suites: Vec<_> = all.iter().filter(is_wanted).copied().collect();
        match suites.is_empty() {
            true => Err("--cipher-suites names no suite of TLS 1.2 that Synod has: add one with \
                         ECDHE and with GCM or CHACHA20"
                .into()),
            false => Ok(Ciphers { suites, omitted }),
        }
    }

    /// Returns a warning if some of the named suites are never offered.
    pub fn warning(&self) -> Option<String> {
        let omitted = self.omitted.join(", ");
        (!omitted.is_empty())
            .then(|| format!("--cipher-suites names weak suites, which are not offered: {omitted}"))
    }

    pub(super) fn provider(&self) -> CryptoProvider {
        CryptoProvider { cipher_suites: self.suites.clone(), ..aws_lc_rs::default_provider() }
    }

    pub(super) fn versions(&self) -> Vec<&'static SupportedProtocolVersion> {
        let is_used = |version: &&_| self.suites.iter().any(|suite| suite.version() == *version);
        [&TLS13, &TLS12].into_iter().filter(is_used).collect()
    }
}

impl Default for Ciphers {
    fn default() -> Ciphers {
        Ciphers { suites: aws_lc_rs::DEFAULT_CIPHER_SUITES.to_vec(), omitted: Vec::new() }
    }
}

impl FromStr for TlsVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<TlsVersion, String> {
        match text {
            "TLS1.2" => Ok(TlsVersion::V1_2),
            "TLS1.3" => Ok(TlsVersion::V1_3),
            _ => Err("it must be TLS1.2 or TLS1.3".into()),
        }
    }
}

fn name_of(suite: &SupportedCipherSuite) -> String {
    suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_")
}

fn version_of(suite: &SupportedCipherSuite) -> TlsVersion {
    if suite.tls13().is_some() { TlsVersion::V1_3 } else { TlsVersion::V1_2 }
}
