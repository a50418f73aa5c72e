//! Decides who sends a request, and whether that user may do it.
//!
//! A stream can outlive its token, so every check begins with the token again. The order of the
//! checks is etcd's, because clients act on the error: some make them log in again.

pub mod grant;
pub mod passwords;

use std::sync::Arc;
use std::time::Duration;

use api::etcd::Error;
use replica::Operation;
use store::etcd::{Auth, AuthError, Command, Error as StoreError, Etcd, Keys, Query, Reply};
use tokio::time::timeout;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue};
use tonic::{Code, Request, Status};

use crate::clients::shared::EtcdService;
use crate::event_loop::ClientOperation;
use crate::tokens::{self, Identity};

/// etcd's response to a request that [`EtcdService::refuses_certificate`].
pub const CERTIFICATE_REFUSAL: &str = "CommonName of client sending a request against gateway will \
    be ignored and not used as expected\n";

/// The header in which clients of gRPC send their token.
static TOKEN: HeaderName = HeaderName::from_static("token");

/// The header in which a member proves that it is one.
const MEMBER: &str = "synod-member";

/// The time that a node tries to catch up before it denies a request: enough for an election.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// A name that no user can have, and that therefore has no permission.
const NOBODY: &str = "";

/// The credentials of a request, which nobody has checked yet.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    token: Option<HeaderValue>,
}

impl Caller {
    /// Returns the credentials in these headers.
    pub(crate) fn new(headers: &HeaderMap) -> Caller {
        Caller { token: headers.get(&TOKEN).or_else(|| headers.get(AUTHORIZATION)).cloned() }
    }
}

impl EtcdService {
    /// Returns the credentials of a request.
    ///
    /// # Errors
    /// Returns `NoLeader` if the client requires a leader and there is none.
    pub(crate) fn caller(&self, headers: &HeaderMap) -> Result<Caller, Error> {
        if self.status.leader().is_none() && requires_leader(headers) {
            return Err(Error::NoLeader);
        }
        Ok(Caller::new(headers))
    }

    /// Returns the name of the user, or an empty one if there is none or nobody is checked.
    pub(crate) fn user_name(&self, caller: &Caller) -> String {
        let user = self.enabled_auth().and_then(|auth| self.user(&auth, caller).ok());
        user.map(|user| user.name).unwrap_or_default()
    }

    /// Checks that the user may execute an operation, and returns it in the form in which it is
    /// executed.
    ///
    /// # Errors
    /// Returns `InvalidToken`, `UserEmpty`, `OldRevision` or `PermissionDenied`.
    pub(crate) fn authorize(
        &self,
        caller: &Caller,
        operation: ClientOperation<Etcd>,
    ) -> Result<ClientOperation<Etcd>, Error> {
        let command = match operation {
            Operation::Update(command) => command,
            Operation::Read(ref query) | Operation::LocalRead(ref query) => {
                return self.check_query(caller, query).map(|()| operation);
            }
        };
        let (revision, command) = match self.enabled_auth() {
            // This node may lag. The store refuses revision 0 if it checks users by then.
            None => (0, command),
            Some(auth) => {
                (auth.revision, self.authorize_command(&auth, caller, command).map_err(refused)?)
            }
        };
        Ok(Operation::Update(Command::Authorized { revision, command: command.into() }))
    }

    /// Checks a command. The store alone knows the keys of a lease, so a command that names one is
    /// returned with its user.
    fn authorize_command(
        &self,
        auth: &Auth,
        caller: &Caller,
        command: Command,
    ) -> Result<Command, AuthError> {
        let user = self.identify(auth, caller)?;
        match &command {
            Command::Lease(_) => _ = user.as_ref().ok_or(AuthError::UserEmpty)?,
            Command::Compact(_) => check_root(auth, user.as_ref())?,
            _ => check_access(auth, user.as_ref(), |name| auth.check_command(name, &command))?,
        }
        let names_lease = command.visit_leases(&mut |lease, _| match lease {
            0 => Ok(()),
            _ => Err(()),
        });
        Ok(match user {
            Some(user) if names_lease.is_err() && auth.check_root(&user.name).is_err() => {
                // An outdated token can use only leases without keys.
                let user =
                    if user.check_revision(auth).is_ok() { user.name } else { NOBODY.into() };
                Command::OfUser { user, command: command.into() }
            }
            _ => command,
        })
    }

    /// Returns the exact reason why the store has refused a command with a lease. The store does
    /// not know that a token is outdated.
    pub(crate) fn explain_refusal(&self, caller: &Caller, error: Error) -> Error {
        if error != refused(AuthError::PermissionDenied) {
            return error;
        }
        let check = |auth: Arc<Auth>| self.user(&auth, caller)?.check_revision(&auth);
        self.enabled_auth().and_then(|auth| check(auth).err()).map_or(error, refused)
    }

    fn check_query(&self, caller: &Caller, query: &Query) -> Result<(), Error> {
        self.check(caller, |auth, user| {
            check_access(auth, user, |name| auth.check_query(name, query))?;
            // After a read, etcd refuses a JWT with any other revision than the current one.
            match user.and_then(|user| user.revision) {
                Some(revision) if revision != 0 && revision != auth.revision && is_read(query) => {
                    Err(AuthError::OldRevision)
                }
                _ => Ok(()),
            }
        })
    }

    /// Checks that the user may read, or else write, these keys.
    ///
    /// # Errors
    /// Returns `InvalidToken`, `UserEmpty`, `OldRevision` or `PermissionDenied`.
    pub(crate) fn check_keys(
        &self,
        caller: &Caller,
        keys: &Keys,
        write: bool,
    ) -> Result<(), Error> {
        self.check(caller, |auth, user| {
            check_access(auth, user, |name| auth.check_keys(name, keys, write))
        })
    }

    /// Checks that a request comes from a member, or from a user who may do everything.
    ///
    /// # Errors
    /// Returns `InvalidToken`, `UserEmpty`, `UserNotFound` or `PermissionDenied`.
    pub(crate) fn check_root<T>(&self, request: &Request<T>) -> Result<(), Status> {
        self.check_request(request.metadata().as_ref(), check_root)
    }

    /// Catches up, and then checks that the user of a request may do everything.
    ///
    /// # Errors
    /// Fails as [`Self::check_root`] does, or if no majority replies.
    pub(crate) async fn check_current_root<T>(&self, request: &Request<T>) -> Result<(), Status> {
        self.revision().await?;
        self.check_root(request)
    }

    /// Checks that a request comes from a member or a user.
    ///
    /// # Errors
    /// Returns `InvalidToken` or `UserEmpty`.
    pub(crate) fn check_user<T>(&self, request: &Request<T>) -> Result<(), Status> {
        let is_user =
            |_: &Auth, user: Option<&Identity>| user.map(drop).ok_or(AuthError::UserEmpty);
        self.check_request(request.metadata().as_ref(), is_user)
    }

    /// Runs a check, and again after catching up if it fails. The user or the permission may have
    /// been added a moment ago, through another node.
    ///
    /// # Errors
    /// Returns the error of the second check.
    pub(crate) async fn check_twice<T>(
        &self,
        check: impl Fn() -> Result<T, Error>,
    ) -> Result<T, Error> {
        if let Ok(checked) = check() {
            return Ok(checked);
        }
        _ = timeout(CATCH_UP_TIMEOUT, self.revision()).await;
        check()
    }

    /// Executes a command for the user of a request.
    ///
    /// # Errors
    /// Fails if the user may not do this, and for all reasons for which a command can fail.
    pub(crate) async fn update_as(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, Status> {
        let authorize = || self.authorize(caller, Operation::Update(command.clone()));
        loop {
            let version = self.status.auth_version();
            let Operation::Update(command) = self.check_twice(authorize).await? else {
                return Err(Error::UnexpectedReply.into());
            };
            match self.update(command).await? {
                // The users have changed in between, and nothing was executed.
                Reply::Refused(StoreError::Auth(AuthError::OldRevision))
                    if version != self.status.auth_version() => {}
                Reply::Refused(error @ StoreError::Auth(_)) => {
                    return Err(self.explain_refusal(caller, error.into()).into());
                }
                reply => return Ok(reply),
            }
        }
    }

    /// Executes a query for the user of a request.
    ///
    /// # Errors
    /// Fails if the user may not do this, and for all reasons for which a query can fail.
    pub(crate) async fn query_as(&self, caller: &Caller, query: Query) -> Result<Reply, Status> {
        self.check_twice(|| self.check_query(caller, &query)).await?;
        let reply = self.query(query.clone()).await?;
        // A node that lagged may have learned only now that the permission was revoked.
        self.check_query(caller, &query)?;
        Ok(reply)
    }

    /// Checks that a user may see all leases.
    ///
    /// # Errors
    /// Returns `InvalidToken`, `UserEmpty`, `OldRevision` or `PermissionDenied`.
    pub(crate) async fn check_all_leases(&self, caller: &Caller) -> Result<(), Status> {
        let Some(auth) = self.enabled_auth() else { return Ok(()) };
        let user = self.user(&auth, caller).map_err(refused)?;
        if auth.check_root(&user.name).is_ok() {
            return Ok(());
        }
        let name = if user.check_revision(&auth).is_ok() { &user.name } else { NOBODY };
        let checked = self.state().await?.check_all_leases(name);
        Ok(checked.map_err(|error| self.explain_refusal(caller, error.into()))?)
    }

    /// Returns a request of the cluster itself to another member.
    ///
    /// # Errors
    /// Fails if a token is no valid header, which is a bug.
    pub(crate) fn as_member<T>(&self, message: T) -> Result<Request<T>, Status> {
        let mut request = Request::new(message);
        let Some(auth) = self.enabled_auth() else { return Ok(request) };
        let token = tokens::of_member(&auth).parse();
        let token = token.map_err(|_| Status::internal("a token is malformed"))?;
        request.metadata_mut().insert(MEMBER, token);
        Ok(request)
    }

    /// Returns whether a request of HTTP is refused because its certificate names a user. As in
    /// etcd, that is no login at the gateway: a browser sends it with the requests of any site.
    pub(crate) fn refuses_certificate(&self, path: &str) -> bool {
        let is_gateway = path.starts_with("/v3/") || path.starts_with("/v3beta/");
        let has_name = self.certificate_user.as_deref().is_some_and(|name| name != NOBODY);
        is_gateway && has_name && self.status.is_auth_enabled()
    }

    /// Runs a check of a request that members may send, too.
    fn check_request(
        &self,
        headers: &HeaderMap,
        check: impl FnOnce(&Auth, Option<&Identity>) -> Result<(), AuthError>,
    ) -> Result<(), Status> {
        let Some(auth) = self.enabled_auth() else { return Ok(()) };
        let caller = self.caller(headers)?;
        match headers.get(MEMBER).and_then(|token| token.to_str().ok()) {
            Some(token) if tokens::is_of_member(&auth, token) => Ok(()),
            _ => Ok(self.check(&caller, check)?),
        }
    }

    /// Runs a check with the user of a request, unless authentication is disabled.
    pub(crate) fn check(
        &self,
        caller: &Caller,
        check: impl FnOnce(&Auth, Option<&Identity>) -> Result<(), AuthError>,
    ) -> Result<(), Error> {
        let Some(auth) = self.enabled_auth() else { return Ok(()) };
        let user = self.identify(&auth, caller).map_err(refused)?;
        check(&auth, user.as_ref()).map_err(refused)
    }

    /// Returns the users and roles if requests are checked. Otherwise it takes no lock.
    fn enabled_auth(&self) -> Option<Arc<Auth>> {
        self.status.is_auth_enabled().then(|| self.status.auth())
    }

    /// Returns the user whom the token names, or else the certificate. A stranger has neither.
    pub(crate) fn identify(
        &self,
        auth: &Auth,
        caller: &Caller,
    ) -> Result<Option<Identity>, AuthError> {
        let Some(token) = &caller.token else {
            let name = self.certificate_user.as_deref();
            return Ok(name.map(|name| Identity { name: name.into(), revision: None }));
        };
        let token = token.to_str().ok().filter(|_| self.config.has_tokens);
        let token = token.ok_or(AuthError::InvalidToken)?;
        self.tokens.user(auth, token.strip_prefix("Bearer ").unwrap_or(token)).map(Some)
    }

    /// Returns the caller's identity. Fails if the caller is anonymous.
    fn user(&self, auth: &Auth, caller: &Caller) -> Result<Identity, AuthError> {
        self.identify(auth, caller)?.ok_or(AuthError::UserEmpty)
    }
}

/// Returns whether a client wants an error, rather than to wait, while there is no leader.
pub(crate) fn requires_leader(headers: &HeaderMap) -> bool {
    headers.get("hasleader").is_some_and(|value| value == "true")
}

/// Returns whether a request that failed may succeed with newer users and roles.
pub(crate) fn depends_on_users(status: &Status) -> bool {
    let is = |error| status.message() == refused(error).to_string();
    matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
        || is(AuthError::OldRevision)
        || is(AuthError::UserEmpty)
}

/// Checks that a user may do everything. As in etcd, the revision of a token does not count here,
/// so that one token serves for several changes.
pub fn check_root(auth: &Auth, user: Option<&Identity>) -> Result<(), AuthError> {
    let user = user.filter(|user| user.name != NOBODY).ok_or(AuthError::UserEmpty)?;
    auth.users.get(&user.name).ok_or(AuthError::UserNotFound)?;
    auth.check_root(&user.name)
}

/// Checks a request for keys. `check` decides for the name of a user.
fn check_access(
    auth: &Auth,
    user: Option<&Identity>,
    check: impl Fn(&str) -> Result<(), AuthError>,
) -> Result<(), AuthError> {
    let user = user.ok_or(AuthError::UserEmpty);
    match user.and_then(|user| user.check_revision(auth).map(|()| user)) {
        Ok(user) => check(&user.name),
        // A transaction that names no key needs no user.
        Err(error) => check(NOBODY).map_err(|_| error),
    }
}

/// Returns whether etcd executes a query as a read. It treats nested transactions as writes.
fn is_read(query: &Query) -> bool {
    let is_range = |operation: &_| matches!(operation, &store::etcd::Operation::Range(_));
    !matches!(query, Query::Txn(txn) if !txn.success.iter().chain(&txn.failure).all(is_range))
}

pub fn refused(error: AuthError) -> Error {
    Error::Refused(StoreError::Auth(error))
}
