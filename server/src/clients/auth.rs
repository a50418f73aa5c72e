//! etcd's Auth service, and the checks of all other services.

use std::pin::Pin;

use api::etcd::authpb::{self, permission::Type};
use api::etcd::etcdserverpb::auth_server::Auth as AuthService;
use api::etcd::etcdserverpb::*;
use api::etcd::{Error, Header};
use store::Operation;
use store::etcd::{
    AuthChange, AuthError, Command, Error as StoreError, Keys, Permission, Query, ROOT, Reply,
};
use tonic::codegen::http::HeaderMap;
use tonic::{Request, Response, Status};

use super::service::EtcdService;
use super::tokens;
use crate::event_loop::ClientOperation;
use store::etcd::Etcd;

/// The user of a request. While authentication is disabled, nobody asks for it.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    /// The name, or an empty string if the request has no token.
    pub(super) name: String,
}

impl EtcdService {
    /// Returns the user whose token a request has.
    ///
    /// # Errors
    /// Returns `InvalidToken`, or `NoLeader` if the client requires a leader and there is none.
    pub(super) fn caller(&self, headers: &HeaderMap) -> Result<Caller, Error> {
        if self.status.leader().is_none() && requires_leader(headers) {
            return Err(Error::NoLeader);
        }
        if !self.status.is_auth_enabled() {
            return Ok(Caller::default());
        }
        let Some(token) = headers.get("token").or_else(|| headers.get("authorization")) else {
            let name = self.certificate_user.as_deref().unwrap_or_default().to_string();
            return Ok(Caller { name });
        };
        let user = self.tokens.user(&self.status.auth(), token.to_str().unwrap_or_default());
        Ok(Caller { name: user.map_err(refused)? })
    }

    /// Checks that the user may execute an operation, and returns it in the form in which it is
    /// executed.
    ///
    /// # Errors
    /// Returns `UserEmpty` if the request has no token, or `PermissionDenied`.
    pub(super) fn authorize(
        &self,
        caller: &Caller,
        operation: ClientOperation<Etcd>,
    ) -> Result<ClientOperation<Etcd>, Error> {
        if !self.status.is_auth_enabled() {
            // This node may lag. The store refuses revision 0 if it checks users by then.
            return Ok(match operation {
                Operation::Update(command) => {
                    Operation::Update(Command::Authorized { revision: 0, command: command.into() })
                }
                read => read,
            });
        }
        let auth = self.status.auth();
        let user = caller.name()?;
        Ok(match operation {
            Operation::Update(command) => {
                auth.check_command(user, &command).map_err(refused)?;
                let names_lease = command.visit_leases(&mut |lease, _| match lease {
                    0 => Ok(()),
                    _ => Err(()),
                });
                let command = match names_lease {
                    Err(()) if auth.check_root(user).is_err() => {
                        Command::OfUser { user: user.to_string(), command: command.into() }
                    }
                    _ => command,
                };
                let (revision, command) = (auth.revision, command.into());
                Operation::Update(Command::Authorized { revision, command })
            }
            Operation::Read(query) => Operation::Read(self.authorize_query(user, query)?),
            Operation::LocalRead(query) => Operation::LocalRead(self.authorize_query(user, query)?),
        })
    }

    fn authorize_query(&self, user: &str, query: Query) -> Result<Query, Error> {
        self.status.auth().check_query(user, &query).map(|()| query).map_err(refused)
    }

    /// Checks that the user may read, or else write, these keys.
    ///
    /// # Errors
    /// Returns `UserEmpty` if the request has no token, or `PermissionDenied`.
    pub(super) fn check_keys(
        &self,
        caller: &Caller,
        keys: &Keys,
        write: bool,
    ) -> Result<(), Error> {
        if !self.status.is_auth_enabled() {
            return Ok(());
        }
        self.status.auth().check_keys(caller.name()?, keys, write).map_err(refused)
    }

    /// Checks that the user of a request may do everything.
    ///
    /// # Errors
    /// Returns `InvalidToken`, `UserEmpty` or `PermissionDenied`.
    pub(super) fn check_root<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if !self.status.is_auth_enabled() {
            return Ok(());
        }
        let caller = self.caller(request.metadata().as_ref())?;
        Ok(self.status.auth().check_root(caller.name()?).map_err(refused)?)
    }

    /// Catches up, and then checks that the user of a request may do everything.
    ///
    /// # Errors
    /// Fails as [`Self::check_root`] does, or if no majority replies.
    pub(super) async fn check_current_root<T>(&self, request: &Request<T>) -> Result<(), Status> {
        self.revision().await?;
        self.check_root(request)
    }

    /// Checks that a request comes from a user.
    ///
    /// # Errors
    /// Returns `InvalidToken` or `UserEmpty`.
    pub(super) fn check_user<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if !self.status.is_auth_enabled() {
            return Ok(());
        }
        Ok(self.caller(request.metadata().as_ref())?.name().map(|_| ())?)
    }

    /// Executes a command for the user of a request.
    ///
    /// # Errors
    /// Fails if the user may not do this, and for all reasons for which a command can fail.
    pub(super) async fn update_as(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Reply, Status> {
        match self.authorize(caller, Operation::Update(command))? {
            Operation::Update(command) => self.update(command).await,
            _ => Err(Error::UnexpectedReply.into()),
        }
    }

    /// Executes a query for the user of a request.
    ///
    /// # Errors
    /// Fails if the user may not do this, and for all reasons for which a query can fail.
    pub(super) async fn query_as(&self, caller: &Caller, query: Query) -> Result<Reply, Status> {
        match self.status.is_auth_enabled() {
            true => self.query(self.authorize_query(caller.name()?, query)?).await,
            false => self.query(query).await,
        }
    }

    /// Checks that a user may see all leases.
    ///
    /// # Errors
    /// Returns `UserEmpty` or `PermissionDenied`.
    pub(super) async fn check_all_leases(&self, caller: &Caller) -> Result<(), Status> {
        if !self.status.is_auth_enabled() {
            return Ok(());
        }
        let user = caller.name()?;
        Ok(self.state().await?.check_all_leases(user).map_err(Error::Refused)?)
    }

    /// Executes a change of the users and roles that a request asks for.
    async fn change_auth<T>(
        &self,
        request: &Request<T>,
        change: AuthChange,
    ) -> Result<Option<ResponseHeader>, Status> {
        self.check_current_root(request).await?;
        match self.update(Command::Auth(change)).await? {
            Reply::Auth(revision) => Ok(Some(self.header().at(revision))),
            Reply::Refused(error) => Err(Error::from(error).into()),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }

    /// Returns a header once this node knows every earlier change of the users and roles.
    async fn auth_header(&self) -> Result<Option<ResponseHeader>, Status> {
        let revision = self.revision().await?;
        let header: Header = self.header();
        Ok(Some(header.at(revision)))
    }
}

impl Caller {
    fn name(&self) -> Result<&str, Error> {
        if self.name.is_empty() { Err(refused(AuthError::UserEmpty)) } else { Ok(&self.name) }
    }
}

/// Returns whether a client wants an error, rather than to wait, while there is no leader.
pub(super) fn requires_leader(headers: &HeaderMap) -> bool {
    headers.get("hasleader").is_some_and(|value| value == "true")
}

fn refused(error: AuthError) -> Error {
    Error::Refused(StoreError::Auth(error))
}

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
                let $message = request.get_ref().clone();
                let header = self.change_auth(&request, $change).await?;
                Ok(Response::new($response { header }))
            })
        }
    )+};
}

#[tonic::async_trait]
impl AuthService for EtcdService {
    changes! {
        auth_disable: AuthDisableRequest => AuthDisableResponse, _message => AuthChange::Disable;
        user_delete: AuthUserDeleteRequest => AuthUserDeleteResponse, message =>
            AuthChange::DeleteUser { name: message.name };
        user_grant_role: AuthUserGrantRoleRequest => AuthUserGrantRoleResponse, message =>
            AuthChange::GrantRole { user: message.user, role: message.role };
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
        let header = match self.status.is_auth_enabled() {
            true => self.auth_header().await?,
            false => {
                self.change_auth(&request, AuthChange::Enable { secret: super::random() }).await?
            }
        };
        Ok(Response::new(AuthEnableResponse { header }))
    }

    async fn auth_status(
        &self,
        request: Request<AuthStatusRequest>,
    ) -> Result<Response<AuthStatusResponse>, Status> {
        self.check_root(&request)?;
        let (header, auth) = (self.auth_header().await?, self.status.auth());
        let (enabled, auth_revision) = (auth.is_enabled, auth.revision);
        Ok(Response::new(AuthStatusResponse { header, enabled, auth_revision }))
    }

    async fn authenticate(
        &self,
        request: Request<AuthenticateRequest>,
    ) -> Result<Response<AuthenticateResponse>, Status> {
        let AuthenticateRequest { name, password } = request.into_inner();
        // A user that was added through another node a moment ago must exist here, too.
        let revision = self.revision().await?;
        let auth = self.status.auth();
        if !auth.is_enabled {
            return Err(refused(AuthError::NotEnabled).into());
        }
        let hash = auth.users.get(&name).map(|user| user.password.clone()).unwrap_or_default();
        tokens::check(password, hash).await.map_err(refused)?;
        let header = self.header().at(revision);
        let token = self.tokens.create(&auth, &name).map_err(refused)?;
        Ok(Response::new(AuthenticateResponse { header: Some(header), token }))
    }

    async fn user_add(
        &self,
        request: Request<AuthUserAddRequest>,
    ) -> Result<Response<AuthUserAddResponse>, Status> {
        self.check_root(&request)?; // A stranger must not cause an expensive hash.
        let AuthUserAddRequest { name, password, options, .. } = request.get_ref().clone();
        let has_password = !options.is_some_and(|options| options.no_password);
        let password = match has_password {
            true => tokens::hash(password).await.map_err(refused)?,
            false => String::new(),
        };
        let header = self.change_auth(&request, AuthChange::AddUser { name, password }).await?;
        Ok(Response::new(AuthUserAddResponse { header }))
    }

    async fn user_change_password(
        &self,
        request: Request<AuthUserChangePasswordRequest>,
    ) -> Result<Response<AuthUserChangePasswordResponse>, Status> {
        self.check_root(&request)?;
        let AuthUserChangePasswordRequest { name, password, .. } = request.get_ref().clone();
        let password = tokens::hash(password).await.map_err(refused)?;
        let change = AuthChange::ChangePassword { name, password };
        let header = self.change_auth(&request, change).await?;
        Ok(Response::new(AuthUserChangePasswordResponse { header }))
    }

    async fn user_get(
        &self,
        request: Request<AuthUserGetRequest>,
    ) -> Result<Response<AuthUserGetResponse>, Status> {
        let name = &request.get_ref().name;
        // Everybody may ask for their own roles.
        let caller = self.caller(request.metadata().as_ref())?;
        if caller.name != *name {
            self.check_root(&request)?;
        }
        let header = self.auth_header().await?;
        let auth = self.status.auth();
        let user = auth.users.get(name).ok_or_else(|| refused(AuthError::UserNotFound))?;
        let roles = user.roles.iter().cloned().collect();
        Ok(Response::new(AuthUserGetResponse { header, roles }))
    }

    async fn user_list(
        &self,
        request: Request<AuthUserListRequest>,
    ) -> Result<Response<AuthUserListResponse>, Status> {
        self.check_root(&request)?;
        let header = self.auth_header().await?;
        let users = self.status.auth().users.keys().cloned().collect();
        Ok(Response::new(AuthUserListResponse { header, users }))
    }

    async fn role_get(
        &self,
        request: Request<AuthRoleGetRequest>,
    ) -> Result<Response<AuthRoleGetResponse>, Status> {
        let role = &request.get_ref().role;
        let caller = self.caller(request.metadata().as_ref())?;
        let auth = self.status.auth();
        let is_own = auth.users.get(&caller.name).is_some_and(|user| user.roles.contains(role));
        if !is_own {
            self.check_root(&request)?;
        }
        let header = self.auth_header().await?;
        let auth = self.status.auth();
        let permissions = auth.roles.get(role).ok_or_else(|| refused(AuthError::RoleNotFound))?;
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
        self.check_root(&request)?;
        let header = self.auth_header().await?;
        let roles = self.status.auth().roles.keys().cloned().collect();
        Ok(Response::new(AuthRoleListResponse { header, roles }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<AuthRoleGrantPermissionResponse>, Status> {
        let AuthRoleGrantPermissionRequest { name: role, perm } = request.get_ref().clone();
        let perm =
            perm.ok_or_else(|| Status::invalid_argument("etcdserver: permission not given"))?;
        let kind = Type::try_from(perm.perm_type).unwrap_or(Type::Read);
        let permission = Permission {
            keys: Keys::new(perm.key, perm.range_end),
            read: kind != Type::Write,
            write: kind != Type::Read,
        };
        let is_empty = matches!(&permission.keys, Keys::Between(first, end) if end <= first);
        if is_empty || permission.keys.first().is_empty() {
            // etcd has no other error for an empty range.
            return Err(refused(AuthError::RootNeeded).into());
        }
        let change = AuthChange::GrantPermission { role, permission };
        let header = self.change_auth(&request, change).await?;
        Ok(Response::new(AuthRoleGrantPermissionResponse { header }))
    }
}

fn to_proto(permission: &Permission) -> authpb::Permission {
    let kind = match (permission.read, permission.write) {
        (true, true) => Type::Readwrite,
        (false, true) => Type::Write,
        _ => Type::Read,
    };
    let range_end = match &permission.keys {
        Keys::One(_) => Default::default(),
        Keys::From(_) => bytes::Bytes::from_static(&[0]),
        Keys::Between(_, end) => end.clone(),
    };
    let key = permission.keys.first().clone();
    authpb::Permission { perm_type: kind as i32, key, range_end }
}
