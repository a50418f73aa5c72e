//! Ends a stream of watchers when its user loses a right to read.
//!
//! Any such loss ends it, whichever keys it watches. Client libraries then log in again, and resume
//! the watchers that are still permitted.

use std::sync::{Arc, Mutex};

use api::etcd::Error;
use node::request_queue::lock;
use store::etcd::{Auth, Keys};

use super::{Caller, check_access, refused};
use crate::clients::shared::EtcdService;
use crate::status::Status;

/// The rights on which the watchers of one stream rely.
pub struct Grant {
    status: Arc<Status>,
    state: Mutex<State>,
}

enum State {
    /// The stream has had no watcher yet.
    Unused,
    /// The user has kept all rights up to these users and roles. Its name is empty if none is
    /// checked.
    Valid {
        user: String,
        auth: Arc<Auth>,
    },
    Revoked,
}

impl Grant {
    pub fn new(status: Arc<Status>) -> Grant {
        Grant { status, state: Mutex::new(State::Unused) }
    }

    /// Checks that the caller may watch these keys, and relies on that from now on.
    pub fn admit(&self, service: &EtcdService, caller: &Caller, keys: &Keys) -> Result<(), Error> {
        let auth = self.status.auth();
        let mut user = None;
        if auth.is_enabled {
            user = service.identify(&auth, caller).map_err(refused)?;
            let check = |name: &str| auth.check_keys(name, keys, false);
            check_access(&auth, user.as_ref(), check).map_err(refused)?;
        }
        let mut state = lock(&self.state);
        state.advance(&auth);
        if !matches!(*state, State::Revoked) {
            *state = State::Valid { user: user.map(|it| it.name).unwrap_or_default(), auth };
        }
        Ok(())
    }

    /// Returns whether the stream may get further responses. A node learns of a revocation before
    /// it publishes any later event, so none of those gets through.
    pub fn holds(&self) -> bool {
        let mut state = lock(&self.state);
        if let State::Valid { auth, .. } = &*state
            && (auth.is_enabled, auth.revision) != self.status.auth_version()
        {
            state.advance(&self.status.auth());
        }
        !matches!(*state, State::Revoked)
    }

    /// Returns the error that ends the stream, once a right is revoked.
    pub async fn wait_for_revocation(&self) -> tonic::Status {
        loop {
            let changed = self.status.auth_changed.notified();
            if !self.holds() {
                // With any other code, etcd's client would give up all its watchers.
                return tonic::Status::unavailable(
                    "etcdserver: permission denied: the rights of this stream have changed. Log \
                     in, and watch again",
                );
            }
            changed.await;
        }
    }
}

impl State {
    fn advance(&mut self, current: &Arc<Auth>) {
        let State::Valid { user, auth } = self else { return };
        if current.keeps_reads_of(user, auth) {
            *auth = current.clone();
        } else {
            *self = State::Revoked;
        }
    }
}
