//! `quorum` against a real cluster, with proxies that falsify what passes through them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use api::etcd::MESSAGE_HEADER;
use api::etcd::etcdserverpb::{PutResponse, RangeRequest, RangeResponse};
use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::{Request, Response};
use prost::Message;
use serde_json::{Value, json};
use testkit::Installation;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use crate::cluster::Cluster;

/// A message that passes through a proxy.
struct Passing {
    method: String,
    is_request: bool,
    bytes: Vec<u8>,
    /// Whether the proxy cancels the call instead of passing the message on.
    is_dropped: bool,
}

impl Passing {
    /// Changes the message if it is the request or the response of this method.
    fn change<M: Message + Default>(&mut self, which: (&str, bool), change: impl FnOnce(&mut M)) {
        if (&*self.method, self.is_request) == which && !self.bytes.is_empty() {
            let mut message = M::decode(&self.bytes[MESSAGE_HEADER..]).unwrap();
            change(&mut message);
            self.bytes = grpc::prefix::prepend(&message.encode_to_vec());
        }
    }
}

type Falsifier = Arc<dyn Fn(&mut Passing) + Send + Sync>;

/// Three real nodes, and the program under test.
struct Setup {
    runtime: Runtime,
    cluster: Cluster,
    program: Installation,
}

impl Setup {
    fn new() -> Setup {
        let program = Installation::new(crate::PROGRAM, "synod-etcd");
        Setup { runtime: Runtime::new().unwrap(), cluster: Cluster::new(3), program }
    }

    /// Starts a proxy of a node, and returns its address.
    fn proxy(&self, node: u16, falsify: impl Fn(&mut Passing) + Send + Sync + 'static) -> String {
        let listener = self.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (address, to) = (listener.local_addr().unwrap(), self.cluster.endpoint(node));
        let falsify: Falsifier = Arc::new(falsify);
        self.runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let Ok(mut calls) = h2::server::handshake(stream).await else { continue };
                while let Some(Ok((request, respond))) = calls.accept().await {
                    tokio::spawn(forward(request, respond, to.clone(), falsify.clone()));
                }
            }
        });
        address.to_string()
    }

    /// Returns the addresses of the nodes, with `first` in the place of the first.
    fn with_first(&self, first: &str) -> [String; 3] {
        [first.into(), self.cluster.endpoint(1), self.cluster.endpoint(2)]
    }

    fn run(&self, endpoints: &[String], words: &str) -> (Option<i32>, String) {
        let command = format!("quorum {words} --endpoints={}", endpoints.join(","));
        self.program.run(&Vec::from_iter(command.split(' ')))
    }

    /// Returns the result of a command that must succeed.
    fn json(&self, endpoints: &[String], words: &str) -> Value {
        let (code, text) = self.run(endpoints, &format!("{words} --json"));
        assert_eq!(code, Some(0), "{words}: {text}");
        serde_json::from_str(&text).unwrap()
    }

    /// Returns the value and the version of a key, as a node has them.
    fn stored(&self, key: &str) -> Option<(String, i64)> {
        let get = async { self.cluster.client(1).await.get(key, None).await.unwrap() };
        let found = self.runtime.block_on(get);
        found.kvs().first().map(|pair| (pair.value_str().unwrap().into(), pair.version()))
    }
}

/// Passes one call to a node, and its response back. Returns `None` if either side has gone.
async fn forward(
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
    node: String,
    falsify: Falsifier,
) -> Option<()> {
    let (head, mut body) = request.into_parts();
    let method = head.uri.path().rsplit('/').next()?.to_string();
    let pass = |is_request, bytes| {
        let method = method.clone();
        let mut passing = Passing { method, is_request, bytes, is_dropped: false };
        falsify(&mut passing);
        (!passing.is_dropped).then(|| Bytes::from(passing.bytes))
    };
    let message = pass(true, read_all(&mut body).await?)?;
    let stream = TcpStream::connect(node).await.ok()?;
    stream.set_nodelay(true).ok()?;
    let (mut calls, connection) = h2::client::handshake(stream).await.ok()?;
    tokio::spawn(connection);
    let (response, mut sent) = calls.send_request(Request::from_parts(head, ()), false).ok()?;
    sent.send_data(message, true).ok()?;
    let (head, mut body) = response.await.ok()?.into_parts();
    let message = pass(false, read_all(&mut body).await?)?;
    let trailers = body.trailers().await.ok()?;
    let mut sent =
        respond.send_response(Response::from_parts(head, ()), trailers.is_none()).ok()?;
    sent.send_data(message, false).ok()?;
    sent.send_trailers(trailers?).ok()
}

async fn read_all(body: &mut RecvStream) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(piece) = body.data().await {
        bytes.extend(piece.ok()?);
    }
    Some(bytes)
}

/// Falsifies every value that is read, and the revision of every put.
fn lie(passing: &mut Passing) {
    passing.change(("Range", false), |response: &mut RangeResponse| {
        response.kvs.iter_mut().for_each(|pair| pair.value = "false".into());
    });
    passing.change(("Put", false), |response: &mut PutResponse| {
        response.header.as_mut().unwrap().revision += 100;
    });
}

#[test]
fn a_liar_is_outvoted_and_named_and_a_write_takes_effect_once() {
    let setup = Setup::new();
    let liar = setup.proxy(0, lie);
    let endpoints = setup.with_first(&liar);
    assert_eq!(setup.json(&endpoints, "put a/1 true")["revision"], 2);
    assert_eq!(setup.stored("a/1"), Some(("true".into(), 1)));
    // The client does not wait long for a node once it has the result.
    let named = testkit::wait_for("the liar's name", || {
        let (code, text) = setup.run(&endpoints, "get a/1");
        assert!(code == Some(0) && text.starts_with("a/1\ntrue\n"), "{text}");
        text.contains("disagrees").then_some(text)
    });
    assert!(named.contains(&format!("{liar} disagrees")) && named.contains("\"false\""), "{named}");
    assert_eq!(named.matches("disagrees").count(), 1, "{named}");
    for key in ["a/2", "a0"] {
        setup.json(&endpoints, &format!("put {key} x"));
    }
    assert_eq!(setup.json(&endpoints, "get --prefix a/")["kvs"][1]["key"], "YS8y");
    assert_eq!(setup.json(&endpoints, "del --prefix a/")["deleted"], 2);
    assert_eq!(setup.json(&endpoints, "del a/1")["deleted"], 0);
    assert_eq!(setup.json(&endpoints, "get a/1")["kvs"], json!([]));
    assert!(setup.stored("a0").is_some());
}

#[test]
fn a_node_under_two_addresses_counts_once() {
    let setup = Setup::new();
    let [first, second] = [setup.proxy(0, lie), setup.proxy(0, lie)];
    setup.json(&setup.with_first(&first), "put a true");
    let (code, text) = setup.run(&[first.clone(), second, setup.cluster.endpoint(1)], "get a");
    assert!(code == Some(2) && text.contains("claim to be the same member"), "{text}");
    let alias = first.replace("127.0.0.1", "localhost");
    let (code, text) = setup.run(&[first.clone(), alias, setup.cluster.endpoint(1)], "get a");
    assert!(code == Some(2) && text.contains("are the same node"), "{text}");
    let (code, text) = setup.run(&[first, setup.cluster.endpoint(1)], "get a");
    assert!(code == Some(2) && text.contains("at least 3 endpoints"), "{text}");
}

#[test]
fn the_endpoints_of_two_clusters_are_refused_before_a_write() {
    let (setup, other) = (Setup::new(), Cluster::new(3));
    let endpoints = [&setup.cluster, &other].map(|it| [it.endpoint(0), it.endpoint(1)]).concat();
    // The client does not wait long for the second cluster once the first has answered.
    let text = testkit::wait_for("the refusal", || {
        let (code, text) = setup.run(&endpoints, "put a 1");
        (code == Some(2)).then_some(text)
    });
    assert!(text.contains("nothing was written: name only the endpoints of one"), "{text}");
}

#[test]
fn an_unknown_outcome_differs_from_a_write_that_was_not_sent() {
    let setup = Setup::new();
    let dropping = |method: &'static str| {
        let proxy = |node| {
            setup.proxy(node, move |it| it.is_dropped = it.method == method && !it.is_request)
        };
        [setup.cluster.endpoint(0), proxy(1), proxy(2)]
    };
    let (code, text) = setup.run(&dropping("Range"), "put a 1");
    assert!(code == Some(2) && text.contains("nothing was written"), "{text}");
    assert_eq!(setup.stored("a"), None);
    let (code, text) = setup.run(&dropping("Put"), "put a 1 --json");
    assert!(code == Some(4) && text.contains(r#""outcome":"unknown""#), "{text}");
    assert_eq!(setup.stored("a"), Some(("1".into(), 1)));
}

/// The liar claims an old or a future revision, while every read that passes a proxy is preceded by
/// a write. So no two nodes ever see the same newest value.
#[test]
fn a_read_is_recent_and_ends_although_the_key_changes_all_the_time() {
    let setup = Setup::new();
    let client = setup.runtime.block_on(setup.cluster.client(1)).kv_client();
    let handle = setup.runtime.handle().clone();
    let write = move || {
        let put = async { client.clone().put("a", "x", None).await.unwrap() };
        tokio::task::block_in_place(|| handle.block_on(put)).header().unwrap().revision()
    };
    let is_stale = Arc::new(AtomicBool::new(false));
    let endpoints = [0, 1, 2].map(|node| {
        let (write, is_stale) = (write.clone(), is_stale.clone());
        setup.proxy(node, move |passing| {
            passing.change(("Range", true), |_: &mut RangeRequest| _ = write());
            passing.change(("Range", false), |response: &mut RangeResponse| {
                let claimed = if is_stale.load(Ordering::Relaxed) { 2 } else { 1 << 40 };
                let revision = &mut response.header.as_mut().unwrap().revision;
                *revision = if node == 0 { claimed } else { *revision };
            });
        })
    });
    for claims_old_revision in [false, true] {
        is_stale.store(claims_old_revision, Ordering::Relaxed);
        let before = write();
        let read = setup.json(&endpoints, "get a");
        assert!(read["kvs"][0]["mod_revision"].as_i64() > Some(before), "{before}: {read}");
    }
}

#[test]
fn a_user_logs_in_at_every_node_and_a_refusal_changes_nothing() {
    let setup = Setup::new();
    setup.runtime.block_on(async {
        let mut client = setup.cluster.client(0).await;
        client.user_add("root", "secret", None).await.unwrap();
        client.role_add("root").await.unwrap();
        client.user_grant_role("root", "root").await.unwrap();
        client.auth_enable().await.unwrap();
    });
    let endpoints = setup.with_first(&setup.cluster.endpoint(0));
    let (code, text) = setup.run(&endpoints, "put a 1 --user=root:wrong");
    assert!(code == Some(2) && text.contains("nothing was written: etcdserver: auth"), "{text}");
    assert_eq!(setup.json(&endpoints, "put a 1 --user=root:secret")["revision"], 2);
}
