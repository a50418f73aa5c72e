//! Ends the connections to peers when a token, an authority or a certificate is withdrawn. Those
//! peers that have valid credentials connect again at once.

use std::sync::Arc;
use std::time::{Duration, Instant};

use net::Token;

use super::Peers;
use super::format::CloseReason;

const INTERVAL: Duration = Duration::from_millis(250);

/// The credentials that were valid at the last look.
#[derive(Default)]
pub(super) struct Admitted {
    tokens: Arc<Vec<String>>,
    /// The count of `Credentials::withdrawals`.
    withdrawals: u64,
    next_look: Option<Instant>,
}

impl std::fmt::Debug for Admitted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Admitted").finish_non_exhaustive()
    }
}

impl Peers {
    /// Looks at the tokens, the certificates and the logins, if their turn has come.
    pub(super) fn review_credentials(&mut self, now: Instant) {
        if self.admitted.next_look.is_some_and(|at| now < at) {
            return;
        }
        self.review_logins();
        let tokens = self.access.token.as_ref().map(Token::accepted).unwrap_or_default();
        let withdrawals = self.credentials.as_ref().map_or(0, |it| it.withdrawals());
        let is_revoked = withdrawals > self.admitted.withdrawals
            || self.admitted.tokens.iter().any(|old| !tokens.contains(old));
        self.admitted = Admitted { tokens, withdrawals, next_look: Some(now + INTERVAL) };
        if !is_revoked {
            return;
        }
        let reason = CloseReason::Io("a token or a certificate was withdrawn".into());
        for index in 0..self.inbound.len() {
            self.close(index, reason.clone());
        }
        for index in 0..self.outbound.len() {
            self.disconnect(index, reason.clone());
        }
    }
}
