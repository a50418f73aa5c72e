//! Runs one node: recovers it from its log, serves clients, and stops it.

use std::borrow::Borrow;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use api::etcd::Header;
use model::Host;
use model::order::Order;
use node::event_loop::{Checkpoints, EventLoop, LoopThread, Network};
use node::forced::LastUse;
use node::listeners::{Listener, Ports, Purpose};
use node::log::Log;
use node::request_queue::RequestQueue;
use node::{Error, Event, Timing, lazy_records};
#[cfg(feature = "all-engines")]
use protocols_bft::{HotStuff, Pbft};
use protocols_order::multi_paxos::{self, MultiPaxos};
use protocols_order::raft::{Leases, Raft, Setup};
use protocols_order::zab::{self, Zab};
use replica::{Command, Machine, Membership, Replica, SoleLeader, seat};
use served::Served;
#[cfg(feature = "all-engines")]
use store::byzantine::distrusting;
#[cfg(feature = "all-engines")]
use store::etcd::UniformEtcd;
use store::etcd::{self, Etcd};
use tokio::runtime::Runtime;

use crate::clients::{self, EtcdService};
use crate::config::Config;
use crate::event_loop::{StoreObserver, setup};
#[cfg(feature = "all-engines")]
use crate::further_orders::{byzantine, viewstamped};
use crate::open_port::OpenPortWarning;
use crate::order::StoreOrder;
use crate::replay::apply;
use crate::states::States;
use crate::status::Status;
use crate::watches::Watches;
use crate::{data_folder, folder_keys, forced};

/// The commands that are put into order.
type Ordered = Command<<Etcd as Machine>::Command>;

/// The time that clients have to receive their last responses when the node stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(100);

/// Runs a node until `stop` resolves, and reports its events to `events`.
///
/// # Errors
/// Fails if a port or the data folder cannot be opened, if the log is damaged, or if the disk
/// fails.
pub fn serve(
    config: Config,
    events: Sender<Event>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    serve_until(config, events, pin!(stop))
}

/// Runs a node. This function must not be generic: the event loop and the connections would then be
/// compiled in the crate of its caller, which is not optimised.
#[inline(never)]
fn serve_until(
    config: Config,
    events: Sender<Event>,
    stop: Pin<&mut dyn Future<Output = ()>>,
) -> Result<(), Error> {
    config.check()?;
    config.keys.iter().try_for_each(|keys| folder_keys::check(&config.data, keys))?;
    data_folder::prepare(&config).map_err(Error::Log)?;
    let config = &config;
    if !config.forces_new_cluster {
        LastUse::note_usual_start(&config.data)?;
    } else if config.order == StoreOrder::Zab {
        forced::take_over(config, &SoleLeader::ZAB, &|| member(config, zab(config)))?;
    } else {
        forced::take_over(config, &SoleLeader::RAFT, &|| member(config, raft(config)))?;
    }
    match config.order {
        StoreOrder::Raft => run(&|| member(config, raft(config)), config, events, stop),
        StoreOrder::Zab => run(&|| member(config, zab(config)), config, events, stop),
        StoreOrder::MultiPaxos => {
            run(&|| member(config, multi_paxos(config)), config, events, stop)
        }
        #[cfg(feature = "all-engines")]
        StoreOrder::Viewstamped => {
            let order = viewstamped(config.me(), config.place.members.len(), config.timing);
            run(&|| member(config, order.clone()), config, events, stop)
        }
        #[cfg(feature = "all-engines")]
        StoreOrder::Pbft => {
            let order = Pbft::new(byzantine(config)?);
            let replica = || distrusting::<_, UniformEtcd>(replica(config, order.clone()));
            run(&|| Membership::new(setup(config), replica()), config, events, stop)
        }
        #[cfg(feature = "all-engines")]
        StoreOrder::HotStuff => {
            let order = HotStuff::new(byzantine(config)?);
            let replica = || distrusting::<_, UniformEtcd>(replica(config, order.clone()));
            run(&|| Membership::new(setup(config), replica()), config, events, stop)
        }
        #[cfg(not(feature = "all-engines"))]
        order => order.check_is_built(),
    }
}

/// Creates the member of an order that tolerates only crashes.
fn member<O: Order<Command = Ordered>>(config: &Config, order: O) -> Membership<O, Etcd> {
    Membership::new(setup(config), replica(config, order))
}

fn replica<O, M>(config: &Config, order: O) -> Replica<O, M>
where
    O: Order<Command = Ordered>,
    M: Machine<Command = etcd::Command>,
{
    Replica::new(seat(config.me()), config.founders(), order).recording_time()
}

fn raft(config: &Config) -> Raft<Ordered> {
    let mut setup = Setup {
        weight_of: weight,
        has_pre_vote: true,
        leases: if config.uses_leases { Leases::Used } else { Leases::Respected },
        saves_commit: true,
        election_timeout: config.election_timeout(),
        members: config.founders(),
        ..Setup::new(seat(config.me()), config.place.members.len())
    };
    if let Some(timing) = config.timing {
        setup = setup.with_timers(timing.heartbeat_interval(), timing.election_timeout());
    }
    Raft::new(setup)
}

fn zab(config: &Config) -> Zab<Ordered> {
    let (me, founders) = (seat(config.me()), config.founders());
    let mut setup = zab::Setup::served(me, founders, weight, config.election_timeout());
    if let Some(timing) = config.timing {
        setup = setup.with_timers(timing.heartbeat_interval(), timing.election_timeout());
    }
    Zab::new(setup)
}

fn multi_paxos(config: &Config) -> MultiPaxos<Ordered> {
    let usual = multi_paxos::Setup::new(config.me(), config.place.members.len());
    let mut setup = multi_paxos::Setup { weight_of: weight, ..usual };
    if let Some(timing) = config.timing {
        setup.heartbeat_interval = timing.heartbeat_interval();
        setup.scout_timeout = timing.election_timeout();
    }
    MultiPaxos::new(setup)
}

fn weight(command: &Ordered) -> usize {
    Etcd::weight(&command.body)
}

/// Runs a node. `new` creates its member before that has read its log.
fn run<O, M>(
    new: &dyn Fn() -> Membership<O, M>,
    config: &Config,
    events: Sender<Event>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error>
where
    O: Order<Command = Ordered, Message: Send, Timer: Send, Record: Send, Base: Send> + Send,
    M: Machine<Command = etcd::Command, Query = etcd::Query, Reply = etcd::Reply, Part: Send>,
    M: Borrow<Etcd> + Send,
{
    let tls = &config.tls;
    let listeners = config.urls.listeners(tls.clients.is_some(), tls.peers.is_some())?;
    let mut ports = Ports::open(listeners.clone())?;
    let shared = config.of_node();
    let open_port = OpenPortWarning::new(tls, &config.peer_access, &ports.peers);
    let network = Network::new(&shared, std::mem::take(&mut ports.peers))?;
    let queue = network.queue.clone();
    queue.leave_sampling_to_front();
    let report = |event| _ = events.send(event); // The receiver may be gone.
    let check = Membership::check_recovered;
    let recovered = node::recover_checked(&shared, new, apply, check, lazy_records, report);
    let (member, log) = recovered.map_err(Error::Log)?;
    config.keys.iter().try_for_each(|keys| folder_keys::remember(&config.data, keys))?;
    log_ports(&listeners);

    let status = Arc::new(Status::default());
    let (runtime, start) = (start_runtime()?, start_time(config, &log));
    let checkpoints = Checkpoints::start(member.machine().size(), shared.checkpoint_bytes)
        .map_err(Error::System)?;
    let watches = Arc::new(start_watches(config, status.clone())?);
    let states = Arc::new(States::default());
    let observe = observe::<M>(watches.clone(), status.clone(), states.clone(), open_port);
    let observer = Box::new(StoreObserver::new(config, status.clone(), events, observe));
    let host = Host::new(config.me(), member);
    let event_loop =
        EventLoop::new(network, host, log, checkpoints, status.node.clone(), observer, start)?;
    let mut thread = LoopThread::start(move || event_loop.run())?;
    let service = EtcdService::new(queue.clone(), status, watches, states, config.clone());
    let served = runtime.block_on(async {
        tokio::select! {
            _ = stop => Ok(()),
            () = thread.ended() => Ok(()),
            served = clients::serve(ports, service) => served,
        }
    });
    let stopped = queue.stop().map_err(Error::System);
    runtime.block_on(async {
        thread.ended().await;
        finish_responses(&queue).await;
    });
    thread.join().and(served).and(stopped)
}

fn log_ports(listeners: &[Listener]) {
    let first = |purposes: &[Purpose]| {
        let fitting = listeners.iter().filter(|listener| purposes.contains(&listener.purpose));
        let listener = fitting.min_by_key(|listener| listener.binding.port().is_none());
        listener.map(|listener| listener.binding.to_string()).unwrap_or_default()
    };
    let clients = first(&[Purpose::Clients, Purpose::Grpc]);
    let peers = first(&[Purpose::Peers]);
    tracing::info!(
        event = "listening",
        pid = std::process::id(),
        clients,
        peers,
        "listening for clients on {clients} and for peers on {peers}"
    );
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
fn observe<M: Borrow<Etcd>>(
    watches: Arc<Watches>,
    status: Arc<Status>,
    states: Arc<States>,
    open_port: OpenPortWarning,
) -> impl Fn(&M) + Send {
    move |machine| {
        let store: &Etcd = machine.borrow();
        status.set_revisions(store.revision(), store.compacted());
        status.set_auth(store.auth());
        open_port.observe(store.auth().is_enabled);
        status.set_raised_alarms(store.alarms());
        watches.publish(store);
        states.provide(store);
    }
}

/// Starts the thread of the watches.
fn start_watches(config: &Config, status: Arc<Status>) -> Result<Watches, Error> {
    let header = clients::header(config);
    let header = move || Header { raft_term: status.term(), ..header };
    Watches::start(config.watch_progress_interval, header).map_err(Error::System)
}

/// Returns the time from which the first election timeout counts. With Raft and Zab it includes
/// the recovery, because an election that comes early disturbs no leader. The random part of the
/// timeout remains, or nodes would split their votes.
///
/// The node respects the last leader's lease from this time, too. That is safe, because an earlier
/// process made all its promises before this one got the lock. No lease relies on the part of a
/// long timeout that exceeds the usual one, so a node that starts skips it, as etcd does.
fn start_time(config: &Config, log: &Log) -> Instant {
    let (now, promised) = (Instant::now(), Timing::MIN_ELECTION_TIMEOUT);
    let skipped = config.election_timeout().start - promised;
    match config.order {
        StoreOrder::Raft | StoreOrder::Zab => now - (now - log.locked_at()).min(promised) - skipped,
        _ => now,
    }
}
