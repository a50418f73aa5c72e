//! The settings of logins and of access checks.

use std::path::Path;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use commands::file;

use super::Settings;
use crate::jaas::{self, Section};

/// The name of the file with the token that follows from the passwords of the peers.
pub const PEER_TOKEN: &str = "peer-token";

/// The providers of schemes that every node has.
const PROVIDERS: [&str; 4] = ["SASL", "Digest", "IP", "X509"];

/// The user whom ZooKeeper lets match every entry of the scheme `sasl`.
const SUPER: &str = "super";

impl Settings {
    pub(super) fn take_logins(&mut self) {
        let jaas_file = self.value("java.security.auth.login.config");
        // `serve` says what is wrong with a file that cannot be read.
        let text = match (&jaas_file, &self.keys) {
            (Some(path), Some(_)) => file::read(Path::new(path)).ok(),
            _ => None,
        };
        let section = self.value("sasl.serverconfig");
        let is_required = self.take_requirement();
        let super_users = self.take_all("superUser");
        let name = section.as_deref().unwrap_or(jaas::SERVER);
        let lacks_section = text
            .as_ref()
            .is_some_and(|text| matches!(Section::find_optional(text, name), Ok(None)));
        let users = text.as_ref().and_then(|text| Section::find(text, name).ok()?.users().ok());
        if users.is_some_and(|users| users.contains_key(SUPER))
            && super_users.iter().all(|user| user.value != SUPER)
        {
            self.notes.push(format!(
                "The SASL user {SUPER} matches only its own ACL entries, not those of all SASL \
                 users as in Apache ZooKeeper. Set superUser={SUPER} to let it pass every check."
            ));
        }
        match jaas_file {
            Some(path) if lacks_section && !is_required && section.is_none() => {
                self.notes.push(format!("{path} has no section {name}, so clients have no SASL."));
            }
            Some(path) => {
                self.flag("jaas-file", path);
                section.iter().for_each(|name| self.flag("jaas-section", name));
                super_users.iter().for_each(|user| self.flag("sasl-super-user", &user.value));
            }
            None => {}
        }
        self.take_peer_logins(text.as_deref());
        for (key, part) in
            [("removeHostFromPrincipal", "host"), ("removeRealmFromPrincipal", "realm")]
        {
            if self.is_true(&format!("kerberos.{key}")) {
                self.flag("kerberos-remove", part);
            }
        }
        for provider in self.take_all("authProvider.") {
            let class = provider.value.strip_prefix("org.apache.zookeeper.server.auth.");
            let name = class.and_then(|class| class.strip_suffix("AuthenticationProvider"));
            if !name.is_some_and(|name| PROVIDERS.contains(&name)) {
                self.refuse(&provider, "the schemes are world, auth, digest, ip, x509 and sasl");
            }
        }
        // ZooKeeper skips the checks only for exactly this word.
        match self.value("skipACL").as_deref() {
            Some("yes") => {
                self.switch("skip-acl");
                self.notes
                    .push("With skipACL=yes, every client may read and change every znode.".into());
            }
            Some("no" | "false") | None => {}
            Some(_) => self.notes.push("skipACL has no effect unless its value is `yes`.".into()),
        }
        if self.take("requireClientAuthScheme").is_some() && !is_required {
            self.notes.push(
                "requireClientAuthScheme has no effect, as in Apache ZooKeeper: clients without a \
                 login are served. Set sessionRequireClientSASLAuth=true to refuse them."
                    .into(),
            );
        }
    }

    /// Takes the schemes of which a client needs a login. Returns whether it needs one.
    fn take_requirement(&mut self) -> bool {
        let enforcement = self.left.get("enforce.auth.enabled").cloned();
        let is_enforced = self.is_true("enforce.auth.enabled");
        let list = self.value("enforce.auth.schemes").unwrap_or_default();
        if self.is_true("sessionRequireClientSASLAuth") {
            self.switch("require-sasl");
            return true;
        }
        let schemes = Vec::from_iter(list.split(',').map(str::trim));
        // Every client has an id of the scheme ip.
        if !is_enforced || schemes.contains(&"ip") {
            return false;
        }
        if !schemes.iter().all(|it| ["digest", "sasl", "x509"].contains(it)) {
            let why = "enforce.auth.schemes must list some of digest, sasl and x509";
            enforcement.iter().for_each(|it| self.refuse(it, why));
        }
        self.flag("require-login", schemes.join(","));
        true
    }

    /// Takes the logins between the servers. Those who know their passwords know the token.
    fn take_peer_logins(&mut self, jaas_text: Option<&str>) {
        let setting = self.left.get("quorum.auth.enableSasl").cloned();
        let is_enabled = self.is_true("quorum.auth.enableSasl");
        let is_required = self.is_true("quorum.auth.serverRequireSasl");
        let name =
            self.value("quorum.auth.server.saslLoginContext").unwrap_or("QuorumServer".into());
        self.take_all("quorum.auth.");
        let (true, Some(setting), Some(keys)) = (is_enabled, setting, self.keys.clone()) else {
            return;
        };
        if self.has_flag("peer-token-file") {
            return;
        }
        let section = jaas_text.ok_or("it needs a readable java.security.auth.login.config".into());
        let users = match section.and_then(|text| Section::find(text, &name)) {
            Ok(section) if section.has_kerberos() && self.has_flag("peer-cert-file") => {
                let note = "The servers authenticate each other by certificates, not by Kerberos.";
                return self.notes.push(note.into());
            }
            Ok(section) if section.has_kerberos() => Err(
                "servers cannot log in to each other with Kerberos. Set sslQuorum=true, or start \
                 all of them with `-- --peer-token-file FILE`"
                    .into(),
            ),
            section => section.and_then(|section| section.users()),
        };
        match users.and_then(|users| serde_json::to_vec(&users).map_err(|why| why.to_string())) {
            Ok(users) => self.peer_token = Some(BASE64_STANDARD.encode(digest(&SHA256, &users))),
            Err(why) => return self.refuse(&setting, &why),
        }
        self.flag("peer-token-file", keys.join(PEER_TOKEN).display());
        if !is_required {
            self.flag("allow-peers-without", "token");
        }
    }
}
