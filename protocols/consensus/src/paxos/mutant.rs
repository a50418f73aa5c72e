//! Deliberate bugs in Paxos, which the checker or the simulator must catch.

use model::named;

use super::Message;

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A proposer goes on to phase 2 with one promise fewer than a majority.
        FewerPromises,
        /// A value counts as chosen with one vote fewer than a majority.
        FewerVotes,
        /// An acceptor sends a promise before it is durable, so a crash can forget it.
        EarlyPromise,
        /// An acceptor reports a vote before it is durable.
        EarlyAccepted,
        /// A proposer asks for votes before its ballot is durable, so it can use the ballot twice.
        EarlyAccept,
        /// A proposer puts its own value to the vote, whatever acceptors have reported.
        OwnValue,
        /// A proposer adopts the reported vote of the lowest ballot instead of the highest.
        LowestVote,
        /// An acceptor votes in a lower ballot than the one it has promised.
        VoteBelowPromise,
        /// A promise for an earlier ballot counts for the current one.
        TakeStalePromise,
    }
}

impl Mutant {
    /// Returns whether the mutant sends this message without waiting for the disk.
    pub(super) fn sends_early<V>(self, message: &Message<V>) -> bool {
        match message {
            Message::Promise { .. } => self == Mutant::EarlyPromise,
            Message::Accepted { .. } => self == Mutant::EarlyAccepted,
            Message::Accept { .. } => self == Mutant::EarlyAccept,
            _ => false,
        }
    }
}
