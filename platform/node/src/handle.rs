//! The means by which the front end of a system uses its running node.

use std::sync::Arc;
use std::time::Duration;

use model::NodeId;
use served::{Report, Served};
use tokio::sync::{Mutex, mpsc};

use crate::detours::Detours;
use crate::housekeeping::housekeeping;
use crate::peers::Question;
use crate::request_queue::{RequestError, RequestQueue};
use crate::status::Status;

/// The time after which an event loop counts as hung for a report. Probes wait about as long.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The time between two looks at the health of the disk.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// A running node as its clients and operators see it. Its clones refer to the same node. Calls get
/// their replies only while [`Node::run`](crate::Node::run) is polled.
pub struct Handle<P: Served> {
    pub(crate) queue: Arc<RequestQueue<P::Call, P::Reply>>,
    pub(crate) status: Arc<Status>,
    pub(crate) questions: Arc<Mutex<mpsc::Receiver<Question>>>,
    pub(crate) detours: Arc<Detours>,
}

impl<P: Served> Handle<P> {
    /// Passes a call to the process, and waits for its reply. `bytes` is the approximate size of
    /// the call in memory.
    ///
    /// # Errors
    /// Fails if too many calls are pending, if no reply comes in time, if the process has lost the
    /// result, or if the node is stopping.
    pub async fn call(&self, call: P::Call, bytes: usize) -> Result<P::Reply, RequestError> {
        self.queue.execute(call, bytes).await
    }

    /// Returns the queue of calls, which has counts, and takes calls with callbacks or deadlines.
    pub fn queue(&self) -> &Arc<RequestQueue<P::Call, P::Reply>> {
        &self.queue
    }

    /// Returns the status of the node.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Returns the further addresses of peers that have moved.
    pub fn detours(&self) -> &Arc<Detours> {
        &self.detours
    }

    /// Waits until the process can serve clients.
    pub async fn ready(&self) {
        self.status.wait_until_ready().await;
    }

    /// Returns a new report of the process, or `None` if the event loop hangs or has ended.
    pub async fn report(&self) -> Option<Report> {
        let report = self.status.request_report();
        self.queue.wake();
        tokio::time::timeout(REPORT_TIMEOUT, report).await.ok()?.ok()
    }

    /// Waits for the next question at the port for peers. After the end of the node, none comes.
    pub async fn next_question(&self) -> Question {
        match self.questions.lock().await.recv().await {
            Some(question) => question,
            None => std::future::pending().await,
        }
    }

    /// Asks the process to hand its leadership over to this member.
    pub fn transfer(&self, to: NodeId) {
        self.status.request_transfer(to);
        self.queue.wake();
    }

    /// Makes a call whenever the disk becomes [slow](crate::health::Health::is_disk_slow), and
    /// whenever that ends, until the node stops.
    pub async fn report_slow_disk(self, call: fn(bool) -> P::Call) {
        let mut was_slow = false;
        while !self.queue.is_stopping() {
            tokio::time::sleep(HEALTH_INTERVAL).await;
            let is_slow = self.status.health().is_disk_slow();
            if is_slow != was_slow && housekeeping(self.call(call(is_slow), 0)).await.is_ok() {
                was_slow = is_slow;
            }
        }
    }

    /// Asks the node to stop. New calls of clients fail from now on.
    pub fn stop(&self) {
        _ = self.queue.stop(); // It fails only if the event loop has ended.
    }
}

impl<P: Served> Clone for Handle<P> {
    fn clone(&self) -> Handle<P> {
        let Handle { queue, status, questions, detours } = self;
        Handle {
            queue: queue.clone(),
            status: status.clone(),
            questions: questions.clone(),
            detours: detours.clone(),
        }
    }
}
