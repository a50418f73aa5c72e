//! The settings of TLS, and the secrets with which `start` calls the other servers.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use commands::failure::Failure;
use commands::system::System;
use net::Token;
use node::peers::{Access, LoginSecret};
use node::tls::{Certificate, Ciphers, Credentials, HostRule, TlsFiles, TlsPolicy, TlsVersion};
use node::{Engine, data_folder, private};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::Settings;
use super::logins::PEER_TOKEN;
use super::properties::Property;
use super::servers::Servers;
use crate::flags::ZooKeeper;
use crate::keystore::{self, Conversion, Purpose};
use crate::survey::{Caller, PROTOCOL};

/// The settings of both kinds of ports that change nothing here.
const WITHOUT_EFFECT: [&str; 5] = [
    "protocol",
    "keyStore.type",
    "trustStore.type",
    "handshakeDetectionTimeoutMillis",
    "hostnameVerification",
];

const HOST_CHECK: &str = "peer-host-check";

/// The ports that share some settings.
#[derive(Clone, Copy)]
struct Kind {
    /// The beginning of the keys in `zoo.cfg`, and that of the flags.
    key: &'static str,
    flag: &'static str,
}

/// The key store and the trust store of such ports, as files in PEM.
#[derive(Default)]
struct Stores {
    identity: Option<PathBuf>,
    /// The text of that file, if it can be read.
    certificate: Option<String>,
    trusted: Option<PathBuf>,
}

const CLIENTS: Kind = Kind { key: "ssl.", flag: "" };
const PEERS: Kind = Kind { key: "ssl.quorum.", flag: "peer-" };

impl Settings {
    /// Takes the TLS of the peers, whose stores the AdminServer uses too.
    pub(super) fn take_peer_tls(&mut self, has_admin_server: bool) {
        let admits_plain_peers = self.is_true("portUnification");
        let has_peer_tls = self.is_true("sslQuorum");
        let needs_https = self.is_true("admin.forceHttps");
        let allows_https = self.is_true("admin.portUnification");
        let has_admin_tls = has_admin_server && (needs_https || allows_https);
        let setting = self.left.get("admin.needClientAuth").cloned();
        let checks_callers = self.is_true("admin.needClientAuth") && has_admin_server;
        if let Some(setting) = setting
            && checks_callers
            && !has_admin_tls
        {
            self.refuse(&setting, "it needs admin.forceHttps=true");
        }
        if has_peer_tls || has_admin_tls {
            let stores = self.take_stores(PEERS, has_peer_tls || checks_callers);
            if has_admin_tls {
                self.add_admin_tls(&stores, checks_callers, needs_https);
            }
            if has_peer_tls {
                self.add_stores(PEERS, &stores);
                self.take_ciphers(PEERS);
                let checks_hosts = self.boolean("ssl.quorum.hostnameVerification") != Some(false);
                if !self.has_flag(HOST_CHECK) {
                    self.flag(HOST_CHECK, if checks_hosts { "cn" } else { "none" });
                }
                if admits_plain_peers {
                    self.flag("allow-peers-without", "tls");
                }
                let mode = self.value("ssl.quorum.clientAuth");
                if mode.is_some_and(|it| !it.eq_ignore_ascii_case("need")) {
                    let note =
                        "ssl.quorum.clientAuth has no effect: peers always show certificates.";
                    self.notes.push(note.into());
                }
                self.refuse_rest(PEERS);
            }
        }
        self.take_all(PEERS.key);
    }

    /// Takes the TLS of the clients. Without a port for it, its settings are for other programs.
    pub(super) fn take_client_tls(&mut self, has_secure_port: bool) {
        let is_unified = self.is_true("client.portUnification");
        if has_secure_port || is_unified {
            self.take_secure_port();
        }
        if is_unified {
            self.switch("allow-plaintext");
        }
        self.take_all(CLIENTS.key);
    }

    /// Writes the files that the flags name and that follow from other settings.
    pub(super) fn write_secrets(&self) -> Result<(), String> {
        for conversion in &self.launch.conversions {
            conversion.write(&conversion.read()?)?;
        }
        let (Some(token), Some(keys)) = (&self.peer_token, &self.keys) else { return Ok(()) };
        if fs::read(keys.join(PEER_TOKEN)).is_ok_and(|old| old == token.as_bytes()) {
            return Ok(());
        }
        private::create_dir_all(keys)
            .and_then(|()| data_folder::replace(keys, PEER_TOKEN, token.as_bytes()))
            .map_err(|error| format!("cannot write to {}: {error}", keys.display()))
    }

    /// Returns the credentials that the flags give the node for its peers.
    pub(super) fn caller(&self) -> Result<Caller, Failure> {
        let path = |flag| self.flag_value(flag).map(PathBuf::from);
        let own = path("peer-cert-file").zip(path("peer-key-file"));
        let is_self_signed = self.has_flag("peer-auto-tls");
        let trusted = path("peer-trusted-ca-file");
        let loaded = match own {
            Some((certificate, key)) => {
                let mut policy = TlsPolicy::default();
                policy.host_rule = self.host_rule();
                let files = TlsFiles {
                    certificate,
                    key,
                    trusted,
                    requires_certificates: false,
                    is_self_signed,
                };
                Some(Credentials::load_with(files, policy))
            }
            None => is_self_signed.then(|| Credentials::for_client(trusted, None, true)),
        };
        let tls = loaded.transpose().map_err(|why| Failure::new(why.to_string()))?.map(Arc::new);
        let mut access = Access::default();
        let token = path("peer-token-file").as_deref().map(Token::open).transpose();
        access.token = token.map_err(Failure::new)?;
        access.allows_no_token = self.has_flag("allow-peers-without");
        access.login_secret = self.logins_file().map(|file| LoginSecret::File(file.into()));
        access.allows_no_tls = self.has_flag("allow-peers-without");
        Ok(Caller { engine: Engine::new(ZooKeeper::NUMBER, PROTOCOL), tls, access })
    }

    /// Returns the same credentials, as flags of a command that calls a member.
    pub(super) fn operator_flags(&self) -> Vec<String> {
        let names = [
            "peer-cert-file",
            "peer-key-file",
            "peer-trusted-ca-file",
            "peer-token-file",
            HOST_CHECK,
        ];
        let values = names.map(|name| (name, self.flag_value(name)));
        let values = values.into_iter().chain([("logins-file", self.logins_file())]);
        values.filter_map(|(name, value)| Some(format!("--{name}={}", value?))).collect()
    }

    /// Returns the file that admits a caller to nodes which require logins and have no token.
    fn logins_file(&self) -> Option<&str> {
        let is_required = self.has_flag("require-sasl") || self.has_flag("require-login");
        if !is_required || self.has_flag("peer-token-file") {
            return None;
        }
        self.flag_value("jaas-file")
    }

    fn host_rule(&self) -> HostRule {
        // `serve` refuses an invalid value.
        self.flag_value(HOST_CHECK).and_then(|it| it.parse().ok()).unwrap_or_default()
    }

    /// Refuses a certificate with which no other server would accept this one.
    pub(super) fn check_peer_certificate(&mut self, servers: &Servers, host: &str) {
        let Some(text) = &self.peer_certificate else { return };
        let Ok(der) = CertificateDer::from_pem_slice(text.as_bytes()) else { return };
        let Ok(certificate) = Certificate::parse(&der) else { return };
        if servers.lines.len() > 1 && !self.host_rule().accepts(&certificate, host) {
            let mut names = certificate.hosts();
            if names.is_empty() {
                names.extend(certificate.common_name().map(String::from));
            }
            let why = format!(
                "the certificate in ssl.quorum.keyStore.location is for {names:?}, not for {host}. \
                 Write that name in the server's line, issue a certificate for this host, or set \
                 ssl.quorum.hostnameVerification=false"
            );
            // The others may know this server under another name than the one that it has guessed.
            if servers.lacks_host { self.notes.push(why) } else { self.problems.push(why) }
        }
    }

    fn take_secure_port(&mut self) {
        let mode = self.take("ssl.clientAuth");
        let name = mode.as_ref().map_or("need".into(), |it| it.value.to_lowercase());
        let stores = self.take_stores(CLIENTS, name != "none");
        self.add_stores(CLIENTS, &stores);
        match name.as_str() {
            "need" | "none" => {}
            "want" => self.switch("optional-client-cert"),
            _ => mode.iter().for_each(|it| self.refuse(it, "it takes need, want or none")),
        }
        self.take_ciphers(CLIENTS);
        if let Some(provider) = self.take("ssl.authProvider").filter(|it| it.value != "x509") {
            self.refuse(&provider, "certificates have the scheme x509");
        }
        self.refuse_rest(CLIENTS);
    }

    /// Takes the versions and the cipher suites. As in Java, a version needs a listed suite.
    fn take_ciphers(&mut self, kind: Kind) {
        let protocols = self.take(&format!("{}enabledProtocols", kind.key));
        let suites = self.take(&format!("{}ciphersuites", kind.key));
        let mut versions = vec!["TLS1.2", "TLS1.3"];
        if let Some(list) = &protocols {
            let names = list.value.replace("TLSv", "TLS");
            versions.retain(|version| names.split(',').any(|name| name.trim() == *version));
            if versions.is_empty() {
                return self.reject_ciphers(kind, list, "it needs TLSv1.2 or TLSv1.3");
            }
        }
        if let Some(list) = &suites {
            let mut offered = Vec::from_iter(list.value.split(',').map(str::trim));
            offered.retain(|suite| version_of(suite).is_some_and(|it| versions.contains(&it)));
            versions.retain(|version| offered.iter().any(|it| version_of(it) == Some(*version)));
            if offered.is_empty() {
                let why = "an enabled version needs a suite of TLS 1.3, or one with ECDHE and GCM";
                return self.reject_ciphers(kind, list, why);
            }
            self.flag(&format!("{}cipher-suites", kind.flag), offered.join(","));
        }
        if protocols.is_some() || suites.is_some() {
            self.flag(&format!("{}tls-versions", kind.flag), versions.join(","));
        }
    }

    /// Refuses a list with nothing that a node offers. Peers are nodes too, so they can do without.
    fn reject_ciphers(&mut self, kind: Kind, list: &Property, why: &str) {
        if kind.key == PEERS.key {
            self.notes.push(format!("{} has no effect: {why}.", list.key));
        } else {
            self.refuse(list, why);
        }
    }

    fn take_stores(&mut self, kind: Kind, needs_trust: bool) -> Stores {
        let mut stores = Stores::default();
        if let Some((file, text)) = self.take_store(kind, "keyStore", Purpose::Identity) {
            stores.identity = Some(file);
            stores.certificate = text;
        }
        if needs_trust {
            stores.trusted = self.take_store(kind, "trustStore", Purpose::Trust).map(|it| it.0);
        } else {
            self.take_all(&format!("{}trustStore.", kind.key));
        }
        stores
    }

    fn add_stores(&mut self, kind: Kind, stores: &Stores) {
        if let Some(file) = &stores.identity {
            self.flag(&format!("{}cert-file", kind.flag), file.display());
            self.flag(&format!("{}key-file", kind.flag), file.display());
        }
        if let Some(file) = &stores.trusted {
            self.flag(&format!("{}trusted-ca-file", kind.flag), file.display());
        }
        if kind.key == PEERS.key {
            self.peer_certificate.clone_from(&stores.certificate);
        }
    }

    fn add_admin_tls(&mut self, stores: &Stores, checks_callers: bool, needs_https: bool) {
        if let Some(file) = &stores.identity {
            self.flag("admin-server-cert-file", file.display());
        }
        if checks_callers && let Some(file) = &stores.trusted {
            self.flag("admin-server-trusted-ca-file", file.display());
        }
        if !needs_https {
            self.switch("admin-server-allow-plaintext");
        }
        if checks_callers && !needs_https {
            let note =
                "Without admin.forceHttps=true, callers of the AdminServer need no certificate.";
            self.notes.push(note.into());
        }
    }

    /// Takes the settings of a store. Returns its file in PEM, and the text if it can be read.
    fn take_store(
        &mut self,
        kind: Kind,
        store: &str,
        purpose: Purpose,
    ) -> Option<(PathBuf, Option<String>)> {
        let key = format!("{}{store}", kind.key);
        let password = self.value(&format!("{key}.password")).unwrap_or_default();
        let password_file = self.value(&format!("{key}.passwordPath")).map(PathBuf::from);
        let Some(location) = self.take(&format!("{key}.location")) else {
            self.problems.push(format!("TLS needs {key}.location"));
            return None;
        };
        let directory = self.keys.clone()?;
        let source = PathBuf::from(&location.value);
        // `serve` says what is wrong with a file that cannot be read.
        let Ok(bytes) = fs::read(&source) else { return Some((source, None)) };
        if !keystore::needs_conversion(&bytes) {
            return Some((source, Some(String::from_utf8_lossy(&bytes).into())));
        }
        let name = format!("{key}.pem");
        let conversion = Conversion { source, password, password_file, purpose, directory, name };
        let text = conversion.read().and_then(|it| keystore::to_pem(&it.0, &it.1, purpose));
        let text = text.map_err(|why| self.refuse(&location, &why)).ok()?;
        let target = conversion.target();
        self.launch.conversions.push(conversion);
        Some((target, Some(text)))
    }

    /// Refuses the remaining settings of a port with TLS, unless they change nothing.
    fn refuse_rest(&mut self, kind: Kind) {
        for property in self.take_all(kind.key) {
            let name = &property.key[kind.key.len()..];
            let is_off = property.value.eq_ignore_ascii_case("false");
            if !WITHOUT_EFFECT.contains(&name) && !is_off {
                self.refuse(&property, "Synod's TLS has no such setting");
            }
        }
    }
}

/// Returns the version of TLS that a suite belongs to, if a node can offer it.
fn version_of(suite: &str) -> Option<&'static str> {
    let alone = Ciphers::select(TlsVersion::V1_2, TlsVersion::V1_3, &[suite.into()]).ok()?;
    // Only the names before TLS 1.3 have a key exchange.
    let version = if suite.contains("_WITH_") { "TLS1.2" } else { "TLS1.3" };
    alone.warning().is_none().then_some(version)
}
