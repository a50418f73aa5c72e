//! The cluster's version, in every small cluster and in stories.

use model::NodeId;
use served::{ClusterVersion, Statement, Version, Witness};

const OLD: Version = Version::PREVIOUS;
const NEW: Version = Version::CURRENT;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Program {
    Down,
    TooOld,
    Previous,
    Held,
    Current,
}

fn statement(program: Program) -> Option<Statement> {
    match program {
        Program::Down => None,
        Program::TooOld => Some(Statement::of_release(Version(OLD.0 - 1))),
        Program::Previous => Some(Statement::of_release(OLD)),
        Program::Held => Some(ClusterVersion::new(OLD, true).statement()),
        Program::Current => Some(ClusterVersion::new(OLD, false).statement()),
    }
}

#[test]
fn it_rises_exactly_if_every_member_runs_this_release_and_none_holds() {
    use Program::{Current, Down, Held, Previous, TooOld};
    let all = [Down, TooOld, Previous, Held, Current];
    for own in [Held, Current] {
        for others in all.into_iter().flat_map(|first| all.map(|second| [first, second])) {
            let members = [NodeId(1), NodeId(2)];
            let mut node = ClusterVersion::new(OLD, own == Held);
            node.set_members(&members);
            for (member, program) in members.into_iter().zip(others) {
                if let Some(statement) = statement(program) {
                    node.note(member, Witness::Member, statement);
                }
                node.advance();
                assert_eq!(node.refuses(member), program == TooOld);
            }
            let expected = if own == Current && others == [Current; 2] { NEW } else { OLD };
            assert_eq!(node.statement().reached, expected, "{own:?} beside {others:?}");
        }
    }
}

#[test]
fn only_an_honest_member_can_tell_the_version() {
    let claim = Statement::of_release(Version(NEW.0 + 1));
    for (witness, expected) in
        [(Witness::Member, NEW), (Witness::Byzantine, OLD), (Witness::Worker, OLD)]
    {
        let mut node = ClusterVersion::new(OLD, true);
        node.note(NodeId(1), witness, claim);
        assert_eq!(node.statement().reached, expected, "{witness:?}");
    }
}

#[test]
fn after_the_rise_only_a_worker_may_run_the_previous_release() {
    let (member, worker) = (NodeId(1), served::FIRST_WORKER);
    let mut node = ClusterVersion::new(NEW, false);
    node.note(worker, Witness::Worker, Statement::of_release(OLD));
    node.note(member, Witness::Member, Statement::of_release(OLD));
    assert!(node.refuses(member) && !node.refuses(worker));
    assert_eq!(node.statement().reached, NEW);

    // A follower may be silent until it is spoken to, so its restart alone ends the refusal.
    node.keep_connected(&[]);
    assert!(!node.refuses(member));
}

#[test]
fn a_member_that_has_left_must_state_its_release_again() {
    let mut node = ClusterVersion::new(OLD, false);
    node.set_members(&[NodeId(1), NodeId(2)]);
    node.note(NodeId(1), Witness::Member, statement(Program::Current).unwrap());
    node.keep_connected(&[NodeId(2)]);
    node.note(NodeId(2), Witness::Member, statement(Program::Current).unwrap());
    node.advance();
    assert_eq!(node.statement().reached, OLD);
}
