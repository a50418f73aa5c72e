//! The flags of the port for clients, and the logins that they allow.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use commands::failure::Failure;
use commands::system::Logins;
use gfs_names::{Caller, Layout};
use net::Reloading;
use net::tls::Acceptor;
use node::tls::Credentials;

use super::delegation::Token;
use super::error::{Error, Result};
use super::grant::Grant;
use super::negotiate::Negotiator;
use super::request::{Claims, chunk_size};
use super::token;
use super::users::{NAME_RULE, Users, is_name};

/// The user of a request that names none, as in HDFS.
const NOBODY: &str = "dr.who";

const NO_LOGINS: &str = "This node has no way to log in. Start it with --users-file for tokens, \
    with --keytab for Kerberos, with --trusted-ca-file for certificates, or with --trust-user-name \
    on a trusted network.";

/// The flags.
#[derive(clap::Args)]
#[group(skip)]
#[command(next_help_heading = "Access of clients")]
pub struct Access {
    /// Believe the name that a client gives. Anyone who reaches the port can then be the superuser
    #[arg(long)]
    trust_user_name: bool,
    /// A file with lines NAME:GROUP,GROUP:TOKEN. A client logs in with its token. Changes take
    /// effect within a second
    #[arg(long, value_name = "FILE")]
    users_file: Option<PathBuf>,
    /// The time for which a token from GETDELEGATIONTOKEN is valid
    #[arg(long, value_name = "SECONDS", default_value_t = 7 * 24 * 3600)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    delegation_token_lifetime: u32,
    /// A keytab with the keys of HTTP/HOST. A client logs in with Kerberos, as by curl --negotiate
    #[arg(long, value_name = "FILE")]
    keytab: Option<PathBuf>,
    /// A further realm whose principals are users here, beside the keytab's. Can be repeated
    #[arg(long, value_name = "REALM", requires = "keytab")]
    trusted_realm: Vec<String>,
    /// Serve clients only over TLS (swebhdfs://), with this certificate in PEM
    #[arg(long, value_name = "FILE", requires = "key_file")]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// Clients need a certificate that one of these has signed. Its common name is their user
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    trusted_ca_file: Option<PathBuf>,
    /// The user who passes all checks of permissions [default: the user of this process]
    #[arg(long, value_name = "NAME", value_parser = name)]
    superuser: Option<String>,
    /// The group whose members are superusers too
    #[arg(long, value_name = "NAME", default_value = "supergroup", value_parser = name)]
    supergroup: String,
    /// A directory of GFS whose writers may use half of --reserved-bytes, as superusers may
    /// anywhere: the --root of Bigtable. Can be repeated
    #[arg(long, value_name = "PATH", default_value = "/bigtable", value_parser = absolute)]
    reserve_for: Vec<String>,
    /// The number of replicas of a new file, unless its client chooses
    #[arg(long, value_name = "COUNT", default_value_t = 3, help_heading = "New files")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    replication: u8,
    /// The size of the chunks of a new file, unless its client chooses
    #[arg(long, value_name = "BYTES", default_value_t = 64 << 20, help_heading = "New files")]
    #[arg(value_parser = chunk_size)]
    chunk_size: u64,
    #[arg(skip)]
    own_user: OnceLock<String>,
    #[arg(skip)]
    users: OnceLock<Arc<Reloading<Users>>>,
    #[arg(skip)]
    tls: OnceLock<Acceptor>,
    #[arg(skip)]
    negotiator: OnceLock<Negotiator>,
}

/// The proof of a user's name that a request brings besides its parameters.
pub(super) struct Proof<'a> {
    pub bearer: Option<&'a str>,
    /// The user of a verified ticket of Kerberos.
    pub principal: Option<&'a str>,
    /// The common name of a verified certificate.
    pub certificate: Option<&'a str>,
}

/// An authenticated user.
pub(super) struct Login {
    pub caller: Caller,
    /// The token of the request. With `doas`, its owner is not the caller.
    pub token: Option<Token>,
    pub grant: Option<Arc<Grant>>,
}

impl Access {
    /// Reads the files that the flags name.
    ///
    /// # Errors
    /// Fails if one is missing or malformed.
    pub fn load(&self) -> std::result::Result<(), Failure> {
        if let Some(path) = &self.users_file {
            _ = self.users.set(Reloading::open(path, Users::parse).map_err(Failure::new)?.into());
        }
        if let Some(path) = &self.keytab {
            let opened = Negotiator::open(path, self.trusted_realm.clone());
            _ = self.negotiator.set(opened.map_err(Failure::new)?);
        }
        let tls = Credentials::for_port(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        if let Some(credentials) = tls.map_err(Failure::new)? {
            _ = self.tls.set(credentials.acceptor().offering(&["http/1.1"]));
        }
        // The first request should not wait for this.
        self.caller(self.superuser());
        Ok(())
    }

    /// Returns a warning if no client can log in.
    pub fn warning(&self) -> Option<String> {
        if self.has_logins() { None } else { Some(NO_LOGINS.into()) }
    }

    /// Returns whether the flags give clients a way to log in.
    pub fn has_logins(&self) -> bool {
        let has_proofs = self.users_file.is_some() || self.keytab.is_some();
        self.trust_user_name || has_proofs || self.trusted_ca_file.is_some()
    }

    /// Returns how clients log in, if they must.
    pub fn logins(&self) -> Option<Logins> {
        let has_proofs = self.users_file.is_some() || self.keytab.is_some();
        let is_required = has_proofs && !self.trust_user_name || self.trusted_ca_file.is_some();
        is_required.then(|| Logins::from_users_file(self.users_file.as_deref(), Users::has_token))
    }

    /// Returns the flags that a command needs for a node of `up`, unless it needs none.
    pub fn needed_flags(&self) -> Option<String> {
        let has_certificates = self.trusted_ca_file.is_some();
        let has_tokens = self.users_file.is_some() && !self.trust_user_name && !has_certificates;
        let flags = [
            (self.cert_file.is_some(), "--trusted-ca-file FILE"),
            (has_certificates, "--cert-file FILE --key-file FILE"),
            (has_tokens, "--token-file FILE"),
        ];
        let needed = Vec::from_iter(flags.into_iter().filter(|it| it.0).map(|(_, flag)| flag));
        (!needed.is_empty()).then(|| needed.join(" "))
    }

    /// Returns the most that anyone can be without credentials: the superuser, or nobody at all.
    pub fn anonymous(&self) -> Option<Caller> {
        (self.trust_user_name && self.trusted_ca_file.is_none())
            .then(|| self.caller(self.superuser()))
    }

    /// Returns the name of the superuser.
    pub fn superuser(&self) -> &str {
        self.superuser.as_ref().unwrap_or_else(|| self.own_user.get_or_init(own_user))
    }

    pub(super) fn layout(&self) -> Layout {
        Layout { replication: self.replication, chunk_size: self.chunk_size }
    }

    /// Returns a delegation token for a user, if the token of a request can issue one.
    pub(super) fn delegate(&self, token: Token, user: &str) -> Option<Token> {
        let lifetime = Duration::from_secs(self.delegation_token_lifetime.into());
        token.delegate(user, &self.users(), lifetime)
    }

    /// Returns whether a user may add to a path in the reserve. The namespace refuses `..`.
    pub(super) fn may_use_reserve(&self, caller: &Caller, path: &str) -> bool {
        caller.is_superuser || self.reserve_for.iter().any(|top| Path::new(path).starts_with(top))
    }

    pub(super) fn trusts_names(&self) -> bool {
        self.trust_user_name
    }

    /// Returns the server's side of TLS, if the port has it.
    pub(super) fn tls(&self) -> Option<&Acceptor> {
        self.tls.get()
    }

    /// Returns the logins with Kerberos, if the port has them.
    pub(super) fn negotiator(&self) -> Option<&Negotiator> {
        self.negotiator.get()
    }

    /// Returns the user of a request. A token counts first, then a ticket, a certificate, a name.
    pub(super) fn log_in(&self, claims: &Claims, proof: &Proof) -> Result<Login> {
        let original = self.users();
        let token = claims.token.as_deref().or(proof.bearer).map(|it| self.check_token(it));
        let token = token.transpose()?;
        let proven = token.as_ref().map(|token| token.owner.clone());
        let user = match (
            proven.as_deref().or(proof.principal).or(proof.certificate),
            claims.user.as_deref(),
        ) {
            (Some(proven), Some(named)) if proven != named => {
                return Err(Error::denied(format!(
                    "Usernames not matched: user.name is {named}, but the credentials are those of \
                     {proven}. For Hadoop's client, set HADOOP_USER_NAME."
                )));
            }
            (Some(proven), _) => proven,
            (None, named) if self.trust_user_name => named.unwrap_or(NOBODY),
            (None, _) => return Err(Error::unauthenticated(self.advice())),
        };
        if let Some(wrong) =
            claims.acts_as.as_deref().into_iter().chain([user]).find(|it| !is_name(it))
        {
            return Err(Error::argument(format!("\"{wrong}\" cannot be a user: {NAME_RULE}.")));
        }
        let mut caller = self.caller(user);
        if let Some(other) = claims.acts_as.as_deref().filter(|other| *other != user) {
            if !caller.is_superuser {
                let why = format!("User: {user} is not allowed to impersonate {other}");
                return Err(Error::denied(why));
            }
            caller = self.caller(other);
        }
        let grant = self.users.get().map(|file| {
            let mut users = vec![caller.user.clone(), user.into()];
            users.extend(token.as_ref().map(|token| token.issuer.clone()));
            let password = token.as_ref().map(|token| token.password.clone());
            Arc::new(Grant { file: file.clone(), original, password, users })
        });
        Ok(Login { caller, token, grant })
    }

    /// Verifies a token, which may have Hadoop's format.
    pub(super) fn check_token(&self, given: &str) -> Result<Token> {
        let users = self.users();
        let mut forms = [given.into()].into_iter().chain(token::unwrap(given));
        let why = match forms.find_map(|password| Token::find(password, &users)) {
            Some(it) if it.issuer != it.owner && !self.caller(&it.issuer).is_superuser => {
                "The issuer of the delegation token is no longer a superuser."
            }
            Some(token) if !token.has_expired() => return Ok(token),
            Some(_) => "The delegation token has expired. Get a new one with GETDELEGATIONTOKEN.",
            None => "The token is not in the --users-file of this node.",
        };
        Err(Error::unauthenticated(why))
    }

    /// Returns a user with its groups.
    pub fn caller(&self, user: &str) -> Caller {
        let groups = self.users_file.as_ref().map_or_else(Vec::new, |_| self.users().groups(user));
        let is_superuser = user == self.superuser() || groups.contains(&self.supergroup);
        Caller { user: user.into(), groups, is_superuser }
    }

    /// Returns the users. While the file is malformed, those from before stay in force. A missing
    /// file has no users.
    fn users(&self) -> Arc<Users> {
        self.users.get().and_then(|file| file.get_unless_deleted()).unwrap_or_default()
    }

    fn advice(&self) -> String {
        let token = "a token, as `Authorization: Bearer TOKEN` or in the parameter `delegation`";
        let all = [
            (&self.trusted_ca_file, "a certificate with a common name"),
            (&self.keytab, "a ticket of Kerberos, as `curl --negotiate -u :` does"),
            (&self.users_file, token),
        ];
        let offered = all.iter().filter(|(file, _)| file.is_some()).map(|(_, way)| *way);
        let ways = Vec::from_iter(offered).join(", or ");
        if ways.is_empty() {
            return NO_LOGINS.into();
        }
        format!("Authentication required: this node does not believe user.name. Send {ways}.")
    }
}

fn absolute(text: &str) -> std::result::Result<String, String> {
    if text.starts_with('/') { Ok(text.into()) } else { Err("a path begins with a slash".into()) }
}

fn name(text: &str) -> std::result::Result<String, String> {
    if is_name(text) { Ok(text.into()) } else { Err(NAME_RULE.into()) }
}

/// Returns the name of the user of this process. In a container that user may have none.
pub fn own_user() -> String {
    gfs_client::own_user().filter(|name| is_name(name)).unwrap_or_else(|| "synod".into())
}
