//! Deliberate bugs in the decisions about members.

model::named! {
    /// The deliberate bugs of [`Membership`](crate::Membership), which tests must catch. The first
    /// five are bugs that the server once had.
    pub enum MembershipMutant {
        /// A founder serves clients before the directory lists the founders.
        ReadyWithoutFounders,
        /// A node that has joined serves clients before its state shows that it has started.
        ReadyBeforeStart,
        /// A sole founder that has lost its data goes on beside the members of its first cluster.
        IgnoresForeigner,
        /// A founder that has lost its data waits for ever if the other founders were replaced.
        IgnoresParticipants,
        /// A node with a name looks for the founders at their first URLs after a restart.
        PrefersFirstUrls,
        /// A removed node goes on.
        IgnoresRemoval,
        /// A message of an earlier holder of a seat counts as one of the current holder.
        HearsFormerHolder,
        /// A message of a later holder of a seat counts towards a quorum of an old configuration.
        CountsLaterHolder,
        /// A node counts votes although its directory is older than its configuration.
        TrustsOldDirectory,
        /// A member continues the session of the earlier holder of its seat.
        KeepsSession,
        /// The leader releases a seat while a configuration names it, and so keeps its progress.
        KeepsProgress,
    }
}
