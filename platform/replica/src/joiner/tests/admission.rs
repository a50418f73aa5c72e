//! The changes that a member refuses to propose.

use alloc::string::String;

use model::NodeId;

use super::world::{World, member};
use crate::directory::{Directory, Member, MemberChange, MemberError};
use crate::joiner::{Admission, Denial, JoinerMutant, MemberCall};

const ALL: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

fn admission(directory: &Directory) -> Admission<'_> {
    let (max_learners, mutant) = (Some(1), JoinerMutant::None);
    Admission { directory, is_ready: true, connected: &ALL, applied: 100, max_learners, mutant }
}

#[test]
fn a_member_is_added_only_after_the_founders() {
    let (empty, add) = (Directory::default(), MemberCall::Add(member("d")));
    let early = Admission { is_ready: false, ..admission(&empty) };
    assert_eq!(early.check(&add, None), Err(Denial::NotReady));
    let mutant = JoinerMutant::AddsBeforeFounders;
    assert_eq!(Admission { mutant, ..early }.check(&add, None), Ok(()));
}

#[test]
fn a_removal_leaves_a_connected_majority() {
    let world = World::new();
    let two = Admission { connected: &ALL[..2], ..admission(&world.directory) };
    assert_eq!(admission(&world.directory).check(&MemberCall::Remove(NodeId(1)), None), Ok(()));
    assert_eq!(two.check(&MemberCall::Remove(NodeId(1)), None), Err(Denial::NeededForQuorum));
    assert_eq!(two.check(&MemberCall::Remove(NodeId(2)), None), Ok(()));
}

#[test]
fn a_member_that_has_never_started_does_not_replace_the_last_voter() {
    let mut world = World::default();
    world.change(MemberChange::Found([member("a")].into()));
    world.change(MemberChange::Add(Member { name: String::new(), ..member("d") }));
    let (sound, remove) = (admission(&world.directory), MemberCall::Remove(NodeId(0)));
    assert_eq!(sound.check(&remove, None), Err(Denial::Member(MemberError::LastVoter)));
    let mutant = JoinerMutant::CountsUnstarted;
    assert_eq!(Admission { mutant, ..sound }.check(&remove, None), Ok(()));
}

#[test]
fn a_learner_is_promoted_with_nine_tenths_of_the_log() {
    let (world, promote) = (World::with_started(true), MemberCall::Promote(NodeId(3)));
    let (admission, behind) = (admission(&world.directory), Denial::Member(MemberError::NotReady));
    assert_eq!(admission.learner_to_ask(&promote).map(|(node, _)| node), Some(NodeId(3)));
    let verdicts = [None, Some(89), Some(90)].map(|applied| admission.check(&promote, applied));
    assert_eq!(verdicts, [Err(behind), Err(behind), Ok(())]);
}

#[test]
fn only_learners_count_towards_their_limit() {
    let add = |world: World, is_learner| {
        let call = MemberCall::Add(Member { is_learner, ..member("e") });
        admission(&world.directory).check(&call, None)
    };
    assert_eq!(add(World::with_added(true), true), Err(Denial::TooManyLearners));
    assert_eq!(add(World::with_added(true), false), Ok(()));
    assert_eq!(add(World::with_added(false), true), Ok(()));
}
