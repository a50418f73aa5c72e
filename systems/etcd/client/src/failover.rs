//! Fails over between the nodes of a cluster.
//!
//! One node is *current*: it gets each request first. A caller that needs a connection for long, as
//! for a watch, takes the current link, and *abandons* it when it fails. That moves all callers to
//! the next node. A caller that cannot wait for a timeout *hedges*: it also asks the next node.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::failure::Failure;
use crate::link::{Link, Request};

/// A client of a cluster. It keeps at most one connection to each node.
pub struct Client(watch::Sender<Nodes>);

struct Nodes {
    links: Vec<Arc<Link>>,
    /// The index of the current node.
    current: usize,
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
        self.0.send_if_modified(|nodes| {
            let Some(index) = nodes.renew(link) else { return false };
            nodes.leave(index);
            true
        });
    }

    /// Waits until a link is given up.
    pub async fn abandoned(&self, link: &Arc<Link>) {
        _ = self.0.subscribe().wait_for(|nodes| nodes.index_of(link).is_none()).await;
    }

    /// Makes an attempt at the current node, and abandons it after a failure. Returns the first
    /// success, or the last failure. The first node gets a second attempt on a new connection.
    pub async fn try_each<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        attempt: impl Fn(Arc<Link>) -> F,
    ) -> Result<T, Failure> {
        let mut retries = self.0.borrow().links.len();
        loop {
            let link = self.current();
            let result = attempt(link.clone()).await;
            if result.is_err() {
                self.abandon(&link);
            }
            if result.is_ok() || retries == 0 {
                return result;
            }
            retries -= 1;
        }
    }

    /// Sends a request to the current node, which has `time` for it. With a `delay`, the request
    /// also goes to the next node after each failure, and after each silence of that length. It
    /// must then be safe to repeat. The first node that answers becomes current.
    ///
    /// # Errors
    /// A refusal is one that every node would give. Any other failure names the nodes it tried.
    pub async fn hedge<R: Request>(
        &self,
        request: &R,
        time: Duration,
        delay: Option<Duration>,
    ) -> Result<R::Response, Failure> {
        let first = self.0.borrow().current;
        let count = self.0.borrow().links.len();
        let end = first + if delay.is_some() { count } else { 1 };
        let mut untried = (first..end).map(|index| index % count);
        let (mut attempts, mut reasons) = (FuturesUnordered::new(), Vec::new());
        loop {
            if let Some(index) = untried.next() {
                attempts.push(async move { (index, self.call(index, request, time).await) });
            }
            let ended = tokio::select! {
                ended = attempts.next() => ended,
                () = sleep(delay.unwrap_or_default()), if untried.len() > 0 => continue,
            };
            match ended {
                None => break,
                Some((_, Err(Failure::Broken(why)))) => reasons.push(why),
                Some((index, answer)) => {
                    self.0
                        .send_if_modified(|it| std::mem::replace(&mut it.current, index) != index);
                    return answer;
                }
            }
        }
        self.0.send_modify(|nodes| nodes.leave(first));
        Err(Failure::Broken(reasons.join("; ")))
    }

    /// Calls one node. A refusal that another node may not give counts as a broken connection.
    async fn call<R: Request>(
        &self,
        index: usize,
        request: &R,
        time: Duration,
    ) -> Result<R::Response, Failure> {
        let link = self.0.borrow().links[index].clone();
        let failure = match link.call(request, time).await {
            Ok(response) => return Ok(response),
            Err(failure) => failure,
        };
        if failure.ends_connection() || !link.has_connected() {
            self.0.send_if_modified(|nodes| nodes.renew(&link).is_some());
        }
        if matches!(failure, Failure::Refused(_)) && !failure.is_final() {
            return Err(Failure::Broken(format!("{}: {failure}", link.address())));
        }
        Err(failure)
    }
}

impl Nodes {
    fn index_of(&self, link: &Arc<Link>) -> Option<usize> {
        self.links.iter().position(|own| Arc::ptr_eq(own, link))
    }

    /// Replaces a link, unless that has happened. Returns the index of its node.
    fn renew(&mut self, link: &Arc<Link>) -> Option<usize> {
        let index = self.index_of(link)?;
        self.links[index] = Arc::new(link.renewed());
        Some(index)
    }

    /// Moves on to the node after this one, if this one is current.
    fn leave(&mut self, index: usize) {
        if self.current == index {
            self.current = (index + 1) % self.links.len();
        }
    }
}
