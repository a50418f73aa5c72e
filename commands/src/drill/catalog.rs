//! The names of the procedures.

use std::fmt;

use clap::ValueEnum;

/// Something that operators do to a cluster, on purpose or by mistake.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Procedure {
    /// Restart the nodes in turn, and then kill and start all at once
    Restart,
    /// Replace each node's volume with an empty one, as soon as all nodes are ready
    ReplaceVolumes,
    /// Add two nodes, and remove two founders
    Resize,
    /// Start a node with a shorter, a longer and a reordered list of members
    WrongMembers,
    /// Move all founders to new addresses, and then a node that has joined
    NewAddresses,
    /// Start a node on the directory of another cluster, and on an older copy of its own
    WrongDirectory,
    /// Fill all disks, restart a node, and make room again
    FullDisks,
    /// Set each node's clock ten minutes ahead, and correct it
    WrongClock,
    /// Lose two of three nodes for good, and rebuild the cluster from the survivor
    LostMajority,
    /// Take a backup, lose all nodes, and restore it into a new cluster
    Backup,
    /// Upgrade the nodes in turn, from the program of --upgrade-from
    Upgrade,
    /// Restart the nodes in turn; the clients of the others must get no error
    Handover,
    /// Cut each link in turn; a majority must serve, and a node that cannot must not be ready
    CutLink,
    /// Slow each disk down in turn; within 30 s, the clients of the others must not wait for it
    SlowDisk,
    /// Let a node catch up over 16 Mbit/s; at most 1.5 times its data may cross the link
    NarrowLink,
    /// Give each node a tenth of the time; writes may be slow, but none may fail
    SlowProcessor,
    /// Let all nodes run out of file descriptors, and then fail their syncs, for a while
    PassingErrors,
    /// Let all reads of data files fail for a while; no value may be wrong, absent or lost
    FailingReads,
    /// Run mixed load and faults for --soak-seconds; memory, disk and descriptors must stay level
    Soak,
    /// Restore the file of --backup into one new node
    Restore,
    /// Back up a bank continuously under faults, drop its accounts, lose all nodes, and restore the
    /// second before the mistake
    Undo,
    /// Upgrade from --upgrade-from with --hold-upgrade, go back, upgrade again, and finalize
    HeldUpgrade,
}

impl Procedure {
    /// Returns whether it runs only if it is named. These take long, or need a quiet machine or
    /// a certain release.
    pub(super) fn is_optional(self) -> bool {
        use Procedure::*;
        matches!(
            self,
            Handover
                | CutLink
                | SlowDisk
                | NarrowLink
                | SlowProcessor
                | PassingErrors
                | FailingReads
                | Soak
                | Restore
                | Undo
                | HeldUpgrade
        )
    }

    /// Returns whether it begins with the program of `--upgrade-from`.
    pub(super) fn is_upgrade(self) -> bool {
        matches!(self, Procedure::Upgrade | Procedure::HeldUpgrade)
    }
}

impl fmt::Display for Procedure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("No procedure is hidden.").get_name())
    }
}
