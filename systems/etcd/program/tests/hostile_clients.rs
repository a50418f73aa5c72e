//! Garbage on any port, from a stranger or a broken client, harms no other client: the nodes keep
//! running, leak no sockets, and serve every well-behaved client.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use model::Random;
use rustix::net::sockopt::set_socket_linger;
use testkit::DEADLINE;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use crate::cluster::{Cluster, PAUSE};

/// The beginning of an HTTP/2 connection.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// An empty settings frame, which a client sends first.
const SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];

/// The beginning of a connection between nodes.
const HELLO: &[u8] = b"SYNODPER\x01\0\0\0";

#[test]
fn garbage_on_any_port_harms_no_other_client() {
    let mut attack = Attack::new();
    attack.run("garbage", |address, random| {
        for _ in 0..30 {
            send_until_closed(address, &[&garbage(random, 4096)]);
        }
    });
    attack.run("HTTP/1", |address, random| {
        send_until_closed(address, &[b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"]);
        send_until_closed(
            address,
            &[b"POST /v3/kv/range HTTP/1.1\r\nContent-Length: 99\r\n\r\n{\"key\""],
        );
        send_until_closed(address, &[b"GET / HTTP/1.1\r\nCookie: ", &garbage(random, 1 << 20)]);
    });
    attack.run("garbage after a valid beginning", |address, random| {
        for _ in 0..30 {
            send_until_closed(address, &[PREFACE, &garbage(random, 4096)]);
            send_until_closed(address, &[PREFACE, SETTINGS, &garbage(random, 4096)]);
            send_until_closed(address, &[HELLO, &garbage(random, 4096)]);
        }
    });
    attack.run("oversized frames", |address, _| {
        let large = vec![b'x'; 1 << 20];
        for kind in 0..12 {
            let header = [0xff, 0xff, 0xff, kind, 0, 0, 0, 0, 1];
            send_until_closed(address, &[PREFACE, SETTINGS, &header, &large]);
        }
        // Endless headers: no frame has the flag that marks the last one.
        let begin = [0, 0x40, 0, 1, 0, 0, 0, 0, 1];
        let continuation = [0, 0x40, 0, 9, 0, 0, 0, 0, 1];
        let mut flood = [PREFACE, SETTINGS, &begin, &large[..1 << 14]].concat();
        for _ in 0..200 {
            flood.extend_from_slice(&continuation);
            flood.extend_from_slice(&large[..1 << 14]);
        }
        send_until_closed(address, &[&flood]);
    });
    attack.run("half-closed and reset connections", |address, random| {
        for _ in 0..50 {
            send_until_closed(address, &[]);
            send_until_closed(address, &[&PREFACE[..random.below(24) as usize]]);
            reset(address, &[]);
            reset(address, &[PREFACE, SETTINGS, &garbage(random, 64)]);
            reset(address, &[&HELLO[..random.below(12) as usize]]);
        }
    });
    attack.run("thousands of connections", |address, _| {
        for _ in 0..200 {
            drop(connect(address));
            reset(address, &[]);
        }
    });
    attack.run("idle connections", |address, _| {
        let open = |bytes: &[u8]| {
            let mut stream = connect(address);
            // The node may have closed the connection already.
            let _ = stream.write_all(bytes);
            stream
        };
        let openings = [&b""[..], &PREFACE[..10], PREFACE, &HELLO[..9]];
        let idle: Vec<_> = (0..25).flat_map(|_| openings.map(open)).collect();
        // Idle connections do not keep the node from handling others.
        send_until_closed(address, &[b"garbage"]);
        drop(idle);
    });
    attack.close();
}

#[test]
fn malformed_requests_get_a_response_and_the_connection_stays_open() {
    let mut attack = Attack::new();
    let clients: Vec<String> =
        attack.cluster.nodes().map(|node| attack.cluster.endpoint(node)).collect();
    let start = |address: String| {
        attack.runtime.spawn(async move {
            send_malformed(&address).await;
            abandon_requests(&address).await;
        })
    };
    for task in Vec::from_iter(clients.into_iter().map(start)) {
        attack.runtime.block_on(task).unwrap();
    }
    attack.recover();
    attack.close();
}

#[test]
#[cfg(target_os = "linux")] // No other system changes the limits of a running process.
fn a_node_that_runs_out_of_file_descriptors_keeps_serving_its_clients() {
    use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

    let mut attack = Attack::new();
    let pid = Pid::from_raw(attack.cluster.pids()[&0] as i32).expect("A process has a number.");
    let address = attack.cluster.endpoint(0);
    let normal = getrlimit(Resource::Nofile);
    let few = Rlimit { current: Some(attack.files[0] as u64 + 20), ..normal };
    let normal = prlimit(Some(pid), Resource::Nofile, few).expect("The process is ours.");
    let connections: Vec<_> = (0..100).map(|_| connect(&address)).collect();
    // This fills two segments of the log, and each new segment needs a file descriptor.
    let fill = async {
        let mut client = attack.cluster.client(1).await;
        for n in 0..36 {
            client.put(format!("fill/{n}"), vec![b'x'; 1 << 20], None).await?;
        }
        Ok::<_, etcd_client::Error>(())
    };
    attack.runtime.block_on(fill).expect("The other nodes have file descriptors left.");
    attack.wait_for_clients(20);
    drop(connections);
    prlimit(Some(pid), Resource::Nofile, normal).expect("The process is ours.");
    attack.recover();
    let cluster = &attack.cluster;
    let new_client = async { cluster.client(0).await.get("any", None).await };
    attack.runtime.block_on(new_client).expect("The node accepts clients again.");
    attack.close();
}

/// A cluster under attack, with a well-behaved client at every node.
struct Attack {
    cluster: Cluster,
    runtime: Runtime,
    random: Random,
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Duration>>,
    /// Receives a message whenever the client of a node has finished a round.
    rounds: Vec<Receiver<()>>,
    /// How many files each node had open before any attack.
    files: Vec<usize>,
}

impl Attack {
    fn new() -> Attack {
        let cluster = Cluster::new(3);
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime =
            builder.worker_threads(1).enable_all().build().expect("The system has threads left.");
        let stop = Arc::new(AtomicBool::new(false));
        let (mut clients, mut rounds) = (Vec::new(), Vec::new());
        for node in cluster.nodes() {
            let (sender, receiver) = mpsc::sync_channel(1);
            let (stop, client) = (stop.clone(), runtime.block_on(cluster.client(node)));
            clients.push(runtime.spawn(write_and_read(client, node, stop, move || {
                // A full channel already shows that the client is served.
                let _ = sender.try_send(());
            })));
            rounds.push(receiver);
        }
        let random = Random::new(20);
        let mut attack =
            Attack { cluster, runtime, random, stop, clients, rounds, files: Vec::new() };
        attack.wait_for_clients(10);
        attack.files = attack.open_files();
        attack
    }

    /// Attacks every port of every node, then waits until the nodes have recovered.
    fn run(&mut self, name: &str, attack: impl Fn(&str, &mut Random)) {
        let begin = Instant::now();
        for node in self.cluster.nodes() {
            attack(&self.cluster.endpoint(node), &mut self.random);
            attack(&self.cluster.peer_endpoint(node), &mut self.random);
        }
        let attacked = begin.elapsed();
        self.recover();
        println!("{name}: {attacked:?}, recovered after {:?}", begin.elapsed());
    }

    /// Waits until every well-behaved client has finished this many rounds.
    fn wait_for_clients(&mut self, rounds: usize) {
        for _ in 0..rounds {
            for (node, round) in self.rounds.iter().enumerate() {
                let served = round.recv_timeout(DEADLINE).is_ok();
                assert!(served, "n{node} no longer serves its client");
            }
        }
    }

    /// Waits until no node has more files open than before the attack.
    fn recover(&mut self) {
        let deadline = Instant::now() + DEADLINE;
        loop {
            self.wait_for_clients(2);
            let files = self.open_files();
            if files.iter().zip(&self.files).all(|(now, before)| now <= before) {
                break;
            }
            assert!(
                Instant::now() < deadline,
                "open files: {files:?}, before the attack {:?}",
                self.files
            );
        }
        let before = self.cluster.pids().clone();
        self.cluster.catch_up();
        assert_eq!(*self.cluster.pids(), before, "no node has exited");
    }

    fn open_files(&self) -> Vec<usize> {
        let folders = self.cluster.pids().values().map(|pid| format!("/proc/{pid}/fd"));
        let count = |folder| std::fs::read_dir(folder).expect("The node runs.").count();
        folders.map(count).collect()
    }

    /// Stops the well-behaved clients, all of whose requests were served.
    fn close(self) {
        self.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            let slowest = self.runtime.block_on(client).expect("Every request was served.");
            println!("slowest round of a well-behaved client: {slowest:?}");
        }
    }
}

/// Writes and reads a key in rounds. Returns how long the slowest round took.
async fn write_and_read(
    mut client: etcd_client::Client,
    node: u16,
    stop: Arc<AtomicBool>,
    on_round: impl Fn(),
) -> Duration {
    let key = format!("well-behaved/{node}");
    let mut slowest = Duration::ZERO;
    for round in 0_u64.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let begin = Instant::now();
        let value = round.to_string();
        let put = client.put(key.as_str(), value.as_str(), None).await;
        put.expect("A write succeeds.");
        let got = client.get(key.as_str(), None).await.expect("A read succeeds.");
        assert_eq!(got.kvs()[0].value(), value.as_bytes());
        slowest = slowest.max(begin.elapsed());
        on_round();
        tokio::time::sleep(PAUSE).await;
    }
    slowest
}

fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).expect("The port is open.");
    stream.set_read_timeout(Some(DEADLINE)).expect("A socket can have timeouts.");
    stream.set_write_timeout(Some(DEADLINE)).expect("A socket can have timeouts.");
    stream
}

/// Sends all parts, and waits until the node closes the connection.
fn send_until_closed(address: &str, parts: &[&[u8]]) {
    let mut stream = connect(address);
    // The node may close the connection at any point.
    let _ = parts.iter().try_for_each(|part| stream.write_all(part));
    let _ = stream.shutdown(Shutdown::Write);
    if let Err(error) = stream.read_to_end(&mut Vec::new()) {
        let is_late =
            matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut);
        assert!(!is_late, "{address} does not close a finished connection");
    }
}

/// Sends all parts and resets the connection.
fn reset(address: &str, parts: &[&[u8]]) {
    let mut stream = connect(address);
    let _ = parts.iter().try_for_each(|part| stream.write_all(part));
    set_socket_linger(&stream, Some(Duration::ZERO)).expect("A socket can linger.");
}

/// Returns at least one and at most this many random bytes.
fn garbage(random: &mut Random, limit: u64) -> Vec<u8> {
    (0..=random.below(limit)).map(|_| random.bits() as u8).collect()
}

/// The methods of the key-value service, and one that does not exist.
const METHODS: [&str; 6] = ["Range", "Put", "DeleteRange", "Txn", "Compact", "Nonsense"];

/// Sends malformed bodies to every method over one connection, then a valid request.
async fn send_malformed(address: &str) {
    let mut client = open(address).await;
    let mut random = Random::new(7);
    let framed = |length: u32, message: &[u8]| {
        let mut body = vec![0];
        body.extend_from_slice(&length.to_be_bytes());
        body.extend_from_slice(message);
        body
    };
    let deep = nested_transactions(500);
    for method in METHODS {
        let mut bodies = vec![
            Vec::new(),
            vec![0, 0],
            framed(0, b""),
            framed(9, b"less"),
            framed(1, b"more than that"),
            framed(u32::MAX, b"not that much"),
            vec![1, 0, 0, 0, 1, 0],
            vec![0xff; 64],
            framed(3, &[0x0a, 0xff, 0xff]),
            framed(11, &[0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]),
            framed(deep.len() as u32, &deep),
        ];
        bodies.extend((0..40).map(|_| {
            let message = garbage(&mut random, 200);
            framed(message.len() as u32, &message)
        }));
        for body in bodies {
            let shown = format!("{method} {body:?}");
            let response = tokio::time::timeout(DEADLINE, call(&mut client, method, body)).await;
            let response = response.unwrap_or_else(|_| panic!("{shown} gets no response"));
            response.unwrap_or_else(|error| panic!("{shown} closes the connection: {error}"));
        }
    }
    let status = call(&mut client, "Range", framed(3, b"\x0a\x01k")).await;
    assert_eq!(status.expect("The connection is still open.").as_deref(), Some("0"));
}

/// Returns nested transactions, each in the success branch of the next outer one.
fn nested_transactions(depth: usize) -> Vec<u8> {
    let mut message = Vec::new();
    for _ in 0..depth {
        // Field 4 of an operation is a transaction; field 2 of a transaction holds operations.
        for field in [4, 2] {
            let mut outer = vec![field << 3 | 2];
            prost::encode_length_delimiter(message.len(), &mut outer).expect("A vector grows.");
            outer.append(&mut message);
            message = outer;
        }
    }
    message
}

/// Begins requests and cancels them half-way, more than a connection may have open at once.
async fn abandon_requests(address: &str) {
    let mut client = open(address).await;
    for _ in 0..2000 {
        let Ok(ready) = client.clone().ready().await else { return };
        client = ready;
        let Ok((_, mut body)) = client.send_request(request("Put"), false) else { return };
        // The node may close such a connection.
        let _ = body.send_data(Bytes::from_static(&[0, 0, 0, 0, 99, 1]), false);
        body.send_reset(h2::Reason::CANCEL);
    }
}

async fn open(address: &str) -> SendRequest<Bytes> {
    let stream = tokio::net::TcpStream::connect(address).await.expect("The port is open.");
    // Otherwise the body of a request may wait for the acknowledgement of its headers.
    stream.set_nodelay(true).expect("A socket can send at once.");
    let (client, connection) =
        h2::client::handshake(stream).await.expect("The node speaks HTTP/2.");
    // The task ends with its client, which learns of any error.
    tokio::spawn(async { _ = connection.await });
    client
}

fn request(method: &str) -> http::Request<()> {
    http::Request::post(format!("http://synod/etcdserverpb.KV/{method}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(())
        .expect("The request is valid.")
}

/// Performs one request. Returns the gRPC status, if the response has one.
async fn call(
    client: &mut SendRequest<Bytes>,
    method: &str,
    body: Vec<u8>,
) -> Result<Option<String>, h2::Error> {
    *client = client.clone().ready().await?;
    let (response, mut sending) = client.send_request(request(method), false)?;
    // The response may arrive before the whole request was sent.
    let _ = sending.send_data(body.into(), true);
    let (head, mut body) = response.await?.into_parts();
    while let Some(chunk) = body.data().await {
        let length = chunk?.len();
        body.flow_control().release_capacity(length)?;
    }
    let trailers = body.trailers().await?.unwrap_or_default();
    let status = head.headers.get("grpc-status").or(trailers.get("grpc-status"));
    Ok(status.and_then(|status| status.to_str().ok()).map(str::to_string))
}
