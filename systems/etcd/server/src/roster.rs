//! What a node says about its cluster on its port for peers; see `peers/inquiry.rs`. The
//! answer travels as JSON, so later versions can add fields.

use std::thread;
use std::time::Duration;

use model::NodeId;
use node::peers::ask;
use node::tls::Tls;
use node::{Engine, Url};
use replica::joiner::Roster;
use replica::{Directory, Member};

use crate::config::Config;
use crate::status::Status;

/// The time limit for an answer: three round trips around the Earth.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the answer of a running node.
pub fn answer(cluster: u64, node: NodeId, status: &Status) -> Vec<u8> {
    let (leads, applied) = (status.leader() == Some(node), status.applied_slot());
    let directory = Directory::clone(&status.directory());
    let roster = Roster { cluster, node, leads, applied, directory };
    serde_json::to_vec(&roster).expect("A vector accepts every roster.")
}

/// Asks the node with this URL for peers.
///
/// # Errors
/// Returns why there is no answer.
fn fetch(url: &str, tls: &Tls) -> Result<Roster, String> {
    let url: Url = url.parse()?;
    let address = url.address().ok_or("it is not the URL of a port")?;
    let inquire = |own: Option<&_>| ask(address, own, Engine::default(), &[], TIMEOUT);
    let answer = match tls.peers.as_deref() {
        None if url.is_secure() => return Err("it needs TLS: add --peer-cert-file".into()),
        // As for all connections to peers, an `http` URL may lead to a port with TLS.
        Some(own) if url.has_tls == Some(false) && own.policy().allows_plain_peers => {
            inquire(Some(own)).or_else(|_| inquire(None))
        }
        own => inquire(own),
    };
    let answer = answer.map_err(|error| Tls::explain(&error))?;
    serde_json::from_slice(&answer).map_err(|error| format!("its answer is invalid: {error}"))
}

/// Asks a member of this node's own cluster, at each of its URLs until it answers.
pub fn of_member(node: NodeId, member: &Member, config: &Config) -> Option<Roster> {
    let mut rosters = member.peers.iter().flat_map(|url| fetch(url, &config.tls));
    rosters.find(|roster| (roster.cluster, roster.node) == (config.cluster, node))
}

/// Asks all nodes at once. Returns the answer of each, or why it has given none.
pub fn fetch_all(urls: &[String], tls: &Tls) -> Vec<Result<Roster, String>> {
    thread::scope(|scope| {
        let threads: Vec<_> = urls.iter().map(|url| scope.spawn(|| fetch(url, tls))).collect();
        threads.into_iter().map(|it| it.join().expect("An inquiry does not panic.")).collect()
    })
}
