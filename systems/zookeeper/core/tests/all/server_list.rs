//! The members that changed lists of servers remove.

use std::collections::BTreeMap;

use model::NodeId;
use replica::Member;
use zookeeper::dynamic_file::Update;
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

#[test]
fn a_dynamic_file_takes_the_changes_of_the_configuration_and_keeps_its_edits() {
    let file = "# note\r\nserver.1 = 0.0.0.0:1:9:Observer;5\r\nserver.2=b:1:9\r\nserver.3=c:1:9\r\n\
                server.7=edited:1:9";
    let old = "server.1=a:1:2:observer\nserver.2=b:1:2:participant\nserver.3=c:1:2:participant\n";
    let new =
        "server.1=a:1:2:participant\nserver.3=e:1:2:participant\nserver.4=d:1:2:observer;d:5\n";
    let update = Update::new(1, old, new);
    let text = update.apply(file);
    let expected = "# note\nserver.1 = 0.0.0.0:1:9:participant;5\nserver.3=e:1:2:participant\n\
                    server.7=edited:1:9\nserver.4=d:1:2:observer;d:5\n";
    assert_eq!(text, expected);
    assert_eq!(update.apply(&text), text);
    let alone = Update::new(1, new, "").apply(&text);
    assert_eq!(alone, "# note\nserver.1 = 0.0.0.0:1:9;5\nserver.7=edited:1:9\n");

    let mut list = ServerList::default().followed_by([1, 2, 3].map(|id| (id, "x:1".into())).into());
    update.apply_to_list(&mut list);
    assert_eq!(Vec::from_iter(list.servers.values()), ["x:1", "e:1", "d:1"]);
}
