//! The flags that decide who may connect, and whether connections are encrypted.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use commands::failure::Failure;
use commands::file;
use commands::system::Logins;
use gss::{Service, UserNames};
use net::Reloading;
use net::tls::Acceptor;
use node::tls::Credentials;
use spanner_sql::Accounts;

use crate::scram::Verifier;
use crate::users::Users;

const SUPERUSER: &str = "postgres";

/// The time between two checks that a session's user is still in the file.
const REMOVAL_PERIOD: Duration = Duration::from_secs(2);

/// The flags. Their clones share the files that they have read.
#[derive(Clone, clap::Args)]
#[command(next_help_heading = "Access of clients")]
pub struct Access {
    /// Clients log in with a password of this file, which the command `user` writes [default: trust
    /// every client whose role has no password, unless postgres has one or there is a --keytab]
    #[arg(long, value_name = "FILE")]
    users_file: Option<PathBuf>,
    #[arg(skip)]
    users: Arc<OnceLock<Reloading<Users>>>,
    /// Clients without a password log in with Kerberos. This keytab has the keys of postgres/HOST
    #[arg(long, value_name = "FILE")]
    keytab: Option<PathBuf>,
    /// A further realm whose principals are users without @REALM, beside the keytab's. Can be
    /// repeated
    #[arg(long, value_name = "REALM", requires = "keytab")]
    trusted_realm: Vec<String>,
    #[arg(skip)]
    kerberos: Arc<OnceLock<(Service, UserNames)>>,
    /// Encrypt the connections of clients with this certificate, in PEM, and refuse those that do
    /// not ask for TLS
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The private key of that certificate, in PEM
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed, besides any password
    #[arg(long, value_name = "FILE", requires = "cert_file", conflicts_with = "allow_plaintext")]
    trusted_ca_file: Option<PathBuf>,
    /// Accept clients that do not ask for TLS, too
    #[arg(long, requires = "cert_file")]
    allow_plaintext: bool,
    #[arg(skip)]
    tls: Arc<OnceLock<Acceptor>>,
}

impl Access {
    /// Checks the files. A node notices changes of them while it runs.
    pub fn load(&self) -> Result<(), Failure> {
        if let Some(path) = &self.users_file {
            let users = Reloading::open(path, Users::parse).map_err(Failure::new)?;
            if self.users.get_or_init(|| users).get().is_empty() {
                return Err(file::fail(path, "it has no user. Add one with the command `user`"));
            }
        }
        if let Some(path) = &self.keytab {
            let service = Service::open(path, None).map_err(Failure::new)?;
            _ = self.kerberos.set((service, UserNames::new(self.trusted_realm.clone(), false)));
        }
        let tls = Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        if let Some(credentials) = tls.map_err(Failure::new)? {
            _ = self.tls.set(credentials.acceptor().offering(&["postgresql"]));
        }
        Ok(())
    }

    /// Returns how clients log in, if they must.
    pub fn logins(&self) -> Option<Logins> {
        let has_logins =
            self.needs_password() || self.keytab.is_some() || self.trusted_ca_file.is_some();
        let has_user = |file: &[u8]| {
            let users = plain_text::decode(file.into()).and_then(|text| Users::parse(&text));
            users.is_ok_and(|users| !users.is_empty())
        };
        has_logins.then(|| Logins::from_users_file(self.users_file.as_deref(), has_user))
    }

    /// Returns whether clients need a password.
    pub fn needs_password(&self) -> bool {
        self.users_file.is_some()
    }

    /// Returns whether clients need TLS.
    pub fn needs_tls(&self) -> bool {
        self.cert_file.is_some() && !self.allow_plaintext
    }

    /// Returns the server's side of TLS, if the node has a certificate.
    pub fn tls(&self) -> Option<&Acceptor> {
        self.tls.get()
    }

    /// Returns the keytab and the rule for names, if a user logs in with Kerberos. One who has a
    /// password uses that, if the node takes passwords.
    pub fn kerberos(&self, user: &str, of_role: Option<&str>) -> Option<&(Service, UserNames)> {
        self.keytab.as_ref()?;
        if self.needs_password() && (of_role.is_some() || self.users().contains(user)) {
            return None;
        }
        Some(self.kerberos.get().expect("The platform prepares a system first."))
    }

    /// Returns the verifier that a user's proof must match, or `None` if no password applies.
    /// The file comes before the verifier that the user's role has.
    pub fn verifier(&self, user: &str, accounts: &Accounts) -> Option<Verifier> {
        if !self.needs_password() && !accounts.has_password(user) {
            return None;
        }
        let users = if self.needs_password() { self.users() } else { Arc::default() };
        match accounts.verifier(user).and_then(|text| text.parse().ok()) {
            Some(verifier) if !users.contains(user) => Some(verifier),
            _ => Some(users.verifier(user)),
        }
    }

    /// Returns whether a user's password has expired. That of `postgres` in the file never does, so
    /// that an operator can always log in.
    pub fn has_expired(&self, user: &str, accounts: &Accounts) -> bool {
        accounts.has_expired(user) && !(user == SUPERUSER && self.lists(user))
    }

    /// Returns whether a client to which no password applies may log in.
    pub fn is_trusting(&self, accounts: &Accounts) -> bool {
        self.trusted_ca_file.is_some() || !accounts.has_password(SUPERUSER)
    }

    /// Waits until the file no longer has a user.
    pub async fn removal(&self, user: &str) {
        let mut was_listed = true;
        loop {
            tokio::time::sleep(REMOVAL_PERIOD).await;
            let users = self.users.get().and_then(Reloading::get_unless_deleted);
            let is_listed = users.is_some_and(|it| it.contains(user));
            // One miss may be a file that an editor is just replacing.
            if !is_listed && !was_listed {
                return;
            }
            was_listed = is_listed;
        }
    }

    /// Returns whether the file has a user now.
    pub fn lists(&self, user: &str) -> bool {
        self.needs_password() && self.users().contains(user)
    }

    /// Returns the users that the file has now. A deleted file has none.
    fn users(&self) -> Arc<Users> {
        let users = self.users.get().expect("The platform prepares a system first.");
        users.refresh();
        users.get_unless_deleted().unwrap_or_default()
    }
}
