//! What a node concludes from the disks and clocks of the members. Nothing here does I/O.

use std::time::Duration;

use model::NodeId;
use serde::{Deserialize, Serialize};

/// The difference from which two clocks disagree. It is above the 7 s of a request, so a message
/// that is late but still useful does not look like a wrong clock.
pub const MAX_SKEW: Duration = Duration::from_secs(10);

/// What a node tells its peers about itself. It follows their messages, so fields keep their order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Vitals {
    pub is_disk_full: bool,
    /// A member whose full disk the cluster cannot do without.
    pub blocker: Option<NodeId>,
    /// Whether its own clock disagrees with most others.
    pub is_clock_wrong: bool,
    /// Its time in milliseconds since 1970.
    pub time: u64,
    /// The recent median of its syncs.
    pub sync_time: Option<Duration>,
}

/// What a node knows of another member.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    pub member: NodeId,
    pub is_connected: bool,
    /// Its last vitals. Until it sends any, it counts as healthy.
    pub vitals: Vitals,
    /// The distance between the two clocks, if those vitals are recent.
    pub skew: Option<Duration>,
}

/// Returns a member whose full disk stops the writes at all nodes.
///
/// A full member still logs what others accept, and so uses up the reserve for deletes. Three or
/// more voters can spare one. Learners do not count, because no quorum needs them. Followers hear
/// only from their leader, so they adopt its verdict.
pub fn blocker(
    me: NodeId,
    is_disk_full: bool,
    leader: Option<NodeId>,
    peers: &[Peer],
    learners: &[NodeId],
) -> Option<NodeId> {
    if let Some(leader) = peers.iter().find(|peer| Some(peer.member) == leader) {
        return leader.vitals.blocker;
    }
    let vitals = Vitals { is_disk_full, ..Vitals::default() };
    let own = Peer { member: me, is_connected: true, vitals, skew: None };
    let mut voters = [&[own], peers].concat();
    voters.retain(|peer| !learners.contains(&peer.member));
    let unfit = voters.iter().filter(|peer| !peer.is_connected || peer.vitals.is_disk_full);
    let spare = usize::from(voters.len() >= 3);
    if unfit.count() <= spare {
        return None;
    }
    voters.iter().find(|peer| peer.is_connected && peer.vitals.is_disk_full).map(|peer| peer.member)
}

/// Returns a peer and the distance to its clock, if most peers disagree with this node's clock. A
/// follower has only one witness, which does not count if it doubts its own clock.
pub fn wrong_clock(leader: Option<NodeId>, peers: &[Peer]) -> Option<(NodeId, Duration)> {
    let mut agreeing = 0;
    let mut disagreeing = Vec::new();
    for peer in peers {
        let is_doubtful_leader = leader == Some(peer.member) && peer.vitals.is_clock_wrong;
        match peer.skew {
            Some(skew) if skew <= MAX_SKEW => agreeing += 1,
            Some(skew) if !is_doubtful_leader => disagreeing.push((peer.member, skew)),
            _ => {}
        }
    }
    if disagreeing.len() > agreeing { disagreeing.first().copied() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: NodeId = NodeId(0);

    fn peer(member: u16) -> Peer {
        Peer { member: NodeId(member), is_connected: true, vitals: Vitals::default(), skew: None }
    }

    #[test]
    fn writes_go_on_only_while_a_majority_has_room() {
        for members in 1..=5 {
            for (full, down) in (0..1u32 << members)
                .flat_map(|full| (0..1u32 << members).step_by(2).map(move |down| (full, down)))
            {
                let peers = Vec::from_iter((1..members).map(|member| Peer {
                    is_connected: down >> member & 1 == 0,
                    vitals: Vitals { is_disk_full: full >> member & 1 == 1, ..Vitals::default() },
                    ..peer(member)
                }));
                let unfit = (full | down).count_ones() as u16;
                match blocker(ME, full & 1 == 1, Some(ME), &peers, &[]) {
                    None => assert!(full & !down == 0 || 2 * unfit < members),
                    Some(member) => {
                        assert_eq!((full & !down) >> member.0 & 1, 1);
                        assert!(unfit > 1 || members < 3);
                    }
                }
            }
        }
    }

    #[test]
    fn a_follower_adopts_the_verdict_of_its_leader() {
        let mut peers = [peer(1), peer(2)];
        peers[0].vitals.blocker = Some(NodeId(2));
        assert_eq!(blocker(ME, false, Some(NodeId(1)), &peers, &[]), Some(NodeId(2)));
        assert_eq!(blocker(ME, false, Some(NodeId(2)), &peers, &[]), None);
    }

    #[test]
    fn only_the_outvoted_clock_is_wrong() {
        let at = |member, skew| Peer { skew: Some(skew), ..peer(member) };
        let (far, leader) = (2 * MAX_SKEW, NodeId(1));
        assert_eq!(wrong_clock(None, &[at(1, far), at(2, MAX_SKEW)]), None);
        assert_eq!(wrong_clock(None, &[at(1, far), at(2, far)]), Some((leader, far)));
        let mut peers = [at(1, far), peer(2)];
        assert_eq!(wrong_clock(Some(leader), &peers), Some((leader, far)));
        peers[0].vitals.is_clock_wrong = true;
        assert_eq!(wrong_clock(Some(leader), &peers), None);
    }
}
