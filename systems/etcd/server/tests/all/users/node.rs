//! A node with users, and requests to it as JSON.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};

use base64::prelude::{BASE64_STANDARD, Engine};
use node::Event;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use serde_json::{Value, json};
use server::Config;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tonic::Request;
use tonic::transport::Channel;

use crate::members::node::{TIMEOUT, addresses, config};

pub const NO_USER: &str = "etcdserver: user name is empty";
pub const INVALID_TOKEN: &str = "etcdserver: invalid auth token";
pub const DENIED: &str = "etcdserver: permission denied";
pub const OUTDATED: &str = "etcdserver: revision of auth store is old";
pub const WRONG_PASSWORD: &str = "etcdserver: authentication failed, invalid user ID or password";

/// A running node, which stops when it is dropped.
pub struct Node {
    address: String,
    /// How this test connects, if the node needs TLS.
    tls: Option<Arc<ClientConfig>>,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    _data: TempDir,
}

impl Node {
    /// Starts a cluster in which root has the password `secret`. `prepare` can change the settings
    /// of each node.
    pub fn cluster(nodes: u16, prepare: impl Fn(&mut Config)) -> Vec<Node> {
        let members: Vec<_> = (0..nodes).map(|_| addresses()).collect();
        let start = |node| {
            let data = tempfile::tempdir().expect("A folder can be created.");
            let mut config = config(&members, node, data.path());
            config.bcrypt_cost = 4;
            prepare(&mut config);
            let tls = config.tls.clients.as_ref().map(|credentials| credentials.client());
            let ((stop, stopped), (sender, events)) = (oneshot::channel(), mpsc::channel());
            let thread = thread::spawn(move || {
                let stopped = async { _ = stopped.await };
                server::serve(config, sender, stopped).expect("The node runs.");
            });
            let address = members[usize::from(node)].clients.to_string();
            (Node { address, tls, running: Some((stop, thread)), _data: data }, events)
        };
        let (nodes, events): (Vec<Node>, Vec<_>) = (0..nodes).map(start).unzip();
        for events in &events {
            let mut events = std::iter::from_fn(|| events.recv_timeout(TIMEOUT).ok());
            assert!(events.any(|event| matches!(event, Event::Ready)), "The node starts.");
        }
        nodes[0].ok("", "auth/user/add", json!({ "name": "root", "password": "secret" }));
        nodes[0].ok("", "auth/user/grant", json!({ "user": "root", "role": "root" }));
        nodes[0].ok("", "auth/enable", json!({}));
        nodes
    }

    /// Starts a single node, and returns it with a token of root.
    pub fn start(prepare: impl Fn(&mut Config)) -> (Node, String) {
        let node = Node::cluster(1, prepare).remove(0);
        let root = node.log_in("root", "secret").expect("Root can log in.");
        (node, root)
    }

    /// Adds a user with the password `first` who may read and write the key `own`.
    pub fn add_user(&self, root: &str, name: &str) {
        let perm = json!({ "permType": "READWRITE", "key": encode("own") });
        self.ok(root, "auth/role/add", json!({ "name": name }));
        self.ok(root, "auth/role/grant", json!({ "name": name, "perm": perm }));
        self.ok(root, "auth/user/add", json!({ "name": name, "password": "first" }));
        self.ok(root, "auth/user/grant", json!({ "user": name, "role": name }));
    }

    pub fn log_in(&self, name: &str, password: &str) -> Result<String, String> {
        let reply =
            self.call("", "auth/authenticate", json!({ "name": name, "password": password }));
        reply.map(|reply| reply["token"].as_str().expect("It has a token.").into())
    }

    pub fn read(&self, token: &str, key: &str) -> Result<Value, String> {
        self.call(token, "kv/range", json!({ "key": encode(key) }))
    }

    #[track_caller]
    pub fn ok(&self, token: &str, method: &str, request: Value) -> Value {
        self.call(token, method, request).expect(method)
    }

    /// Returns the response of a method, or the text of its error. An empty token is left out.
    pub fn call(&self, token: &str, method: &str, request: Value) -> Result<Value, String> {
        self.http(token, &format!("POST /v3/{method}"), &request.to_string())
    }

    /// Does the same for any method and path of HTTP.
    pub fn http(&self, token: &str, target: &str, body: &str) -> Result<Value, String> {
        let stream = TcpStream::connect(&self.address).expect("The node listens.");
        let Some(tls) = self.tls.clone() else { return exchange(stream, token, target, body) };
        let mut tls = ClientConfig::clone(&tls);
        tls.alpn_protocols.clear();
        let client = ClientConnection::new(tls.into(), Ipv4Addr::LOCALHOST.into());
        exchange(StreamOwned::new(client.expect("It is valid."), stream), token, target, body)
    }

    pub fn channel(&self) -> Channel {
        let endpoint = Channel::from_shared(format!("http://{}", self.address));
        endpoint.expect("The address is valid.").timeout(TIMEOUT).connect_lazy()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            _ = thread.join(); // A panic of the node has failed the test already.
        }
    }
}

/// Sends one request of HTTP. Returns the JSON of the response, or the text of its error.
fn exchange(
    mut stream: impl Read + Write,
    token: &str,
    target: &str,
    body: &str,
) -> Result<Value, String> {
    let token =
        if token.is_empty() { String::new() } else { format!("authorization: {token}\r\n") };
    let head = format!("{target} HTTP/1.0\r\n{token}content-length: {}\r\n\r\n", body.len());
    stream.write_all((head + body).as_bytes()).expect("The node reads the request.");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("The node responds.");
    let (head, body) = response.split_once("\r\n\r\n").expect("The response is complete.");
    let reply: Value = serde_json::from_str(body).map_err(|_| body.to_string())?;
    match head.split(' ').nth(1) {
        Some("200") => Ok(reply),
        _ => Err(reply["message"].as_str().unwrap_or(body).into()),
    }
}

pub fn encode(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

pub fn with_token<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("token", token.parse().expect("A token is a valid header."));
    request
}
