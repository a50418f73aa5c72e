//! Ends a connection that could not log in again: its user is off, or has lost its password.

use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;

use super::user::{DEFAULT, User, hash};
use crate::redis::access::Flags;
use crate::redis::front::Front;

/// The time between two looks at the connections, as between two reads of the users.
const INTERVAL: Duration = Duration::from_millis(500);

/// The hashes of the passwords that a connection is known to have.
pub struct Login(Vec<Bytes>);

impl Login {
    pub fn new(password: Option<&[u8]>) -> Login {
        Login(Vec::from_iter(password.map(hash)))
    }

    /// Notes that the connection has set the present passwords of its own user.
    pub fn learn(&mut self, user: &User, flags: &Flags) {
        if !self.is_valid(user, flags) {
            self.0.clone_from(&user.hashes);
        }
    }

    /// Returns whether the connection could log in again now.
    pub fn is_valid(&self, user: &User, flags: &Flags) -> bool {
        let is_right = |hash: &Bytes| {
            user.hashes.contains(hash)
                || user.name == DEFAULT && flags.password_hash().is_some_and(|own| own == *hash)
        };
        user.is_on && (needs_no_password(user, flags) || self.0.iter().any(is_right))
    }
}

/// Returns whether a user is open to everybody. `--requirepass` closes the default user.
pub fn needs_no_password(user: &User, flags: &Flags) -> bool {
    user.is_open && !(user.name == DEFAULT && flags.has_password())
}

/// Closes the connections whose logins have become invalid. It ends with the front.
pub async fn close_revoked(front: Weak<Front>) {
    while let Some(front) = front.upgrade() {
        for profile in front.registry.open() {
            let details = profile.details();
            if details.login.as_ref().is_some_and(|it| !it.is_valid(&details.user, &front.access)) {
                profile.mailbox.close();
            }
        }
        drop(front);
        tokio::time::sleep(INTERVAL).await;
    }
}
