//! Tests of running nodes, with a process that is no replica.

mod adder;
mod health;

use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use model::NodeId;
use node::request_queue::RequestError;
use node::{Address, Config, Engine, Error, Event, Handle, Protocol};
use served::{Exit, Peer, Peers, Version};
use tempfile::tempdir;
use tokio::task::{JoinHandle, spawn_blocking};

use adder::{Adder, Call};

const ENGINE: Engine = Engine::new(250, Protocol::Own);

/// The time after which a test that waits for an event fails.
const TIMEOUT: Duration = Duration::from_secs(30);

struct Running {
    config: Config,
    handle: Handle<Adder>,
    events: Receiver<Event>,
    end: JoinHandle<Result<(), Error>>,
}

fn config(me: u16, data: &Path) -> Config {
    Config::new(NodeId(me), 7, ENGINE, data.into(), ports::reserve_address())
}

impl Running {
    async fn start(config: &Config) -> Running {
        let (sender, events) = mpsc::channel();
        let node = node::start(config.clone(), || Adder::new(config.me), sender).unwrap();
        let handle = node.handle();
        let end = tokio::spawn(node.run());
        handle.ready().await;
        Running { config: config.clone(), handle, events, end }
    }

    async fn add(&self, to: NodeId, amount: u64) -> u64 {
        self.handle.call(Call::Add(to, amount), 0).await.unwrap()
    }

    /// Returns a gauge of the next report. A busy node has no report.
    async fn gauge(&self, name: &str) -> i64 {
        let mut report = None;
        until(async || {
            report = self.handle.report().await;
            report.is_some()
        })
        .await;
        report.unwrap().gauges.iter().find(|gauge| gauge.0 == name).unwrap().2
    }

    fn address(&self) -> Address {
        self.config.listen[0].address().unwrap().clone()
    }

    async fn meet(&self, other: &Running, removed: Vec<NodeId>) {
        let peer = Peer { member: other.config.me, urls: vec![other.address().to_string()] };
        self.handle.call(Call::Meet(Peers { members: vec![peer], removed }), 0).await.unwrap();
    }

    /// Waits until the process knows of a connection to another node.
    async fn connected(&self, other: NodeId) {
        until(async || {
            let members = self.handle.report().await.unwrap_or_default().members;
            members.iter().any(|member| member.number == other)
        })
        .await;
    }

    async fn stop(self) {
        self.handle.stop();
        tokio::time::timeout(TIMEOUT, self.end).await.unwrap().unwrap().unwrap();
    }
}

async fn until(mut is_done: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !is_done().await {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, wait).await.unwrap();
}

#[tokio::test]
async fn housekeeping_is_no_request() {
    let data = tempdir().unwrap();
    let config = config(0, data.path());
    let node = Running::start(&config).await;
    let queue = node.handle.queue();
    node::housekeeping_now(|| queue.submit(Call::Add(config.me, 1), 0, drop));
    assert_eq!(node::housekeeping(node.add(config.me, 2)).await, 3);
    assert_eq!(node.add(config.me, 4).await, 7);
    assert_eq!((queue.submitted(), queue.durations().totals().0), (1, 1));
}

#[tokio::test]
async fn a_node_replies_reports_and_remembers() {
    let data = tempdir().unwrap();
    let config = config(300, data.path());
    let node = Running::start(&config).await;
    assert_eq!(node.add(config.me, 3).await, 3);
    assert_eq!(node.add(config.me, 4).await, 7);
    assert_eq!(node.gauge("sum").await, 7);
    let handle = node.handle.clone();
    node.stop().await;
    assert_eq!(handle.call(Call::IgnoreStop, 0).await, Err(RequestError::Closed));
    assert_eq!(Running::start(&config).await.add(config.me, 1).await, 8);
}

#[tokio::test]
async fn a_checkpoint_replaces_the_log() {
    let data = tempdir().unwrap();
    let mut config = config(0, data.path());
    config.checkpoint_bytes = 2000;
    let (node, mut sum) = (Running::start(&config).await, 0);
    until(async || {
        sum = node.add(config.me, 1).await;
        let mut files = std::fs::read_dir(data.path()).unwrap().flatten();
        files.any(|file| file.path().extension() == Some("checkpoint".as_ref()))
    })
    .await;
    node.stop().await;
    let node = Running::start(&config).await;
    let recovered = node.gauge("recovered").await;
    assert!(recovered < sum as i64, "{recovered} records after {sum} additions");
    assert_eq!(node.add(config.me, 0).await, sum);
}

#[tokio::test]
async fn a_damaged_log_is_repaired_from_its_summary() {
    let data = tempdir().unwrap();
    let config = config(0, data.path());
    let node = Running::start(&config).await;
    for _ in 0..5 {
        node.add(config.me, 1).await;
    }
    node.stop().await;
    node::log::damage::flip_bit(data.path(), 2).unwrap();
    let node = Running::start(&config).await;
    assert!(matches!(node.events.recv(), Ok(Event::Repairing { .. })));
    assert_eq!(node.add(config.me, 0).await, 5);
}

#[tokio::test]
async fn a_stale_log_is_refused_until_it_is_set_aside_or_accepted() {
    const WITNESS: NodeId = NodeId(70);
    let data = tempdir().unwrap();
    let config = config(0, data.path());
    let add_and_expose = async |amount| {
        let node = Running::start(&config).await;
        let sum = node.add(config.me, amount).await;
        node.handle.call(Call::Expose(WITNESS), 0).await.unwrap_err();
        node.end.await.unwrap().unwrap_err();
        let error = node::start(config.clone(), || Adder::new(config.me), mpsc::channel().0).err();
        assert!(matches!(error, Some(Error::Exit(Exit::LostData { by: WITNESS }))), "{error:?}");
        sum
    };
    assert_eq!(add_and_expose(3).await, 3);
    node::log::remove_stale_mark(data.path()).unwrap();
    assert_eq!(add_and_expose(4).await, 7);
    node::data_folder::set_log_aside(data.path(), &[]).unwrap();
    assert_eq!(add_and_expose(1).await, 1);
}

#[tokio::test]
async fn a_node_stops_even_if_its_process_does_not() {
    let data = tempdir().unwrap();
    let node = Running::start(&config(0, data.path())).await;
    node.handle.call(Call::IgnoreStop, 0).await.unwrap();
    let begin = std::time::Instant::now();
    node.stop().await;
    assert!(begin.elapsed() >= node::ELECTION_TIMEOUT.end);
}

#[tokio::test]
async fn a_node_flushes_its_calls_before_it_stops() {
    let data = tempdir().unwrap();
    let node = Running::start(&config(0, data.path())).await;
    adder::STOPPED.get_or_init(|| node.handle.clone());
    assert_eq!(node.handle.call(Call::ReplyAtFlush, 0).await, Ok(0));
    node.stop().await;
}

#[tokio::test]
async fn a_node_outlives_more_peers_than_it_can_have_at_a_time() {
    let data = tempdir().unwrap();
    let first = Running::start(&config(0, &data.path().join("0"))).await;
    let second = Running::start(&config(64, &data.path().join("64"))).await;
    // These never run. The node must still forget them.
    for member in (100..300).map(NodeId) {
        let members = vec![Peer { member, urls: vec![ports::reserve_address().to_string()] }];
        first.handle.call(Call::Meet(Peers { members, removed: vec![] }), 0).await.unwrap();
    }
    first.meet(&second, vec![]).await;
    first.connected(NodeId(64)).await;
    assert_eq!(first.add(NodeId(64), 5).await, 5);
    assert_eq!(first.handle.status().connected(), [NodeId(0), NodeId(64)]);

    let third = Running::start(&config(65_534, &data.path().join("last"))).await;
    first.meet(&third, vec![NodeId(64)]).await;
    first.connected(NodeId(65_534)).await;
    assert_eq!(first.add(NodeId(65_534), 2).await, 2);
    let status = first.handle.status();
    assert!(status.traffic.received.totals().map(|(peer, _)| peer).eq([NodeId(65_534)]));
    assert!(status.contacts.silence(NodeId(65_534)).is_some());
    let end = tokio::time::timeout(TIMEOUT, second.end).await.unwrap().unwrap();
    assert!(matches!(end, Err(Error::Exit(Exit::Removed))), "{end:?}");
}

#[tokio::test]
async fn a_question_is_answered_after_a_call() {
    let data = tempdir().unwrap();
    let node = Running::start(&config(0, data.path())).await;
    for bytes in [vec![], vec![1; 40_000]] {
        let (address, sent) = (node.address(), bytes.clone());
        let answer =
            spawn_blocking(move || node::peers::ask(&address, None, ENGINE, &sent, TIMEOUT));
        let question = node.handle.next_question().await;
        assert_eq!(question.bytes, bytes);
        let sum = node.add(NodeId(0), 9).await;
        question.answer(&sum.to_le_bytes());
        assert_eq!(answer.await.unwrap().unwrap(), sum.to_le_bytes());
    }
}

#[tokio::test]
async fn the_peers_questions_and_folders_of_another_system_are_refused() {
    let data = tempdir().unwrap();
    let node = Running::start(&config(0, &data.path().join("0"))).await;
    let mut foreign = config(1, &data.path().join("1"));
    foreign.engine = Engine::default();
    let other = Running::start(&foreign).await;
    other.meet(&node, vec![]).await;
    for side in [&node, &other] {
        let is_it =
            |event| matches!(event, Event::Peers(it) if it.to_string().contains("another system"));
        until(async || side.events.try_iter().any(is_it)).await;
    }
    let error = node::peers::ask(&node.address(), None, foreign.engine, &[], TIMEOUT).unwrap_err();
    assert!(error.to_string().contains("another system (number 250; this one has 0)"), "{error}");
    other.stop().await;
    foreign.engine = ENGINE;
    let error = node::start(foreign, || Adder::new(NodeId(1)), mpsc::channel().0).err().unwrap();
    assert!(error.to_string().contains("another system has written it"), "{error}");
}

#[tokio::test]
async fn a_version_spreads_and_stays_with_its_cluster() {
    let data = [(); 2].map(|()| tempdir().unwrap());
    let mut held = config(0, data[0].path());
    held.holds_upgrade = true;
    let first = Running::start(&held).await;
    first.add(held.me, 1).await;
    assert_eq!(first.handle.status().version(), Version::PREVIOUS);

    // A node without other members and without a hold raises the version at once.
    let second = Running::start(&config(1, data[1].path())).await;
    second.add(second.config.me, 1).await;
    assert_eq!(second.handle.status().version(), Version::CURRENT);
    second.meet(&first, Vec::new()).await;
    second.connected(held.me).await;
    first.connected(second.config.me).await;
    second.add(held.me, 1).await;
    until(async || first.handle.status().version() == Version::CURRENT).await;
    first.stop().await;

    let first = Running::start(&held).await;
    first.add(held.me, 1).await;
    assert_eq!(first.handle.status().version(), Version::CURRENT);
    first.stop().await;

    node::data_folder::set_log_aside(&held.data, &[]).unwrap();
    held.cluster += 1;
    let first = Running::start(&held).await;
    first.add(held.me, 1).await;
    assert_eq!(first.handle.status().version(), Version::PREVIOUS);
}

#[tokio::test]
async fn a_directory_of_a_later_version_is_refused() {
    let data = tempdir().unwrap();
    let config = config(0, data.path());
    std::fs::write(data.path().join("version.json"), r#"{"cluster":7,"version":200}"#).unwrap();
    let started = node::start(config.clone(), || Adder::new(config.me), mpsc::channel().0);
    let error = started.err().expect("It must not start.").to_string();
    assert!(error.contains("has version 200"), "{error}");
}
