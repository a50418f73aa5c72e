//! Deliberate bugs of the replica.

use model::named;

named! {
    /// The deliberate bugs of the replica, which the simulator must catch.
    pub enum ReplicaMutant {
        /// The replica is sound.
        None,
        /// A node installs a state although it has later commands.
        OldState,
        /// The log is cut although the state that replaces it is not on disk.
        StateNotSaved,
        /// A node keeps its own sessions instead of those of the state.
        LostSessions,
        /// Commands that were waiting are executed although the state includes them.
        AppliedTwice,
        /// A node that is offered a second state continues with the parts of the first.
        MixedStates,
        /// A node continues after a state that it has received, but with its old machine.
        OldMachine,
        /// Followers acknowledge commands, but execute none, so a failover loses all data.
        OnlyLeaderExecutes,
    }
}
