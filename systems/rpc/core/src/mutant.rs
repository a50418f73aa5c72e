//! The mutants of calls.

model::named! {
    /// A deliberately broken variant, which the simulator and the checker must catch.
    pub enum Mutant {
        /// The server executes a duplicate instead of repeating its reply.
        NoReplyCache,
        /// The server executes a duplicate of a call that is still running.
        ExecuteWhileRunning,
        /// The server executes a late copy of a session's earlier call.
        ExecuteLateCopy,
        /// The server takes a call in a session that it has evicted for a new one.
        AdoptEvicted,
        /// The server does not compare incarnations, so a restart repeats session numbers.
        NoIncarnation,
        /// The server caches an orphan's result as the reply to the session's next call.
        CacheOrphanReply,
        /// The server never ends an orphan.
        KeepOrphans,
        /// The client reports a timeout as "not executed".
        TimeoutIsFailure,
        /// The client repeats a call in a new session, although the old one may have executed it.
        RepeatInNewSession,
        /// The client takes any reply for that of its call.
        AcceptAnyReply,
    }
}
