//! The translation between the numbers of members and their seats in the order.
//!
//! The order keeps its nodes in sets of 64. A cluster can have 65,535 members in its life, so they
//! take turns: the member with the number `n` has the seat `n % 64`. To the order, a new holder of
//! a seat looks like a node that has lost its disk, which it cannot tolerate. Four rules hide that.
//! Below, A is an earlier holder of a seat and B is a later one.
//!
//! 1. **A seat is free only after a gap.** The leader releases A's seat, by a command, once a
//!    configuration without the seat is committed and no later one has it. Only then can the
//!    directory add B. A leader requests configurations only after it has applied the commands of
//!    all earlier leaders, so none brings A back. Each seat of a configuration thus means one
//!    member: its holder in the directory at that place of the log. The gap also makes the leader
//!    forget what A had stored.
//! 2. **Only that member counts for a quorum.** A node drops a vote or an acknowledgement unless
//!    its directory has both the sender and the node itself as holders. So a node that has slept
//!    through any number of changes counts A, but never B with its empty log. And B cannot be
//!    elected while it replays the part of the log in which its seat is A's. A node that receives
//!    a state with other holders forgets what it has counted.
//! 3. **The directory must be recent enough for that.** It can lag behind the log, after a restart
//!    or a long command, and would then take A for B. A node therefore counts nobody until it has
//!    applied the latest configuration before its last one that is not joint. That configuration
//!    names all voters of the last one, and is committed, so the node needs no leader to apply it.
//!    It counts learners only once it has applied the last configuration too, or all commands of
//!    earlier leaders.
//! 4. **B's incarnations follow A's.** The replicas therefore execute B's commands, and skip those
//!    of A that arrive later. There are never more than 64 sessions.
//!
//! Other messages are taken from every node that is not known to be an earlier holder, and replies
//! go to the last sender of the seat. So a node that lags follows a leader that it does not know.
//!
//! A node saves its vote by seat, and may give it to both A and B in one term. At most one of them
//! wins. B counts votes only after a configuration that names it was committed in an earlier term.
//! A would need that configuration to win, and with it does not campaign: either the seat has no
//! vote there, or rule 3 shows A that it has no seat.
//!
//! Introductions concern only founders, and use numbers. An order with fixed members releases no
//! seat. A cluster that has used fewer than 64 numbers releases none either.

use alloc::vec::Vec;

use model::{NodeId, NodeSet};

use crate::directory::{Directory, seat};

/// The members in the seats, as one node knows them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Seats {
    me: NodeId,
    /// The number of changes of the directory that `holders` reflects.
    changes: u64,
    /// The holder of each seat. A seat that was never used belongs to its first number.
    holders: [Option<NodeId>; NodeSet::CAPACITY],
    /// The member that gets the messages to each seat.
    recipients: [NodeId; NodeSet::CAPACITY],
}

impl Seats {
    pub fn new(me: NodeId) -> Seats {
        let mut recipients = core::array::from_fn(|seat| NodeId(seat as u16));
        let holders = recipients.map(Some);
        recipients[seat(me).index()] = me;
        Seats { me, changes: 0, holders, recipients }
    }

    /// Takes the holders from the machine's directory, if it has changed.
    #[inline]
    pub fn follow(&mut self, directory: &Directory) {
        if directory.changes() != self.changes {
            self.take_holders(directory);
        }
    }

    fn take_holders(&mut self, directory: &Directory) {
        self.changes = directory.changes();
        if !directory.reuses_seats() {
            return;
        }
        self.holders.fill(None);
        for holder in directory.holders() {
            self.holders[seat(holder).index()] = Some(holder);
            if seat(holder) != seat(self.me) {
                let recipient = &mut self.recipients[seat(holder).index()];
                *recipient = holder.max(*recipient);
            }
        }
    }

    /// Returns the holders of all seats.
    pub fn holders(&self) -> Vec<Option<NodeId>> {
        self.holders.to_vec()
    }

    /// Returns whether the directory has this member in its seat.
    #[inline]
    pub fn is_holder(&self, member: NodeId) -> bool {
        self.holders[seat(member).index()] == Some(member)
    }

    /// Sends the next messages for the seat of another member to that member.
    #[inline]
    pub fn note_sender(&mut self, member: NodeId) {
        self.recipients[seat(member).index()] = member;
    }

    /// Returns the member that gets the messages to a seat.
    #[inline]
    pub fn recipient(&self, seat: NodeId) -> NodeId {
        self.recipients.get(seat.index()).copied().unwrap_or(seat)
    }
}
