//! Keeps `members --remove` from leaving a cluster that the failure of one node stops.

use std::collections::BTreeMap;

use model::NodeId;
use replica::joiner::Listing;

use super::operator::Contact;
use crate::failure::Failure;
use crate::print::print_notice;

/// The running members that a cluster needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Quorum {
    Majority,
    AtLeast(usize),
}

/// What becomes of a cluster's tolerance of a failure.
#[derive(PartialEq, Eq, Debug)]
enum Tolerance {
    Kept,
    /// The member is down, so its removal changes nothing. That is how a node is replaced.
    Absent,
    Lost,
}

/// Refuses the removal of a running member, if the others then tolerate no failure.
pub fn check_removal(
    contact: &Contact,
    listing: &Listing,
    member: NodeId,
    quorum: Quorum,
) -> Result<(), Failure> {
    let voters = listing.members.iter().filter(|(_, it)| !it.is_learner);
    let runs = |node, it| contact.client.progress_of(listing.cluster, node, it).is_some();
    let running = voters.map(|(node, it)| (*node, runs(*node, it))).collect();
    match judge(running, member, quorum) {
        Tolerance::Kept => Ok(()),
        Tolerance::Absent => {
            print_notice("WARNING: the cluster tolerates no failure until another node joins");
            Ok(())
        }
        Tolerance::Lost => Err(Failure::new(format!(
            "without {member}, the failure of one more node would stop the cluster. Let another \
             node join first, or add --accept-no-fault-tolerance"
        ))),
    }
}

/// Judges a removal, given whether each voter runs.
fn judge(mut running: BTreeMap<NodeId, bool>, member: NodeId, quorum: Quorum) -> Tolerance {
    // One of them has answered, so this machine cannot reach the addresses that they list.
    if !running.values().any(|runs| *runs) {
        running.values_mut().for_each(|runs| *runs = true);
    }
    let Some(was_running) = running.remove(&member) else { return Tolerance::Kept };
    let needed = match quorum {
        Quorum::Majority => running.len() / 2 + 1,
        Quorum::AtLeast(count) => count,
    };
    // The cluster itself refuses to remove its last member.
    if running.is_empty() || running.values().filter(|runs| **runs).count() > needed {
        return Tolerance::Kept;
    }
    if was_running { Tolerance::Lost } else { Tolerance::Absent }
}

#[cfg(test)]
mod tests {
    use super::Quorum::{AtLeast, Majority};
    use super::Tolerance::{Absent, Kept, Lost};
    use super::*;

    /// Each `+` is a running voter, and each `-` one that is down. The first is removed.
    #[test]
    fn a_running_member_goes_only_if_one_more_may_fail() {
        for (voters, quorum, tolerance) in [
            ("++++", Majority, Kept),
            ("+++", Majority, Lost),
            ("++", Majority, Lost),
            ("++++-", Majority, Lost),
            ("-++", Majority, Absent),
            ("-+++", Majority, Kept),
            ("---", Majority, Lost),
            ("+++", AtLeast(2), Lost),
            ("+++", AtLeast(1), Kept),
            ("++", AtLeast(1), Lost),
        ] {
            let running = (0..).map(NodeId).zip(voters.chars().map(|it| it == '+')).collect();
            assert_eq!(judge(running, NodeId(0), quorum), tolerance, "{voters}");
        }
    }
}
