//! A node without the type of its process, so that all systems share one copy of the admin port.

use std::pin::Pin;

use served::{Report, Served};

use crate::detours::Detours;
use crate::handle::Handle;
use crate::histogram::Histogram;
use crate::metrics::Metrics;
use crate::status::Status;

/// A boxed future.
pub type Task<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The methods of a [`Handle`] and of its queue that the admin port calls.
pub trait AnyNode: Send + Sync {
    fn status(&self) -> &Status;
    fn detours(&self) -> &Detours;
    fn report(&self) -> Task<'_, Option<Report>>;
    fn pending(&self) -> u64;
    fn submitted(&self) -> u64;
    fn failed(&self) -> u64;
    fn durations(&self) -> &Histogram;
    fn add_metrics(&self, metrics: &mut Metrics, is_leader: bool);
}

impl<P: Served + Send> AnyNode for Handle<P> {
    fn status(&self) -> &Status {
        &self.status
    }

    fn detours(&self) -> &Detours {
        &self.detours
    }

    fn report(&self) -> Task<'_, Option<Report>> {
        Box::pin(Handle::report(self))
    }

    fn pending(&self) -> u64 {
        self.queue.pending()
    }

    fn submitted(&self) -> u64 {
        self.queue.submitted()
    }

    fn failed(&self) -> u64 {
        self.queue.failed()
    }

    fn durations(&self) -> &Histogram {
        self.queue.durations()
    }

    fn add_metrics(&self, metrics: &mut Metrics, is_leader: bool) {
        metrics.node(&self.status, self.queue(), is_leader);
    }
}
