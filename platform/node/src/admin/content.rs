//! The parts that a system adds to the console of its nodes.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use model::NodeId;
use tokio::time::timeout;

use super::departures::Departures;
use super::finding::{Finding, Severity};
use super::page::Page;
use super::profile::Profile;
use super::snapshot::MemberState;
use crate::{Config, Histogram};

const INSPECTION_TIMEOUT: Duration = Duration::from_millis(500);

/// Looks for problems of this node that no gauge shows.
pub type Inspection =
    Box<dyn Fn() -> Pin<Box<dyn Future<Output = Vec<Finding>> + Send>> + Send + Sync>;

/// Returns the registered workers. One whose lease has expired is not connected.
pub type WorkerList = Box<dyn Fn() -> Vec<MemberState> + Send + Sync>;

/// The content of a console, beyond what every node knows.
#[derive(Default)]
pub struct Content {
    /// The meaning of the gauges.
    pub profile: Profile,
    /// The pages with the data of clients. The overview shows the first one, too.
    pub pages: Vec<Page>,
    /// The password that those pages need.
    pub password: Option<net::Token>,
    /// Whether a page is missing, because clients must log in and the console has no password.
    pub hides_pages: bool,
    /// The latencies that the charts show, in place of those of the node's calls.
    pub durations: Option<Arc<Histogram>>,
    /// The system's own search for problems.
    pub inspect: Option<Inspection>,
    /// The configuration of the node, with which the console asks the other members.
    pub config: Option<Config>,
    /// The workers, which the console asks as it asks the members.
    pub workers: Option<WorkerList>,
    /// The nodes that are members only while they hold a lease, if the system has such nodes.
    pub departures: Option<Arc<Mutex<Departures>>>,
    /// Numbers of this node that never change. The profile can use them as gauges.
    pub constants: Vec<(&'static str, i64)>,
}

impl Content {
    /// Returns the problems that the system finds at this node. A search that hangs is one.
    pub(super) async fn findings(&self, me: NodeId) -> Vec<Finding> {
        let Some(inspect) = &self.inspect else { return Vec::new() };
        timeout(INSPECTION_TIMEOUT, inspect()).await.unwrap_or_else(|_| {
            let summary = format!("{me} needs more than 0.5 s to look for its own problems.");
            let advice =
                "Some may be missing here. If this lasts, see what keeps its machine busy:";
            vec![Finding::new(Severity::Warning, summary).suggest(advice, "vmstat 1")]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_inspection_that_hangs_is_a_finding() {
        let inspect: Inspection = Box::new(|| Box::pin(std::future::pending()));
        let content = Content { inspect: Some(inspect), ..Content::default() };
        let findings = content.findings(NodeId(1)).await;
        assert!(findings[0].summary.starts_with("n1 needs more than"), "{findings:?}");
    }
}
