//! The properties of members that the simulator verifies.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{Epoch, Invariant, Mark, NodeId, Protocol};

use super::{Membership, Phase};
use crate::directory::seat;
use crate::machine::Machine;
use crate::replica::{Command, Replica};

impl<M, O> Protocol for Membership<O, M>
where
    M: Machine,
    O: Protocol + Order<Command = Command<M::Command>>,
{
    type Mutant = O::Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "a term has one leader", holds: Self::terms_have_one_leader },
        Invariant { name: "directories agree", holds: Self::directories_agree },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a member is ready", seen: |_, member| member.is_ready },
        Mark {
            name: "a leader hands its role over",
            seen: |_, member| member.phase == Phase::HandingOver,
        },
        Mark {
            name: "a later holder of a seat leads",
            seen: |_, member| member.elected_at.is_some() && member.id() != seat(member.id()),
        },
    ];

    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        Replica::check_step(&before.replica, &after.replica)
    }

    fn is_periodic(message: &Self::Message) -> bool {
        Replica::<O, M>::is_periodic(message)
    }

    fn check_at_rest(members: &[&Self]) -> Result<(), String> {
        let running = members.iter().filter(|member| member.phase != Phase::Exited);
        if let Some(member) = running.clone().find(|member| !member.is_ready) {
            return Err(format!("{} is not ready for clients.", member.id()));
        }
        Replica::check_at_rest(&running.map(|member| &member.replica).collect::<Vec<_>>())
    }

    fn is_joining(&self) -> bool {
        self.replica.is_joining()
    }

    const EPOCH_NAME: &'static str = O::EPOCH_NAME;

    fn epoch(&self) -> Option<Epoch> {
        self.replica.epoch()
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Membership<O, M> {
    fn terms_have_one_leader(members: &[&Self]) -> Result<(), String> {
        let term = |member: &Self| member.elected_at.map(|_| member.replica.leader().0);
        let pair = find_pair(members, |one, other| term(one).is_some() && term(one) == term(other));
        pair.map_or(Ok(()), |(one, other)| Err(format!("{one} and {other} lead the same term.")))
    }

    /// Directories that have had as many changes are equal.
    fn directories_agree(members: &[&Self]) -> Result<(), String> {
        let differ = |one: &Self, other: &Self| {
            let both = one.machine().directory().zip(other.machine().directory());
            both.is_some_and(|(one, other)| one.changes() == other.changes() && one != other)
        };
        find_pair(members, differ).map_or(Ok(()), |(one, other)| {
            Err(format!(
                "{one} and {other} have applied as many changes, but their members differ."
            ))
        })
    }
}

/// Returns the numbers of two members for which a condition holds.
fn find_pair<M: Machine, O: Order<Command = Command<M::Command>>>(
    members: &[&Membership<O, M>],
    holds: impl Fn(&Membership<O, M>, &Membership<O, M>) -> bool,
) -> Option<(NodeId, NodeId)> {
    members.iter().enumerate().find_map(|(index, one)| {
        let other = members[index + 1..].iter().find(|other| holds(one, other))?;
        Some((one.id(), other.id()))
    })
}
