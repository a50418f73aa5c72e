//! Explores every way in which crashes, and lost or late calls, can disturb a node.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use model::{Fingerprint, NodeId};

use super::world::{CLUSTER, World, claim, found, join, settings, url};
use crate::joiner::{
    Answer, Folder, Intent, Joiner, JoinerMutant, MemberCall, Question, Record, Refusal, Rejection,
    Settings, Step,
};

/// The faults in one run: enough to end the attempts of two starts with two contacts each.
const FAULTS: u8 = 4;

struct Case {
    world: World,
    intent: Intent,
    /// The number and the role with which the node must start, or `None` if it must refuse.
    expected: Option<(u16, bool)>,
}

#[derive(Clone, Hash)]
struct State {
    world: World,
    joiner: Joiner,
    /// The calls that the node has given up, and that may still take effect.
    late: Vec<MemberCall>,
    faults_left: u8,
    /// Whether a fault has hit the current start. The operator then starts the node again.
    is_disturbed: bool,
}

fn cases() -> Vec<Case> {
    let case = |world, intent, expected| Case { world, intent, expected };
    let mut cases = vec![case(World::new(), join(), Some((3, false)))];
    for is_learner in [false, true] {
        let (added, started) = (World::with_added(is_learner), World::with_started(is_learner));
        let (same, next) = (Some((3, is_learner)), Some((4, is_learner)));
        let cut_off = Some((NodeId(1), added.directory.clone()));
        let copied = World { running: NodeId::first(4).collect(), ..started.clone() };
        cases.extend([
            case(added.clone(), join(), same),
            case(added, claim(&["b"]), same),
            case(started.clone(), Intent::JoinAgain, next),
            case(started.clone().without_log(), join(), next),
            case(started.clone().wiped(), join(), next),
            case(World { cut_off, ..started.clone().wiped() }, claim(&["b"]), next),
            case(copied.clone().wiped(), join(), None),
            case(copied, Intent::JoinAgain, None),
        ]);
    }
    // The flags give another number than the cluster has.
    let started = World::with_started(false).wiped();
    cases.push(case(started, found(CLUSTER + 1, &["a", "b", "c"]), Some((4, false))));
    cases
}

impl Case {
    /// Returns the number of states, or what has gone wrong in one of them.
    fn explore(&self, mutant: JoinerMutant) -> Result<usize, &'static str> {
        let settings = Settings { mutant, ..settings(self.intent.clone()) };
        let joiner = Joiner::new(self.world.folder.clone(), settings.clone(), self.world.now);
        let world = self.world.clone();
        let first = State { world, joiner, late: vec![], faults_left: FAULTS, is_disturbed: false };
        let (mut stack, mut seen) = (vec![first], BTreeSet::new());
        while let Some(state) = stack.pop() {
            if seen.insert(Fingerprint::of(&state)) {
                self.check(&state)?;
                stack.extend(state.successors(&settings));
            }
        }
        Ok(seen.len())
    }

    fn check(&self, state: &State) -> Result<(), &'static str> {
        let World { folder, directory, running, .. } = &state.world;
        let own: Vec<_> = directory.members().filter(|(_, it)| it.peers == [url("d")]).collect();
        let is_granted = own.iter().any(|(_, member)| member.name.is_empty());
        let has_new_place = folder.place != self.world.folder.place;
        match state.joiner.step() {
            _ if running.iter().any(|node| directory.get(*node).is_none()) => {
                Err("a running member was removed")
            }
            _ if folder.has_log && has_new_place => Err("the old log is beside the new place"),
            Step::Write(Record::SetAside) if folder.has_log && !is_granted => {
                Err("the log is set aside without a new place")
            }
            Step::Start(place) => match own[..] {
                _ if place.cluster != CLUSTER => Err("it founds a second cluster"),
                _ if !is_granted => Err("it has the number of a member that has started"),
                [(node, member)] if self.expected == Some((node.0, member.is_learner)) => {
                    let expected = Folder { place: Some(place.clone()), ..Folder::default() };
                    (node == place.node && *folder == expected).then_some(()).ok_or("bad folder")
                }
                _ => Err("it has another number or role"),
            },
            Step::Refuse(_) if state.is_disturbed => Ok(()),
            Step::Refuse(Refusal::NotAccepted(reasons)) if self.expected.is_none() => {
                let is_running = |(_, reason): &(_, _)| *reason == Rejection::Running("d".into());
                let is_intact = *folder == self.world.folder && reasons.iter().all(is_running);
                is_intact.then_some(()).ok_or("a refusal has changed the folder")
            }
            Step::Refuse(_) => Err("it refuses without a fault"),
            _ => Ok(()),
        }
    }
}

impl State {
    fn successors(&self, settings: &Settings) -> Vec<State> {
        let (step, mut all) = (self.joiner.step(), Vec::new());
        for index in 0..self.late.len() {
            let mut next = State { is_disturbed: true, ..self.clone() };
            next.world.call(&next.late.remove(index));
            all.push(next);
        }
        let mut done = self.clone();
        match (done.world.carry_out(step), step) {
            (Some(answer), _) => all.push(done.clone().answered(answer)),
            (None, Step::Refuse(_)) => all.push(self.clone().restarted(settings)),
            (None, _) => {}
        }
        if self.faults_left == 0 {
            return all;
        }
        let hit = |it: &State| State { faults_left: it.faults_left - 1, ..it.clone() };
        all.push(hit(self).restarted(settings));
        if let Step::Ask(Question::Call { call, .. }) = step {
            let mut late = self.clone();
            late.late.extend(call.change().map(|_| call.clone()));
            for state in [self, &done, &late] {
                let disturbed = State { is_disturbed: true, ..hit(state) };
                all.push(disturbed.answered(Answer::Failed("timeout".into())));
            }
            all.push(hit(&late).restarted(settings));
        }
        all
    }

    fn answered(mut self, answer: Answer) -> State {
        self.joiner.advance(answer, self.world.now);
        self
    }

    /// Only the folder survives a crash. The new joiner has a new clock.
    fn restarted(mut self, settings: &Settings) -> State {
        self.world.now = model::Moment::ZERO;
        self.joiner = Joiner::new(self.world.folder.clone(), settings.clone(), self.world.now);
        State { is_disturbed: false, ..self }
    }
}

#[test]
fn no_fault_after_any_step_changes_the_outcome() {
    for (index, case) in cases().iter().enumerate() {
        let states = case.explore(JoinerMutant::None);
        assert!(states.is_ok_and(|states| states > FAULTS.into()), "case {index}: {states:?}");
    }
}

#[test]
fn the_exploration_catches_the_mutants() {
    let started = "it has the number of a member that has started";
    for (mutant, violation) in [
        (JoinerMutant::KeepsNumber, started),
        (JoinerMutant::SetsAsideFirst, "the log is set aside without a new place"),
        (JoinerMutant::ForgetsLearner, "it has another number or role"),
        (JoinerMutant::ForgetsRejoining, "it refuses without a fault"),
        (JoinerMutant::RemovesRunning, "a running member was removed"),
        (JoinerMutant::FoundsBeside, "it founds a second cluster"),
        (JoinerMutant::ClaimsStarted, started),
        (JoinerMutant::TrustsOneRoster, started),
    ] {
        let found = cases().iter().find_map(|case| case.explore(mutant).err());
        assert_eq!(found, Some(violation), "{mutant}");
    }
}
