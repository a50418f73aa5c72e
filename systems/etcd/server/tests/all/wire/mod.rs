//! Tests of what clients see on the wire. The expected codes and texts are those of etcd 3.7.4.

mod gateway;
mod grpc;
mod limits;

use std::net::SocketAddr;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use api::etcd::etcdserverpb::{LeaseGrantRequest, PutRequest, RangeRequest, RangeResponse};
use bytes::Bytes;
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use model::NodeId;
use node::Event;
use prost::Message;
use server::{Addresses, Config};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tonic::codegen::http::{HeaderMap, HeaderName, Request};
use tonic::{Code, Status};

use crate::members::node::founder;

/// The time after which a test stops waiting for an event.
const DEADLINE: Duration = Duration::from_secs(60);

const PUT: &str = "/etcdserverpb.KV/Put";
const RANGE: &str = "/etcdserverpb.KV/Range";
const GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
const WATCH: &str = "/etcdserverpb.Watch/Watch";

/// A node in this process. It stops when it is dropped.
struct Node {
    address: SocketAddr,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    _data: Option<TempDir>,
}

impl Node {
    /// Starts a cluster of one node.
    fn new() -> Node {
        Node::with(|_| {})
    }

    fn with(change: impl FnOnce(&mut Config)) -> Node {
        let data = tempfile::tempdir().unwrap();
        let mut config = founder(NodeId(0), 7, members(1), data.path().join("n0"));
        change(&mut config);
        let mut node = Node::start(config);
        node._data = Some(data);
        node
    }

    fn start(config: Config) -> Node {
        let address = config.urls.ports().next().expect("The first port is for clients.");
        let (stop, stopped) = oneshot::channel::<()>();
        let (sender, events) = mpsc::channel();
        let thread = thread::spawn(move || {
            server::serve(config, sender, async { _ = stopped.await }).unwrap();
        });
        assert!(events.iter().any(|event| matches!(event, Event::Recovered(_))), "It starts.");
        Node { address, running: Some((stop, thread)), _data: None }
    }

    async fn client(&self) -> Client {
        let stream = TcpStream::connect(self.address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        // Streams that are not read leave room for others.
        let mut builder = h2::client::Builder::new();
        let handshake = builder.initial_connection_window_size(1 << 30).handshake(stream);
        let (client, connection) = handshake.await.unwrap();
        tokio::spawn(connection);
        Client(client)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let (stop, thread) = self.running.take().unwrap();
        drop(stop);
        assert!(thread.join().is_ok() || thread::panicking(), "The node stops without an error.");
    }
}

fn members(count: usize) -> Vec<Addresses> {
    let address = || ports::reserve_address().into();
    (0..count).map(|_| Addresses { clients: address(), peers: address() }).collect()
}

/// A client of gRPC that sends any bytes, and reads only when it is told to.
struct Client(SendRequest<Bytes>);

type Headers<'a> = &'a [(&'static str, &'a str)];

/// A complete response.
#[derive(Debug)]
struct Outcome {
    http: u16,
    headers: HeaderMap,
    content: Vec<u8>,
    status: (Code, String),
}

impl Client {
    /// Begins a call, and sends these bytes.
    async fn begin(
        &self,
        path: &str,
        headers: Headers<'_>,
        content: Bytes,
        ends: bool,
    ) -> (ResponseFuture, SendStream<Bytes>) {
        let request = Request::post(format!("http://synod{path}"));
        let mut request = request.header("content-type", "application/grpc").body(()).unwrap();
        for (name, value) in headers {
            if *name == ":method" {
                *request.method_mut() = value.parse().unwrap();
            } else {
                request.headers_mut().insert(HeaderName::from_static(name), value.parse().unwrap());
            }
        }
        let mut client = self.0.clone().ready().await.unwrap();
        let (response, mut stream) = client.send_request(request, false).unwrap();
        stream.send_data(content, ends).unwrap();
        (response, stream)
    }

    async fn call(&self, path: &str, headers: Headers<'_>, content: Bytes) -> Outcome {
        let (response, _stream) = self.begin(path, headers, content, true).await;
        finish(response).await
    }

    /// Makes a call that must succeed, and returns its message.
    async fn succeed(&self, path: &str, request: &impl Message) -> Bytes {
        let outcome = self.call(path, &[], framed(request)).await;
        assert_eq!(outcome.status, ok(), "{path}");
        Bytes::from(outcome.content).slice(5..)
    }

    async fn put(&self, key: &str, value: Vec<u8>) {
        let (key, value) = (key.to_string().into(), value.into());
        self.succeed(PUT, &PutRequest { key, value, ..PutRequest::default() }).await;
    }

    async fn grant(&self, id: i64) {
        self.succeed(GRANT, &LeaseGrantRequest { id, ttl: 600 }).await;
    }

    /// Returns the keys of the store.
    async fn keys(&self) -> Vec<Bytes> {
        let request = RangeRequest { keys_only: true, ..all_keys() };
        let response = RangeResponse::decode(self.succeed(RANGE, &request).await).unwrap();
        response.kvs.into_iter().map(|kv| kv.key).collect()
    }

    async fn wait_for_keys(&self, keys: &[&str]) {
        eventually(async || self.keys().await == keys).await;
    }

    async fn wait_for_watchers(&self, count: usize) {
        let line = format!("\netcd_debugging_mvcc_watcher_total {count}\n");
        let headers = [(":method", "GET"), ("content-type", "text/plain")];
        eventually(async || {
            let metrics = self.call("/metrics", &headers, Bytes::new()).await.content;
            String::from_utf8(metrics).unwrap().contains(&line)
        })
        .await;
    }
}

/// Reads a response to its end.
async fn finish(response: ResponseFuture) -> Outcome {
    let read = async {
        let (head, mut body) = response.await.unwrap().into_parts();
        let mut content = Vec::new();
        // A node that responds early resets the stream afterwards.
        while let Some(Ok(chunk)) = body.data().await {
            _ = body.flow_control().release_capacity(chunk.len());
            content.extend_from_slice(&chunk);
        }
        let trailers = body.trailers().await.ok().flatten();
        let status = Status::from_header_map(trailers.as_ref().unwrap_or(&head.headers));
        let status = status.unwrap_or_else(|| Status::unknown("no status"));
        let status = (status.code(), status.message().to_string());
        Outcome { http: head.status.as_u16(), headers: head.headers, content, status }
    };
    tokio::time::timeout(DEADLINE, read).await.expect("The response ends.")
}

#[track_caller]
fn eventually(mut is_true: impl AsyncFnMut() -> bool) -> impl Future<Output = ()> {
    let (caller, begun) = (std::panic::Location::caller(), Instant::now());
    async move {
        while !is_true().await {
            assert!(begun.elapsed() < DEADLINE, "The condition at {caller} never holds.");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

fn all_keys() -> RangeRequest {
    RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() }
}

/// Returns a message with its header.
fn framed(message: &impl Message) -> Bytes {
    with_header(0, &message.encode_to_vec())
}

fn with_header(format: u8, message: &[u8]) -> Bytes {
    [&[format][..], &(message.len() as u32).to_be_bytes(), message].concat().into()
}

fn status(code: Code, text: &str) -> (Code, String) {
    (code, text.to_string())
}

fn ok() -> (Code, String) {
    status(Code::Ok, "")
}
