//! The number of starts of a node, which keeps its commands and reads apart from earlier ones.

/// The maximum number of read batches in one incarnation. The number of a batch must never be
/// reused, so the incarnation forms its high bits. At a million batches a second, 2^40 last 12
/// days, and one batch holds all reads that are waiting.
const BATCHES_PER_INCARNATION: u64 = 1 << 40;

/// The distance between the first incarnations of two successive holders of a seat. No node starts
/// 2^32 times, so the commands of a later holder always have higher origins. The number of a read
/// batch has only the low 24 bits of the incarnation, and 2^14 makes those differ too.
const INCARNATIONS_PER_HOLDER: u64 = (1 << 32) + (1 << 14);

/// The current incarnation of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Incarnation {
    /// The number of starts.
    pub number: u64,
    /// Whether the number is on disk. No command or read leaves the node before.
    pub is_durable: bool,
}

impl Incarnation {
    /// Skips the incarnations of so many earlier holders of the node's seat.
    pub fn follow_holders(&mut self, earlier: u64) {
        self.number = self.number.max(earlier * INCARNATIONS_PER_HOLDER);
    }

    /// Returns whether the node had never started before.
    pub fn is_first(&self) -> bool {
        self.number % INCARNATIONS_PER_HOLDER <= 1
    }

    /// Returns whether another incarnation belongs to the same holder of the seat.
    pub fn has_same_holder(&self, other: u64) -> bool {
        self.number / INCARNATIONS_PER_HOLDER == other / INCARNATIONS_PER_HOLDER
    }

    /// Returns the number of the `count`-th read batch of this incarnation.
    pub fn batch(&self, count: u64) -> u64 {
        self.number.wrapping_mul(BATCHES_PER_INCARNATION) + count
    }

    /// Returns whether a read batch belongs to this incarnation.
    pub fn has_batch(&self, batch: u64) -> bool {
        let incarnations = u64::MAX / BATCHES_PER_INCARNATION + 1;
        batch / BATCHES_PER_INCARNATION == self.number % incarnations
    }
}
