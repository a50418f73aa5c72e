//! A node that is told to go on alone.

use alloc::vec::Vec;

use model::{NodeId, NodeSet};

use super::world::{World, member};
use crate::directory::{Directory, MemberChange, seat};
use crate::joiner::{Survivor, Takeover};

fn survivor(me: NodeId, directory: Directory) -> Survivor {
    let settled_voters = Some(directory.voters());
    let (founders, is_repairing, is_repeated) = (Vec::new(), false, false);
    Survivor { me, founders, directory, settled_voters, last_slot: 9, is_repairing, is_repeated }
}

#[test]
fn a_survivor_with_any_number_takes_over_once() {
    let (mut world, mut me) = (World::new(), NodeId(2));
    while usize::from(me.0) < NodeSet::CAPACITY {
        world.change(MemberChange::Remove(me));
        if world.directory.reuses_seats() {
            world.change(MemberChange::release(world.directory.leaving()));
        }
        me = world.change(MemberChange::Add(member("c")));
    }
    let (takeover, alone) = survivor(me, world.directory).decide();
    assert!(matches!(takeover, Takeover::Commit(_)), "{takeover:?}");
    assert_eq!(Vec::from_iter(alone.voters().iter()), [seat(me)]);
    let again = |directory| Survivor { is_repeated: true, ..survivor(me, directory) }.decide().0;
    assert_eq!(again(alone.clone()), Takeover::Alone);
    world.directory = alone;
    let added = world.change(MemberChange::Add(Default::default()));
    assert_eq!(again(world.directory.clone()), Takeover::Ignore);
    world.change(MemberChange::Publish(added, member("e")));
    assert_eq!(again(world.directory), Takeover::IgnoreIfOthersRun);
}

#[test]
fn a_survivor_needs_its_whole_log_and_its_membership() {
    let sound = || survivor(NodeId(0), World::new().directory);
    assert_eq!(Survivor { is_repairing: true, ..sound() }.decide().0, Takeover::IncompleteLog);
    assert_eq!(Survivor { last_slot: 0, ..sound() }.decide().0, Takeover::EmptyLog);
    assert_eq!(Survivor { me: NodeId(3), ..sound() }.decide().0, Takeover::NotMember);
}
