//! The one connection over which an agent makes all calls for the shared state. Its first failure
//! moves all of them to the next node of the store.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use mesh::shared::{Answer, Call, Span};
use node::request_queue::lock;
use store_client::{Client, Failure, Link, pb};
use tokio::time::{Instant, sleep_until};

use super::format::{Layout, is_conflict};
use crate::agent::follower::{Follower, TIMEOUT};
use crate::agent::store::{LONG_TIMEOUT, Store};

/// The time limit of a commit. It is long, because one that times out has an unknown outcome.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(8);

/// The ID that a node of the store gives if it knows no leader.
const NO_LEADER: u64 = 0;

/// Stands for a leader whose address is unknown. An empty text would tell probes that none leads.
const UNKNOWN_ADDRESS: &str = "0.0.0.0:0";

/// The nodes of the store, and the one in use.
pub struct Pool {
    pub layout: Layout,
    pub max_silence: Duration,
    pub client: Client,
    /// The time of the last answer that needs a quorum.
    contact: Mutex<Instant>,
    /// The client address of the leader, if the last search has found one.
    leader: Mutex<Option<String>>,
    /// A client for each node alone, so that a probe moves no other call.
    probes: Vec<Client>,
    /// The addresses of the nodes that have not answered their last probe.
    silent: Mutex<Vec<String>>,
}

impl Pool {
    /// Returns a pool that begins at the node with this index.
    pub fn new(store: &Store, node: usize) -> Pool {
        let probe = |node| Client::new([store.link(node)].into_iter(), 0);
        Pool {
            layout: Layout(format!("{}.shared/", store.root.trim_end_matches('/'))),
            max_silence: store.max_silence,
            client: Client::new((0..store.nodes.len()).map(|node| store.link(node)), node),
            contact: Mutex::new(Instant::now()),
            leader: Mutex::default(),
            probes: (0..store.nodes.len()).map(probe).collect(),
            silent: Mutex::default(),
        }
    }

    /// Makes a call, and abandons the link if that fails. A call that `is_long` may read many rows.
    pub async fn call(&self, link: &Arc<Link>, call: Call, is_long: bool) -> Answer {
        let needs_quorum = !matches!(call, Call::Read { is_stale: true, .. } | Call::Revoke(_));
        let result = self.try_call(link, call, is_long).await;
        if needs_quorum && result.as_ref().err().is_none_or(|why| is_denial(why)) {
            self.note_contact();
        }
        result.unwrap_or_else(|why| {
            self.client.abandon(link);
            Answer::Failed(why)
        })
    }

    /// Notes that a quorum of the store has answered.
    pub fn note_contact(&self) {
        *lock(&self.contact) = Instant::now();
    }

    /// Waits until no quorum has answered for `max_silence`.
    pub async fn cut_off(&self) {
        loop {
            let due = *lock(&self.contact) + self.max_silence;
            if due <= Instant::now() {
                return;
            }
            sleep_until(due).await;
        }
    }

    pub async fn watch(&self, link: &Link, span: &Span, start: u64) -> Result<Follower, Failure> {
        Follower::open(link, self.layout.range(span), start).await
    }

    /// Returns the members of the store, and the ID of its leader, which may be 0.
    pub async fn members(&self) -> Result<(Vec<pb::Member>, u64), String> {
        Ok(self.client.try_each(|link| async move { try_members(&link).await }).await?)
    }

    /// Asks the first node that answers who leads. Probes wait for this, so its time is limited.
    pub async fn find_leader(&self) {
        let search = self.client.try_each(|link| async move { self.try_leader(&link).await });
        let found = tokio::time::timeout(2 * TIMEOUT, search).await;
        *lock(&self.leader) = found.ok().and_then(Result::ok).flatten();
    }

    /// Returns the leader that the last search has found, or an empty text.
    pub fn leader(&self) -> String {
        lock(&self.leader).clone().unwrap_or_default()
    }

    /// Returns the revision of a linearizable read of any key, at the first node that answers.
    pub async fn revision_at(&self, key: &str) -> Result<u64, String> {
        let request = &pb::RangeRequest { key: key.to_string().into(), ..Default::default() };
        let read = self.client.try_each(|link| async move { link.call(request, TIMEOUT).await });
        Ok(read.await?.header.map_or(0, |it| it.revision as u64))
    }

    /// Asks each node whether it runs. A refusal shows that too.
    pub async fn probe_nodes(&self) {
        let mut silent = Vec::new();
        for client in &self.probes {
            let probe = |link: Arc<Link>| async move {
                match link.call(&pb::StatusRequest {}, TIMEOUT).await {
                    Err(why @ Failure::Broken(_)) => Err(why),
                    _ => Ok(()),
                }
            };
            if client.try_each(probe).await.is_err() {
                silent.push(client.current().address().to_string());
            }
        }
        *lock(&self.silent) = silent;
    }

    /// Returns the addresses of the nodes that the last probes have not reached.
    pub fn silent_nodes(&self) -> Vec<String> {
        lock(&self.silent).clone()
    }

    /// Returns the size of the store and its quota, in bytes.
    pub async fn size(&self) -> Result<(i64, i64), String> {
        let status = self.client.current().call(&pb::StatusRequest {}, TIMEOUT).await?;
        Ok((status.db_size_in_use, status.db_size_quota))
    }

    /// Returns the client address of the leader that a node knows. If the store's user may not ask
    /// for it, a read from a quorum still shows that there is one.
    async fn try_leader(&self, link: &Link) -> Result<Option<String>, Failure> {
        let (members, leader) = match try_members(link).await {
            Ok((_, NO_LEADER)) => return Ok(None),
            Err(why) if is_denial(&why.to_string()) => {
                let request = pb::MemberListRequest { linearizable: true };
                link.call(&request, TIMEOUT).await?;
                return Ok(Some(UNKNOWN_ADDRESS.into()));
            }
            found => found?,
        };
        let urls = members.iter().filter(|it| it.id == leader).flat_map(|it| &it.client_ur_ls);
        let addresses = urls.filter_map(|url| url.rsplit("://").next());
        let best = addresses.max_by_key(|address| self.client.has_node(address));
        // A leader that has just started has not published its URLs.
        Ok(Some(best.unwrap_or(UNKNOWN_ADDRESS).into()))
    }

    async fn try_call(&self, link: &Link, call: Call, is_long: bool) -> Result<Answer, String> {
        let revision = |it: &pb::TxnResponse| it.header.as_ref().map_or(0, |it| it.revision as u64);
        Ok(match call {
            Call::Read { selects, is_stale } => {
                let request = self.layout.read(&selects, is_stale);
                let time = if is_long { LONG_TIMEOUT } else { TIMEOUT };
                let response = link.call(&request, time).await?;
                Answer::Rows(revision(&response), self.layout.rows(response))
            }
            Call::Commit(conditions, writes) => {
                match commit(link, self.layout.commit(&[], &conditions, writes)).await? {
                    Some(response) => Answer::Committed(revision(&response)),
                    None => Answer::Conflict,
                }
            }
            Call::ReadAndCommit(selects, conditions, writes) => {
                match commit(link, self.layout.commit(&selects, &conditions, writes)).await? {
                    Some(response) => Answer::Rows(revision(&response), self.layout.rows(response)),
                    None => Answer::Conflict,
                }
            }
            Call::Grant(time) => {
                let request =
                    pb::LeaseGrantRequest { ttl: time.as_secs_f64().ceil() as i64, id: 0 };
                let response = link.call(&request, TIMEOUT).await?;
                Answer::Leased(response.id as u64)
            }
            Call::Renew(lease) => {
                let request = pb::LeaseKeepAliveRequest { id: lease as i64 };
                let response = link.call(&request, TIMEOUT).await?;
                if response.ttl > 0 { Answer::Leased(lease) } else { Answer::NoLease }
            }
            Call::Revoke(lease) => {
                let request = pb::LeaseRevokeRequest { id: lease as i64 };
                // A lease that has run out is refused, and one that stays runs out.
                _ = link.call(&request, TIMEOUT).await;
                Answer::NoLease
            }
        })
    }
}

async fn try_members(link: &Link) -> Result<(Vec<pb::Member>, u64), Failure> {
    let list = link.call(&pb::MemberListRequest::default(), TIMEOUT).await?;
    Ok((list.members, link.call(&pb::StatusRequest {}, TIMEOUT).await?.leader))
}

/// Sends a commit, and returns its response unless a condition does not hold.
async fn commit(link: &Link, request: pb::TxnRequest) -> Result<Option<pb::TxnResponse>, String> {
    match link.call(&request, COMMIT_TIMEOUT).await.map_err(String::from) {
        Ok(response @ pb::TxnResponse { succeeded: true, .. }) => Ok(Some(response)),
        Err(why) if !is_conflict(&why) => Err(why),
        Ok(_) | Err(_) => Ok(None),
    }
}

/// Returns whether a call has failed because the store's user may not make it.
pub fn is_denial(why: &str) -> bool {
    why.contains("permission denied")
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener};

    use hyper::{HeaderMap, Response};

    use super::*;

    fn pool_of(nodes: impl Iterator<Item = SocketAddr>) -> Pool {
        let store = Store {
            nodes: nodes.map(|node| node.to_string()).collect(),
            access: Default::default(),
            root: "/mesh/".into(),
            progress: Default::default(),
            max_silence: TIMEOUT,
        };
        Pool::new(&store, 0)
    }

    /// Serves one connection as a node that shows its status only to root.
    async fn deny_status(listener: tokio::net::TcpListener) {
        let (socket, _) = listener.accept().await.unwrap();
        let mut connection = h2::server::handshake(socket).await.unwrap();
        while let Some(Ok((request, mut respond))) = connection.accept().await {
            let head = Response::builder().header("content-type", "application/grpc");
            let mut body = respond.send_response(head.body(()).unwrap(), false).unwrap();
            let mut trailers = HeaderMap::new();
            if request.uri().path().ends_with("/Status") {
                trailers.insert("grpc-status", 7.into());
                trailers.insert("grpc-message", "etcdserver: permission denied".parse().unwrap());
            } else {
                body.send_data(grpc::prefix::prepend(&[]).into(), false).unwrap();
                trailers.insert("grpc-status", 0.into());
            }
            body.send_trailers(trailers).unwrap();
        }
    }

    #[tokio::test]
    async fn a_node_that_hides_its_status_is_not_named_as_the_leader() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let pool = pool_of(listener.local_addr().into_iter());
        tokio::spawn(deny_status(listener));
        pool.find_leader().await;
        assert_eq!(pool.leader(), "0.0.0.0:0");
    }

    #[tokio::test]
    async fn the_search_for_a_leader_does_not_wait_for_every_silent_node() {
        let silent = [(); 5].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let pool = pool_of(silent.iter().map(|node| node.local_addr().unwrap()));
        *lock(&pool.leader) = Some("an earlier leader".into());
        pool.find_leader().await;
        assert_eq!(pool.leader(), "");
        let [is_first_called, .., is_last_called] = silent.map(|node| {
            node.set_nonblocking(true).unwrap();
            node.accept().is_ok()
        });
        assert!(is_first_called && !is_last_called);
    }
}
