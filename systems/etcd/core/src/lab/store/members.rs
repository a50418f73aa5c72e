//! A naive model of the store's directory of members: a list of all that there ever were.

use model::{NodeId, NodeSet};
use replica::{Directory, Member, MemberChange, MemberError};
use serde::{Deserialize, Serialize};

/// The members, each at the index of its number. A removed one leaves an empty place.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Members {
    places: Vec<Option<Member>>,
    corrupt: NodeSet,
    changes: u64,
}

impl Members {
    /// Executes a change, and returns the number of the member.
    pub fn apply(&mut self, change: &MemberChange) -> Result<NodeId, MemberError> {
        let node = self.change(change)?;
        self.changes += 1;
        Ok(node)
    }

    fn change(&mut self, change: &MemberChange) -> Result<NodeId, MemberError> {
        let (MemberChange::Remove(node)
        | MemberChange::Promote(node)
        | MemberChange::Move(node, _)
        | MemberChange::MarkCorrupt(node)
        | MemberChange::Publish(node, _)) = change
        else {
            return self.change_many(change);
        };
        if let MemberChange::Move(_, urls) = change {
            self.check_urls(urls, Some(*node))?;
        }
        let voters = self.places.iter().flatten().filter(|member| !member.is_learner).count();
        let place = self.places.get_mut(node.index()).ok_or(MemberError::NotFound)?;
        let member = place.as_mut().ok_or(MemberError::NotFound)?;
        match change {
            MemberChange::Remove(_) if !member.is_learner && voters == 1 => {
                return Err(MemberError::LastVoter);
            }
            MemberChange::Remove(_) => {
                *place = None;
                self.corrupt.remove(*node);
            }
            MemberChange::Promote(_) if !member.is_learner => return Err(MemberError::NotLearner),
            MemberChange::Promote(_) => member.is_learner = false,
            MemberChange::Move(_, urls) => member.peers.clone_from(urls),
            MemberChange::Publish(_, new) => {
                *member = Member { is_learner: member.is_learner, ..new.clone() };
            }
            _ => _ = self.corrupt.insert(*node),
        }
        Ok(*node)
    }

    /// Executes a change that names no member, or perhaps none.
    fn change_many(&mut self, change: &MemberChange) -> Result<NodeId, MemberError> {
        match change {
            MemberChange::Found(members) if self.places.is_empty() => {
                self.places = members.iter().cloned().map(Some).collect();
            }
            MemberChange::Add(member) => {
                self.check_urls(&member.peers, None)?;
                if self.places.len() >= NodeSet::CAPACITY {
                    return Err(MemberError::TooMany);
                }
                self.places.push(Some(member.clone()));
                return Ok(NodeId(self.places.len() as u16 - 1));
            }
            MemberChange::ClearCorrupt(Some(node)) => {
                self.corrupt.remove(*node);
                return Ok(*node);
            }
            MemberChange::ClearCorrupt(None) => self.corrupt = NodeSet::EMPTY,
            _ => {}
        }
        Ok(NodeId(0))
    }

    fn check_urls(&self, urls: &[String], except: Option<NodeId>) -> Result<(), MemberError> {
        for (index, member) in self.places.iter().enumerate() {
            let is_other = except.is_none_or(|node| node.index() != index);
            let mut known = member.iter().flat_map(|member| &member.peers);
            if is_other && known.any(|url| urls.contains(url)) {
                return Err(MemberError::UrlExists);
            }
        }
        Ok(())
    }

    /// Returns whether the machine has the same directory, and answers each question about it in
    /// the same way.
    pub fn equal(&self, directory: &Directory) -> bool {
        let nodes = || NodeId::first(self.places.len()).zip(&self.places);
        let with = |is_wanted: fn(&Option<Member>) -> bool| -> NodeSet {
            nodes().filter(|(_, place)| is_wanted(place)).map(|(node, _)| node).collect()
        };
        let members = nodes().filter_map(|(node, place)| Some((node, place.as_ref()?)));
        let sets = [
            with(Option::is_none),
            with(|place| place.as_ref().is_some_and(|member| !member.is_learner)),
            with(|place| place.as_ref().is_some_and(|member| member.is_learner)),
            with(|place| place.as_ref().is_some_and(|member| member.name.is_empty())),
        ];
        let others =
            [directory.removed(), directory.voters(), directory.learners(), directory.unstarted()];
        directory.members().eq(members)
            && sets == others
            && (directory.corrupt(), directory.changes()) == (self.corrupt, self.changes)
            && directory.is_empty() == self.places.is_empty()
    }
}
