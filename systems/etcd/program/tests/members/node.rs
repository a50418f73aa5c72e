//! A process of `synod serve` with etcd's flags.

use std::cell::RefCell;
use std::path::PathBuf;

use etcd_client::{Client, ConnectOptions, MemberAddOptions};
use tempfile::TempDir;
use testkit::{Running, free_ports};

use crate::cluster::{CLIENT_TIMEOUT, eventually};

pub const EXISTING: &str = "--initial-cluster-state=existing";

/// The name, the ports and the folder of a node, and its process while it runs.
pub struct Node {
    pub name: &'static str,
    /// The port for clients. That for peers and spare ones follow it.
    pub port: u16,
    running: Option<RefCell<Running>>,
    folder: TempDir,
}

/// Returns the flag that lists these nodes.
pub fn list<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> String {
    let entries = nodes.into_iter().map(|node| format!("{}={}", node.name, node.peer_url()));
    format!("--initial-cluster={}", entries.collect::<Vec<_>>().join(","))
}

/// Founds a cluster, and writes the key `key`.
pub async fn found<const N: usize>(names: [&'static str; N]) -> [Node; N] {
    let mut nodes = names.map(Node::new);
    let list = list(&nodes);
    nodes.iter_mut().for_each(|node| node.spawn(&[&list]));
    nodes.iter().for_each(Node::wait_until_ready);
    for node in &nodes {
        node.client().await.put("key", "value", None).await.unwrap();
    }
    nodes
}

impl Node {
    pub fn new(name: &'static str) -> Node {
        Node { name, port: free_ports(1), running: None, folder: tempfile::tempdir().unwrap() }
    }

    pub fn peer_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port + 1)
    }

    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Starts the process anew, with these flags after its name, folder and ports.
    pub fn spawn(&mut self, flags: &[&str]) {
        self.kill();
        let own = [
            format!("--name={}", self.name),
            format!("--data-dir={}", self.data().display()),
            format!("--listen-client-urls=http://127.0.0.1:{}", self.port),
            format!("--listen-peer-urls={}", self.peer_url()),
        ];
        let usual = ["serve", "--json", "--with-parent"].map(String::from);
        let flags = flags.iter().map(ToString::to_string);
        let arguments: Vec<String> = usual.into_iter().chain(own).chain(flags).collect();
        self.running = Some(Running::spawn(crate::PROGRAM, &arguments).into());
    }

    #[track_caller]
    pub fn start(&mut self, flags: &[&str]) {
        self.spawn(flags);
        self.wait_until_ready();
    }

    #[track_caller]
    pub fn wait_until_ready(&self) {
        self.running.as_ref().unwrap().borrow_mut().wait_for("ready to serve");
    }

    /// Starts the process, and returns its exit code and all that it prints.
    pub fn run(&mut self, flags: &[&str]) -> (Option<i32>, String) {
        self.spawn(flags);
        self.wait_for_exit()
    }

    /// Returns the exit code of the process, and all that it has printed.
    pub fn wait_for_exit(&mut self) -> (Option<i32>, String) {
        let running = self.running.as_mut().unwrap().get_mut();
        let exit = running.wait_for_exit();
        (exit.code, running.log().to_string() + &exit.stderr)
    }

    pub fn kill(&mut self) {
        self.running = None;
    }

    pub fn lose_data(&mut self) {
        self.kill();
        std::fs::remove_dir_all(self.data()).unwrap();
    }

    pub async fn client(&self) -> Client {
        self.connect(ConnectOptions::new()).await
    }

    pub async fn root(&self) -> Client {
        self.connect(ConnectOptions::new().with_user("root", "secret")).await
    }

    async fn connect(&self, options: ConnectOptions) -> Client {
        let options = Some(options.with_timeout(CLIENT_TIMEOUT));
        Client::connect([format!("127.0.0.1:{}", self.port)], options).await.unwrap()
    }

    /// Adds this node to a cluster, and returns its id.
    pub async fn add(&self, cluster: &mut Client, is_learner: bool) -> u64 {
        let options = is_learner.then(|| MemberAddOptions::new().with_is_learner());
        cluster.member_add([self.peer_url()], options).await.unwrap().member().unwrap().id()
    }
}

pub async fn enable_users(client: &mut Client) {
    client.user_add("root", "secret", None).await.unwrap();
    client.role_add("root").await.unwrap();
    client.user_grant_role("root", "root").await.unwrap();
    client.auth_enable().await.unwrap();
}

pub async fn has(client: &mut Client, key: &str) -> bool {
    client.get(key, None).await.unwrap().count() == 1
}

/// Returns the id and the name of each member, and whether it is a learner.
pub async fn members(client: &mut Client) -> Vec<(u64, String, bool)> {
    has(client, "key").await; // The list then reflects all earlier changes.
    let list = client.member_list().await.unwrap();
    list.members().iter().map(|it| (it.id(), it.name().into(), it.is_learner())).collect()
}

/// Waits until a cluster has this many members that have started and vote.
pub async fn wait_for_voters(client: &mut Client, count: usize) {
    let votes = |(_, name, is_learner): &&(u64, String, bool)| !name.is_empty() && !is_learner;
    eventually("the members to vote", async || {
        (members(client).await.iter().filter(votes).count() == count).then_some(())
    })
    .await;
}
