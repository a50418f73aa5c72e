//! Coordinated attack, the problem of the two generals.

use std::collections::BTreeMap;

use model::{NodeId, NodeSet};

use super::Monitor;

/// The guarantees of coordinated attack (Gray 1978).
///
/// Safety:
/// - *Agreement*: either all generals attack, or none does.
/// - *Validity*: a general attacks only if the first general has received the order.
///
/// Liveness:
/// - *Termination*: every correct general decides eventually.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct CoordinatedAttack {
    is_attack_ordered: bool,
    attacks: BTreeMap<NodeId, bool>,
}

/// For protocols whose requests are orders, and whose indications say whether a general attacks.
impl<Request, Indication: Clone + Into<bool>> Monitor<Request, Indication> for CoordinatedAttack {
    fn requested(&mut self, node: NodeId, _: &Request) {
        self.is_attack_ordered |= node == NodeId(0);
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        let attacks = indication.clone().into();
        if attacks && !self.is_attack_ordered {
            return Err(format!("{node} attacks, but no general has received the order."));
        }
        self.attacks.insert(node, attacks);
        match self.attacks.iter().find(|&(_, &other)| other != attacks) {
            None => Ok(()),
            Some((other, _)) => {
                let (attacker, idle) = if attacks { (node, *other) } else { (*other, node) };
                Err(format!("{attacker} attacks, but {idle} does not."))
            }
        }
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        match correct.iter().find(|node| !self.attacks.contains_key(node)) {
            None => Ok(()),
            Some(node) => Err(format!("{node} is correct, but has not decided.")),
        }
    }
}
