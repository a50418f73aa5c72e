//! The authenticators that one service has accepted (RFC 4120, 3.2.3).

use alloc::collections::BTreeSet;

use crate::crypto::digest;
use crate::messages::Encrypted;
use crate::refusal::{Refusal, code, require};
use crate::ticket::MAX_SKEW;

/// The number of authenticators that are remembered: 3,300 a second for all of [`MAX_SKEW`], in
/// about 40 MB. At a higher rate they are forgotten earlier, and a client's clock may be less slow.
const CAPACITY: usize = 1_000_000;

/// The cache. It refuses every authenticator that it may have forgotten.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReplayCache {
    /// The time in each authenticator, and a digest of its ciphertext.
    seen: BTreeSet<(i64, [u8; 16])>,
    /// The earliest time of which no authenticator has been forgotten.
    pub floor: i64,
}

impl ReplayCache {
    /// Remembers a verified authenticator with this time. Fails if it may have been used before.
    pub fn admit(&mut self, authenticator: &Encrypted, time: i64, now: i64) -> Result<(), Refusal> {
        while let Some(&(oldest, _)) = self.seen.first()
            && (oldest < now - MAX_SKEW || self.seen.len() >= CAPACITY)
        {
            self.seen.pop_first();
            self.floor = oldest + 1;
        }
        // A floor far in the future comes from a clock that was wrong, and would refuse everybody.
        let is_known = time >= self.floor || self.floor > now + MAX_SKEW;
        let text = "the authenticator is older than the service remembers: set the client's clock";
        require(is_known, code::SKEW, text)?;
        let is_new = self.seen.insert((time, digest(&authenticator.cipher)));
        require(is_new, code::REPEAT, "the token has been used before")
    }
}
