//! Starts a node as a member that an operator has added: `--initial-cluster-state existing`.
//!
//! The node asks the others, on their ports for peers, which member has its URL. It needs no
//! password, because it changes nothing. It must not become a member that has started before: that
//! member may have voted, and this node would not remember it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};
use std::{error, fmt, thread};

use model::NodeSet;
use node::Address;
use store::Member;

use crate::config::member_id;
use crate::error::Error;
use crate::join::take_place;
use crate::log;
use crate::place::Place;
use crate::roster::Roster;
use crate::tls::Tls;

/// The time for which a node asks a cluster that does not answer: several elections.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which it asks again after a refusal, because the change may still be in flight.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The reason why a node cannot start as an added member.
#[derive(Debug)]
#[non_exhaustive]
pub enum ClaimError {
    /// No member has the node's URL.
    NotAdded {
        /// The URL.
        url: String,
    },
    /// The member with the node's URL has started before.
    HasStarted {
        /// The URL.
        url: String,
        /// The id of the member in etcd's API.
        id: u64,
    },
    /// Too few members have answered. The others have failed for these reasons.
    NoQuorum(Vec<String>),
    /// The data folder cannot be used.
    Folder(Error),
}

/// Finds the member that has one of the URLs `own`, and makes `data` its folder. `others` are the
/// URLs of some other members for their peers.
///
/// # Errors
/// Fails if there is no such member that has never started, or if the folder cannot be used.
pub fn claim_place(
    data: &Path,
    own: &[String],
    others: &[String],
    tls: &Tls,
) -> Result<Place, ClaimError> {
    let _lock = log::lock(data).map_err(|error| ClaimError::Folder(Error::Log(error)))?;
    let (start, mut urls) = (Instant::now(), BTreeSet::from_iter(others.iter().cloned()));
    loop {
        let (rosters, reasons) = ask_all(&urls, tls);
        match decide(&rosters, own) {
            Some(Ok(place)) => {
                return take_place(data, &place).map(|()| place).map_err(ClaimError::Folder);
            }
            Some(Err(refusal)) if start.elapsed() > REFUSAL_TIMEOUT => return Err(refusal),
            None if start.elapsed() > TIMEOUT => return Err(ClaimError::NoQuorum(reasons)),
            _ => thread::park_timeout(RETRY_INTERVAL),
        }
        // The list in the flags may lack the leader.
        let members = rosters.iter().flat_map(|roster| roster.directory.members());
        let started = members.filter(|(_, it)| !it.name.is_empty() && !has_url(it, own));
        urls.extend(started.flat_map(|(_, member)| member.peers.clone()));
    }
}

/// Asks the nodes at `others` once whether they are in another cluster than `cluster`, in which a
/// member has one of the URLs `own`. Returns whether that member has started.
pub fn member_elsewhere(
    cluster: u64,
    own: &[String],
    others: &[String],
    tls: &Tls,
) -> Option<bool> {
    let (rosters, _) = ask_all(&others.iter().cloned().collect(), tls);
    let foreign = rosters.iter().filter(|roster| roster.cluster != cluster);
    let members = foreign.flat_map(|roster| roster.directory.members());
    members.filter(|(_, it)| has_url(it, own)).map(|(_, it)| !it.name.is_empty()).max()
}

/// Asks all nodes at once. Returns their answers, and why the others have given none.
fn ask_all(urls: &BTreeSet<String>, tls: &Tls) -> (Vec<Roster>, Vec<String>) {
    let (mut rosters, mut reasons) = (Vec::new(), Vec::new());
    thread::scope(|scope| {
        let threads = urls.iter().map(|url| (url, scope.spawn(|| Roster::fetch(url, tls))));
        for (url, thread) in threads.collect::<BTreeMap<_, _>>() {
            match thread.join().expect("An inquiry does not panic.") {
                Ok(roster) => rosters.push(roster),
                Err(reason) => reasons.push(format!("{url}: {reason}")),
            }
        }
    });
    (rosters, reasons)
}

/// Returns the place of the node with the URLs `own`, or `None` if the answers do not suffice. A
/// single member may be cut off and have old members, so the leader or a majority must answer.
fn decide(rosters: &[Roster], own: &[String]) -> Option<Result<Place, ClaimError>> {
    // A URL in the flags may by now belong to a node of another cluster.
    let knows_node = |roster: &&Roster| roster.directory.members().any(|(_, it)| has_url(it, own));
    let cluster = rosters.iter().find(knows_node).or(rosters.first())?.cluster;
    let rosters = || rosters.iter().filter(|roster| roster.cluster == cluster);
    let directory = &rosters().max_by_key(|roster| roster.directory.changes())?.directory;
    let unstarted = directory.unstarted();
    let voters: NodeSet = directory.voters().iter().filter(|it| !unstarted.contains(*it)).collect();
    let is_current = rosters().any(|roster| roster.leads)
        || voters.has_majority(rosters().map(|roster| roster.node).collect());
    if directory.is_empty() || !is_current {
        return None;
    }
    let matching = directory.members().filter(|(_, member)| has_url(member, own));
    let url = own.join(",");
    Some(match matching.max_by_key(|(node, _)| unstarted.contains(*node)) {
        Some((node, _)) if unstarted.contains(node) => {
            let members = directory.members().map(|(node, member)| (node, member.clone()));
            Ok(Place::new(cluster, node, members).joined())
        }
        Some((node, _)) => Err(ClaimError::HasStarted { url, id: member_id(cluster, node) }),
        None => Err(ClaimError::NotAdded { url }),
    })
}

fn has_url(member: &Member, urls: &[String]) -> bool {
    let addresses = |urls: &[String]| -> Vec<Address> {
        urls.iter().filter_map(|url| Address::from_url(&url.to_ascii_lowercase())).collect()
    };
    let is_same = |one: &Address, other: &Address| {
        one == other || one.known().is_some_and(|known| other.known() == Some(known))
    };
    let own = addresses(urls);
    addresses(&member.peers).iter().any(|one| own.iter().any(|other| is_same(one, other)))
}

impl fmt::Display for ClaimError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClaimError::NotAdded { url } => write!(
                f,
                "cannot join the cluster: it has no member at {url}. Run `etcdctl member add NAME \
                 --peer-urls {url}` first, or start this node with --join"
            ),
            ClaimError::HasStarted { url, id } => write!(
                f,
                "cannot join the cluster: member {id:x} at {url} has already been bootstrapped, \
                 but the data folder is empty. Restore the folder, or run `etcdctl member remove \
                 {id:x}` and `etcdctl member add NAME --peer-urls {url}`, and start this node again"
            ),
            ClaimError::NoQuorum(reasons) => {
                f.write_str("cannot join the cluster: neither its leader nor a majority answers")?;
                reasons.iter().try_for_each(|reason| write!(f, "; {reason}"))?;
                f.write_str(
                    ". Check that the members run, and the URLs and certificates for peers. \
                     Members of an earlier version of Synod accept a new one only with --join",
                )
            }
            ClaimError::Folder(error) => error.fmt(f),
        }
    }
}

impl error::Error for ClaimError {}

#[cfg(test)]
mod tests {
    use model::NodeId;
    use store::{Directory, MemberChange};

    use super::*;

    fn member(name: &str, port: u16) -> Member {
        let peers = vec![format!("http://127.0.0.1:{port}")];
        Member { name: name.into(), peers, ..Member::default() }
    }

    /// Returns the answer of one of three founders that has applied this many further changes.
    fn roster(node: u16, changes: usize) -> Roster {
        let founders = MemberChange::Found(vec![member("a", 1), member("b", 2), member("c", 3)]);
        let start = MemberChange::Publish(NodeId(3), member("d", 4));
        let mut directory = Directory::default();
        for change in [founders, MemberChange::Add(member("", 4)), start].iter().take(changes + 1) {
            directory.apply(change.clone()).expect("The change is valid.");
        }
        Roster { cluster: 7, node: NodeId(node), leads: false, applied: 0, directory }
    }

    fn verdict(rosters: &[Roster]) -> &'static str {
        match decide(rosters, &["http://LOCALHOST:4".into()]) {
            None => "wait",
            Some(Ok(_)) => "join",
            Some(Err(ClaimError::HasStarted { .. })) => "has started",
            Some(Err(_)) => "not added",
        }
    }

    #[test]
    fn the_latest_answer_of_the_leader_or_a_majority_decides() {
        let leader = |changes| Roster { leads: true, ..roster(0, changes) };
        let foreigner = Roster { cluster: 8, ..leader(0) };
        assert_eq!(verdict(&[]), "wait");
        assert_eq!(verdict(&[roster(1, 1)]), "wait");
        assert_eq!(verdict(&[roster(1, 1), roster(1, 1)]), "wait");
        assert_eq!(verdict(&[foreigner.clone(), roster(1, 1)]), "wait");
        assert_eq!(verdict(&[foreigner, leader(1)]), "join");
        assert_eq!(verdict(&[roster(1, 0), roster(2, 1)]), "join");
        assert_eq!(verdict(&[roster(1, 1), leader(2)]), "has started");
        assert_eq!(verdict(&[leader(0)]), "not added");
    }
}
