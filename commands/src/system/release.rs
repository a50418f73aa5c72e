//! Keeps a node from starting beside a release that is too old, before it converts its directory.
//!
//! A running node also [refuses such a peer](node::version), but only after that conversion.

use std::path::Path;

use served::Version;
use startup::{LOCAL_TIMEOUT, PeerClient};

use crate::failure::Failure;

/// The question for the number of a node's release. Those before 5 answer with an error.
pub(super) const QUESTION: &[u8] = br#""release""#;

/// Returns the answer to [`QUESTION`].
pub(super) fn answer() -> Vec<u8> {
    Version::CURRENT.to_string().into()
}

/// Fails if one of these peer URLs answers as a release before the previous one.
pub(super) fn check_contacts(
    data: &Path,
    client: &PeerClient,
    contacts: &[String],
) -> Result<(), Failure> {
    if node::version::is_current(data) {
        return Ok(());
    }
    for url in contacts {
        let Ok(answer) = client.exchange(url, QUESTION, LOCAL_TIMEOUT) else { continue };
        if !serde_json::from_slice(&answer).is_ok_and(|it: Version| it >= Version::PREVIOUS) {
            let why = node::version::describe_old_peer(url);
            return Err(Failure::new(format!("{why}. This node's log is unchanged")));
        }
    }
    Ok(())
}
