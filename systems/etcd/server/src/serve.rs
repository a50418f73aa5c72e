//! Runs one node: recovers it from its log, serves clients, and stops it.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use api::etcd::Header;
use mio::{Poll, Token, Waker};
use model::Host;
use model::order::Order;
use node::Resolver;
use node::peers::Peers;
use protocols::order::multi_paxos::{self, MultiPaxos};
use protocols::order::raft::{Leases, Raft, Setup};
use store::etcd::Etcd;
use store::{Command, Machine};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::clients::{self, EtcdService};
use crate::config::Config;
use crate::data_folder;
use crate::error::Error;
use crate::event::NodeEvent;
use crate::event_loop::{Checkpoints, EventLoop, Members};
use crate::forced;
use crate::log::Log;
use crate::options::Options;
use crate::order::OrderProtocol;
use crate::ports::Ports;
use crate::recovery::recover;
use crate::request_queue::RequestQueue;
use crate::roster;
use crate::states::States;
use crate::status::Status;
use crate::timing::Timing;
use crate::watches::Watches;

/// The commands that are put into order.
type Ordered = Command<<Etcd as Machine>::Command>;

/// The poll token of the request queue. The tokens of the peers follow it.
const QUEUE_TOKEN: Token = Token(0);

/// The time that clients have to receive their last responses when the node stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(100);

/// Runs a node until `stop` resolves, and reports its events to `events`.
///
/// # Errors
/// Fails if a port or the data folder cannot be opened, if the log is damaged, or if the disk
/// fails.
pub fn serve(
    config: Config,
    events: Sender<NodeEvent>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    serve_with(config, Options::default(), events, stop)
}

/// Runs a node as [`serve`] does, with further settings.
///
/// # Errors
/// Fails as [`serve`] does.
pub fn serve_with(
    config: Config,
    options: Options,
    events: Sender<NodeEvent>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    serve_until(config, options, events, pin!(stop))
}

/// Runs a node. This function must not be generic: the event loop and the connections would then be
/// compiled in the crate of its caller, which is optimised for size.
#[inline(never)]
fn serve_until(
    config: Config,
    options: Options,
    events: Sender<NodeEvent>,
    stop: Pin<&mut dyn Future<Output = ()>>,
) -> Result<(), Error> {
    config.check(&options)?;
    data_folder::prepare(&config, &options).map_err(Error::Log)?;
    forced::prepare(raft(&config, &options), &config, &options, &events)?;
    match config.order {
        OrderProtocol::Raft => run(raft(&config, &options), config, options, events, stop),
        OrderProtocol::MultiPaxos => {
            run(multi_paxos(&config, &options), config, options, events, stop)
        }
    }
}

fn raft(config: &Config, options: &Options) -> Raft<Ordered> {
    let mut setup = Setup {
        weight_of: weight,
        has_pre_vote: true,
        leases: if config.uses_leases { Leases::Used } else { Leases::Respected },
        saves_commit: true,
        election_timeout: options.election_timeout(),
        members: config.founders(),
        ..Setup::new(config.me, config.members.len())
    };
    if let Some(timing) = options.timing {
        setup.heartbeat_interval = timing.heartbeat_interval();
        // An Append on a slow link is not lost before half an election timeout has passed.
        let heartbeats =
            setup.election_timeout.start.as_millis() / setup.heartbeat_interval.as_millis();
        let half = u8::try_from(heartbeats / 2).unwrap_or(u8::MAX);
        setup.max_silent_heartbeats = setup.max_silent_heartbeats.max(half);
    }
    Raft::new(setup)
}

fn multi_paxos(config: &Config, options: &Options) -> MultiPaxos<Ordered> {
    let usual = multi_paxos::Setup::new(config.me, config.members.len());
    let mut setup = multi_paxos::Setup { weight_of: weight, ..usual };
    if let Some(timing) = options.timing {
        setup.heartbeat_interval = timing.heartbeat_interval();
        setup.scout_timeout = timing.election_timeout();
    }
    MultiPaxos::new(setup)
}

fn weight(command: &Ordered) -> usize {
    Etcd::weight(&command.body)
}

/// Runs a node whose commands are ordered by `order`.
fn run<O>(
    order: O,
    config: Config,
    options: Options,
    events: Sender<NodeEvent>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error>
where
    O: Order<Command = Ordered, Message: Send, Timer: Send, Record: Send, Base: Send> + Send,
{
    let mut ports = Ports::open(&config, &options.urls)?;
    let poll = Poll::new().map_err(Error::System)?;
    let waker = Waker::new(poll.registry(), QUEUE_TOKEN).map_err(Error::System)?;
    let queue = Arc::new(RequestQueue::new(waker).with_timeout(options.request_timeout()));
    let wake = queue.clone();
    let resolver = Resolver::start(move || wake.wake()).map_err(Error::System)?;
    let members = Members::new(&config, resolver)?.with_urls(&config, &options.urls);
    let mut peers = connect(&config, &options, &mut ports, &members, &poll)?;
    let (replica, log) = recover::<Etcd, O>(order, &config, &events).map_err(Error::Log)?;
    // The receiver may be gone; ignore the error.
    let _ = events
        .send(NodeEvent::Listening { clients: ports.client_address, peers: ports.peer_address });

    let status = Arc::new(Status::default());
    peers.answer_inquiries(roster::answerer(&config, status.clone()));
    let (runtime, start) = (start_runtime()?, start_time(config.order, &options, &log));
    let checkpoints = Checkpoints::start(replica.machine().size(), config.checkpoint_bytes)
        .map_err(Error::System)?;
    let watches = Arc::new(start_watches(&config, status.clone())?);
    let states = Arc::new(States::default());
    let observe = observe(watches.clone(), status.clone(), states.clone());
    let event_loop = EventLoop::new(
        config.me,
        members,
        poll,
        Host::new(config.me, replica),
        log,
        checkpoints,
        crate::peers::Peers(peers),
        queue.clone(),
        status.clone(),
        events,
        observe,
        start,
    )?
    .with_election_timeout(options.election_timeout().end);
    let (thread, mut end_receiver) = start_thread(move || event_loop.run())?;
    let service =
        EtcdService::new(queue.clone(), status, watches, states, config).with_options(options);
    let (served, is_running) = runtime.block_on(async {
        tokio::select! {
            _ = stop => (Ok(()), true),
            _ = &mut end_receiver => (Ok(()), false),
            served = clients::serve(ports, service) => (served, true),
        }
    });
    let stopped = queue.stop().map_err(Error::System);
    runtime.block_on(async {
        if is_running {
            let _ = end_receiver.await;
        }
        finish_responses(&queue).await;
    });
    thread.join().unwrap_or(Err(Error::Panicked)).and(served).and(stopped)
}

/// The thread of the event loop, and a channel that is closed when it returns or panics.
type LoopThread = (thread::JoinHandle<Result<(), Error>>, oneshot::Receiver<()>);

fn start_thread(
    run: impl FnOnce() -> Result<(), Error> + Send + 'static,
) -> Result<LoopThread, Error> {
    let (end_sender, end_receiver) = oneshot::channel();
    let thread = thread::Builder::new().name("event-loop".into()).spawn(move || {
        let _end_sender = end_sender;
        run()
    });
    Ok((thread.map_err(Error::System)?, end_receiver))
}

/// Delivers the responses that the event loop has left, and fails all other requests.
async fn finish_responses<O, R>(queue: &RequestQueue<O, R>) {
    tokio::task::yield_now().await;
    queue.fail_pending();
    tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
}

fn start_runtime() -> Result<Runtime, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(Error::System)
}

/// Returns a function that passes every new state to those who follow it.
fn observe(
    watches: Arc<Watches>,
    status: Arc<Status>,
    states: Arc<States>,
) -> Box<dyn Fn(&Etcd) + Send> {
    Box::new(move |store| {
        status.set_revisions(store.revision(), store.compacted());
        status.set_auth(store.auth());
        status.set_raised_alarms(store.alarms());
        watches.publish(store);
        states.provide(store);
    })
}

/// Takes the ports for peers, and begins to connect to them.
fn connect(
    config: &Config,
    options: &Options,
    ports: &mut Ports,
    members: &Members,
    poll: &Poll,
) -> Result<Peers, Error> {
    let registry = poll.registry().try_clone().map_err(Error::System)?;
    let first_token = QUEUE_TOKEN.0 + 1;
    let tokens = first_token..first_token + Peers::REQUIRED_TOKENS;
    let own = std::mem::take(&mut ports.peers);
    let others = members.configured();
    let peers = Peers::with_ports(config.me, config.cluster, own, others, registry, tokens);
    let mut peers = peers.map_err(Error::Peers)?;
    peers.set_routes(members.configured_routes());
    peers.use_engine(config.order.into());
    // A long election timeout stands for a slow link. etcd allows as much time for connecting.
    peers.use_min_timeout(Duration::from_secs(1) + options.election_timeout().start);
    if let Some(credentials) = &config.tls.peers {
        peers.use_credentials(credentials.to_node());
    }
    Ok(peers)
}

/// Starts the thread of the watches.
fn start_watches(config: &Config, status: Arc<Status>) -> Result<Watches, Error> {
    let header = clients::header(config);
    let header = move || Header { raft_term: status.term(), ..header };
    Watches::start(config.watch_progress_interval, header).map_err(Error::System)
}

/// Returns the time from which the first election timeout counts. With Raft it includes the
/// recovery, because a pre-vote that comes early disturbs no leader. The random part of the
/// timeout remains, or nodes would split their votes.
///
/// The node respects the last leader's lease from this time, too. That is safe, because an earlier
/// process made all its promises before this one got the lock. No lease relies on the part of a
/// long timeout that exceeds the usual one, so a node that starts skips it, as etcd does.
fn start_time(order: OrderProtocol, options: &Options, log: &Log) -> Instant {
    let (now, promised) = (Instant::now(), Timing::MIN_ELECTION_TIMEOUT);
    let skipped = options.election_timeout().start - promised;
    match order {
        OrderProtocol::Raft => now - (now - log.locked_at()).min(promised) - skipped,
        OrderProtocol::MultiPaxos => now,
    }
}
