//! A watch of the store, and the revision up to which an agent's copy has applied it.

use std::time::Duration;

use bytes::Bytes;
use pb::watch_request::RequestUnion;
use store_client::mvccpb::KeyValue;
use store_client::{Failure, Link, Stream, pb};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

/// The time limit of a request at one node of etcd: a few elections.
pub const TIMEOUT: Duration = Duration::from_secs(2);

/// The number of times that the agent checks for a quorum before it counts as cut off: every 2 s.
/// That allows for a node that hangs, and for a few elections.
const PROBES: u32 = 5;

/// The pause between two requests for a watch's progress. A node that lags reports an old one.
const PROGRESS_PAUSE: Duration = Duration::from_millis(20);

/// An open watch.
pub struct Follower {
    stream: Stream,
    /// The revision up to which it has returned all changes.
    delivered: u64,
}

/// The revision up to which a copy has all changes.
#[derive(Default)]
pub struct Progress {
    reached: watch::Sender<u64>,
    is_wanted: Notify,
}

impl Follower {
    /// Watches a range of keys from a revision on.
    pub async fn open(
        link: &Link,
        (key, range_end): (Bytes, Bytes),
        start: u64,
    ) -> Result<Follower, Failure> {
        let start_revision = start as i64;
        let create = pb::WatchCreateRequest { key, range_end, start_revision, ..<_>::default() };
        let request = pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        let stream = link.watch(&request, TIMEOUT).await?;
        Ok(Follower { stream, delivered: start - 1 })
    }

    /// Returns the next changes, or `None` after some seconds without any. The caller must have
    /// applied the last ones.
    pub async fn receive(
        &mut self,
        progress: &Progress,
        max_silence: Duration,
    ) -> Result<Option<Vec<KeyValue>>, Failure> {
        timeout(max_silence / PROBES, self.next(progress)).await.ok().transpose()
    }

    /// Does the same without a time limit.
    pub async fn next(&mut self, progress: &Progress) -> Result<Vec<KeyValue>, Failure> {
        loop {
            progress.reached.send_replace(self.delivered);
            let response = tokio::select! {
                response = self.stream.receive::<pb::WatchResponse>() => response?,
                () = progress.is_wanted.notified() => {
                    let request = RequestUnion::ProgressRequest(pb::WatchProgressRequest {});
                    self.stream.send(&pb::WatchRequest { request_union: Some(request) })?;
                    continue;
                }
            };
            if response.canceled {
                let why = format!("the store has ended the watch: {}", response.cancel_reason);
                return Err(Failure::Refused(why));
            }
            let pairs = Vec::from_iter(response.events.into_iter().filter_map(|event| event.kv));
            if let Some(last) = pairs.last() {
                self.delivered = last.mod_revision as u64;
            } else if !response.created {
                // A node that is cut off still reports progress, so that does not end a silence.
                let reported = response.header.map_or(0, |header| header.revision as u64);
                self.delivered = self.delivered.max(reported);
                continue;
            }
            return Ok(pairs);
        }
    }
}

impl Progress {
    /// Waits until the copy has all changes up to a revision.
    pub async fn reach(&self, revision: u64) {
        let mut reached = self.reached.subscribe();
        while *reached.borrow() < revision {
            self.is_wanted.notify_one();
            tokio::select! {
                _ = reached.wait_for(|reached| *reached >= revision) => {}
                () = sleep(PROGRESS_PAUSE) => {}
            }
        }
    }
}
