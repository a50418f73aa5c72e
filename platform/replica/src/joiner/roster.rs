//! What single nodes say about their clusters, and what follows from several such answers.

use alloc::string::String;
use core::fmt::{self, Display};
use core::net::SocketAddr;

use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::directory::{Directory, Member};

/// The members as one node knows them. A node answers with it at once, so it may be out of date.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Roster {
    /// The number of the cluster.
    pub cluster: u64,
    /// The node that answers.
    pub node: NodeId,
    /// Whether that node is the leader.
    pub leads: bool,
    /// The last slot that it has applied.
    pub applied: u64,
    /// The members in its state.
    pub directory: Directory,
}

/// Looks for a member with one of the URLs `own` in other clusters than `cluster`. Returns whether
/// that member has started.
pub fn member_elsewhere(rosters: &[Roster], cluster: u64, own: &[String]) -> Option<bool> {
    let foreign = rosters.iter().filter(|roster| roster.cluster != cluster);
    let members = foreign.flat_map(|roster| roster.directory.members());
    members.filter(|(_, it)| has_url(it, own)).map(|(_, it)| !it.name.is_empty()).max()
}

/// Returns the latest roster of the cluster that the node with the URLs `own` is to join.
pub(super) fn latest<'a>(rosters: &'a [Roster], own: &[String]) -> Option<&'a Roster> {
    // A URL in the flags may by now belong to a node of another cluster.
    let knows_node = |roster: &&Roster| roster.directory.members().any(|(_, it)| has_url(it, own));
    let cluster = rosters.iter().find(knows_node).or(rosters.first())?.cluster;
    let same = rosters.iter().filter(|roster| roster.cluster == cluster);
    same.max_by_key(|roster| roster.directory.changes()).filter(|it| !it.directory.is_empty())
}

/// Returns whether the leader or a majority of the started voters has answered. A single member may
/// be cut off, and have old members.
pub(super) fn is_current(latest: &Roster, rosters: &[Roster]) -> bool {
    let same = || rosters.iter().filter(|roster| roster.cluster == latest.cluster);
    let voters =
        || latest.directory.members().filter(|(_, it)| !it.is_learner && !it.name.is_empty());
    let answers = voters().filter(|(node, _)| same().any(|roster| roster.node == *node));
    same().any(|roster| roster.leads) || answers.count() > voters().count() / 2
}

/// Returns whether a member has the address in one of these URLs for its peers.
pub(super) fn has_url(member: &Member, urls: &[String]) -> bool {
    member.peers.iter().any(|one| urls.iter().any(|other| is_same_address(one, other)))
}

/// Returns whether two URLs have the same host and port, as far as that is known without a look-up.
fn is_same_address(one: &str, other: &str) -> bool {
    let (one, other) = (address(one), address(other));
    one.eq_ignore_ascii_case(other) || socket(one).is_some_and(|it| socket(other) == Some(it))
}

fn address(url: &str) -> &str {
    let url = url.trim();
    url.split_once("://").map_or(url, |(_, address)| address).trim_end_matches('/')
}

fn socket(address: &str) -> Option<SocketAddr> {
    match address.rsplit_once(':')? {
        (host, port) if host.eq_ignore_ascii_case("localhost") => {
            Some(SocketAddr::from(([127, 0, 0, 1], port.parse().ok()?)))
        }
        _ => address.parse().ok(),
    }
}

impl Display for Roster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = if self.leads { "leader" } else { "member" };
        write!(f, "{role} {} of cluster {:x} knows", self.node, self.cluster)?;
        self.directory.members().try_for_each(|(node, _)| write!(f, " {node}"))
    }
}
