//! Fails over between the nodes of a cluster.
//!
//! One node is *current*: it gets each request first, and a failure there makes the next node
//! current. A caller that needs a connection for long, as for a watch, takes the current link, and
//! *abandons* it when it fails.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::failure::Failure;
use crate::link::Link;

/// A client of a cluster. It keeps at most one connection to each node.
pub struct Client(watch::Sender<Nodes>);

/// When a request goes to the next node. Unless that is never, it must be safe to repeat.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Retry {
    /// Only the current node gets it.
    Never,
    /// After a failure. The first node is also the last, because its connection may have been old.
    AfterFailure,
    /// After a failure, and after a silence of this length. The earlier attempts go on.
    Hedged(Duration),
}

struct Nodes {
    links: Vec<Arc<Link>>,
    /// The index of the current node.
    current: usize,
}

/// What an attempt has shown of a node and its link.
#[derive(Clone, Copy, Default)]
struct Verdict {
    has_answered: bool,
    is_usable: bool,
}

impl Client {
    /// Returns a client with a link to each node, which begins at the node with the index `first`.
    pub fn new(links: impl Iterator<Item = Link>, first: usize) -> Client {
        let links = Vec::from_iter(links.map(Arc::new));
        assert!(first < links.len(), "The first node must be one of the nodes.");
        Client(watch::Sender::new(Nodes { links, current: first }))
    }

    /// Returns the link to the current node.
    pub fn current(&self) -> Arc<Link> {
        let nodes = self.0.borrow();
        nodes.links[nodes.current].clone()
    }

    /// Returns whether an address is that of one of the nodes.
    pub fn has_node(&self, address: &str) -> bool {
        self.0.borrow().links.iter().any(|link| link.address() == address)
    }

    /// Gives a link up and moves on to the next node, unless another caller has done so.
    pub fn abandon(&self, link: &Arc<Link>) {
        self.0.send_if_modified(|nodes| nodes.note(link, Verdict::default()));
    }

    /// Waits until a link is no longer current.
    pub async fn abandoned(&self, link: &Arc<Link>) {
        _ = self.0.subscribe().wait_for(|nodes| nodes.index_of(link) != Some(nodes.current)).await;
    }

    /// Makes attempts from the current node on. The first node that answers becomes current.
    ///
    /// # Errors
    /// A refusal is one that every node would give. Any other failure has each attempt's reason.
    pub async fn run<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        retry: Retry,
        attempt: impl Fn(Arc<Link>) -> F,
    ) -> Result<T, Failure> {
        let first = self.0.borrow().current;
        let count = self.0.borrow().links.len();
        let (turns, delay) = match retry {
            Retry::Never => (1, None),
            Retry::AfterFailure => (count + 1, None),
            Retry::Hedged(delay) => (count, Some(delay)),
        };
        let mut untried = (first..first + turns).map(|index| index % count);
        let (mut attempts, mut reasons) = (FuturesUnordered::new(), Vec::new());
        loop {
            if let Some(index) = untried.next() {
                let link = self.0.borrow().links[index].clone();
                attempts.push(attempt(link.clone()).map(|result| (link, result)));
            }
            let ended = tokio::select! {
                ended = attempts.next() => ended,
                () = sleep(delay.unwrap_or_default()), if delay.is_some() && untried.len() > 0 => {
                    continue;
                }
            };
            let Some((link, result)) = ended else {
                return Err(Failure::Broken(reasons.join("; ")));
            };
            let failure = result.as_ref().err();
            let verdict = Verdict {
                has_answered: failure.is_none_or(Failure::is_final),
                is_usable: link.has_connected() && !failure.is_some_and(Failure::ends_connection),
            };
            self.0.send_if_modified(|nodes| nodes.note(&link, verdict));
            reasons.push(match result {
                Err(Failure::Broken(why)) => why,
                Err(refusal) if !verdict.has_answered => format!("{}: {refusal}", link.address()),
                answer => return answer,
            });
        }
    }
}

impl Nodes {
    fn index_of(&self, link: &Arc<Link>) -> Option<usize> {
        self.links.iter().position(|own| Arc::ptr_eq(own, link))
    }

    /// Acts on a verdict, unless its link has been replaced. Returns whether anything has changed.
    fn note(&mut self, link: &Arc<Link>, verdict: Verdict) -> bool {
        let Some(index) = self.index_of(link) else { return false };
        if !verdict.is_usable {
            self.links[index] = Arc::new(link.renewed());
        }
        let before = self.current;
        if verdict.has_answered {
            self.current = index;
        } else if self.current == index {
            self.current = (index + 1) % self.links.len();
        }
        self.current != before || !verdict.is_usable
    }
}
