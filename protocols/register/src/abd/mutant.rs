//! Deliberate bugs in ABD, which the checker or the simulator must catch.

use model::named;

use super::Message;

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A read returns the value that it found without writing it back.
        NoWriteBack,
        /// An Ack is sent before the version is durable.
        EarlyAck,
        /// A Propagate is sent before the timestamp is durable at the writer.
        EarlyPropagate,
        /// A Value is sent before the version that it reports is durable.
        EarlyValue,
        /// A Query is sent before the node's incarnation is durable.
        EarlyQuery,
        /// A query ends with one reply fewer than a majority.
        FewerValues,
        /// A propagation ends with one reply fewer than a majority.
        FewerAcks,
        /// A node stores every version that it receives, even an older one.
        TakeOlder,
        /// Messages without a reply are not sent again.
        NeverRepeat,
    }
}

impl Mutant {
    /// Returns whether the mutant sends this message without waiting for the disk.
    pub(super) fn sends_early<V>(self, message: &Message<V>) -> bool {
        match message {
            Message::Query { .. } => self == Mutant::EarlyQuery,
            Message::Value { .. } => self == Mutant::EarlyValue,
            Message::Propagate { .. } => self == Mutant::EarlyPropagate,
            Message::Ack { .. } => self == Mutant::EarlyAck,
        }
    }
}
