//! ZooKeeper's `syncLimit` and `initLimit`: a node waits longer for a silent peer while their
//! connection is open. Such a peer is probably slow, and an election would only add to its load.
//!
//! - A follower waits that long for its leader, and a leader for a quorum. The init limit holds
//!   until they are synchronised.
//! - A follower gives its leader up at once when their connection closes, or when that node votes.
//!   ZooKeeper needs only the first rule, because its leader closes all connections to step down.
//! - An election that fails among a connected quorum gets twice the time for its next round, up to
//!   the init limit. It thus ends on slow links and disks, too.
//! - The time of the layer above stands still during a silence, as it does without a leader.
//!
//! Safety depends on none of this, because Zab has no leases. There is no new message either, so
//! the nodes of a cluster may have different limits, or none.

use core::ops::Range;
use core::time::Duration;

use model::{Moment, NodeId, NodeSet, Out, Value};

use super::{Role, Timer, Zab};

/// How often the time for a round may double. A candidate that cannot win blocks its supporters
/// for that time: with a served node's 0.25 s, for at most 4 s.
const MAX_DOUBLINGS: u32 = 4;

/// The limits of a node, and what it must know to apply them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Silence {
    sync_limit: Duration,
    init_limit: Duration,
    /// This node, and those to which it has a connection.
    connected: NodeSet,
    /// The number of rounds that have failed since it last had a leader or other connections.
    doublings: u32,
    /// The moment at which it last heard from its leader or from a quorum.
    last_contact: Moment,
    /// The result of [`Zab::working_time`] at that moment.
    working_time: Moment,
}

impl Silence {
    fn limit(&self, is_synchronised: bool) -> Duration {
        if is_synchronised { self.sync_limit } else { self.init_limit }
    }
}

impl<V: Value> Zab<V> {
    /// Lets a node that has not started wait this long for silent peers. A limit below the election
    /// timeout has no effect. The node must then get [`Zab::note_connections`].
    pub fn tolerate_silence(&mut self, sync_limit: Duration, init_limit: Duration) {
        let connected = NodeSet::from_iter([self.me()]);
        self.silence = Some(Silence { sync_limit, init_limit, connected, ..Silence::default() });
    }

    /// Notes that this node has connections to exactly these others.
    pub fn note_connections(&mut self, mut connected: NodeSet, out: &mut Out<Self>) {
        connected.insert(self.me());
        let Some(silence) = &mut self.silence else { return };
        let before = core::mem::replace(&mut silence.connected, connected);
        let has_doubled = core::mem::take(&mut silence.doublings) > 0;
        match self.role {
            Role::Following { leader, .. } => {
                if before.contains(leader) && !connected.contains(leader) {
                    out.set(Timer::Election, Duration::ZERO..Duration::ZERO);
                }
            }
            // The round may have waited for a node that has just come or gone.
            _ if has_doubled && !self.has_won(self.accepted_epoch) => {
                self.reset_election_timer(out);
            }
            Role::Looking(_) | Role::Leading(_) => {}
        }
    }

    /// Returns the time on a clock that never runs faster than the node's. With limits, it stands
    /// still from an election timeout after the last contact with the leader or with a quorum.
    pub fn working_time(&self, now: Moment) -> Moment {
        let Some(silence) = &self.silence else { return now };
        silence.working_time + (now - silence.last_contact).min(self.setup.election_timeout.start)
    }

    /// Notes a message of the leader, or the reply that completes a quorum for a round of pings.
    pub(super) fn note_contact(&mut self, now: Moment) {
        let working_time = self.working_time(now);
        if let Some(silence) = &mut self.silence {
            silence.last_contact = now;
            silence.working_time = working_time;
        }
    }

    /// Sets the time for which a follower waits for the next message of its leader.
    pub(super) fn await_leader(&self, out: &mut Out<Self>) {
        let Role::Following { leader, is_established } = self.role else { return };
        let mut timeout = self.backoff.election_timeout(&self.setup.election_timeout).start;
        // A leader that has removed itself steps down without a vote.
        if let Some(silence) = &self.silence
            && silence.connected.contains(leader)
            && self.members().is_voter(leader)
        {
            timeout = timeout.max(silence.limit(is_established && self.is_synchronised()));
        }
        out.set(Timer::Election, timeout..timeout);
    }

    /// Gives the leader up if it is this node, which has voted.
    pub(super) fn note_voter(&mut self, node: NodeId, out: &mut Out<Self>) {
        let is_leader = matches!(self.role, Role::Following { leader, .. } if leader == node);
        if is_leader && self.silence.is_some() {
            self.look(out);
        }
    }

    /// Returns the time for which a leader waits for the replies of a quorum.
    pub(super) fn quorum_timeout(&self) -> Duration {
        let usual = self.backoff.quorum_timeout(self.setup.election_timeout.start);
        match &self.silence {
            Some(silence) if self.members().has_quorum(silence.connected) => {
                usual.max(silence.limit(self.primary().is_some()))
            }
            _ => usual,
        }
    }

    /// Returns the range from which the length of a round or of a discovery is drawn.
    pub(super) fn round_timeout(&self) -> Range<Duration> {
        let usual = self.setup.election_timeout.clone();
        let Some(silence) = &self.silence else { return self.backoff.election_timeout(&usual) };
        let doubled = usual.start * (1 << silence.doublings);
        let added = doubled.min(silence.init_limit).saturating_sub(usual.start);
        usual.start + added..usual.end + added
    }

    /// Notes that a round or a discovery has timed out.
    pub(super) fn note_failed_round(&mut self) {
        let members = self.members();
        if let Some(silence) = &mut self.silence
            && members.has_quorum(silence.connected)
        {
            silence.doublings = MAX_DOUBLINGS.min(silence.doublings + 1);
        }
    }

    /// Notes that an election has ended with an established leader.
    pub(super) fn note_established(&mut self) {
        if let Some(silence) = &mut self.silence {
            silence.doublings = 0;
        }
    }
}
