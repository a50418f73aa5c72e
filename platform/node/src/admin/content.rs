//! The parts that a system adds to the console of its nodes.

use std::pin::Pin;
use std::sync::Arc;

use super::finding::Finding;
use super::page::Page;
use super::profile::Profile;
use crate::{Config, Histogram};

/// Looks for problems of this node that no gauge shows.
pub type Inspection =
    Box<dyn Fn() -> Pin<Box<dyn Future<Output = Vec<Finding>> + Send>> + Send + Sync>;

/// The content of a console, beyond what every node knows.
#[derive(Default)]
#[non_exhaustive]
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
}
