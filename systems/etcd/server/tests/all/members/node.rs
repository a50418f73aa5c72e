//! A node of the tests, and requests to it.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use api::etcd::etcdserverpb::{
    MemberListRequest, MemberRemoveRequest, PutRequest, RangeRequest, SnapshotRequest,
    StatusRequest,
};
use model::NodeId;
use node::tls::Tls;
use node::{Error, Event, Url};
use replica::joiner::Intent;
use server::{Addresses, Config, JoinVia, Urls, open_channel};
use startup::PlaceError;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;
use tonic::transport::Channel;

/// The time after which a request fails: several elections on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A running node. Dropping `stop` stops it.
pub struct Node {
    pub own: Addresses,
    pub data: PathBuf,
    tls: Tls,
    stop: oneshot::Sender<()>,
    pub events: Receiver<Event>,
    pub thread: JoinHandle<Result<(), Error>>,
}

impl Node {
    pub fn start(config: Config) -> Node {
        let (stop, stopped) = oneshot::channel::<()>();
        let (sender, events) = mpsc::channel();
        let address = |urls: &[Url]| urls[0].address().expect("It is a port.").clone();
        let Urls { advertise_clients, advertise_peers, .. } = &config.urls;
        let own =
            Addresses { clients: address(advertise_clients), peers: address(advertise_peers) };
        let (data, tls) = (config.data.clone(), config.tls.clone());
        let thread = thread::spawn(move || {
            server::serve(config, sender, async {
                let _ = stopped.await;
            })
        });
        let node = Node { own, data, tls, stop, events, thread };
        node.wait_for(|event| matches!(event, Event::Recovered(_)));
        node
    }

    /// Waits for an event of the node.
    #[track_caller]
    pub fn wait_for(&self, is_wanted: impl Fn(Event) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        let next = || self.events.recv_timeout(deadline - Instant::now()).ok();
        assert!(std::iter::from_fn(next).any(is_wanted), "The event comes in time.");
    }

    /// Joins the cluster of another node, in the way in which that one speaks to its members.
    pub fn join(other: &Node, own: Addresses, data: &Path) -> Node {
        let joined = join(other, &own, data, other.tls.clone());
        Node::start(joined.expect("The cluster accepts the node."))
    }

    /// Waits until the node knows exactly these members.
    pub fn wait_for_members(&self, wanted: &[u16]) {
        let id = |node: &u16| config(&[], *node, Path::new("")).member_id(NodeId(*node));
        let wanted = Vec::from_iter(wanted.iter().map(id));
        let runtime = runtime();
        let mut cluster = ClusterClient::new(runtime.block_on(async { self.channel() }));
        eventually("the members", || {
            let list = cluster.member_list(MemberListRequest { linearizable: false });
            let members = runtime.block_on(list).ok()?.into_inner().members;
            members.iter().map(|member| &member.id).eq(&wanted).then_some(())
        });
    }

    pub fn stop(self) -> Result<(), Error> {
        drop(self.stop);
        self.thread.join().expect("The node does not panic.")
    }

    pub fn channel(&self) -> Channel {
        let channel = open_channel(&self.tls, &self.tls.client_url(&self.own.clients), TIMEOUT);
        channel.expect("The address is valid.")
    }

    pub fn put(&self, runtime: &Runtime, key: &'static str) {
        let request = PutRequest { key: key.into(), ..PutRequest::default() };
        let mut kv = KvClient::new(runtime.block_on(async { self.channel() }));
        runtime.block_on(kv.put(request)).expect("The write succeeds.");
    }

    pub fn has(&self, runtime: &Runtime, key: &'static str) -> bool {
        let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
        let mut kv = KvClient::new(runtime.block_on(async { self.channel() }));
        runtime.block_on(kv.range(request)).expect("The read succeeds.").into_inner().count == 1
    }

    pub fn backup(&self, runtime: &Runtime, file: &Path) {
        let mut maintenance = MaintenanceClient::new(runtime.block_on(async { self.channel() }));
        let pieces = runtime.block_on(maintenance.snapshot(SnapshotRequest {}));
        let mut pieces = pieces.expect("The backup begins.").into_inner();
        let mut bytes = Vec::new();
        while let Some(piece) = runtime.block_on(pieces.message()).expect("The backup goes on.") {
            bytes.extend_from_slice(&piece.blob);
        }
        std::fs::write(file, bytes).expect("A file can be written.");
    }

    /// Returns the whole response to a GET.
    pub fn http_get(&self, path: &str) -> String {
        let mut stream = TcpStream::connect(self.own.clients.to_string()).expect("It listens.");
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).expect("It reads.");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("It responds.");
        response
    }

    pub fn leads(&self, runtime: &Runtime) -> bool {
        let mut maintenance = MaintenanceClient::new(runtime.block_on(async { self.channel() }));
        let status = runtime.block_on(maintenance.status(StatusRequest {}));
        let status = status.expect("The node has a status.").into_inner();
        status.header.is_some_and(|header| header.member_id == status.leader)
    }

    pub fn count_voters(&self, runtime: &Runtime) -> usize {
        let mut cluster = ClusterClient::new(runtime.block_on(async { self.channel() }));
        let list = runtime.block_on(cluster.member_list(MemberListRequest { linearizable: true }));
        let members = list.expect("The members are listed.").into_inner().members;
        members.iter().filter(|member| !member.name.is_empty() && !member.is_learner).count()
    }

    pub fn remove(&self, runtime: &Runtime, node: u16) {
        let id = config(&[], node, Path::new("")).member_id(NodeId(node));
        let mut cluster = ClusterClient::new(runtime.block_on(async { self.channel() }));
        let removed = runtime.block_on(cluster.member_remove(MemberRemoveRequest { id }));
        removed.expect("The member is removed.");
    }
}

/// Starts a cluster, and waits until every founder is ready. A founder takes part only once all
/// others have welcomed it, so none may stop before that.
pub fn found<const N: usize>(members: &[Addresses; N], data: &Path) -> [Node; N] {
    let nodes = std::array::from_fn(|node| Node::start(config(members, node as u16, data)));
    for node in &nodes {
        node.wait_for(|event| matches!(event, Event::Ready));
    }
    nodes
}

/// Polls for a state that no event announces.
#[track_caller]
pub fn eventually<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(Instant::now() < deadline, "The test has waited for {what} in vain.");
        thread::park_timeout(Duration::from_millis(10));
    }
}

/// Returns the configuration of a node that has joined the cluster of another one.
pub fn join(other: &Node, own: &Addresses, data: &Path, tls: Tls) -> Result<Config, PlaceError> {
    let config = Config { urls: urls(own), tls, ..Config::new(data.into()) };
    let intent = Intent::Join(vec![other.own.clients.to_string()]);
    Ok(Config { place: server::find_place(&config, intent, &JoinVia::default())?, ..config })
}

/// Returns the configuration of one of the founders with these addresses.
pub fn founder(me: NodeId, cluster: u64, members: Vec<Addresses>, data: PathBuf) -> Config {
    let place = Addresses::place(me, cluster, &members);
    let urls = members.get(me.index()).map(urls).unwrap_or_default();
    Config { place, urls, ..Config::new(data) }
}

pub fn urls(own: &Addresses) -> Urls {
    let clients = vec![Url::from(own.clients.clone())];
    let peers = vec![Url::from(own.peers.clone())];
    Urls {
        listen_clients: clients.clone(),
        listen_peers: peers.clone(),
        advertise_clients: clients,
        advertise_peers: peers,
        ..Urls::default()
    }
}

pub fn config(members: &[Addresses], node: u16, data: &Path) -> Config {
    founder(NodeId(node), 7, members.to_vec(), data.join(format!("n{node}")))
}

/// Returns addresses that no other test gets.
pub fn addresses() -> Addresses {
    Addresses { clients: ports::reserve_address().into(), peers: ports::reserve_address().into() }
}

pub fn runtime() -> Runtime {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("A runtime can be created.")
}
