//! The members that changed lists of servers remove.

use std::collections::BTreeMap;

use model::NodeId;
use replica::Member;
use zookeeper::server_list::{ServerList, obsolete_member};

/// Takes the id of each member, and the lists that some members have had. The rest is silent.
fn obsolete(ids: &[u64], histories: &[(u16, &[&[u64]])]) -> Option<u16> {
    let member = |id| Member { name: format!("server.{id}"), ..Member::default() };
    let members = NodeId::first(ids.len()).zip(ids.iter().map(member)).collect();
    let follow = |list: ServerList, ids: &&[u64]| {
        list.followed_by(ids.iter().map(|id| (*id, String::new())).collect())
    };
    let lists = histories
        .iter()
        .map(|(node, history)| (NodeId(*node), history.iter().fold(ServerList::default(), follow)));
    obsolete_member(&members, &BTreeMap::from_iter(lists)).map(|node| node.0)
}

#[test]
fn a_silent_member_goes_only_once_a_majority_has_dropped_or_replaced_it() {
    let old: &[&[u64]] = &[&[1, 2, 3]];
    let shorter: &[&[u64]] = &[&[1, 2, 3], &[1, 2]];
    assert_eq!(obsolete(&[1, 2, 3], &[(0, shorter), (1, shorter)]), Some(2));
    assert_eq!(obsolete(&[1, 2, 3], &[(0, shorter), (1, old)]), None);
    assert_eq!(obsolete(&[1, 2, 3], &[(0, shorter), (1, shorter), (2, old)]), None);
    assert_eq!(obsolete(&[1, 2, 3], &[(0, &[&[1, 2, 3], &[1]])]), None);
    assert_eq!(obsolete(&[1, 2, 3, 4], &[(0, old), (1, old), (2, old)]), None);
    assert_eq!(obsolete(&[1, 2, 3, 3], &[(0, old), (1, old), (3, old)]), Some(2));
    assert_eq!(obsolete(&[1, 2, 3, 3], &[(0, old), (1, old), (2, old)]), None);
}
