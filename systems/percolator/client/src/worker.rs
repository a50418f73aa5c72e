//! A worker, which runs an observer for the changes that it finds.

use std::collections::{HashSet, VecDeque};
use std::ops::ControlFlow;
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use percolator::Call;
use percolator::watermark::{DeferredClear, WatermarkCheck};
use percolator::worker::{Completion, Finding, Observation, Search};
use tokio::time::sleep;

use crate::client::random;
use crate::watermark::Watermark;
use crate::{Change, Client, Error, Observer, Timestamp, Transaction};

/// The time between two checks that the observed table was not replaced.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs one observer. Any number of workers, in any processes, share its changes.
pub struct Worker {
    /// The most changes that this worker handles at a time. A run waits for five syncs in a row, so
    /// this bounds the rate. The worker takes fewer while most of its runs conflict.
    pub concurrency: usize,
    /// The longest pause between two searches that find nothing. The first is a millisecond.
    pub poll_interval: Duration,
    /// Whether [`Worker::run`] returns once the observer has no notifications.
    pub stops_when_idle: bool,
    client: Client,
    observer: Observer,
}

/// What has become of a notification.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The observer's transaction has committed at this time.
    Committed(Timestamp),
    /// The observer has already handled the cell's version.
    Unchanged,
    /// Another worker has the notification.
    Taken,
    /// The notification stays. It is tried again at once after a conflict, and otherwise when its
    /// lease ends.
    Failed(Error),
}

impl Worker {
    pub(crate) fn new(client: Client, observer: Observer) -> Worker {
        let poll_interval = Duration::from_millis(50);
        Worker { concurrency: 128, poll_interval, stops_when_idle: false, client, observer }
    }

    /// Calls `observe` for each change, in a transaction that it then commits. `report` gets each
    /// outcome with its row, and can end the work. The row is empty if a search has failed.
    pub async fn run(
        &self,
        observe: impl AsyncFn(&mut Transaction, &Change) -> Result<(), Error>,
        mut report: impl FnMut(&Bytes, Outcome) -> ControlFlow<()>,
    ) {
        let watermark = &Watermark::default();
        let (mut queue, mut active) = (VecDeque::<Bytes>::new(), HashSet::new());
        let (mut running, mut pause) = (FuturesUnordered::new(), Duration::ZERO);
        let mut clearing = FuturesUnordered::new();
        let mut checked = Instant::now();
        let mut search = pin!(self.search(pause, checked));
        let mut window = self.concurrency.max(1);
        loop {
            while running.len() < window
                && let Some(row) = queue.pop_front()
            {
                active.insert(row.clone());
                let observe = &observe;
                running
                    .push(async move { (self.handle(row.clone(), observe, watermark).await, row) });
            }
            let (row, outcome) = tokio::select! {
                Some((result, row)) = running.next() => {
                    let (outcome, clear) = result.unwrap_or_else(|it| (Outcome::Failed(it), None));
                    match outcome {
                        // Workers that have met would stay together: one starts elsewhere (§2.4).
                        Outcome::Taken => queue.clear(),
                        // If n runs write the same cell at once, they conflict about n² / 2 times.
                        Outcome::Failed(Error::Conflict(_)) => window = (window - 1).max(1),
                        Outcome::Committed(_) if window < self.concurrency => window += 1,
                        _ => {}
                    }
                    clearing.push(async move {
                        self.clear(clear, &outcome, watermark).await;
                        (row, outcome)
                    });
                    continue;
                }
                Some((row, outcome)) = clearing.next() => {
                    active.remove(&row);
                    (row, outcome)
                }
                found = &mut search, if queue.is_empty() => {
                    checked = found.as_ref().map_or(checked, |(_, time)| *time);
                    let rows = found.iter().flat_map(|(rows, _)| rows);
                    queue.extend(rows.filter(|it| !active.contains(*it)).cloned());
                    let longer = (2 * pause).max(Duration::from_millis(1)).min(self.poll_interval);
                    pause = if queue.is_empty() { longer } else { Duration::ZERO };
                    search.set(self.search(pause, checked));
                    let may_stop = self.stops_when_idle && queue.is_empty() && active.is_empty();
                    match found {
                        Err(error) => (Bytes::new(), Outcome::Failed(error)),
                        Ok(_) if may_stop && self.is_idle().await == Ok(true) => {
                            let Err(error) = self.check().await else { return };
                            (Bytes::new(), Outcome::Failed(error))
                        }
                        Ok(_) => continue,
                    }
                }
            };
            if report(&row, outcome).is_break() {
                return;
            }
        }
    }

    /// Returns whether the observer has no notifications, not even leased ones.
    pub async fn is_idle(&self) -> Result<bool, Error> {
        let search = Search::new(&self.observer, 0);
        let call = |call| self.client.call(call);
        Ok(self.client.drive(search, Duration::ZERO, |_| {}, call).await?.is_empty())
    }

    /// Returns rows with notifications, and the time of the last check.
    async fn search(
        &self,
        pause: Duration,
        mut checked: Instant,
    ) -> Result<(Vec<Bytes>, Instant), Error> {
        if !pause.is_zero() {
            sleep(pause).await;
        }
        if checked.elapsed() >= CHECK_INTERVAL {
            self.check().await?;
            checked = Instant::now();
        }
        let rows = self.client.run(Search::new(&self.observer, random() as u16)).await?;
        Ok((rows, checked))
    }

    async fn check(&self) -> Result<(), Error> {
        self.client.run(WatermarkCheck::new(self.observer.clone(), false)).await
    }

    /// Handles a notification, and returns the request that clears it.
    async fn handle(
        &self,
        row: Bytes,
        observe: &impl AsyncFn(&mut Transaction, &Change) -> Result<(), Error>,
        watermark: &Watermark,
    ) -> Result<(Outcome, Option<Call>), Error> {
        let observation = Observation::new(self.observer.clone(), row);
        let (finding, clear) = self.client.run(DeferredClear::new(observation)).await?;
        let (change, buffer) = match finding {
            Ok(Finding::Changed(change, buffer)) => (change, buffer),
            Ok(Finding::Taken) => return Ok((Outcome::Taken, clear)),
            Ok(Finding::Unchanged) => return Ok((Outcome::Unchanged, clear)),
            Err(error) => return Ok((Outcome::Failed(error), clear)),
        };
        let mut transaction = Transaction { client: self.client.clone(), buffer };
        observe(&mut transaction, &change).await?;
        let completion = Completion::new(&self.observer, &change, transaction.buffer);
        let call = |call| async move {
            if WatermarkCheck::must_precede(&call) {
                watermark.advance(&self.client, &self.observer).await?;
            }
            self.client.call(call).await
        };
        let (result, clear) = self.client.run_with(DeferredClear::new(completion), call).await?;
        Ok((result.map_or_else(Outcome::Failed, Outcome::Committed), clear))
    }

    /// Sends the last request of a run. After an error the notification stays for the next worker.
    async fn clear(&self, request: Option<Call>, outcome: &Outcome, watermark: &Watermark) {
        let Some(request) = request else { return };
        let only_ends_lease = matches!(outcome, Outcome::Failed(_));
        if only_ends_lease || watermark.advance(&self.client, &self.observer).await.is_ok() {
            _ = self.client.call(request).await;
        }
    }
}
