//! Deliberate bugs in Multi-Paxos, which the checker or the simulator must catch.

use model::named;

use super::Message;

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// P1a is sent before the ballot is durable. After a crash, the node can lead the same
        /// ballot again, with other commands.
        EarlyP1a,
        /// P1b is sent before the promise is durable.
        EarlyP1b,
        /// P2b is sent before the commands are durable.
        EarlyP2b,
        /// A scout needs one promise fewer than a majority.
        FewerPromises,
        /// A commander needs one acceptor fewer than a majority.
        FewerAcceptors,
        /// An acceptor accepts commands below the ballot that it has promised.
        AcceptLowerBallot,
        /// A new leader proposes the command of the lowest ballot again, not that of the highest.
        LowestBallot,
        /// A new leader leaves gaps between the commands that it found.
        LeaveGaps,
        /// A replica delivers what it has accepted in a slot that is decided, whatever the ballot.
        DeliverOtherBallot,
        /// A leader serves reads without checking that it still leads.
        UnconfirmedRead,
        /// A new leader serves reads before the commands that it found are decided.
        ReadBeforeAdopted,
        /// A leader announces each decision only once. A node that misses the last one never
        /// learns it.
        DecideOnce,
    }
}

impl Mutant {
    /// Returns whether the mutant sends this message without waiting for the disk.
    pub(super) fn sends_early<V>(self, message: &Message<V>) -> bool {
        match self {
            Mutant::EarlyP1a => matches!(message, Message::P1a { .. }),
            Mutant::EarlyP1b => matches!(message, Message::P1b { .. }),
            Mutant::EarlyP2b => matches!(message, Message::P2b { .. }),
            _ => false,
        }
    }
}
