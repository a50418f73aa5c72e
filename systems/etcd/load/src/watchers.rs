//! Measures the events of one key at many watchers.

use std::cell::Cell;
use std::iter;
use std::rc::Rc;
use std::time::{Duration, Instant};

use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::etcdserverpb::{PutResponse, WatchCreateRequest, WatchRequest, WatchResponse};
use bytes::Bytes;
use measure::{Measurement, Round, run_clients};
use store_client::{Failure, Stream};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::operation::key;
use crate::{Cluster, Operation, Pace, Task};

/// The time after which a response or an event counts as lost: twice what a server gives a request.
const TIMEOUT: Duration = Duration::from_secs(15);

impl Cluster {
    /// Measures watchers of one key, each with a stream of its own. One client writes the key, and
    /// waits until every watcher has the event. Each event at each watcher counts as a request,
    /// with the time since the beginning of its write. [`Cluster::clean`] deletes the key.
    ///
    /// # Errors
    /// Fails if a watcher ends or misses an event. Also fails if a write does: its event may still
    /// arrive, and would count for the next write.
    #[inline(never)]
    pub fn measure_watchers(
        &self,
        watchers: usize,
        value_size: usize,
        pace: Pace,
    ) -> Task<'_, Measurement> {
        Box::pin(self.run_watchers(watchers, value_size, pace))
    }

    async fn run_watchers(
        &self,
        watchers: usize,
        value_size: usize,
        pace: Pace,
    ) -> Result<Measurement, String> {
        let writer = self.connection(0);
        let (method, put) = Operation::Put.request(0, &Bytes::from(vec![b'x'; value_size]));
        // A node that lags would otherwise send the events of earlier writes.
        let first: PutResponse = writer.request("KV", method, &put).await?;
        let start_revision = first.header.map_or(0, |header| header.revision + 1);
        let mut streams = Vec::new();
        for watcher in 0..watchers {
            let stream = timeout(TIMEOUT, self.watch(watcher, start_revision)).await;
            let late = |_| format!("only {watcher} watchers start: a server may limit its streams");
            streams.push(stream.map_err(late)??);
        }
        let (round, written) = (Rc::new(pace.start()), Rc::new(Cell::new(Instant::now())));
        let measured = round.clone();
        let write = async move {
            let ((sender, mut arrivals), mut tasks) = (unbounded_channel(), JoinSet::new());
            for stream in streams {
                tasks.spawn_local(receive(stream, round.clone(), written.clone(), sender.clone()));
            }
            while let Some(from) = round.next().await {
                written.set(from);
                let deliver = async {
                    writer.call(method, &put).await?;
                    for _ in 0..watchers {
                        arrivals.recv().await.expect("This task has a sender.")?;
                    }
                    Ok::<_, Failure>(())
                };
                let late = |_| format!("a write has not reached all watchers after {TIMEOUT:?}");
                timeout(TIMEOUT, deliver).await.map_err(late)??;
            }
            Ok(())
        };
        run_clients(iter::once(write)).await?;
        Ok(measured.finish())
    }

    /// Opens the stream of a watcher, and waits until the server has created it.
    async fn watch(&self, watcher: usize, start_revision: i64) -> Result<Stream, Failure> {
        let create = WatchCreateRequest { key: key(0), start_revision, ..<_>::default() };
        let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        let mut stream = self.connection(watcher).open_stream("Watch", "Watch", &request).await?;
        next_events(&mut stream).await?;
        Ok(stream)
    }
}

/// Counts the events of a watcher, and reports each of them, or its failure, to the writer.
async fn receive(
    mut stream: Stream,
    round: Rc<Round>,
    written: Rc<Cell<Instant>>,
    arrivals: UnboundedSender<Result<(), Failure>>,
) {
    // The writer may be gone; ignore the errors of the channel.
    loop {
        match next_events(&mut stream).await {
            Ok(events) => (0..events).for_each(|_| {
                round.record(written.get(), Ok(()));
                _ = arrivals.send(Ok(()));
            }),
            Err(failure) => return drop(arrivals.send(Err(failure))),
        }
    }
}

/// Returns the number of events in the next response.
async fn next_events(stream: &mut Stream) -> Result<usize, Failure> {
    let WatchResponse { canceled, cancel_reason, events, .. } = stream.receive().await?;
    match canceled {
        true => Err(Failure::Refused(format!("a watcher was cancelled: {cancel_reason}"))),
        false => Ok(events.len()),
    }
}
