//! The failures of requests. The texts of etcd's errors belong to its API.

use std::fmt;

/// Parts of the errors that refuse a user, rather than a token that a new login replaces.
const DENIALS: [&str; 4] = [
    "permission denied",
    "user name is empty",
    "authentication failed",
    "authentication is not enabled",
];

/// Why a request failed.
#[derive(Clone, Debug)]
pub enum Failure {
    /// The server has refused it, for this reason.
    Refused(String),
    /// The connection is broken.
    Broken(String),
}

impl Failure {
    /// Returns whether the request names a lease that does not exist.
    pub fn is_lease_missing(&self) -> bool {
        self.is_refusal_with(&["requested lease not found"])
    }

    /// Returns whether every node would refuse the request alike.
    pub(crate) fn is_final(&self) -> bool {
        self.is_lease_missing() || self.is_refusal_with(&DENIALS)
    }

    /// Returns whether further requests need a new connection, with a new login.
    pub(crate) fn ends_connection(&self) -> bool {
        matches!(self, Failure::Broken(_))
            || self.is_refusal_with(&["invalid auth token", "auth store is old"])
    }

    fn is_refusal_with(&self, texts: &[&str]) -> bool {
        matches!(self, Failure::Refused(why) if texts.iter().any(|text| why.contains(text)))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Refused(why) | Failure::Broken(why)) = self;
        f.write_str(why)
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> String {
        failure.to_string()
    }
}
