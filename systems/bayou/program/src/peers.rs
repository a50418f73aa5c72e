//! Whether a served directory belongs to the database of the peers in its flags, and reaches them.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use node::request_queue::lock;

use crate::error::{Error, Result, invalid};
use crate::transfer::OTHER_DATABASE;

/// What the peers have answered since the start. One peer of the same database outweighs all
/// others, so that a wrong directory elsewhere does not stop this replica.
#[derive(Default)]
pub struct PeerVerdicts {
    confirmation: OnceLock<()>,
    refusal: OnceLock<String>,
    /// The URL of each peer, with the error of the last synchronisation if that has failed.
    last_errors: Mutex<BTreeMap<String, Option<String>>>,
}

impl PeerVerdicts {
    pub fn note_same_database(&self) {
        _ = self.confirmation.set(());
    }

    /// Notes how a synchronisation has ended.
    pub fn note_outcome(&self, peer: String, error: Option<&Error>) {
        lock(&self.last_errors).insert(peer, error.map(Error::to_string));
        if let Some(Error::Invalid(why)) = error
            && why.contains(OTHER_DATABASE)
        {
            _ = self.refusal.set(why.clone());
        }
    }

    /// Returns the URL of each peer, with the error of the last synchronisation if that has failed.
    pub fn last_errors(&self) -> BTreeMap<String, Option<String>> {
        lock(&self.last_errors).clone()
    }

    /// Fails if a peer has another database, and none has this one.
    pub fn check(&self) -> Result<()> {
        match (self.confirmation.get(), self.refusal.get()) {
            (None, Some(why)) => Err(invalid(format!(
                "no peer has the database of this directory: correct --data or --peer, or stop \
                 the peer if it is the wrong one. {why}"
            ))),
            _ => Ok(()),
        }
    }
}
