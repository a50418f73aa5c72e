//! Lets the notice of a commit travel with the next message to the same follower.
//!
//! A notice of its own costs a packet and a wake-up. That is worth it if a client of the follower
//! waits for its write, or if no other message is likely to follow soon. Otherwise the notice is
//! held. The protocols tolerate any delay, and the messages to a peer keep their order.

use std::time::{Duration, Instant};

use model::{NodeId, NodeMap};

/// The time that a notice is held at most, which is the resolution of the event loop's timers. The
/// watchers of a follower see the last write of a quick series that much later.
const MAX_DELAY: Duration = Duration::from_millis(1);

/// The time after a forwarded command during which its node may wait for the commit.
const MAX_COMMIT_TIME: Duration = Duration::from_millis(100);

/// The notices that are held, as messages of type `M`.
#[derive(Debug)]
pub struct CommitNotices<M> {
    is_notice: fn(&M) -> bool,
    /// The time of the last notice to each follower, and of the last commands from it.
    last_notice: NodeMap<Instant>,
    last_forward: NodeMap<Instant>,
    /// At most one notice for each follower, with the time at which it is due; the earliest first.
    held: Vec<(Instant, NodeId, M)>,
}

impl<M> CommitNotices<M> {
    pub fn new(is_notice: fn(&M) -> bool) -> CommitNotices<M> {
        let (last_notice, last_forward) = (NodeMap::new(), NodeMap::new());
        CommitNotices { is_notice, last_notice, last_forward, held: Vec::new() }
    }

    /// Notes that a node has forwarded commands of its clients.
    pub fn note_forward(&mut self, from: NodeId, now: Instant) {
        self.last_forward.insert(from, now);
    }

    /// Accepts a message, and returns those that leave for its receiver now.
    pub fn pass(&mut self, to: NodeId, message: M, now: Instant) -> [Option<M>; 2] {
        let index = self.held.iter().position(|(_, node, _)| *node == to);
        let earlier = index.map(|index| self.held.remove(index).2);
        if (self.is_notice)(&message) {
            let is_series = self.last_notice.insert(to, now).is_some_and(|at| now < at + MAX_DELAY);
            let waits = self.last_forward.get(&to).is_some_and(|at| now < *at + MAX_COMMIT_TIME);
            if is_series && !waits && earlier.is_none() {
                self.held.push((now + MAX_DELAY, to, message));
                return [None, None];
            }
        }
        [earlier, Some(message)]
    }

    /// Forgets when all other nodes had notices and commands.
    pub fn retain(&mut self, nodes: &[NodeId]) {
        self.last_notice.retain(|node, _| nodes.contains(node));
        self.last_forward.retain(|node, _| nodes.contains(node));
    }

    /// Returns the time at which the next notice is due.
    pub fn next_due(&self) -> Option<Instant> {
        self.held.first().map(|(due, ..)| *due)
    }

    /// Removes and returns the notices that are due.
    pub fn take_due(&mut self, now: Instant) -> impl Iterator<Item = (NodeId, M)> {
        let count = self.held.partition_point(|(due, ..)| *due <= now);
        self.held.drain(..count).map(|(_, to, notice)| (to, notice))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_is_held_only_within_a_series_for_which_no_client_waits() {
        let mut notices = CommitNotices::new(|message| *message == "commit");
        let (node, now) = (NodeId(1), Instant::now());
        assert_eq!(notices.pass(node, "commit", now), [None, Some("commit")]);
        assert_eq!(notices.pass(node, "commit", now), [None, None]);
        assert_eq!(notices.pass(node, "append", now), [Some("commit"), Some("append")]);
        assert_eq!(notices.pass(node, "commit", now), [None, None]);
        assert_eq!(notices.take_due(now).count(), 0);
        assert!(notices.take_due(now + MAX_DELAY).eq([(node, "commit")]));
        notices.note_forward(node, now);
        assert_eq!(notices.pass(node, "commit", now), [None, Some("commit")]);
    }
}
