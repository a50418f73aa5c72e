//! LISTEN and NOTIFY, on the [feed](spanner_keys::feed) of the map.
//!
//! A transaction writes its notifications to the feed as a part of its commit. So they are as
//! durable and as atomic as its rows, and have its timestamp. Each node with listeners reads the
//! feed, and adds to their queues. A notifier knows nothing of the listeners, and waits for none.
//!
//! A listener gets every notification that commits after its LISTEN, or its session ends.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Page, Read, Refusal, Request, Response, Scan, Span, Timestamp, View, feed};
use spanner_values::error;

use crate::catalog::decode;
use crate::store::{Notification, prefix_span};
use crate::{Database, Task};

/// The pause after a read that has found something. It doubles with each read that finds nothing.
const SHORTEST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(25);

/// The time without a successful read after which listeners should try another node.
const PATIENCE: Duration = Duration::from_secs(30);

/// The time after which the last values of the slots are removed.
const CLEARING_PERIOD: Duration = Duration::from_secs(30);

/// The values of the commits within some time.
struct Window {
    /// The values by their times and keys, which is the order of their notifications.
    values: BTreeMap<(Timestamp, Bytes), Bytes>,
    bytes: usize,
    /// The time up to which no value is left out.
    until: Timestamp,
}

impl Database {
    /// Passes notifications to the node's listeners. It never ends, and rests while there are none.
    pub async fn deliver_notifications(&self) {
        let mut pause = SHORTEST_PAUSE;
        let mut failures = None;
        loop {
            self.listeners.wait_for_any().await;
            let began = self.map.now();
            let outcome = self.read_notifications_boxed().await;
            pause = if outcome == Ok(true) { SHORTEST_PAUSE } else { LONGEST_PAUSE.min(2 * pause) };
            // Failures count from their first, for as long as the listeners get no further.
            let position = self.listeners.position();
            match (outcome, failures) {
                (Ok(_), _) => failures = None,
                (Err(refusal), Some((stuck, first))) if stuck == position => {
                    let Timestamp(first) = first;
                    if Duration::from_micros(self.map.now().0.saturating_sub(first)) > PATIENCE {
                        self.lose_notifications(Timestamp(u64::MAX), refusal);
                    }
                }
                (Err(_), _) => failures = Some((position, began)),
            }
            self.map.sleep(pause).await;
        }
    }

    /// Runs one round of [`Self::deliver_notifications`]. Returns whether it has found any.
    #[doc(hidden)]
    pub async fn read_notifications(&self) -> Result<bool, Refusal> {
        let window = match self.read_window(self.listeners.position()).await {
            Err(Refusal::TooOld(horizon)) => {
                self.lose_notifications(horizon, Refusal::TooOld(horizon));
                return Ok(false);
            }
            window => window?,
        };
        let mut notifications = Vec::new();
        for ((time, _), value) in &window.values {
            let chunk: Vec<Notification> = decode(value).map_err(|_| unreadable())?;
            notifications.extend(chunk.into_iter().map(|notification| (*time, notification)));
        }
        self.listeners.advance(self, notifications, window.until);
        Ok(!window.values.is_empty())
    }

    /// Removes the notifications that no later one has overwritten. It never ends.
    pub async fn collect_notifications(&self) {
        loop {
            self.map.sleep(CLEARING_PERIOD).await;
            self.clear_slots().await;
        }
    }

    /// Runs one round of [`Self::collect_notifications`].
    #[doc(hidden)]
    pub async fn clear_slots(&self) {
        self.clear_free_slots().await;
    }

    #[inline(never)]
    fn read_notifications_boxed(&self) -> Task<'_, Result<bool, Refusal>> {
        Box::pin(self.read_notifications())
    }

    async fn read_window(&self, since: Timestamp) -> Result<Window, Refusal> {
        let mut window = Window { values: BTreeMap::new(), bytes: 0, until: Timestamp(u64::MAX) };
        let mut view = View::Strong;
        let mut rest = Some(prefix_span(feed::PREFIX));
        while let Some(span) = rest {
            let (at, page) = self.read_page(span, since, view).await?;
            window.until = window.until.min(at);
            for (key, row) in page.rows {
                let (time, value) = feed::decode(&row).ok_or_else(unreadable)?;
                if value.is_empty() {
                    window.until = window.until.min(Timestamp(time.0.saturating_sub(1)));
                } else {
                    window.bytes += value.len();
                    window.values.insert((time, key), value);
                }
            }
            window.shorten(self.sizes.window_bytes);
            view = View::At(window.until);
            rest = page.rest;
        }
        Ok(window)
    }

    async fn read_page(
        &self,
        span: Span,
        since: Timestamp,
        view: View,
    ) -> Result<(Timestamp, Page), Refusal> {
        let filter = Some(feed::filter(since));
        let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: u32::MAX, filter })];
        match self.map.call(Request::Read { view, known: Timestamp(u64::MAX), reads }).await? {
            Response::Read { at: Some(at), mut pages } => Ok((at, pages.remove(0))),
            _ => Err(unreadable()),
        }
    }

    fn lose_notifications(&self, until: Timestamp, refusal: Refusal) {
        let reason = error!(TERMINATED, "terminating connection because it may miss notifications")
            .with_detail(crate::store::refusal_error(refusal).message.clone())
            .with_hint("Connect again, perhaps to another node, and run LISTEN again.");
        self.listeners.lose(until, &reason);
    }
}

impl Window {
    /// Drops the values after its end, and moves that back while it is too large. It keeps the
    /// first commit, so a reader always gets further.
    fn shorten(&mut self, limit: usize) {
        let Some(first) = self.values.keys().next().map(|(time, _)| *time) else { return };
        while let Some(last) = self.values.last_entry() {
            let time = last.key().0;
            if self.bytes > limit && time > first {
                self.until = self.until.min(Timestamp(time.0 - 1));
            }
            if time <= self.until {
                return;
            }
            self.bytes -= last.remove().len();
        }
    }
}

fn unreadable() -> Refusal {
    Refusal::Unavailable("A node of another version has answered a read of notifications.".into())
}
