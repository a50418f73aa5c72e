//! A node's certificate and those that it trusts. Changed files are used for new connections,
//! without a restart.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use model::NodeId;
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ResolvesServerCertUsingSni};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ServerConfig};
use tracing::{info, warn};

use super::certificate::Certificate;
use super::chain::Authorities;
use super::files::{self, Stamp, TlsFiles};
use super::pins::Pins;
use super::policy::{Ciphers, TlsPolicy};
use super::verifier::{Revoked, Verifier};
use crate::error::Error;

/// The protocols that clients can speak on one port.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The reason why building a configuration cannot fail.
const HAS_SUITES: &str = "The versions are those of the cipher suites, and there is at least one.";

/// The time between two looks of a client's connection at the files.
const REVOCATION_INTERVAL: Duration = Duration::from_millis(500);

/// A node's certificate and those that it trusts.
#[derive(Debug)]
pub struct Credentials {
    source: Source,
    loaded: Mutex<Loaded>,
}

/// The withdrawals that a client's certificate has survived. A new connection begins with none,
/// because its handshake may have begun before the last one.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Verified {
    withdrawals: u64,
}

/// Where credentials come from.
#[derive(Debug)]
struct Source {
    /// The certificate and the key. A command may have none.
    identity: Option<(PathBuf, PathBuf)>,
    trusted: Option<PathBuf>,
    /// The members' certificates and this node's identity, which replace all files.
    pinned: Option<(Pins, Arc<CertifiedKey>)>,
    requires_certificates: bool,
    accepts_any_server: bool,
    policy: TlsPolicy,
}

/// The certificates and the keys in the files.
#[derive(Clone, Debug)]
struct Keys {
    server: Option<Arc<CertifiedKey>>,
    client: Option<Arc<CertifiedKey>>,
    /// The authorities of those who connect to this node.
    of_callers: Authorities,
    /// The authorities of those to whom this node connects.
    of_servers: Authorities,
}

/// What the files held when they were last read.
#[derive(Debug)]
struct Loaded {
    stamps: Vec<Stamp>,
    /// When the stamps were last compared with the files.
    checked_at: Instant,
    keys: Keys,
    /// The last list that could be read.
    revoked: Revoked,
    withdrawals: u64,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl Credentials {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the key does not belong to the certificate.
    pub fn load(files: TlsFiles) -> Result<Credentials, Error> {
        Credentials::load_with(files, TlsPolicy::default())
    }

    /// Reads the files, and those that the policy names.
    ///
    /// # Errors
    /// Fails as [`Credentials::load`] does.
    pub fn load_with(files: TlsFiles, policy: TlsPolicy) -> Result<Credentials, Error> {
        Credentials::new(Source {
            identity: Some((files.certificate, files.key)),
            trusted: files.trusted,
            pinned: None,
            requires_certificates: files.requires_certificates,
            accepts_any_server: files.is_self_signed,
            policy,
        })
    }

    /// Reads the files of a program that only opens connections. `own` are its certificate and its
    /// key. Without `trusted`, it trusts the public CAs of this machine.
    ///
    /// # Errors
    /// Fails as [`Credentials::load`] does.
    pub fn for_client(
        trusted: Option<PathBuf>,
        own: Option<(PathBuf, PathBuf)>,
        accepts_any_server: bool,
    ) -> Result<Credentials, Error> {
        let policy = TlsPolicy { client_identity: own, ..TlsPolicy::default() };
        let (identity, requires_certificates) = (None, false);
        Credentials::new(Source {
            identity,
            trusted,
            pinned: None,
            requires_certificates,
            accepts_any_server,
            policy,
        })
    }

    /// Returns the credentials of a member that has this key in PKCS #8. With them, every
    /// connection between peers has TLS, and a peer counts only under its certificate's number.
    ///
    /// # Errors
    /// Fails if the key does not belong to the member's certificate.
    pub fn pinned(
        me: NodeId,
        key: &[u8],
        pins: Pins,
        ciphers: Ciphers,
    ) -> Result<Credentials, Error> {
        let identity = pins.identity(me, key).map_err(Error::Config)?;
        Credentials::new(Source {
            identity: None,
            trusted: None,
            pinned: Some((pins, identity)),
            requires_certificates: true,
            accepts_any_server: false,
            policy: TlsPolicy { ciphers, ..TlsPolicy::default() },
        })
    }

    /// Returns the certificates of the members, if they are pinned.
    pub fn pins(&self) -> Option<&Pins> {
        self.source.pins()
    }

    /// Returns how this node accepts connections.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.current().server.clone()
    }

    /// Returns how this node opens connections to others.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.current().client.clone()
    }

    /// Returns why others will refuse this node's certificate, if it is not valid at this time.
    pub fn warning(&self) -> Option<String> {
        let keys = self.current().keys.clone();
        [keys.server, keys.client].into_iter().flatten().find_map(|identity| {
            let own = Certificate::parse(identity.cert.first()?).ok()?;
            let refusal = own.check_time(UnixTime::now()).err()?;
            Some(format!("{refusal}, so others refuse this node: replace it"))
        })
    }

    /// Returns whether others need a certificate to connect to this node.
    pub fn requires_certificates(&self) -> bool {
        self.source.requires_certificates && !self.source.policy.allows_anonymous_callers
    }

    /// Returns the settings beside the files.
    pub fn policy(&self) -> &TlsPolicy {
        &self.source.policy
    }

    /// Returns within a second after a change of the files has revoked this chain of a client, or
    /// has removed its authority. It never returns for a client without a certificate.
    pub async fn wait_for_revocation(&self, chain: &[CertificateDer<'_>]) {
        if chain.is_empty() {
            return std::future::pending().await;
        }
        let mut verified = Verified::default();
        while !self.has_revoked(chain, &mut verified) {
            tokio::time::sleep(REVOCATION_INTERVAL).await;
        }
    }

    /// Returns whether a change of the files has revoked this chain of a client, or has removed its
    /// authority. A connection keeps `verified`, so that only such a change costs a signature.
    pub fn has_revoked(&self, chain: &[CertificateDer<'_>], verified: &mut Verified) -> bool {
        let [leaf, intermediates @ ..] = chain else { return false };
        let loaded = self.recent();
        let current = Verified { withdrawals: loaded.withdrawals };
        if *verified == current {
            return false;
        }
        let verifier = self.source.verifier_of_callers(&loaded.keys, &loaded.revoked);
        drop(loaded);
        if verifier.verify_client_cert(leaf, intermediates, UnixTime::now()).is_err() {
            return true;
        }
        *verified = current;
        false
    }

    /// Returns how often a change of the files has removed an authority or revoked a certificate.
    pub(crate) fn withdrawals(&self) -> u64 {
        self.current().withdrawals
    }

    fn new(source: Source) -> Result<Credentials, Error> {
        let stamps = source.stamps();
        let keys = source.read_keys().map_err(Error::Config)?;
        let revoked = source.read_revoked().map_err(Error::Config)?;
        let loaded = Mutex::new(source.configure(stamps, keys, &Ok(revoked)));
        Ok(Credentials { source, loaded })
    }

    /// Returns a recent content of the files, so that many connections share one look at them.
    fn recent(&self) -> MutexGuard<'_, Loaded> {
        let loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        if loaded.checked_at.elapsed() < REVOCATION_INTERVAL {
            return loaded;
        }
        drop(loaded);
        self.current()
    }

    /// Returns the content of the files. If changed certificates are invalid, perhaps because
    /// somebody is still writing them, the previous ones remain in use. A list of revoked
    /// certificates has no such fallback: the previous one would admit too many.
    fn current(&self) -> MutexGuard<'_, Loaded> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let stamps = self.source.stamps();
        loaded.checked_at = Instant::now();
        if loaded.stamps == stamps {
            return loaded;
        }
        let (keys, revoked) = (self.source.read_keys(), self.source.read_revoked());
        if let Err(reason) = &keys {
            warn!(event = "certificate", "keeps the previous certificate: {reason}");
        }
        if let Err(reason) = &revoked {
            warn!(event = "certificate", "refuses all certificates until this is mended: {reason}");
        }
        let pairs = self.source.files().zip(stamps.iter().zip(&loaded.stamps));
        let changed = pairs.filter(|(_, (new, old))| new != old).map(|(file, _)| file);
        for file in changed.filter(|_| keys.is_ok() && revoked.is_ok()) {
            info!(event = "certificate", "uses the changed {}", file.display());
        }
        let keys = keys.unwrap_or_else(|_| loaded.keys.clone());
        let has_lost_authority = self.source.trusted.is_some()
            && !(loaded.keys.of_servers.is_subset(&keys.of_servers)
                && loaded.keys.of_callers.is_subset(&keys.of_callers));
        // A list that cannot be read refuses new connections, but revokes no open one.
        let last_read = if revoked.is_ok() { revoked.clone() } else { loaded.revoked.clone() };
        let has_revocation = last_read != loaded.revoked;
        let withdrawals = loaded.withdrawals + u64::from(has_lost_authority || has_revocation);
        *loaded = Loaded {
            withdrawals,
            revoked: last_read,
            ..self.source.configure(stamps, keys, &revoked)
        };
        loaded
    }
}

impl Source {
    fn pins(&self) -> Option<&Pins> {
        self.pinned.as_ref().map(|(pins, _)| pins)
    }

    fn files(&self) -> impl Iterator<Item = &Path> {
        let TlsPolicy { client_identity, also_trusted, revocation_list, .. } = &self.policy;
        let pairs = [&self.identity, client_identity].into_iter().flatten();
        let others = [&self.trusted, also_trusted, revocation_list].into_iter().flatten();
        pairs.flat_map(|(certificate, key)| [certificate, key]).chain(others).map(PathBuf::as_path)
    }

    fn stamps(&self) -> Vec<Stamp> {
        self.files().map(files::stamp).collect()
    }

    fn read_keys(&self) -> Result<Keys, String> {
        let read = |pair: &Option<(PathBuf, PathBuf)>| {
            pair.as_ref().map(|(certificate, key)| files::read_identity(certificate, key))
        };
        let pinned = self.pinned.as_ref().map(|(_, identity)| identity.clone());
        let server = read(&self.identity).transpose()?.or(pinned);
        let client = read(&self.policy.client_identity).transpose()?.or_else(|| server.clone());
        let mut of_callers = Authorities::default();
        let own = self.identity.as_ref().map(|(certificate, _)| certificate);
        if let Some(file) = self.trusted.as_ref().or(own) {
            files::read_authorities(file, &mut of_callers)?;
        }
        let mut of_servers = of_callers.clone();
        if let Some(file) = &self.policy.also_trusted {
            files::read_authorities(file, &mut of_servers)?;
        }
        if self.trusted.is_none() && self.pinned.is_none() && !self.accepts_any_server {
            files::read_system_authorities(&mut of_servers);
        }
        Ok(Keys { server, client, of_callers, of_servers })
    }

    fn read_revoked(&self) -> Revoked {
        self.policy.revocation_list.as_deref().map_or(Ok(BTreeSet::new()), files::read_revoked)
    }

    fn configure(&self, stamps: Vec<Stamp>, keys: Keys, revoked: &Revoked) -> Loaded {
        let (server, client) = (self.server(&keys, revoked), self.client(&keys, revoked));
        Loaded {
            stamps,
            checked_at: Instant::now(),
            keys,
            revoked: revoked.clone(),
            withdrawals: 0,
            server: Arc::new(server),
            client: Arc::new(client),
        }
    }

    fn verifier_of_callers(&self, keys: &Keys, revoked: &Revoked) -> Verifier {
        let TlsPolicy { ciphers, allowed_callers, .. } = &self.policy;
        let algorithms = ciphers.provider().signature_verification_algorithms;
        let trusted = Some(keys.of_callers.clone());
        Verifier::new(trusted, revoked.clone(), allowed_callers.clone(), algorithms)
            .with_pins(self.pins().cloned())
            .optional_if(self.policy.allows_anonymous_callers)
    }

    fn server(&self, keys: &Keys, revoked: &Revoked) -> ServerConfig {
        let ciphers = &self.policy.ciphers;
        let builder = ServerConfig::builder_with_provider(ciphers.provider().into());
        let builder = builder.with_protocol_versions(&ciphers.versions()).expect(HAS_SUITES);
        let builder = match self.requires_certificates {
            true => {
                builder.with_client_cert_verifier(Arc::new(self.verifier_of_callers(keys, revoked)))
            }
            false => builder.with_no_client_auth(),
        };
        let mut config = match keys.server.clone() {
            Some(own) => builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new())),
        };
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
        // A resumed session would skip the checks, even after the certificate has expired.
        if self.requires_certificates {
            config.session_storage = Arc::new(NoServerSessionStorage {});
        }
        config
    }

    fn client(&self, keys: &Keys, revoked: &Revoked) -> ClientConfig {
        let TlsPolicy { ciphers, allowed_servers, .. } = &self.policy;
        let provider = ciphers.provider();
        let algorithms = provider.signature_verification_algorithms;
        let trusted = (!self.accepts_any_server).then(|| keys.of_servers.clone());
        let verifier = Verifier::new(trusted, revoked.clone(), allowed_servers.clone(), algorithms);
        let verifier =
            verifier.with_pins(self.pins().cloned()).with_host_rule(self.policy.host_rule);
        let builder = ClientConfig::builder_with_provider(provider.into());
        let builder = builder.with_protocol_versions(&ciphers.versions()).expect(HAS_SUITES);
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match keys.client.clone() {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        config
    }
}
