//! The settings of `zoo.cfg`, other than the addresses. Each becomes flags of `serve`, holds
//! anyway, or is refused.

use super::Settings;
use crate::flags::{REQUEST_BYTES, WORDS};

/// The settings that are the value of a flag.
const VALUES: &[(&str, &str)] = &[
    ("maxClientCnxns", "max-clients-per-address"),
    ("DigestAuthenticationProvider.superDigest", "super-digest"),
    ("superUser", "sasl-super-user"),
    ("java.security.auth.login.config", "jaas-file"),
];

/// The settings that are a flag if they are true.
const SWITCHES: &[(&str, &str)] = &[
    ("reconfigEnabled", "reconfig-enabled"),
    ("readonlymode.enabled", "read-only-mode"),
    ("sessionRequireClientSASLAuth", "require-sasl"),
    ("client.portUnification", "allow-plaintext"),
];

/// The settings that can have only these values, and what holds instead of another one.
const FIXED: &[(&str, &[&str], &str)] = &[
    ("forceSync", &["yes"], "every write is synced"),
    ("syncEnabled", &["true"], "observers sync their logs, too"),
    ("skipACL", &["no"], "access control lists are always checked"),
    ("extendedTypesEnabled", &["true"], "znodes with a time to live are always available"),
    ("enforceQuota", &["true"], "hard quotas always hold"),
    ("leaderServes", &["yes"], "every node serves clients"),
    ("electionAlg", &["3"], "the election is ZooKeeper's fast one"),
    ("localSessionsEnabled", &["false"], "every session is known to all nodes"),
    ("localSessionsUpgradingEnabled", &["false"], "every session is known to all nodes"),
    ("quorumListenOnAllIPs", &["false"], "a host name instead of an address has that effect"),
    ("quorum.auth.enableSasl", &["false"], "peers authenticate with certificates: use sslQuorum"),
    ("portUnification", &["false"], "either all peers use TLS or none"),
    ("audit.enable", &["false"], "there is no audit log"),
    ("ssl.keyStore.type", &["PEM"], CONVERT),
    ("ssl.trustStore.type", &["PEM"], CONVERT),
    ("ssl.quorum.keyStore.type", &["PEM"], CONVERT),
    ("ssl.quorum.trustStore.type", &["PEM"], CONVERT),
];

const CONVERT: &str = "keys and certificates are in PEM. `openssl pkcs12 -nodes` converts a store";

/// The settings that tune a part which Synod does not have, and what it does instead.
const WITHOUT_EFFECT: &[(&[&str], &str)] = &[
    (
        &["initLimit", "syncLimit"],
        "catching up has no time limit, and a silent leader is replaced after 0.2 s. On a slow \
         network, raise --election-timeout and --heartbeat-interval",
    ),
    (
        &[
            "snapCount",
            "snapSizeLimitInKb",
            "preAllocSize",
            "commitLogCount",
            "snapshot.trust.empty",
            "autopurge.snapRetainCount",
            "autopurge.purgeInterval",
        ],
        "a node writes checkpoints by --checkpoint-bytes, and deletes what they replace",
    ),
    (
        &["tcpKeepAlive", "cnxTimeout", "electionPortBindRetry"],
        "peers use one port, watch each other with heartbeats, and connect again by themselves",
    ),
    (&["fsync.warningthresholdms"], "/metrics on the admin port has the times of syncs"),
    (&["jaasLoginRenew"], "no login of a server expires"),
    (&["serverCnxnFactory", "globalOutstandingLimit"], "each connection has its own window"),
    (
        &["admin.enableServer"],
        "the admin port has Synod's console and metrics, and changes nothing",
    ),
];

/// The providers of schemes that every node has.
const PROVIDERS: [&str; 4] = ["SASL", "Digest", "IP", "X509"];

impl Settings {
    /// Takes all settings that do not concern addresses.
    pub(super) fn take_others(&mut self) {
        let tick = self.number::<u32>("tickTime").unwrap_or(3_000);
        for (key, flag, ticks) in [
            ("minSessionTimeout", "min-session-timeout", 2),
            ("maxSessionTimeout", "max-session-timeout", 20),
        ] {
            let given = self.number::<i32>(key).and_then(|it| u32::try_from(it).ok());
            self.flag(flag, given.unwrap_or(tick.saturating_mul(ticks)));
        }
        if let Some(limit) = self.number::<u32>("maxCnxns") {
            // 0 stands for no limit, and the flag takes up to a million.
            self.flag("max-clients", if limit == 0 { 1_000_000 } else { limit });
        }
        for (key, flag) in VALUES {
            self.take(key).inspect(|it| self.flag(flag, &it.value));
        }
        for (key, flag) in SWITCHES {
            let is_on = self.is_true(key);
            self.flags.extend(is_on.then(|| format!("--{flag}")));
        }
        for (key, allowed, instead) in FIXED {
            let is_allowed = |value: &str| allowed.iter().any(|it| it.eq_ignore_ascii_case(value));
            self.take(key)
                .filter(|it| !is_allowed(&it.value))
                .inspect(|it| self.refuse(it, instead));
        }
        for (keys, instead) in WITHOUT_EFFECT {
            let given = Vec::from_iter(keys.iter().copied().filter(|key| self.take(key).is_some()));
            if !given.is_empty() {
                self.notes.push(format!("Synod needs no {}: {instead}.", given.join(" or ")));
            }
        }
        for provider in self.take_all("authProvider.") {
            let class = provider.value.strip_prefix("org.apache.zookeeper.server.auth.");
            let name = class.and_then(|class| class.strip_suffix("AuthenticationProvider"));
            if !name.is_some_and(|name| PROVIDERS.contains(&name)) {
                self.refuse(&provider, "the schemes are world, auth, digest, ip, x509 and sasl");
            }
        }
        for metrics in self.take_all("metricsProvider.") {
            self.refuse(&metrics, "Prometheus reads /metrics on admin.serverPort");
        }
        self.take_buffer();
        self.take_words();
    }

    /// Takes the size of the largest request, which ZooKeeper's manual writes as `0xfffff`.
    fn take_buffer(&mut self) {
        let Some(size) = self.take("jute.maxbuffer") else { return };
        let hexadecimal = size.value.strip_prefix("0x");
        let bytes =
            hexadecimal.map_or_else(|| size.value.parse(), |it| u32::from_str_radix(it, 16));
        match bytes.ok().filter(|bytes| REQUEST_BYTES.contains(&i64::from(*bytes))) {
            Some(bytes) => self.flag("max-request-bytes", bytes),
            None => self.refuse(&size, "it takes a number of bytes from 1 KiB to 8 MiB"),
        }
    }

    /// Takes the list of four-letter words. A word that Synod lacks says so when it is sent.
    fn take_words(&mut self) {
        let list = self.take("4lw.commands.whitelist").map(|it| it.value).unwrap_or_default();
        let listed = Vec::from_iter(list.split(',').map(str::trim));
        let is_allowed =
            |word: &&str| *word == "srvr" || listed.contains(word) || listed.contains(&"*");
        self.flag(
            "four-letter-words",
            Vec::from_iter(WORDS.into_iter().filter(is_allowed)).join(","),
        );
    }

    /// Takes the files of TLS, for the ports that have it.
    pub(super) fn take_tls(&mut self, is_for_clients: bool) {
        let mode = self.take("ssl.clientAuth");
        let needs_certificates = match mode.as_ref().map(|it| it.value.to_lowercase()).as_deref() {
            None | Some("need") => true,
            Some("none") => false,
            Some(_) => mode.inspect(|it| self.refuse(it, "it takes need or none")).is_none(),
        };
        let is_for_peers = self.is_true("sslQuorum");
        for (is_on, key, flag) in
            [(is_for_clients, "ssl", ""), (is_for_peers, "ssl.quorum", "peer-")]
        {
            let identity = self.take(&format!("{key}.keyStore.location"));
            let trusted = self.take(&format!("{key}.trustStore.location"));
            let needs_trusted = needs_certificates || !flag.is_empty();
            match (identity, trusted.filter(|_| needs_trusted)) {
                _ if !is_on => {}
                (Some(identity), trusted) if trusted.is_some() || !needs_trusted => {
                    self.flag(&format!("{flag}cert-file"), &identity.value);
                    self.flag(&format!("{flag}key-file"), &identity.value);
                    trusted.inspect(|it| self.flag(&format!("{flag}trusted-ca-file"), &it.value));
                }
                _ => self.problems.push(format!(
                    "TLS needs {key}.keyStore.location and {key}.trustStore.location, in PEM"
                )),
            }
        }
    }
}
