//! The deliberate bugs of a gateway, and of the lab's clients and GFS.

use model::named;

named! {
    /// The deliberate bugs of a gateway, and of the lab's clients and GFS.
    pub enum Mutant {
        /// No result is recorded, so a repeated call runs again.
        NoReplyCache,
        /// Only the gateway that has run a call recognizes it, and only until it restarts.
        LocalReplyCache,
        /// The id of a request lacks the address and the arguments of its call.
        XidOnly,
        /// A handle is valid only until its gateway restarts.
        VolatileHandles,
        /// A rename gives a file another number, as if a handle held its path.
        PathHandles,
        /// All gateways have the same write verifier, at every start.
        ConstantVerifier,
        /// A call overtakes the unstable writes of its file at the gateway.
        EarlyCommit,
        /// A gateway returns bytes that it has read ahead although the file has changed.
        StaleReadAhead,
        /// A client does not send its writes again when the verifier changes.
        IgnoresVerifier,
        /// A client opens a file without asking whether its cache is current.
        NoRevalidation,
    }
}
