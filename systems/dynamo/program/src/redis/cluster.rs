//! The process behind a node's port for clients, in either mode.

use std::time::{Duration, SystemTime};

use dynamo::node as leaderless;
use dynamo_consistent::{Action, Batch, Call, Ordered, Outcome, Response, Server};
use dynamo_types::Reply;
use dynamo_types::channels::{Counts, Notice};
use dynamo_types::commands::DATABASES;
use node::request_queue::RequestError;
use node::{Handle, Status};
use protocols_order::raft::Raft;
use served::Report;

use super::errors::{explain_refusal, unexpected};
use crate::disk::RingNode;

/// The time without a quorum from which a node fails health checks: several usual elections.
pub(super) const CUT_OFF_TIME: Duration = Duration::from_secs(2);

/// The process of a node in the consistent mode.
pub type ConsistentNode = Server<Raft<Ordered>>;

/// The way from a connection to its cluster.
#[derive(Clone)]
pub enum Cluster {
    Leaderless(Handle<RingNode>),
    Consistent(Handle<ConsistentNode>),
}

/// The keys of a node.
pub struct Census {
    /// The databases of clients that have keys.
    pub databases: Vec<Population>,
    pub expired: u64,
}

/// The keys of one database.
pub struct Population {
    pub database: u8,
    pub keys: u64,
    /// The number of those that expire, and the mean of their remaining milliseconds.
    pub expiring: u64,
    pub mean_ttl: u64,
}

impl Cluster {
    pub fn status(&self) -> &Status {
        match self {
            Cluster::Leaderless(node) => node.status(),
            Cluster::Consistent(node) => node.status(),
        }
    }

    pub fn is_consistent(&self) -> bool {
        matches!(self, Cluster::Consistent(_))
    }

    /// Returns whether this node needs a leader, and has lacked one for longer than elections take.
    pub fn is_cut_off(&self) -> bool {
        self.is_consistent()
            && self.status().time_without_leader().is_some_and(|it| it >= CUT_OFF_TIME)
    }

    /// Returns whether this node has no leader by design, and cannot write with its default W.
    pub async fn lacks_quorum(&self) -> bool {
        let Cluster::Leaderless(node) = self else { return false };
        let reply = node.call(leaderless::Call::Census, 0).await;
        matches!(reply, Ok(leaderless::Reply::Census(census)) if !census.has_quorum)
    }

    /// Sets a string in the servers' own database of a consistent cluster.
    pub(super) async fn store_setting(
        &self,
        name: &'static str,
        value: String,
    ) -> Result<(), Reply> {
        let Cluster::Consistent(node) = self else { return Err(unexpected()) };
        let words = vec!["set".into(), name.into(), value.into()];
        let batch = Batch::new(DATABASES, vec![Action::Command(words)]);
        let bytes = batch.bytes();
        match node.call(Call::Execute(batch), bytes).await {
            Ok(Response::Outcome(Outcome::Done { replies, .. })) => {
                replies.into_iter().find(Reply::is_error).map_or(Ok(()), Err)
            }
            Ok(_) => Err(unexpected()),
            Err(why) => Err(explain_refusal(why, true)),
        }
    }

    /// Returns the role, the members and the gauges of the process, unless it hangs.
    pub async fn report(&self) -> Option<Report> {
        match self {
            Cluster::Leaderless(node) => node.report().await,
            Cluster::Consistent(node) => node.report().await,
        }
    }

    /// Counts the keys of this node, without asking another one.
    pub async fn census(&self) -> Option<Census> {
        let (mut databases, expired): (Vec<_>, _) = match self {
            Cluster::Leaderless(node) => {
                let reply = node.call(leaderless::Call::Census, 0).await;
                let Ok(leaderless::Reply::Census(census)) = reply else { return None };
                (census.databases, census.expired)
            }
            Cluster::Consistent(node) => {
                let Ok(Response::Census(census)) = node.call(Call::Census, 0).await else {
                    return None;
                };
                let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
                let rows = (0..).zip(census.databases).zip(census.mean_expiries);
                let rows = rows.map(|((database, (keys, expiring)), expiry)| {
                    (database, keys, expiring, expiry.saturating_sub(now))
                });
                (rows.collect(), census.expired)
            }
        };
        databases.retain(|(database, keys, ..)| *database < DATABASES && *keys > 0);
        let name = |(database, keys, expiring, mean_ttl)| Population {
            database,
            keys,
            expiring,
            mean_ttl,
        };
        Some(Census { databases: databases.into_iter().map(name).collect(), expired })
    }

    /// Passes all further notices to a listener, in order with the responses.
    pub(super) fn listen(&self, listener: impl Fn(Notice) + Send + 'static) {
        match self {
            Cluster::Leaderless(node) => node.queue().listen(move |reply| {
                if let leaderless::Reply::Notice(notice) = reply {
                    listener(notice);
                }
            }),
            Cluster::Consistent(node) => node.queue().listen(move |response| {
                if let Response::Notice(notice) = response {
                    listener(notice);
                }
            }),
        }
    }

    /// Replaces some counts of this node's subscribers, and responds once they hold.
    pub(super) fn subscribe(
        &self,
        counts: Counts,
        respond: impl FnOnce(Result<(), RequestError>) + Send + 'static,
    ) {
        let bytes = counts.iter().map(|(topic, _)| topic.bytes()).sum();
        match self {
            _ if counts.is_empty() => respond(Ok(())),
            Cluster::Leaderless(node) => {
                let call = leaderless::Call::Subscribe(counts);
                node.queue().submit(call, bytes, |result| respond(result.map(drop)));
            }
            Cluster::Consistent(node) => {
                let call = Call::Subscribe(counts);
                node.queue().submit(call, bytes, |result| respond(result.map(drop)));
            }
        }
    }
}
