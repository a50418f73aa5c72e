//! The deliberate bugs of joining.

use model::named;

named! {
    /// The deliberate bugs of a [`Joiner`](super::Joiner) and of an
    /// [`Admission`](super::Admission), which tests must catch.
    pub enum JoinerMutant {
        /// The code is sound.
        None,
        /// A node that has joined, and has lost only its log, keeps its number.
        KeepsNumber,
        /// A sole founder with an empty folder founds the same cluster again.
        SameCluster,
        /// A node moves its log aside before the cluster has granted it a new place.
        SetsAsideFirst,
        /// A learner removes its old self without writing its role down.
        ForgetsLearner,
        /// A node that has crashed after the removal of its old self obeys its first flags again.
        ForgetsRejoining,
        /// A node removes the member with its URL, although that member is running.
        RemovesRunning,
        /// A founder does not ask whether a running cluster has a member with its URL.
        FoundsBeside,
        /// A node claims the place of a member that has started before.
        ClaimsStarted,
        /// The roster of a single member decides a claim, although that member may be cut off.
        TrustsOneRoster,
        /// A member that has never started can replace the last voter.
        CountsUnstarted,
        /// A member is added before the directory lists the founders, and gets a founder's number.
        AddsBeforeFounders,
    }
}
