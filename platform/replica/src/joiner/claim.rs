//! Claims the place of a member that an operator has added.
//!
//! The node asks the others which member has its URL. It needs no permission, because it changes
//! nothing. It must not become a member that has started before: that member may have voted, and
//! this node would not remember it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::Moment;

use super::calls::Listing;
use super::interface::{Answer, Question, Refusal, Step};
use super::mutant::JoinerMutant;
use super::place::Place;
use super::roster::{self, Roster, has_url};
use super::timing::{CLAIM_TIMEOUT, REFUSAL_TIMEOUT, RETRY_INTERVAL};

/// A node that asks for rosters until they show which member it is.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Claim {
    /// The node's own URLs.
    own: Vec<String>,
    /// The URLs of the nodes that it asks.
    others: BTreeSet<String>,
    began: Moment,
}

impl Claim {
    pub fn new(own: Vec<String>, others: Vec<String>, now: Moment) -> Claim {
        Claim { own, others: others.into_iter().collect(), began: now }
    }

    /// Returns the first step of an attempt.
    pub fn ask(&self) -> Step {
        Step::Ask(Question::Rosters(self.others.iter().cloned().collect()))
    }

    /// Returns the step after an answer. [`Step::Start`] means that the place is free.
    pub fn next(&mut self, answer: Answer, mutant: JoinerMutant, now: Moment) -> Step {
        let Answer::Rosters(answers) = answer else { return self.ask() };
        let (mut rosters, mut reasons) = (Vec::new(), Vec::new());
        for (url, answer) in self.others.iter().zip(answers) {
            match answer {
                Ok(roster) => rosters.push(roster),
                Err(reason) => reasons.push(format!("{url}: {reason}")),
            }
        }
        let elapsed = now - self.began;
        match self.decide(&rosters, mutant) {
            Some(Ok(place)) => return Step::Start(place),
            Some(Err(refusal)) if elapsed > REFUSAL_TIMEOUT => return Step::Refuse(refusal),
            None if elapsed > CLAIM_TIMEOUT => return Step::Refuse(Refusal::NoQuorum(reasons)),
            _ => {}
        }
        // The list in the flags may lack the leader.
        let members = rosters.iter().flat_map(|roster| roster.directory.members());
        let started = members.filter(|(_, it)| !it.name.is_empty() && !has_url(it, &self.own));
        self.others.extend(started.flat_map(|(_, member)| member.peers.clone()));
        Step::Wait(RETRY_INTERVAL)
    }

    /// Returns the place of the node, or `None` if the answers do not suffice.
    fn decide(&self, rosters: &[Roster], mutant: JoinerMutant) -> Option<Result<Place, Refusal>> {
        let latest = roster::latest(rosters, &self.own)?;
        if !roster::is_current(latest, rosters) && mutant != JoinerMutant::TrustsOneRoster {
            return None;
        }
        let Listing { cluster, members, .. } = Listing::of(latest.cluster, &latest.directory, None);
        let matching = members.iter().filter(|(_, member)| has_url(member, &self.own));
        Some(match matching.max_by_key(|(_, member)| member.name.is_empty()) {
            Some((&node, it)) if it.name.is_empty() || mutant == JoinerMutant::ClaimsStarted => {
                Ok(Place { cluster, node, members, has_joined: true })
            }
            Some((&node, _)) => Err(Refusal::HasStarted { own: self.own.clone(), cluster, node }),
            None => Err(Refusal::NotAdded(self.own.clone())),
        })
    }
}
