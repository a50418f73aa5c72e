//! The counts and times of a node's client ports, and of each connection.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime};

use model::NodeId;
use node::Election;
use zookeeper::response::{EventKind, Zxid};

use crate::wire::{Header, opcode as op};

/// The number of recent samples from which percentiles are taken. ZooKeeper keeps four times as
/// many.
const RECENT_SAMPLES: usize = 1024;

/// The numbers of a node since its start.
#[derive(Clone, Default)]
pub struct Statistics {
    /// The part that `srst` resets.
    pub traffic: Traffic,
    pub response_sizes: Summary,
    pub read_latencies: Distribution,
    pub update_latencies: Distribution,
    pub received_bytes: u64,
    pub response_bytes: u64,
    pub event_bytes: u64,
    /// The number of watches that each change has fired, by its kind.
    pub created_watches: Summary,
    pub deleted_watches: Summary,
    pub changed_watches: Summary,
    pub children_watches: Summary,
    pub handshakes: u64,
    pub resumed_sessions: u64,
    pub rejected_connections: u64,
    /// The connections that their clients have left without closing the session.
    pub dropped_connections: u64,
    /// The connections whose first frame has not arrived in time.
    pub connections_without_session: u64,
    pub large_requests: u64,
    pub failed_logins: u64,
    pub failed_tls_handshakes: u64,
    pub open_tls_handshakes: u64,
    /// The sessions that were opened or resumed without a certificate.
    pub local_without_certificate: u64,
    pub remote_without_certificate: u64,
    /// The clients that have come before the node was ready.
    pub early_connections: u64,
    /// The connections without TLS to an AdminServer that also has it.
    pub plain_admin_connections: u64,
    /// The milliseconds for reading the log at the start, and for writing each checkpoint.
    pub recovery_times: Summary,
    pub checkpoint_times: Summary,
    pub elections: Elections,
}

/// The milliseconds that a node has spent without a leader. Its status keeps only recent changes.
#[derive(Clone, Copy, Default)]
pub struct Elections {
    pub all: Summary,
    /// Those that have ended with this node as the leader.
    pub won: Summary,
    /// The time of the last change that is counted.
    last_change: Option<SystemTime>,
    lost_at: Option<SystemTime>,
}

/// The frames of a node or of a connection, and the milliseconds that its requests have taken.
#[derive(Clone, Copy, Default)]
pub struct Traffic {
    pub received: u64,
    pub sent: u64,
    pub latencies: Summary,
}

/// The numbers of a connection since its start, or since `crst`.
#[derive(Clone, Copy)]
pub struct Activity {
    /// The time of its start, in milliseconds since 1970.
    pub established: i64,
    pub traffic: Traffic,
    pub last: Option<LastResponse>,
    /// The number that the client has given its last request, apart from pings and logins.
    pub last_xid: i32,
}

#[derive(Clone, Copy)]
pub struct LastResponse {
    pub opcode: i32,
    pub zxid: Zxid,
    /// Its time in milliseconds since 1970.
    pub time: i64,
}

/// The totals of some samples. All are 0 without a sample.
#[derive(Clone, Copy, Default)]
pub struct Summary {
    pub count: u64,
    pub sum: f64,
    pub min: f64,
    pub max: f64,
    pub last: f64,
}

/// A summary with its recent samples.
#[derive(Clone, Default)]
pub struct Distribution {
    pub summary: Summary,
    recent: VecDeque<f64>,
}

impl Statistics {
    /// Counts a response of so many bytes.
    pub fn add_response(&mut self, opcode: i32, latency: Duration, bytes: usize) {
        self.traffic.add_response(latency);
        self.response_sizes.add(bytes as f64);
        self.response_bytes += bytes as u64;
        let latencies =
            if is_update(opcode) { &mut self.update_latencies } else { &mut self.read_latencies };
        latencies.add(millis(latency));
    }

    /// Counts the watches that one change has fired.
    pub fn add_watches(&mut self, kind: EventKind, count: usize) {
        let watches = match kind {
            EventKind::Created => &mut self.created_watches,
            EventKind::Deleted => &mut self.deleted_watches,
            EventKind::DataChanged => &mut self.changed_watches,
            EventKind::ChildrenChanged => &mut self.children_watches,
        };
        watches.add(count as f64);
    }

    /// Resets the numbers that `srvr` shows.
    pub fn reset(&mut self) {
        self.traffic = Traffic::default();
        self.response_sizes = Summary::default();
    }
}

impl Elections {
    /// Counts those of the recent changes of the leader that are new.
    pub fn follow(&mut self, changes: &[Election], me: NodeId) {
        let counted = changes.iter().rposition(|it| Some(it.at) == self.last_change);
        for change in &changes[counted.map_or(0, |last| last + 1)..] {
            self.last_change = Some(change.at);
            if change.leader.is_none() {
                self.lost_at.get_or_insert(change.at);
            } else if let Some(since) = self.lost_at.take() {
                let time = millis(change.at.duration_since(since).unwrap_or_default());
                self.all.add(time);
                if change.leader == Some(me) {
                    self.won.add(time);
                }
            }
        }
    }
}

impl Traffic {
    fn add_response(&mut self, latency: Duration) {
        self.sent += 1;
        self.latencies.add(millis(latency));
    }
}

impl Activity {
    /// Returns the numbers of a connection that begins now.
    pub fn begin() -> Activity {
        let established = time_of_day();
        Activity { established, traffic: Traffic::default(), last: None, last_xid: -1 }
    }

    /// Counts a response at this time of day.
    pub fn add_response(&mut self, header: &Header, zxid: Zxid, latency: Duration, time: i64) {
        self.traffic.add_response(latency);
        self.last = Some(LastResponse { opcode: header.opcode, zxid, time });
        if header.xid >= 0 {
            self.last_xid = header.xid;
        }
    }

    /// Returns ZooKeeper's abbreviation of the last request.
    pub fn last_operation(&self) -> &'static str {
        let Some(last) = self.last else { return "SESS" };
        match last.opcode {
            op::PING => "PING",
            op::MULTI => "MULT",
            op::MULTI_READ => "MLTR",
            op::CREATE | op::CREATE2 | op::CREATE_CONTAINER | op::CREATE_TTL => "CREA",
            op::DELETE => "DELE",
            op::SET_DATA => "SETD",
            op::RECONFIG => "RECO",
            op::SET_ACL => "SETA",
            op::CLOSE_SESSION => "CLOS",
            op::SYNC => "SYNC",
            op::CHECK => "CHEC",
            op::EXISTS => "EXIS",
            op::GET_DATA => "GETD",
            op::SET_WATCHES => "SETW",
            op::SET_WATCHES2 => "STW2",
            op::ADD_WATCH => "ADDW",
            op::GET_ACL => "GETA",
            op::GET_CHILDREN | op::GET_CHILDREN2 => "GETC",
            op::GET_ALL_CHILDREN_NUMBER => "GETACN",
            op::CHECK_WATCHES => "CHKW",
            op::REMOVE_WATCHES => "REMW",
            op::WHO_AM_I => "HOMI",
            op::GET_EPHEMERALS => "GETE",
            _ => "NA",
        }
    }
}

impl Summary {
    pub fn add(&mut self, sample: f64) {
        self.min = if self.count == 0 { sample } else { self.min.min(sample) };
        self.max = self.max.max(sample);
        self.last = sample;
        self.sum += sample;
        self.count += 1;
    }

    /// Returns the mean with four decimals, as in ZooKeeper.
    pub fn mean(&self) -> f64 {
        (self.sum / self.count.max(1) as f64 * 1e4).round() / 1e4
    }

    /// Returns the last, the smallest and the largest of some sizes, or -1 for each without one.
    pub fn sizes(&self) -> [i64; 3] {
        [self.last, self.min, self.max].map(|size| if self.count == 0 { -1 } else { size as i64 })
    }
}

impl Distribution {
    pub fn add(&mut self, sample: f64) {
        self.summary.add(sample);
        if self.recent.len() == RECENT_SAMPLES {
            self.recent.pop_front();
        }
        self.recent.push_back(sample);
    }

    /// Returns the recent sample below which this share of them lies, or 0 without one.
    pub fn quantile(&self, share: f64) -> f64 {
        let mut samples = Vec::from(self.recent.clone());
        samples.sort_by(f64::total_cmp);
        samples.get((samples.len() as f64 * share) as usize).copied().unwrap_or(0.0)
    }
}

/// Returns the milliseconds since 1970.
pub fn time_of_day() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64)
}

pub fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

fn is_update(opcode: i32) -> bool {
    let creations = [op::CREATE, op::CREATE2, op::CREATE_CONTAINER, op::CREATE_TTL];
    let others =
        [op::DELETE, op::SET_DATA, op::SET_ACL, op::MULTI, op::RECONFIG, op::CLOSE_SESSION];
    creations.contains(&opcode) || others.contains(&opcode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elections_are_counted_once_and_beyond_those_that_the_status_keeps() {
        let change = |second: u16| Election {
            at: SystemTime::UNIX_EPOCH + Duration::from_secs(second.into()),
            term: 0,
            leader: (second % 2 == 1).then_some(NodeId(second % 4)),
        };
        let changes = Vec::from_iter((0..400).map(change));
        let mut elections = Elections::default();
        changes.windows(100).for_each(|recent| elections.follow(recent, NodeId(1)));
        assert_eq!((elections.all.count, elections.won.count), (200, 100));
        assert_eq!(elections.all.sum as u64, 200_000);
    }
}
