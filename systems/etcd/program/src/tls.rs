//! The flags for TLS, with the names that they have in etcd.

use std::path::PathBuf;

use clap::{ArgAction, Args};
use node::tls::{AllowedNames, Ciphers, TlsFiles, TlsPolicy, TlsVersion};
use server::NodeKeys;

/// The settings of TLS. Certificates and keys are in PEM. A changed file is read again.
#[derive(Args, Clone)]
pub struct TlsFlags {
    /// The certificate of this node at its https URLs for clients and metrics
    #[arg(long, value_name = "FILE")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Refuse clients without a certificate that one in this file has signed
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// A client without a token is the user that the common name (CN) of its certificate names
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    client_cert_auth: bool,
    /// Refuse clients whose certificate is on this revocation list, in DER or PEM
    #[arg(long, value_name = "FILE")]
    client_crl_file: Option<PathBuf>,
    /// Refuse clients whose certificate has none of these common names
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    client_cert_allowed_cn: Vec<String>,
    /// Refuse clients whose certificate is for none of these hosts
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    client_cert_allowed_hostname: Vec<String>,
    /// The certificate with which this node calls the client URLs of others, instead of --cert-file
    #[arg(long, value_name = "FILE")]
    client_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE")]
    client_key_file: Option<PathBuf>,
    /// The certificate of this node at its https peer URLs
    #[arg(long, value_name = "FILE")]
    peer_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE")]
    peer_key_file: Option<PathBuf>,
    /// Refuse peers without a certificate that one in this file has signed
    #[arg(long, value_name = "FILE")]
    peer_trusted_ca_file: Option<PathBuf>,
    /// Refuse to start without --peer-trusted-ca-file, which makes peers need a certificate
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    peer_client_cert_auth: bool,
    /// Refuse peers whose certificate is on this revocation list, in DER or PEM
    #[arg(long, value_name = "FILE")]
    peer_crl_file: Option<PathBuf>,
    /// Refuse peers whose certificate has none of these common names
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    peer_cert_allowed_cn: Vec<String>,
    /// Refuse peers whose certificate is for none of these hosts
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    peer_cert_allowed_hostname: Vec<String>,
    /// Accept a connecting peer whose certificate names neither its address nor a host of its URLs
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    peer_skip_client_san_verification: bool,
    /// The certificate with which this node connects to peers, instead of --peer-cert-file
    #[arg(long, value_name = "FILE")]
    peer_client_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE")]
    peer_client_key_file: Option<PathBuf>,
    /// This node makes its own certificate for clients, which they cannot check
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    auto_tls: bool,
    /// This node makes its own certificate for peers. Anybody can connect as a peer
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    peer_auto_tls: bool,
    /// Both --auto-tls and --peer-auto-tls, for development
    #[arg(long, value_name = "KIND", value_parser = ["self-signed"])]
    tls: Option<String>,
    /// The years for which a certificate that this node makes is valid [default: no end]
    #[arg(long, value_name = "YEARS")]
    self_signed_cert_validity: Option<u32>,
    /// The oldest version of TLS that is accepted: TLS1.2 or TLS1.3
    #[arg(long, value_name = "VERSION", default_value = "TLS1.2")]
    tls_min_version: TlsVersion,
    /// The newest version of TLS that is accepted
    #[arg(long, value_name = "VERSION", default_value = "TLS1.3")]
    tls_max_version: TlsVersion,
    /// The cipher suites that are accepted, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    cipher_suites: Vec<String>,
}

/// The TLS that the flags ask for, towards clients or towards peers.
pub struct Side {
    pub identity: Identity,
    pub policy: TlsPolicy,
    /// Whether a flag rules out connections without TLS.
    pub demands_tls: bool,
}

/// Where a node's certificate comes from.
pub enum Identity {
    None,
    Files(TlsFiles),
    /// The node makes it, perhaps for a number of years.
    SelfSigned(Option<u32>),
    /// It is in the node's keys, with those of all peers.
    Pinned(NodeKeys),
}

impl Side {
    pub fn has_certificate(&self) -> bool {
        !matches!(self.identity, Identity::None)
    }
}

impl TlsFlags {
    /// Returns the TLS towards clients.
    ///
    /// # Errors
    /// Fails if a flag lacks another one without which it would have no effect.
    pub fn clients(&self) -> Result<Side, String> {
        let own = pair("", &self.cert_file, &self.key_file)?;
        let mut policy = TlsPolicy::default();
        policy.client_identity = pair("client-", &self.client_cert_file, &self.client_key_file)?;
        policy.revocation_list.clone_from(&self.client_crl_file);
        policy.allowed_callers.hosts = trimmed(&self.client_cert_allowed_hostname);
        policy.allowed_callers.common_names = trimmed(&self.client_cert_allowed_cn);
        policy.ignores_common_name = !self.client_cert_auth;
        // Members call each other's client URLs, even if clients need no certificate.
        if self.trusted_ca_file.is_none() {
            policy.also_trusted.clone_from(&self.peer_trusted_ca_file);
        }
        let checks = [
            ("client-cert-auth", self.client_cert_auth),
            ("client-crl-file", self.client_crl_file.is_some()),
            ("client-cert-allowed-cn", !policy.allowed_callers.common_names.is_empty()),
            ("client-cert-allowed-hostname", !policy.allowed_callers.hosts.is_empty()),
        ];
        require("", &checks, own.is_some(), self.trusted_ca_file.is_some())?;
        self.side("", own, self.trusted_ca_file.clone(), self.auto_tls, policy)
    }

    /// Returns the TLS towards peers.
    ///
    /// # Errors
    /// Fails as [`TlsFlags::clients`] does.
    pub fn peers(&self) -> Result<Side, String> {
        let own = pair("peer-", &self.peer_cert_file, &self.peer_key_file)?;
        let mut policy = TlsPolicy::default();
        policy.client_identity =
            pair("peer-client-", &self.peer_client_cert_file, &self.peer_client_key_file)?;
        policy.revocation_list.clone_from(&self.peer_crl_file);
        policy.checks_peer_hosts = !self.peer_skip_client_san_verification;
        let allowed = AllowedNames {
            common_names: trimmed(&self.peer_cert_allowed_cn),
            hosts: trimmed(&self.peer_cert_allowed_hostname),
        };
        if !allowed.common_names.is_empty() && !allowed.hosts.is_empty() {
            return Err("--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each \
                        other: keep one of them"
                .into());
        }
        let checks = [
            ("peer-client-cert-auth", self.peer_client_cert_auth),
            ("peer-crl-file", self.peer_crl_file.is_some()),
            ("peer-cert-allowed-cn", !allowed.common_names.is_empty()),
            ("peer-cert-allowed-hostname", !allowed.hosts.is_empty()),
        ];
        require("peer-", &checks, own.is_some(), self.peer_trusted_ca_file.is_some())?;
        // A node sends its log on the connections that it opens, so they are checked too.
        (policy.allowed_callers, policy.allowed_servers) = (allowed.clone(), allowed);
        self.side("peer-", own, self.peer_trusted_ca_file.clone(), self.peer_auto_tls, policy)
    }

    /// Returns the TLS towards the peers of a node with keys.
    ///
    /// # Errors
    /// Fails if a flag asks for other certificates.
    pub fn pinned_peers(&self, keys: &NodeKeys) -> Result<Side, String> {
        // A flag that needs another one has its own error.
        let side = self.peers()?;
        if self.peer_cert_file.is_some() || self.peer_auto_tls {
            return Err("--keys has the certificates of all peers: remove the flags for TLS that \
                        begin with --peer-"
                .into());
        }
        Ok(Side { identity: Identity::Pinned(keys.clone()), demands_tls: true, ..side })
    }

    /// Returns whether `--tls` asks for TLS everywhere.
    pub fn is_for_all_ports(&self) -> bool {
        self.tls.is_some()
    }

    fn side(
        &self,
        prefix: &str,
        own: Option<(PathBuf, PathBuf)>,
        trusted: Option<PathBuf>,
        is_automatic: bool,
        mut policy: TlsPolicy,
    ) -> Result<Side, String> {
        let suites = trimmed(&self.cipher_suites);
        policy.ciphers = Ciphers::select(self.tls_min_version, self.tls_max_version, &suites)?;
        let requires_certificates = trusted.is_some();
        // As in etcd, a certificate in a file counts more.
        let identity = match (own, self.self_signed_cert_validity) {
            (Some((certificate, key)), _) => {
                let is_self_signed = false;
                let files =
                    TlsFiles { certificate, key, trusted, requires_certificates, is_self_signed };
                Identity::Files(files)
            }
            (None, _) if policy.client_identity.is_some() => {
                return Err(format!(
                    "--{prefix}client-cert-file needs --{prefix}cert-file: give both"
                ));
            }
            (None, _) if !is_automatic && self.tls.is_none() => Identity::None,
            (None, Some(0)) => return Err("--self-signed-cert-validity must be at least 1".into()),
            (None, years) => Identity::SelfSigned(years),
        };
        Ok(Side { identity, policy, demands_tls: requires_certificates || self.tls.is_some() })
    }
}

/// Returns a certificate with its key. Fails if only one of them is given.
fn pair(
    prefix: &str,
    certificate: &Option<PathBuf>,
    key: &Option<PathBuf>,
) -> Result<Option<(PathBuf, PathBuf)>, String> {
    match certificate.is_some() == key.is_some() {
        true => Ok(certificate.clone().zip(key.clone())),
        false => {
            Err(format!("--{prefix}cert-file and --{prefix}key-file need each other: give both"))
        }
    }
}

/// Fails if certificates are to be checked, but the node has no certificate or no trusted CA.
fn require(
    prefix: &str,
    checks: &[(&str, bool)],
    has_certificate: bool,
    has_authority: bool,
) -> Result<(), String> {
    let authority = format!("{prefix}trusted-ca-file");
    let given = checks.iter().find(|(_, is_given)| *is_given).map(|(flag, _)| *flag);
    let Some(flag) = given.or(has_authority.then_some(&authority)) else { return Ok(()) };
    let own = format!("--{prefix}cert-file with --{prefix}key-file");
    let missing = match (has_certificate, has_authority) {
        (true, true) => return Ok(()),
        (true, false) => format!("--{authority}"),
        (false, true) => own,
        (false, false) => format!("{own}, and --{authority}"),
    };
    Err(format!("--{flag} needs {missing}; otherwise no certificate would be checked"))
}

fn trimmed(names: &[String]) -> Vec<String> {
    names.iter().map(|name| name.trim().to_string()).filter(|name| !name.is_empty()).collect()
}
