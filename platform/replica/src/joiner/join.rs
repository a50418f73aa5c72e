//! Joins a running cluster: lists the members, removes the node's old self, and adds the node.
//!
//! Each attempt begins with a linearizable list, so it continues wherever a crash or a lost answer
//! has ended the one before. A call that arrives late is harmless: a number is never used again,
//! and the directory refuses a second member with the same URL.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{slice, vec};

use model::{Moment, NodeId};

use super::calls::{Listing, MemberCall};
use super::interface::{Answer, Question, Refusal, Rejection, Settings, Step};
use super::mutant::JoinerMutant;
use super::place::{Folder, Place, Record};
use super::roster::has_url;
use super::timing::RETRY_INTERVAL;
use crate::directory::Member;

/// A node that asks its contacts, one after the other, to add it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Join {
    /// The contacts; at least one.
    contacts: Vec<String>,
    /// The reasons of those that have failed in this round. The next one is being asked.
    rejections: Vec<(String, Rejection)>,
    /// The time after which no further round begins.
    deadline: Moment,
    /// The role that the node asks for.
    is_learner: bool,
    /// The members with this node's URL that the contact has yet to remove, the next one last.
    old_selves: Vec<(NodeId, Member)>,
}

impl Join {
    pub fn new(contacts: Vec<String>, folder: &Folder, deadline: Moment) -> Join {
        let is_learner = folder.is_learner;
        Join { contacts, rejections: Vec::new(), deadline, is_learner, old_selves: Vec::new() }
    }

    /// Returns the first step of an attempt.
    pub fn list(&self) -> Step {
        self.call(MemberCall::List)
    }

    /// Returns the step after `step`. [`Step::Start`] means that the cluster has granted the place.
    pub fn next(&mut self, step: &Step, answer: Answer, settings: &Settings, now: Moment) -> Step {
        match (step, answer) {
            (_, Answer::Failed(reason)) => self.reject(Rejection::Failed(reason), now),
            (Step::Ask(Question::Call { call, .. }), Answer::Members(listing)) => match call {
                MemberCall::List => self.find_old_selves(listing, settings),
                MemberCall::Add(_) => match listing.changed {
                    Some(node) if listing.members.contains_key(&node) => granted(listing, node),
                    _ => self.reject(Rejection::NoPlace, now),
                },
                _ => self.probe_or_add(listing.cluster, settings),
            },
            (Step::Ask(Question::Probe { member, .. }), Answer::Running(is_running)) => {
                // The operator may have copied the URL of a healthy member.
                if is_running && settings.mutant != JoinerMutant::RemovesRunning {
                    return self.reject(Rejection::Running(member.name.clone()), now);
                }
                self.is_learner = member.is_learner;
                // The cluster forgets the node and its role, so the folder notes both first.
                let keeps_role = settings.mutant != JoinerMutant::ForgetsLearner;
                Step::Write(Record::Learner(self.is_learner && keeps_role))
            }
            (Step::Write(Record::Learner(_)), Answer::Done) => self.remove_old_self(),
            (_, Answer::Done) => self.list(),
            (step, answer) => panic!("`{answer}` does not answer `{step}`."),
        }
    }

    /// A member with this node's URL that has started is an earlier life of this node.
    fn find_old_selves(&mut self, listing: Listing, settings: &Settings) -> Step {
        let own = slice::from_ref(&settings.url);
        let same = listing.members.iter().filter(|(_, member)| has_url(member, own));
        // An operator or an earlier attempt has added it, and no node has started as it yet.
        if let Some((&node, _)) = same.clone().find(|(_, member)| member.name.is_empty()) {
            return granted(listing, node);
        }
        self.old_selves = same.rev().map(|(node, member)| (*node, member.clone())).collect();
        self.probe_or_add(listing.cluster, settings)
    }

    fn probe_or_add(&self, cluster: u64, settings: &Settings) -> Step {
        if let Some((node, member)) = self.old_selves.last().cloned() {
            return Step::Ask(Question::Probe { cluster, node, member });
        }
        let (peers, is_learner) = (vec![settings.url.clone()], self.is_learner);
        self.call(MemberCall::Add(Member { peers, is_learner, ..Member::default() }))
    }

    fn remove_old_self(&mut self) -> Step {
        let (node, _) = self.old_selves.pop().expect("A member was probed.");
        self.call(MemberCall::Remove(node))
    }

    /// Goes on with the next contact, with the next round, or not at all.
    fn reject(&mut self, rejection: Rejection, now: Moment) -> Step {
        self.rejections.push((self.contacts[self.rejections.len()].clone(), rejection));
        if self.rejections.len() < self.contacts.len() {
            return self.list();
        }
        let rejections = core::mem::take(&mut self.rejections);
        let is_running = rejections.iter().any(|(_, it)| matches!(it, Rejection::Running(_)));
        match now < self.deadline && !is_running {
            true => Step::Wait(RETRY_INTERVAL),
            false => Step::Refuse(Refusal::NotAccepted(rejections)),
        }
    }

    fn call(&self, call: MemberCall) -> Step {
        Step::Ask(Question::Call { contact: self.contacts[self.rejections.len()].clone(), call })
    }
}

/// Returns the place of a new member, which needs only the names and peer URLs of the others.
fn granted(listing: Listing, node: NodeId) -> Step {
    let members = listing.members.into_iter().map(|(node, Member { name, peers, .. })| {
        (node, Member { name, peers, ..Member::default() })
    });
    let (cluster, members) = (listing.cluster, members.collect());
    Step::Start(Place { cluster, node, members, has_joined: true })
}
