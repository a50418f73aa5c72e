//! etcd's Auth service: logins, and the changes of users and roles.
//!
//! Clients see the revision of the users and roles, and JWTs name it, so it must count as etcd's
//! does. The store counts differently in three ways, which this module makes up for: etcd begins
//! at 1, counts `AuthDisable`, and does not count the grant of a role that the user has.

use std::pin::Pin;
use std::sync::Arc;

use api::etcd::Error;
use api::etcd::authpb::{self, permission::Type};
use api::etcd::etcdserverpb::auth_server::Auth as AuthService;
use api::etcd::etcdserverpb::*;
use store::etcd::{
    Auth, AuthChange, AuthError, Command, Error as StoreError, Keys, Permission, ROOT, Reply, User,
};
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use tracing::warn;

use crate::clients::auth::passwords::{self, CHANGES, LOGINS};
use crate::clients::auth::{Caller, check_root, refused};
use crate::clients::shared::EtcdService;
use crate::clients::shared::random::random;
use crate::tokens::{Identity, has_secret};

/// The number that stands for every kind of permission that etcd's API lacks. It permits nothing.
const UNKNOWN_TYPE: i32 = 3;

/// Implements methods that only change the users and roles: their names, their messages, and the
/// change for a request. The attribute of the other methods does not reach into macros, so these
/// return their future in a box.
macro_rules! changes {
    ($($method:ident: $request:ty => $response:ident, $message:ident => $change:expr;)+) => {$(
        fn $method<'s, 'f>(
            &'s self,
            request: Request<$request>,
        ) -> Pin<Box<dyn Future<Output = Result<Response<$response>, Status>> + Send + 'f>>
        where
            's: 'f,
            Self: 'f,
        {
            Box::pin(async move {
                let (caller, $message) = self.split(request)?;
                let change = $change;
                let header = self.change_auth(&caller, |_| Ok(Some(change.clone()))).await?;
                Ok(Response::new($response { header }))
            })
        }
    )+};
}

#[tonic::async_trait]
impl AuthService for EtcdService {
    changes! {
        user_delete: AuthUserDeleteRequest => AuthUserDeleteResponse, message =>
            AuthChange::DeleteUser { name: message.name };
        user_revoke_role: AuthUserRevokeRoleRequest => AuthUserRevokeRoleResponse, message =>
            AuthChange::RevokeRole { user: message.name, role: message.role };
        role_add: AuthRoleAddRequest => AuthRoleAddResponse, message =>
            AuthChange::AddRole { name: message.name };
        role_delete: AuthRoleDeleteRequest => AuthRoleDeleteResponse, message =>
            AuthChange::DeleteRole { name: message.role };
        role_revoke_permission: AuthRoleRevokePermissionRequest =>
            AuthRoleRevokePermissionResponse, message => AuthChange::RevokePermission {
                role: message.role,
                keys: Keys::new(message.key, message.range_end),
            };
    }

    async fn auth_enable(
        &self,
        request: Request<AuthEnableRequest>,
    ) -> Result<Response<AuthEnableResponse>, Status> {
        let (caller, _) = self.split(request)?;
        let mut is_first = false;
        let enable = |auth: &Auth| {
            is_first = !has_secret(auth);
            Ok((!auth.is_enabled).then(|| AuthChange::Enable { secret: random() }))
        };
        let header = self.change_auth(&caller, enable).await?;
        if is_first {
            // It is refused if another change comes first, and then the count stays one lower.
            let command = Command::Auth(only_count()).into();
            let revision = self.status.auth().revision;
            self.update(Command::Authorized { revision, command }).await?;
        }
        Ok(Response::new(AuthEnableResponse { header }))
    }

    async fn auth_disable(
        &self,
        request: Request<AuthDisableRequest>,
    ) -> Result<Response<AuthDisableResponse>, Status> {
        let (caller, _) = self.split(request)?;
        self.change_auth(&caller, |auth| Ok(auth.is_enabled.then(only_count))).await?;
        let header = self.change_auth(&caller, |_| Ok(Some(AuthChange::Disable))).await?;
        Ok(Response::new(AuthDisableResponse { header }))
    }

    async fn auth_status(
        &self,
        request: Request<AuthStatusRequest>,
    ) -> Result<Response<AuthStatusResponse>, Status> {
        let (caller, _) = self.split(request)?;
        let (header, auth) = self.read_auth(&caller, |_, _| Ok(())).await?;
        let (enabled, auth_revision) = (auth.is_enabled, visible_revision(&auth));
        Ok(Response::new(AuthStatusResponse { header, enabled, auth_revision }))
    }

    async fn authenticate(
        &self,
        request: Request<AuthenticateRequest>,
    ) -> Result<Response<AuthenticateResponse>, Status> {
        let (_, AuthenticateRequest { name, password }) = self.split(request)?;
        let place = LOGINS.enter(name.len() + password.len())?;
        // A user that was added through another node a moment ago must exist here, too.
        let header = Some(self.header().at(self.revision().await?));
        let mut verified = None;
        // The password may change while it is checked.
        let auth = loop {
            let auth = self.status.auth();
            let hash = hash_of(&auth, &name)?.to_string();
            if verified.as_ref() == Some(&hash) {
                break auth;
            }
            drop(auth); // Waiting logins must not keep many versions of all users.
            if !place.verify(&name, &password, &hash, self.config.bcrypt_cost).await? {
                return Err(refused(AuthError::WrongPassword).into());
            }
            verified = Some(hash);
        };
        if !self.config.has_tokens {
            return Err(refused(AuthError::WrongPassword).into());
        }
        if password.is_empty() {
            warn!(event = "empty-password", "{name:?} logs in with an empty password: set one");
        }
        let token = self.tokens.create(&auth, &name);
        let token = token.map_err(|error| Status::unknown(format!("auth: {error}")))?;
        Ok(Response::new(AuthenticateResponse { header, token }))
    }

    /// Adds a user. etcd ignores a hashed password here, and so lets the user log in with the empty
    /// one. This method uses the hash.
    async fn user_add(
        &self,
        request: Request<AuthUserAddRequest>,
    ) -> Result<Response<AuthUserAddResponse>, Status> {
        let (caller, message) = self.split(request)?;
        let AuthUserAddRequest { name, password, options, hashed_password } = message;
        let hash = if options.is_some_and(|options| options.no_password) {
            Ok(String::new())
        } else if password.is_empty() && !hashed_password.is_empty() {
            self.import_hash(&hashed_password)
        } else {
            Ok(self.hash(&caller, password).await?)
        };
        let add = |_: &Auth| {
            Ok(Some(AuthChange::AddUser { name: name.clone(), password: hash.clone()? }))
        };
        Ok(Response::new(AuthUserAddResponse { header: self.change_auth(&caller, add).await? }))
    }

    async fn user_change_password(
        &self,
        request: Request<AuthUserChangePasswordRequest>,
    ) -> Result<Response<AuthUserChangePasswordResponse>, Status> {
        let (caller, message) = self.split(request)?;
        let AuthUserChangePasswordRequest { name, password, hashed_password } = message;
        let hash = match password.is_empty() {
            true => self.import_hash(&hashed_password),
            false => Ok(self.hash(&caller, password).await?),
        };
        let change = |auth: &Auth| {
            // As in etcd, a user who was added without a password never gets one.
            let has_password = !user(auth, &name)?.password.is_empty();
            let password = if has_password { hash.clone()? } else { String::new() };
            Ok(Some(AuthChange::ChangePassword { name: name.clone(), password }))
        };
        let header = self.change_auth(&caller, change).await?;
        Ok(Response::new(AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<AuthUserGrantRoleRequest>,
    ) -> Result<Response<AuthUserGrantRoleResponse>, Status> {
        let (caller, AuthUserGrantRoleRequest { user: name, role }) = self.split(request)?;
        let grant = |auth: &Auth| {
            let is_new = !user(auth, &name)?.roles.contains(&role);
            Ok(is_new.then(|| AuthChange::GrantRole { user: name.clone(), role: role.clone() }))
        };
        let header = self.change_auth(&caller, grant).await?;
        Ok(Response::new(AuthUserGrantRoleResponse { header }))
    }

    async fn user_get(
        &self,
        request: Request<AuthUserGetRequest>,
    ) -> Result<Response<AuthUserGetResponse>, Status> {
        let (caller, AuthUserGetRequest { name }) = self.split(request)?;
        // Everybody may ask for their own roles.
        let check = |auth: &Auth, user: Option<&Identity>| {
            let is_own = user.map_or("", |user| &user.name) == name;
            if is_own { Ok(()) } else { check_root(auth, user) }
        };
        let (header, auth) = self.read_auth(&caller, check).await?;
        let roles = user(&auth, &name)?.roles.iter().cloned().collect();
        Ok(Response::new(AuthUserGetResponse { header, roles }))
    }

    async fn user_list(
        &self,
        request: Request<AuthUserListRequest>,
    ) -> Result<Response<AuthUserListResponse>, Status> {
        let (caller, _) = self.split(request)?;
        let (header, auth) = self.read_auth(&caller, check_root).await?;
        let users = auth.users.keys().cloned().collect();
        Ok(Response::new(AuthUserListResponse { header, users }))
    }

    async fn role_get(
        &self,
        request: Request<AuthRoleGetRequest>,
    ) -> Result<Response<AuthRoleGetResponse>, Status> {
        let (caller, AuthRoleGetRequest { role }) = self.split(request)?;
        let check = |auth: &Auth, user: Option<&Identity>| {
            let own = user.and_then(|user| auth.users.get(&user.name));
            let is_own = own.is_some_and(|user| user.roles.contains(&role));
            if is_own { Ok(()) } else { check_root(auth, user) }
        };
        let (header, auth) = self.read_auth(&caller, check).await?;
        let permissions = auth.roles.get(&role).ok_or(refused(AuthError::RoleNotFound))?;
        // As in etcd, this role is shown with what it may do, whatever was granted to it.
        let everything = Permission { keys: Keys::all(), read: true, write: true };
        let perm = match role == ROOT {
            true => vec![to_proto(&everything)],
            false => permissions.iter().map(to_proto).collect(),
        };
        Ok(Response::new(AuthRoleGetResponse { header, perm }))
    }

    async fn role_list(
        &self,
        request: Request<AuthRoleListRequest>,
    ) -> Result<Response<AuthRoleListResponse>, Status> {
        let (caller, _) = self.split(request)?;
        let (header, auth) = self.read_auth(&caller, check_root).await?;
        let roles = auth.roles.keys().cloned().collect();
        Ok(Response::new(AuthRoleListResponse { header, roles }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<AuthRoleGrantPermissionResponse>, Status> {
        let (caller, AuthRoleGrantPermissionRequest { name, perm }) = self.split(request)?;
        let grant = |_: &Auth| {
            let permission = from_proto(perm.clone())?;
            Ok(Some(AuthChange::GrantPermission { role: name.clone(), permission }))
        };
        let header = self.change_auth(&caller, grant).await?;
        Ok(Response::new(AuthRoleGrantPermissionResponse { header }))
    }
}

impl EtcdService {
    /// Returns the credentials and the message of a request.
    fn split<T>(&self, request: Request<T>) -> Result<(Caller, T), Error> {
        Ok((self.caller(request.metadata().as_ref())?, request.into_inner()))
    }

    /// Catches up and checks the user. Returns a header, and the users and roles.
    async fn read_auth(
        &self,
        caller: &Caller,
        check: impl FnOnce(&Auth, Option<&Identity>) -> Result<(), AuthError>,
    ) -> Result<(Option<ResponseHeader>, Arc<Auth>), Status> {
        let header = Some(self.header().at(self.revision().await?));
        let auth = self.status.auth();
        if auth.is_enabled {
            let user = self.identify(&auth, caller).map_err(refused)?;
            check(&auth, user.as_ref()).map_err(refused)?;
        }
        Ok((header, auth))
    }

    /// Executes the change that `choose` returns for the current users, if the caller is root.
    ///
    /// The store refuses the change if the users have changed since the check, and then it is
    /// checked again. The changes of one node take turns, or each would refuse all others.
    async fn change_auth(
        &self,
        caller: &Caller,
        mut choose: impl FnMut(&Auth) -> Result<Option<AuthChange>, Status>,
    ) -> Result<Option<ResponseHeader>, Status> {
        // A stranger must not take a turn.
        self.check_twice(|| self.check(caller, check_root)).await?;
        let turn = timeout(self.config.request_timeout(), self.auth_turn.lock()).await;
        let _turn = turn.map_err(|_| Error::TooManyRequests)?;
        loop {
            let (header, auth) = self.read_auth(caller, check_root).await?;
            let Some(change) = choose(&auth)? else { return Ok(header) };
            if auth.is_too_full_for(&change) {
                let text = "etcdserver: the users and roles have reached their limit: delete some";
                return Err(Status::resource_exhausted(text));
            }
            let revision = if auth.is_enabled { auth.revision } else { 0 };
            let command = Command::Auth(change).into();
            match self.update(Command::Authorized { revision, command }).await? {
                Reply::Auth(revision) => return Ok(Some(self.header().at(revision))),
                Reply::Refused(StoreError::Auth(AuthError::OldRevision)) => {}
                Reply::Refused(error) => return Err(Error::from(error).into()),
                _ => return Err(Error::UnexpectedReply.into()),
            }
        }
    }

    /// Returns the hash of a new password. A stranger must not cause that work.
    async fn hash(&self, caller: &Caller, password: String) -> Result<String, Status> {
        passwords::check_length(&password)?;
        self.check_twice(|| self.check(caller, check_root)).await?;
        CHANGES.enter(password.len())?.hash(password, self.config.bcrypt_cost).await
    }

    fn import_hash(&self, encoded: &str) -> Result<String, Status> {
        passwords::import(encoded, self.config.bcrypt_cost)?.ok_or_else(no_password)
    }
}

/// Returns the revision of the users and roles that clients see. The store's is one lower until
/// authentication is enabled for the first time.
pub fn visible_revision(auth: &Auth) -> u64 {
    auth.revision + u64::from(!has_secret(auth))
}

/// Returns a change that only raises the revision. Root has this role while requests are checked.
fn only_count() -> AuthChange {
    AuthChange::GrantRole { user: ROOT.into(), role: ROOT.into() }
}

fn user<'a>(auth: &'a Auth, name: &str) -> Result<&'a User, Error> {
    auth.users.get(name).ok_or(refused(AuthError::UserNotFound))
}

/// Returns the hash against which the password of a login is checked.
fn hash_of<'a>(auth: &'a Auth, name: &str) -> Result<&'a str, Status> {
    match auth.users.get(name) {
        _ if !auth.is_enabled => Err(refused(AuthError::NotEnabled).into()),
        None => Err(refused(AuthError::WrongPassword).into()),
        Some(user) if user.password.is_empty() => Err(no_password()),
        Some(user) => Ok(&user.password),
    }
}

/// Returns etcd's error for a user without a password. etcd also uses it for invalid Base64.
fn no_password() -> Status {
    Status::unknown("auth: authentication failed, password was given for no password user")
}

fn from_proto(permission: Option<authpb::Permission>) -> Result<Permission, Status> {
    let missing = || Status::invalid_argument("etcdserver: permission not given");
    let authpb::Permission { perm_type, key, range_end } = permission.ok_or_else(missing)?;
    let keys = Keys::new(key, range_end);
    if keys.first().is_empty() || matches!(&keys, Keys::Between(first, end) if end <= first) {
        // etcd has no other error for an empty range.
        return Err(refused(AuthError::RootNeeded).into());
    }
    let kind = Type::try_from(perm_type);
    let read = matches!(kind, Ok(Type::Read | Type::Readwrite));
    Ok(Permission { keys, read, write: matches!(kind, Ok(Type::Write | Type::Readwrite)) })
}

fn to_proto(permission: &Permission) -> authpb::Permission {
    let perm_type = match (permission.read, permission.write) {
        (true, true) => Type::Readwrite as i32,
        (false, true) => Type::Write as i32,
        (true, false) => Type::Read as i32,
        (false, false) => UNKNOWN_TYPE,
    };
    let range_end = match &permission.keys {
        Keys::One(_) => Default::default(),
        Keys::From(_) => bytes::Bytes::from_static(&[0]),
        Keys::Between(_, end) => end.clone(),
    };
    authpb::Permission { perm_type, key: permission.keys.first().clone(), range_end }
}
