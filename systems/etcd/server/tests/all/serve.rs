//! A cluster of three nodes in one process, used through etcd's API. It uses none of the tools for
//! fault injection or checking, so it is a quick test of the whole server.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};

use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest, RangeRequest};
use model::NodeId;
use node::{Address, Error, Event, Location};
use server::{Addresses, Config, DEFAULT_QUOTA};
use tokio::sync::oneshot;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::members::node::{TIMEOUT, eventually, founder};

/// A running node. Dropping `stop` stops it.
struct Node {
    stop: oneshot::Sender<()>,
    thread: JoinHandle<Result<(), Error>>,
}

/// Returns the addresses of this many members.
fn reserve(count: usize) -> Vec<Addresses> {
    let address = || ports::reserve_address().into();
    (0..count).map(|_| Addresses { clients: address(), peers: address() }).collect()
}

/// Starts a node and waits until it has opened its ports.
fn start(members: &[Addresses], node: usize, data: &Path) -> Node {
    start_with_quota(members, node, data, DEFAULT_QUOTA)
}

fn start_with_quota(members: &[Addresses], node: usize, data: &Path, quota: u64) -> Node {
    let data = data.join(format!("n{node}"));
    let me = NodeId(node as u16);
    start_with(Config { quota, ..founder(me, 7, members.to_vec(), data) })
}

fn start_with(config: Config) -> Node {
    let (stop, stopped) = oneshot::channel::<()>();
    let (sender, events) = mpsc::channel();
    let thread = thread::spawn(move || {
        server::serve(config, sender, async {
            let _ = stopped.await;
        })
    });
    let is_listening = |event| matches!(event, Event::Recovered(_));
    assert!(events.iter().any(is_listening), "The node starts.");
    Node { stop, thread }
}

fn stop(nodes: Vec<Node>) {
    for Node { stop, thread } in nodes {
        drop(stop);
        thread.join().expect("The node does not panic.").expect("The node stops without an error.");
    }
}

fn client(member: &Addresses) -> KvClient<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{}", member.clients));
    KvClient::new(endpoint.expect("The address is valid.").timeout(TIMEOUT).connect_lazy())
}

/// Writes through one node. The node keeps the request until a leader is elected.
async fn put(member: &Addresses, key: &'static str, value: &str) {
    let request =
        PutRequest { key: key.into(), value: value.to_string().into(), ..PutRequest::default() };
    client(member).put(request).await.expect("The write succeeds.");
}

async fn get(member: &Addresses, key: &'static str) -> Vec<u8> {
    let request = RangeRequest { key: key.into(), ..RangeRequest::default() };
    let response = client(member).range(request).await.expect("The read succeeds.").into_inner();
    response.kvs.first().map(|kv| kv.value.to_vec()).unwrap_or_default()
}

#[test]
fn a_cluster_serves_reads_and_writes_and_keeps_its_data_after_a_restart() {
    let members = reserve(3);
    let data = tempfile::tempdir().expect("A folder can be created.");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("A runtime can be created.");

    let nodes = (0..3).map(|node| start(&members, node, data.path())).collect();
    runtime.block_on(async {
        put(&members[0], "key", "first").await;
        for member in &members {
            assert_eq!(get(member, "key").await, b"first");
        }
        put(&members[1], "key", "second").await;
    });
    stop(nodes);

    let mut nodes = vec![start(&members, 0, data.path())];
    // Without a leader, the node does not know which writes of its log count. It must not show an
    // empty store, so the read waits for the other nodes.
    let first = members[0].clone();
    let local = thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let read =
            RangeRequest { key: "key".into(), serializable: true, ..RangeRequest::default() };
        let read = async { client(&first).range(read).await };
        let response = runtime.expect("A runtime can be created.").block_on(read);
        response.expect("The read succeeds.").into_inner().count
    });
    nodes.extend((1..3).map(|node| start(&members, node, data.path())));
    assert_eq!(local.join().expect("The thread ends."), 1, "A local read sees the store.");
    runtime.block_on(async {
        put(&members[2], "other", "third").await;
        for member in &members {
            assert_eq!(get(member, "key").await, b"second");
        }
    });
    stop(nodes);
}

#[test]
fn a_checkpoint_replaces_the_beginning_of_the_log() {
    let members = reserve(1);
    let data = tempfile::tempdir().expect("A folder can be created.");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("A runtime can be created.");
    let has_file = |suffix: &str| {
        let files = std::fs::read_dir(data.path().join("n0")).expect("The folder exists.");
        let names = files.map(|file| file.expect("The folder can be read.").file_name());
        names.into_iter().any(|name| name.to_string_lossy().ends_with(suffix))
    };
    let large = "x".repeat(1 << 20);

    let usual = founder(NodeId(0), 7, members.clone(), data.path().join("n0"));
    let nodes = vec![start_with(Config { checkpoint_bytes: 16 << 20, ..usual })];
    runtime.block_on(async {
        put(&members[0], "first", "1").await;
        // The node begins a checkpoint after 16 MiB, and removes segments when it is complete.
        for _ in 0..17 {
            put(&members[0], "large", &large).await;
        }
        eventually("the checkpoint", || has_file(".first").then_some(()));
        put(&members[0], "last", "2").await;
    });
    stop(nodes);
    assert!(has_file(".checkpoint") && !has_file("0001.log"));

    let nodes = vec![start(&members, 0, data.path())];
    runtime.block_on(async {
        assert_eq!(get(&members[0], "first").await, b"1");
        assert_eq!(get(&members[0], "large").await, large.as_bytes());
        assert_eq!(get(&members[0], "last").await, b"2");
    });
    stop(nodes);
}

/// A full store refuses writes with etcd's error until clients have made room.
#[test]
fn a_full_store_accepts_deletes_and_then_writes_again() {
    let members = reserve(1);
    let data = tempfile::tempdir().expect("A folder can be created.");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("A runtime can be created.");
    let nodes = vec![start_with_quota(&members, 0, data.path(), 5 << 18)];
    runtime.block_on(async {
        let mut kv = client(&members[0]);
        let large = PutRequest {
            key: "large".into(),
            value: vec![b'x'; 1 << 19].into(),
            ..PutRequest::default()
        };
        let mut revision = 0;
        let full = loop {
            match kv.put(large.clone()).await {
                Ok(response) => {
                    revision = response.into_inner().header.map_or(0, |header| header.revision);
                    assert!(revision < 10, "The store accepts more than its quota.");
                }
                Err(status) => break status,
            }
        };
        assert_eq!(full.code(), Code::ResourceExhausted);
        assert_eq!(full.message(), "etcdserver: mvcc: database space exceeded");
        let delete = DeleteRangeRequest { key: "large".into(), ..DeleteRangeRequest::default() };
        kv.delete_range(delete).await.expect("A delete makes room.");
        let compaction = CompactionRequest { revision: revision + 1, physical: false };
        kv.compact(compaction).await.expect("A compaction makes room.");
        kv.put(large).await.expect("There is room again.");
    });
    stop(nodes);
}

/// Clients on the same machine can use a Unix socket instead of a port.
#[test]
fn a_node_listens_at_a_unix_socket_and_for_metrics() {
    let members = reserve(1);
    let data = tempfile::tempdir().expect("A folder can be created.");
    let file = data.path().join("socket");
    // An earlier process has left its socket.
    drop(std::os::unix::net::UnixListener::bind(&file).expect("A socket can be created."));
    let metrics = ports::reserve_address();
    let mut config = founder(NodeId(0), 7, members.clone(), data.path().join("n0"));
    config.urls.listen_clients[0].location = Location::Socket(file.clone());
    config.urls.listen_metrics.push(Address::from(metrics).into());
    let node = start_with(config);
    let mut socket = UnixStream::connect(&file).expect("The node listens.");
    let request = b"GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    socket.write_all(request).expect("The node reads.");
    let mut response = String::new();
    socket.read_to_string(&mut response).expect("The node replies.");
    assert!(response.contains("etcdserver"), "{response}");
    // The port for metrics serves nothing else.
    let get = |path: &str| {
        let mut stream = TcpStream::connect(metrics).expect("The node listens.");
        write!(stream, "GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
            .expect("The node reads.");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("The node replies.");
        response
    };
    assert!(get("/metrics").contains("etcd_server_has_leader"));
    assert!(get("/console").starts_with("HTTP/1.1 404"));
    let port = members[0].clients.known().expect("It is an IP address.");
    assert!(TcpStream::connect(port).is_err(), "The node opens no port that nobody has asked for.");
    stop(vec![node]);
}
