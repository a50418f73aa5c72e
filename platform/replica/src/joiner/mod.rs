//! How a node finds its place in a cluster before it starts.
//!
//! A [`Joiner`] decides from the data folder and the operator's [`Intent`]:
//!
//! | intent | the folder has a log | it has none |
//! |---|---|---|
//! | found | restarts | founds, unless a running cluster has a member with its URL |
//! | claim | restarts | becomes the member with its URL, if that has never started |
//! | join | restarts if it has joined | removes the member with its URL, and adds itself |
//!
//! A member that has lost its log has forgotten its votes, so it never takes part under its old
//! number again. With contacts it joins as a new member; otherwise it refuses to start.
//!
//! A new member asks to be a voter. The leader lets it vote once it has started and caught up, so a
//! joiner never promotes itself. The member that receives a call checks it with an [`Admission`].
//!
//! After a crash at any step of joining, a node continues from its directory alone. If it loses the
//! directory while it joins, it keeps its number, which has never voted: see `raft/replication.rs`.

mod admission;
mod calls;
mod claim;
mod inquiry;
mod interface;
mod join;
mod mutant;
mod place;
mod roster;
mod sole_founder;
mod survivor;
#[cfg(test)]
mod tests;
mod timing;

use alloc::string::String;
use alloc::vec::Vec;

use model::Moment;

pub use admission::{Admission, Denial};
pub use calls::{Listing, MemberCall};
use claim::Claim;
pub use inquiry::{Inquiry, Response};
pub use interface::{Answer, Intent, Question, Refusal, Rejection, Settings, Step};
use join::Join;
pub use mutant::JoinerMutant;
pub use place::{Folder, Place, Record};
pub use roster::{Roster, member_elsewhere};
pub use sole_founder::{cluster_of_sole_founder, has_same_founder};
pub use survivor::{Survivor, Takeover};

/// Finds the place of a node, one step at a time. A driver carries out [`step`](Joiner::step) and
/// passes the result to [`advance`](Joiner::advance), until the step is a start or a refusal.
///
/// The node may crash at any time: a new joiner continues from the folder. The old files stay where
/// they are until the cluster has granted a new place, and are gone before the folder names it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Joiner {
    folder: Folder,
    settings: Settings,
    phase: Phase,
    step: Step,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    /// A founder asks the others whether they are in another cluster that knows it.
    LookingAround {
        place: Place,
        own: Vec<String>,
        others: Vec<String>,
    },
    Claiming(Claim),
    Joining(Join),
    /// The node has this place, and makes its folder remember it.
    Saving(Place),
    Finished,
}

impl Joiner {
    /// Creates the joiner of a node that starts now.
    pub fn new(folder: Folder, settings: Settings, now: Moment) -> Joiner {
        let step = Step::Refuse(Refusal::NoContacts);
        let mut joiner = Joiner { folder, settings, phase: Phase::Finished, step };
        joiner.step = joiner.begin(now);
        joiner
    }

    /// Returns what the driver must do now.
    pub fn step(&self) -> &Step {
        &self.step
    }

    /// Takes the result of the current step, and moves to the next one.
    ///
    /// # Panics
    /// Panics if the answer is not of the kind that the step names, or if the step was the last.
    pub fn advance(&mut self, answer: Answer, now: Moment) {
        if let Step::Write(record) = &self.step {
            assert_eq!(answer, Answer::Done, "A driver that cannot write stops.");
            self.folder.apply(record);
        }
        self.step = match &mut self.phase {
            Phase::LookingAround { place, own, others } => {
                let Answer::Rosters(answers) = answer else { panic!("`{answer}` has no rosters.") };
                let rosters: Vec<_> = answers.into_iter().flatten().collect();
                let (place, own, others) = (place.clone(), own.clone(), others.clone());
                match member_elsewhere(&rosters, place.cluster, &own) {
                    Some(true) => self.claim(own, others, now),
                    Some(false) => Step::Refuse(Refusal::AlreadyAdded),
                    None => self.found(place, now),
                }
            }
            Phase::Claiming(claim) => match claim.next(answer, self.settings.mutant, now) {
                Step::Start(place) => self.move_to(place),
                Step::Refuse(Refusal::HasStarted { .. }) if !self.settings.rejoin.is_empty() => {
                    self.join_again(now)
                }
                step => step,
            },
            Phase::Joining(join) => match join.next(&self.step, answer, &self.settings, now) {
                Step::Start(place) => self.move_to(place),
                step => step,
            },
            Phase::Saving(place) => match self.step {
                Step::Write(Record::SetAside) => Step::Write(Record::Place(place.clone())),
                _ => Step::Start(place.clone()),
            },
            Phase::Finished => panic!("No step follows `{}`.", self.step),
        };
        if matches!(self.step, Step::Start(_) | Step::Refuse(_)) {
            self.phase = Phase::Finished;
        }
    }

    fn begin(&mut self, now: Moment) -> Step {
        let remembered = self.folder.place.clone().filter(|_| self.has_data());
        match (self.settings.intent.clone(), remembered) {
            (Intent::Found { .. } | Intent::Claim { .. }, Some(place)) => self.restart(place, now),
            (Intent::Found { place, .. }, None) if self.has_data() => self.restart(place, now),
            // The others may no longer know this node, or already know it as a new member.
            (Intent::Found { .. }, None)
                if self.is_between_places() || self.has_left_founders() =>
            {
                self.join_again(now)
            }
            (Intent::Claim { .. }, None) if self.is_between_places() => self.join_again(now),
            (Intent::Found { place, own, others }, None) => {
                self.look_around(place, own, others, now)
            }
            (Intent::Claim { own, others }, None) => self.claim(own, others, now),
            (Intent::Given(place), _) => self.restart(place, now),
            (Intent::Join(contacts), _) => self.restart_or_join(contacts, now),
            (Intent::JoinAgain, _) => self.join_again(now),
        }
    }

    fn has_data(&self) -> bool {
        self.folder.has_data || self.keeps_number()
    }

    /// Returns whether an earlier start has begun to join again, and this one can continue.
    fn is_between_places(&self) -> bool {
        self.folder.is_rejoining
            && !self.settings.rejoin.is_empty()
            && self.settings.mutant != JoinerMutant::ForgetsRejoining
    }

    fn has_left_founders(&self) -> bool {
        self.folder.joined_place().is_some() && !self.settings.rejoin.is_empty()
    }

    fn keeps_number(&self) -> bool {
        self.settings.mutant == JoinerMutant::KeepsNumber && self.folder.joined_place().is_some()
    }

    /// Starts with a place that is known. Recovery reports the remains of a lost log as damage.
    fn restart(&mut self, place: Place, now: Moment) -> Step {
        match !place.has_joined && self.is_founder_no_more(&place) {
            true => self.restart_or_join(self.settings.rejoin.clone(), now),
            false => Step::Start(place),
        }
    }

    /// Returns whether a founder goes on as a member that joins. A sole founder without a log does
    /// so at once if it has contacts, because no other founder could refuse it.
    fn is_founder_no_more(&self, place: &Place) -> bool {
        let can_join = !self.settings.rejoin.is_empty();
        self.folder.joined_place().is_some()
            || (place.is_sole_founder() && !self.folder.has_log && can_join)
    }

    fn restart_or_join(&mut self, contacts: Vec<String>, now: Moment) -> Step {
        // Without its log, the node has forgotten its votes, so it must not keep its number.
        match self.folder.joined_place().filter(|_| self.folder.has_log || self.keeps_number()) {
            Some(place) => Step::Start(place.clone()),
            None => self.join(contacts, now),
        }
    }

    /// The flags do not give the number of a cluster that was restored, or that has grown. Its
    /// members would not refuse this node, but ignore it. So the node asks them first.
    fn look_around(
        &mut self,
        mut place: Place,
        own: Vec<String>,
        others: Vec<String>,
        now: Moment,
    ) -> Step {
        if place.is_sole_founder() && self.settings.mutant != JoinerMutant::SameCluster {
            place.cluster = cluster_of_sole_founder(None, place.cluster, self.settings.random);
        }
        if others.is_empty() || self.settings.mutant == JoinerMutant::FoundsBeside {
            return self.found(place, now);
        }
        let question = Question::Rosters(others.clone());
        self.phase = Phase::LookingAround { place, own, others };
        Step::Ask(question)
    }

    fn found(&mut self, place: Place, now: Moment) -> Step {
        if self.is_founder_no_more(&place) {
            return self.join_again(now);
        }
        self.phase = Phase::Saving(place.clone());
        Step::Write(Record::Place(place))
    }

    fn claim(&mut self, own: Vec<String>, others: Vec<String>, now: Moment) -> Step {
        if self.settings.has_fixed_members {
            return Step::Refuse(Refusal::FixedMembers);
        }
        if others.is_empty() {
            return Step::Refuse(Refusal::NoOthers);
        }
        let claim = Claim::new(own, others, now);
        let step = claim.ask();
        self.phase = Phase::Claiming(claim);
        step
    }

    fn join_again(&mut self, now: Moment) -> Step {
        self.join(self.settings.rejoin.clone(), now)
    }

    fn join(&mut self, contacts: Vec<String>, now: Moment) -> Step {
        if contacts.is_empty() {
            return Step::Refuse(Refusal::NoContacts);
        }
        let join = Join::new(contacts, &self.folder, now + self.settings.patience);
        let step = match self.settings.mutant {
            JoinerMutant::SetsAsideFirst if self.folder.has_data => Step::Write(Record::SetAside),
            _ => join.list(),
        };
        self.phase = Phase::Joining(join);
        step
    }

    /// Takes a new place. The old log goes first: no start may find it beside the new number.
    fn move_to(&mut self, place: Place) -> Step {
        self.phase = Phase::Saving(place);
        Step::Write(Record::SetAside)
    }
}
