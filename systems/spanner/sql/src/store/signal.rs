//! What other tasks can do to a running session, and the ways in which a session waits.

use std::future::poll_fn;
use std::sync::Mutex;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Poll, Waker};
use std::time::Duration;

use spanner_keys::{SessionNumber, Timestamp};
use spanner_values::{Error, Result, error};

use super::row_file::DiskUsage;
use crate::sync::lock;
use crate::{Map, Task};

/// The part of a session that all its transactions share with other tasks.
#[derive(Default)]
pub struct Signal {
    pub session: SessionNumber,
    pub disk: DiskUsage,
    /// Whether the statement is cancelled. It stays raised until the next message.
    is_raised: AtomicBool,
    /// The reason why the session must end.
    termination: Mutex<Option<Error>>,
    waker: Mutex<Option<Waker>>,
    /// The earliest time that the session may still read, or 0.
    held_time: AtomicU64,
    /// Whether the last check of its SKIP LOCKED has failed.
    pub(super) has_missed_row: AtomicBool,
}

impl Signal {
    pub fn new(session: SessionNumber) -> Signal {
        Signal { session, ..Signal::default() }
    }

    /// Cancels the running statement.
    pub fn raise(&self) {
        self.is_raised.store(true, SeqCst);
        self.wake();
    }

    /// Forgets a cancellation that has come too late for its statement.
    pub fn lower(&self) {
        self.is_raised.store(false, SeqCst);
    }

    /// Makes the running statement and all later ones fail, and tells the connection to end.
    pub fn terminate(&self, reason: Error) {
        lock(&self.termination).get_or_insert(reason);
        self.wake();
    }

    pub fn termination(&self) -> Option<Error> {
        lock(&self.termination).clone()
    }

    /// Waits for [`Self::terminate`].
    pub async fn terminated(&self) -> Error {
        poll_fn(|context| {
            self.watch(context.waker());
            self.termination().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Sets the task that [`Self::wake`] wakes.
    pub fn watch(&self, waker: &Waker) {
        *lock(&self.waker) = Some(waker.clone());
    }

    pub fn wake(&self) {
        let waker = lock(&self.waker).take();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Keeps the versions of a time readable, unless the session holds an earlier one.
    pub fn hold(&self, time: Timestamp) {
        if self.held_time().is_none_or(|held| time < held) {
            self.held_time.store(time.0, SeqCst);
        }
    }

    pub fn release_time(&self) {
        self.held_time.store(0, SeqCst);
    }

    pub fn held_time(&self) -> Option<Timestamp> {
        Some(Timestamp(self.held_time.load(SeqCst))).filter(|time| time.0 != 0)
    }

    /// Waits for a task, unless the statement is cancelled or passes its deadline first.
    pub async fn race<T>(
        &self,
        map: &dyn Map,
        deadline: Option<Timestamp>,
        mut task: Task<'_, T>,
    ) -> Result<T> {
        let left = deadline.map(|deadline| deadline.0.saturating_sub(map.now().0));
        let mut timer = left.map(|micros| map.sleep(Duration::from_micros(micros)));
        poll_fn(|context| {
            self.watch(context.waker());
            if let Some(reason) = self.termination() {
                return Poll::Ready(Err(reason));
            }
            let reason = if self.is_raised.load(SeqCst) {
                "user request"
            } else if left == Some(0) {
                "statement timeout"
            } else if let Poll::Ready(result) = task.as_mut().poll(context) {
                return Poll::Ready(Ok(result));
            } else if timer.as_mut().is_some_and(|it| it.as_mut().poll(context).is_ready()) {
                "statement timeout"
            } else {
                return Poll::Pending;
            };
            Poll::Ready(Err(error!(CANCELED, "canceling statement due to {reason}")))
        })
        .await
    }
}

/// Returns the result of the task that ends first, and drops the other.
pub async fn first_of<T>(mut one: Task<'_, T>, mut other: Task<'_, T>) -> T {
    poll_fn(|context| match one.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}

/// Returns the result of a task, unless it takes longer than this.
pub async fn within<T: Send>(map: &dyn Map, limit: Duration, task: Task<'_, T>) -> Option<T> {
    let timer = async {
        map.sleep(limit).await;
        None
    };
    first_of(Box::pin(async { Some(task.await) }), Box::pin(timer)).await
}
