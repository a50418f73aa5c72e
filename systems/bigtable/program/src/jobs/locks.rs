//! A client of the lock service, which moves on to another node well within a lease.

use std::time::Duration;

use bigtable::database::{Error, ErrorKind, LockRequest, Response};
use store_client::{Access, Client, Failure, Link, Request, pb};

use super::keys;

/// The silence after which a request also goes to the next node. Three nodes are tried within a
/// quarter of the shortest lease.
const HEDGE_DELAY: Duration = Duration::from_millis(200);

/// The time limit of a request at one node: a few elections.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time limit of a connection with its login, which hashes a password slowly on purpose.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The nodes of a lock service, and a login there.
#[derive(Clone)]
pub struct LockAccess {
    pub nodes: Vec<String>,
    pub access: Access,
}

/// Carries out the database's requests at any node of the lock service.
pub struct LockClient(Client);

impl LockClient {
    /// Returns a client that connects with its first request.
    pub fn new(LockAccess { nodes, access }: LockAccess) -> LockClient {
        LockClient(Client::new(nodes.iter().map(|it| Link::new(it, &access, LOGIN_TIMEOUT)), 0))
    }

    /// Carries out a request.
    pub async fn run(&self, request: LockRequest) -> Result<Response, Error> {
        match request {
            LockRequest::Grant(seconds) => {
                // A duplicate has no keys, and expires.
                let grant = pb::LeaseGrantRequest { ttl: seconds as i64, id: 0 };
                Ok(Response::Lease(self.send(grant, true).await?.id))
            }
            LockRequest::KeepAlive(id) => {
                if self.send(pb::LeaseKeepAliveRequest { id }, true).await?.ttl <= 0 {
                    return Err(Error::new(ErrorKind::NotFound, "requested lease not found"));
                }
                Ok(Response::Nothing)
            }
            LockRequest::Revoke(id) => {
                self.send(pb::LeaseRevokeRequest { id }, true).await?;
                Ok(Response::Nothing)
            }
            LockRequest::Transact(transaction) => {
                let is_repeatable = transaction.is_repeatable();
                let response = self.send(keys::encode(transaction), is_repeatable).await?;
                Ok(Response::Transacted(keys::decode(response)))
            }
        }
    }

    async fn send<R: Request>(
        &self,
        request: R,
        is_repeatable: bool,
    ) -> Result<R::Response, Error> {
        let delay = is_repeatable.then_some(HEDGE_DELAY);
        self.0.hedge(&request, REQUEST_TIMEOUT, delay).await.map_err(|failure| {
            let kind = match failure {
                Failure::Refused(_) if failure.is_lease_missing() => ErrorKind::NotFound,
                Failure::Refused(_) => ErrorKind::Refused,
                Failure::Broken(_) => ErrorKind::Unavailable,
            };
            Error::new(kind, failure.to_string())
        })
    }
}
