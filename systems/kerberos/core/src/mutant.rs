//! Deliberate bugs in the protocol. The attacker of the lab exploits each.

use model::named;

named! {
    /// A step of the protocol that is left out.
    pub enum Mutant {
        /// A service accepts a ticket alone, so anybody who has seen it can use it.
        NoAuthenticator,
        /// A service ignores the time in an authenticator, so a copy works again later.
        NoTimestamp,
        /// A service remembers no authenticators, so a copy works again at once.
        NoReplayCache,
        /// A service believes the name in the authenticator, which the client writes itself.
        TrustsName,
        /// The KDC responds to anybody with a ciphertext in the client's key.
        NoPreauthentication,
        /// The KDC does not check that the authenticator belongs to this request.
        NoChecksum,
        /// A client does not check which request the KDC has answered.
        TrustsReply,
    }
}
