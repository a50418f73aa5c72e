//! Starts sessions: finds the database and the role of a login, and their stored settings.
//!
//! A user needs a role with LOGIN. A session ends when its role is dropped, or loses LOGIN or the
//! right to connect to its database.
//!
//! A login reads the catalog. If that is unreachable, a node that knows only the roles, databases
//! and schemas of a new cluster, and no type or extension, admits `postgres` after a second, or
//! after five if it has never read the catalog. The session's first statement then reads it, and
//! fails with `28000` if the cluster has further roles or a password. Any other login is refused
//! with `57P03`.
//!
//! A login warns of a stored setting that its node does not accept.

use std::sync::Arc;
use std::time::Duration;

use spanner_keys::Timestamp;
use spanner_values::{Error, Report, Result, error, fail};

use crate::catalog::{
    ALL_DATABASES, Catalog, Class, FIRST_DATABASE, Kind, Namespace, Object, SUPERUSER, Securable,
    privilege,
};
use crate::login::{INVALID_AUTHORIZATION, Login, has_superuser_password, role_of_user};
use crate::settings::{Settings, Source};
use crate::store::Transaction;
use crate::{Database, Session, Task};

/// The time for which a login waits for the catalog. That covers an election.
const PATIENCE: Duration = Duration::from_secs(5);
/// The time after which it uses the node's copy instead, if that has nothing that concerns logins.
const SHORT_PATIENCE: Duration = Duration::from_secs(1);

const CANNOT_CONNECT_NOW: &str = "57P03";

/// The roles and databases at one time, against which a login is both authenticated and started.
pub struct Accounts {
    database: Database,
    catalog: Arc<Catalog>,
    /// Whether the catalog was unreachable, so that roles may be missing from this copy.
    is_fallback: bool,
    /// Whether the user has proven a password that is not that of a role.
    is_listed: bool,
}

impl Database {
    /// Starts a session with the parameters of a StartupMessage. It knows only the databases and
    /// roles that this node has seen, unlike one from [`Self::accounts`].
    pub fn connect(&self, parameters: &[(String, String)]) -> Result<Session> {
        let catalog = self.snapshot().catalog;
        Accounts { database: self.clone(), catalog, is_fallback: false, is_listed: false }
            .connect(parameters)
    }

    /// Ends the sessions of this node whose roles could not log in again.
    pub async fn end_revoked_sessions(&self) {
        let mut sessions = self.registry.all();
        sessions.retain(|it| it.role != SUPERUSER);
        if sessions.is_empty() {
            return;
        }
        // Even an outdated copy is as new as the one with which these sessions have logged in.
        self.refresh_catalog().await;
        let catalog = self.snapshot().catalog;
        for session in sessions {
            if !may_stay(&catalog, session.role, session.database)
                && let Some(signal) = self.registry.signal(session.session, session.started)
            {
                signal.terminate(error!(
                    TERMINATED,
                    "terminating connection because role \"{}\" may no longer log in", session.user
                ));
            }
        }
    }

    /// Updates this node's copy of the catalog. Returns false if that takes more than a second.
    pub fn refresh_catalog(&self) -> Task<'_, bool> {
        let mut reader = Transaction::new(self, &self.new_signal());
        reader.deadline = Some(Timestamp(self.map.now().0 + SHORT_PATIENCE.as_micros() as u64));
        Box::pin(async move { reader.revalidate().await.is_ok() })
    }

    /// Returns whether `postgres` has a password in this node's copy of the catalog, if it has one.
    pub fn has_superuser_password(&self) -> Option<bool> {
        let copy = self.snapshot();
        (copy.known > Timestamp::default()).then(|| has_superuser_password(&copy.catalog))
    }

    /// Returns the current roles and databases, for a login to a database.
    pub async fn accounts(&self, database: &str) -> Result<Accounts> {
        let mut reader = Transaction::new(self, &self.new_signal());
        let has_copy = reader.snapshot.known > Timestamp::default();
        let is_plain = reader.snapshot.catalog.objects == Catalog::default().objects
            && reader.snapshot.catalog.object_name(FIRST_DATABASE) == database;
        let patience = if is_plain && has_copy { SHORT_PATIENCE } else { PATIENCE };
        reader.deadline = Some(Timestamp(self.map.now().0 + patience.as_micros() as u64));
        match reader.revalidate().await {
            Err(error) if !is_plain => Err(no_catalog().with_detail(error.message.clone())),
            outcome => Ok(Accounts {
                database: self.clone(),
                catalog: reader.snapshot.catalog.clone(),
                is_fallback: outcome.is_err(),
                is_listed: false,
            }),
        }
    }
}

impl Accounts {
    /// Notes that the user has proven its password of the users file.
    pub fn note_listed_user(&mut self) {
        self.is_listed = true;
    }

    /// Returns the verifier of SCRAM that a role has, unless its password has expired.
    pub fn verifier(&self, user: &str) -> Option<&str> {
        let role = self.catalog.object_named(Class::Role, user)?.role()?;
        if self.has_expired(user) { None } else { role.verifier.as_deref() }
    }

    /// Returns whether the time of VALID UNTIL has passed for a user.
    pub fn has_expired(&self, user: &str) -> bool {
        let now = self.database.clock();
        let role = role_of_user(&self.catalog, user).and_then(Object::role);
        role.and_then(|it| it.valid_until).is_some_and(|end| end < now)
    }

    /// Returns whether a user has a role.
    pub fn has_role(&self, user: &str) -> bool {
        role_of_user(&self.catalog, user).is_some()
    }

    /// Returns whether the role of a user has a password, even one that has expired.
    pub fn has_password(&self, user: &str) -> bool {
        let role = role_of_user(&self.catalog, user).and_then(Object::role);
        role.is_some_and(|it| it.verifier.is_some())
    }

    /// Records a login token for all nodes. Returns false if one of them has recorded it before.
    /// `time` is the verified one in the token, in seconds since 1970.
    pub fn claim_token(&self, time: u64, digest: [u8; 16]) -> Task<'_, Result<bool>> {
        let mut transaction = Transaction::new(&self.database, &self.database.new_signal());
        transaction.deadline =
            Some(Timestamp(self.database.map.now().0 + PATIENCE.as_micros() as u64));
        Box::pin(async move {
            transaction.claim_token(time, digest).await.map_err(|error| {
                let message = "this node cannot record the login: try another";
                Error::new(CANNOT_CONNECT_NOW, message).with_detail(error.message.clone())
            })
        })
    }

    /// Starts the session of an authenticated user, with the parameters of a StartupMessage.
    pub fn connect(&self, parameters: &[(String, String)]) -> Result<Session> {
        let mut settings = Settings::new(parameters)?;
        let catalog = &self.catalog;
        let user = settings.authenticated_user();
        let Some(role) = role_of_user(catalog, user) else {
            if self.is_fallback {
                return Err(no_catalog());
            }
            let message = format!("role \"{user}\" does not exist");
            let hint = format!("Log in as postgres, and run CREATE ROLE \"{user}\" LOGIN.");
            return Err(Error::new(INVALID_AUTHORIZATION, message).with_hint(hint));
        };
        if !logs_in(role) {
            let message = format!("role \"{user}\" is not permitted to log in");
            return Err(Error::new(INVALID_AUTHORIZATION, message));
        }
        let Some(database) = catalog.object_named(Class::Database, settings.database()) else {
            fail!(UNDEFINED_DATABASE, "database \"{}\" does not exist", settings.database());
        };
        if !may_connect(catalog, role.oid, database) {
            fail!(PRIVILEGE, "permission denied for database \"{}\"", database.name);
        }
        let warnings = apply_stored_settings(&mut settings, database, role);
        let login = Login {
            database: database.oid,
            role: role.oid,
            is_listed: self.is_listed,
            ..Login::default()
        };
        let mut session = Session::new(&self.database.with_login(login), settings);
        session.check_first_role()?;
        session.is_login_unconfirmed = self.is_fallback;
        session.login_warnings = warnings;
        session.register();
        Ok(session)
    }
}

/// Returns whether a session may go on. A dropped database ends its sessions in its own way.
fn may_stay(catalog: &Arc<Catalog>, role: u32, database: u32) -> bool {
    catalog.object(role).is_some_and(logs_in)
        && catalog.object(database).is_none_or(|it| may_connect(catalog, role, it))
}

fn logs_in(role: &Object) -> bool {
    role.role().is_some_and(|it| it.logs_in)
}

fn may_connect(catalog: &Arc<Catalog>, role: u32, database: &Object) -> bool {
    let names = Namespace::of_stored_texts(catalog, database.oid);
    names.allows(role, &database.properties, Securable::Database, privilege::CONNECT)
}

fn no_catalog() -> Error {
    Error::new(CANNOT_CONNECT_NOW, "this node cannot read the catalog: try another")
}

/// Returns a warning for each setting that this node does not accept.
fn apply_stored_settings(settings: &mut Settings, database: &Object, role: &Object) -> Vec<Report> {
    let mut stored = Vec::new();
    if let Kind::Database { settings } = &database.kind {
        stored.extend(settings.iter().map(|it| (it, Source::Database)));
    }
    for setting in role.role().iter().flat_map(|it| &it.settings) {
        if setting.database == ALL_DATABASES {
            stored.push((setting, Source::User));
        } else if setting.database == database.oid {
            stored.push((setting, Source::DatabaseUser));
        }
    }
    let mut warnings = Vec::new();
    for (setting, source) in stored {
        // A value that another release has accepted must not lock everyone out.
        if let Err(error) = settings.set_default(&setting.name, &setting.value, source) {
            let detail = format!("The stored value of \"{}\" is ignored.", setting.name);
            warnings.push(Report::clone(&error.with_detail(detail)));
        }
    }
    warnings
}
