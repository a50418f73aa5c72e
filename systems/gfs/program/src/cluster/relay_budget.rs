//! Limits the bytes that wait at the master on their way between other nodes. No task and no
//! buffer limits those.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use model::NodeId;

use super::{WRITE_BUDGET, lock};

const MAX_BYTES: usize = 3 * WRITE_BUDGET;

/// The bytes for one recipient, so that a stalled one leaves room for the others. All writes of
/// one sender fit.
const MAX_BYTES_PER_RECIPIENT: usize = WRITE_BUDGET;

/// The bytes that wait for each recipient.
#[derive(Clone, Default)]
pub struct RelayBudget(Arc<Mutex<HashMap<NodeId, usize>>>);

/// Bytes that count until they are dropped.
struct Relayed {
    data: Bytes,
    to: NodeId,
    budget: RelayBudget,
}

impl RelayBudget {
    /// Counts bytes for as long as the result lives, unless they exceed a limit.
    pub fn admit(&self, to: NodeId, data: Bytes) -> Option<Bytes> {
        let mut waiting = lock(&self.0);
        let total: usize = waiting.values().sum();
        let own = waiting.entry(to).or_default();
        if total + data.len() > MAX_BYTES || *own + data.len() > MAX_BYTES_PER_RECIPIENT {
            return None;
        }
        *own += data.len();
        Some(Bytes::from_owner(Relayed { data, to, budget: self.clone() }))
    }
}

impl AsRef<[u8]> for Relayed {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Relayed {
    fn drop(&mut self) {
        lock(&self.budget.0).entry(self.to).and_modify(|bytes| *bytes -= self.data.len());
    }
}

#[cfg(test)]
mod tests {
    use gfs::MAX_RECORD;

    use super::*;

    #[test]
    fn a_stalled_recipient_leaves_room_for_the_others() {
        let (budget, record) = (RelayBudget::default(), Bytes::from(vec![0; MAX_RECORD]));
        let fill = |to| Vec::from_iter(std::iter::from_fn(|| budget.admit(to, record.clone())));
        let queues = Vec::from_iter(NodeId::first(4).map(fill));
        assert_eq!(Vec::from_iter(queues.iter().map(Vec::len)), [4, 4, 4, 0]);
        drop(queues);
        assert_eq!(fill(NodeId(3)).len(), 4);
    }
}
