//! The listeners of a node, and the notifications that their clients have not got yet.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use spanner_keys::{SessionNumber, Timestamp};
use spanner_values::{Error, error};

use crate::store::{Budget, Notification, Signal, Store};
use crate::sync::lock;

#[derive(Default)]
pub struct Listeners(Mutex<State>);

/// A notification in some queues.
pub struct Queued {
    pub notification: Notification,
    _memory: Budget,
}

/// Invariant: a session is in `inboxes` exactly if it is in `channels`.
#[derive(Default)]
struct State {
    /// The time up to which all commits have reached the queues.
    position: Timestamp,
    /// For each database and channel, its sessions and the time after which each listens.
    channels: BTreeMap<(u32, String), BTreeMap<SessionNumber, Timestamp>>,
    inboxes: BTreeMap<SessionNumber, Inbox>,
    /// The task that waits for a first listener.
    reader: Option<Waker>,
}

struct Inbox {
    signal: Arc<Signal>,
    database: u32,
    channels: BTreeSet<String>,
    /// The time of its first LISTEN.
    since: Timestamp,
    queue: VecDeque<Arc<Queued>>,
    bytes: usize,
}

impl Listeners {
    /// Adds channels to those of a session. `since` has passed, so each commit that the session
    /// misses is visible to its next read.
    pub fn add(&self, signal: &Arc<Signal>, database: u32, new: &[&String], since: Timestamp) {
        let state = &mut *lock(&self.0);
        if state.inboxes.is_empty() {
            state.position = state.position.max(since);
        }
        let inbox = state.inboxes.entry(signal.session).or_insert_with(|| Inbox {
            signal: signal.clone(),
            database,
            channels: BTreeSet::new(),
            since,
            queue: VecDeque::new(),
            bytes: 0,
        });
        for &channel in new {
            inbox.channels.insert(channel.clone());
            let sessions = state.channels.entry((database, channel.clone())).or_default();
            sessions.entry(signal.session).or_insert(since);
        }
        if let Some(reader) = state.reader.take() {
            reader.wake();
        }
    }

    /// Removes the other channels of a session, with their queued notifications.
    pub fn retain(&self, session: SessionNumber, kept: &BTreeSet<String>) {
        lock(&self.0).retain(session, kept);
    }

    /// Returns the length of a session's queue.
    pub fn count(&self, session: SessionNumber) -> usize {
        lock(&self.0).inboxes.get(&session).map_or(0, |inbox| inbox.queue.len())
    }

    pub fn pop(&self, session: SessionNumber) -> Option<Arc<Queued>> {
        let mut state = lock(&self.0);
        let inbox = state.inboxes.get_mut(&session)?;
        let queued = inbox.queue.pop_front()?;
        inbox.bytes -= queued.notification.size();
        Some(queued)
    }

    /// Returns the bytes of the longest queue.
    pub fn most_bytes(&self) -> usize {
        lock(&self.0).inboxes.values().map(|inbox| inbox.bytes).max().unwrap_or(0)
    }

    pub fn position(&self) -> Timestamp {
        lock(&self.0).position
    }

    pub(crate) async fn wait_for_any(&self) {
        poll_fn(|context| {
            let mut state = lock(&self.0);
            if !state.inboxes.is_empty() {
                return Poll::Ready(());
            }
            state.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Queues the notifications of the commits up to a time, which are in order. Another reader may
    /// have queued the first ones.
    pub(crate) fn advance(
        &self,
        node: &Store,
        notifications: Vec<(Timestamp, Notification)>,
        until: Timestamp,
    ) {
        let mut state = lock(&self.0);
        for (time, notification) in notifications {
            if time > state.position {
                state.queue(node, time, notification);
            }
        }
        state.position = state.position.max(until);
    }

    /// Ends the sessions that may have missed a commit before a time.
    pub(crate) fn lose(&self, until: Timestamp, reason: &Error) {
        let mut state = lock(&self.0);
        if until <= state.position {
            return;
        }
        let affected = state.inboxes.iter().filter(|(_, inbox)| inbox.since < until);
        for session in Vec::from_iter(affected.map(|(session, _)| *session)) {
            state.end(session, reason.clone());
        }
        // The others listen only from then on.
        if let Some(since) = state.inboxes.values().map(|inbox| inbox.since).min() {
            state.position = since;
        }
    }
}

impl State {
    fn queue(&mut self, node: &Store, time: Timestamp, notification: Notification) {
        let key = (notification.database, notification.channel.clone());
        let Some(sessions) = self.channels.get(&key) else { return };
        let size = notification.size();
        let mut memory = node.budget(usize::MAX);
        let has_memory = memory.take(size).is_ok();
        let queued = Arc::new(Queued { notification, _memory: memory });
        let mut full = Vec::new();
        for (session, _) in sessions.iter().filter(|(_, since)| **since < time) {
            let inbox = self.inboxes.get_mut(session).expect("Each listener has an inbox.");
            // A node that lacks memory spares the listeners that keep up.
            let has_room = has_memory || inbox.bytes < node.sizes.packet_bytes;
            if has_room && inbox.bytes + size <= node.sizes.queued_bytes {
                inbox.bytes += size;
                inbox.queue.push_back(queued.clone());
                inbox.signal.wake();
            } else {
                full.push(*session);
            }
        }
        for session in full {
            let reason = "terminating connection because too many notifications wait for it";
            let hint = "A listener must read its connection, and end its transactions.";
            self.end(session, error!(TERMINATED, "{reason}").with_hint(hint));
        }
    }

    fn end(&mut self, session: SessionNumber, reason: Error) {
        self.inboxes[&session].signal.terminate(reason);
        self.retain(session, &BTreeSet::new());
    }

    fn retain(&mut self, session: SessionNumber, kept: &BTreeSet<String>) {
        let Some(inbox) = self.inboxes.get_mut(&session) else { return };
        for channel in inbox.channels.extract_if(.., |channel| !kept.contains(channel)) {
            let key = (inbox.database, channel);
            let sessions = self.channels.get_mut(&key).expect("It lists each listener.");
            sessions.remove(&session);
            if sessions.is_empty() {
                self.channels.remove(&key);
            }
        }
        inbox.queue.retain(|queued| kept.contains(&queued.notification.channel));
        inbox.bytes = inbox.queue.iter().map(|queued| queued.notification.size()).sum();
        if inbox.channels.is_empty() {
            self.inboxes.remove(&session);
        }
    }
}
