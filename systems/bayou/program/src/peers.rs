//! Whether a served directory belongs to the database of the peers in its flags.

use std::sync::OnceLock;

use crate::error::{Error, Result, invalid};
use crate::transfer::OTHER_DATABASE;

/// What the peers have answered since the start. One peer of the same database outweighs all
/// others, so that a wrong directory elsewhere does not stop this replica.
#[derive(Default)]
pub struct PeerVerdicts {
    confirmation: OnceLock<()>,
    refusal: OnceLock<String>,
}

impl PeerVerdicts {
    pub fn note_same_database(&self) {
        _ = self.confirmation.set(());
    }

    pub fn note_error(&self, error: &Error) {
        if let Error::Invalid(why) = error
            && why.contains(OTHER_DATABASE)
        {
            _ = self.refusal.set(why.clone());
        }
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
