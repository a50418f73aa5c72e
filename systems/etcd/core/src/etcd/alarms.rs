//! The alarms that clients have raised. They last until a client disarms them.
//!
//! In the log, a change of the alarms has the form of a change of a member that cannot exist. An
//! alarm changes the result of no other command: each node refuses the writes of its own clients.

use alloc::collections::BTreeSet;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use replica::MemberChange;
use serde::{Deserialize, Serialize};

use super::command::Command;
use super::reply::Error;

/// The maximum number of alarms: both kinds for twice as many ids as a cluster has seats.
pub const MAX_ALARMS: usize = 256;

/// The number of the member that stands for the alarms.
const NO_MEMBER: NodeId = NodeId(u16::MAX);

const RAISE: &str = "raise";
const DISARM: &str = "disarm";

/// An alarm about a member.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Alarm {
    /// What is wrong.
    pub kind: AlarmKind,
    /// The id of the member in etcd's API. As in etcd, no such member needs to exist.
    pub member: u64,
}

/// The kinds of alarms.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum AlarmKind {
    /// The cluster accepts no puts and no new leases.
    NoSpace,
    /// The cluster accepts no writes.
    Corrupt,
}

impl Alarm {
    /// Returns the command that raises this alarm.
    pub fn raise(self) -> Command {
        self.command(RAISE)
    }

    /// Returns the command that disarms this alarm.
    pub fn disarm(self) -> Command {
        self.command(DISARM)
    }

    fn command(self, action: &str) -> Command {
        let words = Vec::from([action.into(), self.kind.to_string(), self.member.to_string()]);
        Command::Member(MemberChange::Move(NO_MEMBER, words))
    }

    /// Returns the alarm that a change is about, if any, and whether the change raises it.
    pub(crate) fn in_change(change: &MemberChange) -> Option<(Alarm, bool)> {
        let MemberChange::Move(NO_MEMBER, words) = change else { return None };
        let [action, kind, member] = words.as_slice() else { return None };
        let mut kinds = [AlarmKind::NoSpace, AlarmKind::Corrupt].into_iter();
        let kind = kinds.find(|known| known.to_string() == *kind)?;
        Some((Alarm { kind, member: member.parse().ok()? }, action == RAISE))
    }

    /// Adds this alarm to the raised ones, or removes it.
    pub(super) fn set(self, is_raised: bool, alarms: &mut BTreeSet<Alarm>) -> Result<(), Error> {
        if !is_raised {
            alarms.remove(&self);
        } else if alarms.len() < MAX_ALARMS || alarms.contains(&self) {
            alarms.insert(self);
        } else {
            return Err(Error::TooManyRequests);
        }
        Ok(())
    }
}

impl Display for AlarmKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::etcd::{Etcd, Reply};
    use replica::Machine;

    const ALARM: Alarm = Alarm { kind: AlarmKind::NoSpace, member: u64::MAX };

    fn transfer(store: &Etcd) -> Etcd {
        let (mut copy, mut next) = (Etcd::default(), Some(Bytes::new()));
        while let Some(place) = next {
            let part;
            (part, next) = store.part(&place);
            copy.add_part(part);
        }
        copy
    }

    #[test]
    fn an_alarm_is_a_part_of_the_state_until_it_is_disarmed() {
        let mut store = Etcd::default();
        store.apply(ALARM.raise(), 0);
        store.apply(Alarm { member: 1, ..ALARM }.disarm(), 0);
        assert_eq!(transfer(&store).alarms(), &BTreeSet::from([ALARM]));
        assert!(store.clone().without_members().alarms().is_empty());
        store.apply(ALARM.disarm(), 0);
        assert_eq!(transfer(&store), Etcd::default());
    }

    #[test]
    fn the_number_of_alarms_is_limited() {
        let mut store = Etcd::default();
        let mut raise = |member| store.apply(Alarm { member, ..ALARM }.raise(), 0);
        (0..MAX_ALARMS as u64).for_each(|member| _ = raise(member));
        assert_eq!(raise(u64::MAX), Reply::Refused(Error::TooManyRequests));
        assert!(matches!(raise(0), Reply::Member(_)));
    }
}
