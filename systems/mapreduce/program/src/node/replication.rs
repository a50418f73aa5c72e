//! The master over Raft, and the worker that starts with it.

use std::sync::Arc;
use std::time::Duration;
use std::{fs, path};

use commands::system::{Ordered, OverRaft, Replication, answer_with_workers};
use mapreduce::Master;
use mapreduce::interface::{Command, Profile, Query, Reply};
use mapreduce::names::WorkerId;
use node::health::Problem;
use node::{Address, Config, Handle, Protocol};
use protocols_order::raft::Raft;
use replica::joiner::Place;
use replica::workers::{Role, is_worker};
use replica::{
    Machine, Member, Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply, TakeoverReport,
};

use super::flags::Settings;
use super::server::Port;
use crate::driver::{Driver, Jobs, Setup};
use crate::net::token::random;
use crate::net::wire::MasterCall;
use crate::task::shuffle::Peers;

/// The worker's folder in the node's data. It is deleted at each start, and the data may be in a
/// folder with other files, so no user's folder may have this name.
const SCRATCH: &str = "synod-mapreduce-scratch";

/// The process of a node.
pub type Process = Role<Raft<Ordered<Master>>, Master>;

/// The replicas of the master.
pub struct Masters(pub Settings);

/// A running node.
pub struct NodeState {
    pub port: Arc<Port>,
    /// The tasks that it can run at once, unless its worker has failed to start.
    pub slots: Option<i64>,
    _worker: Option<Driver>,
}

impl Replication for Masters {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = Process;
    type State = NodeState;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        OverRaft::<Master>::role(place, own, config)
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        let member = process.member_mut().ok_or("a worker has no state to go on with")?;
        OverRaft::<Master>::take_over(member, is_repeated)
    }

    fn state(&self, node: Handle<Process>, own: &Member, config: &Config) -> NodeState {
        let (settings, address) = (&self.0, &own.clients.concat());
        if let Some(gfs) = &settings.storage.gfs {
            let health = node.status().health();
            gfs_beside::watch(gfs, health, Problem::Impaired, |room| room.free == 0);
        }
        let runtime = tokio::runtime::Handle::current();
        let health = node.status().health().clone();
        let master: MasterCall = Arc::new(move |operation| {
            if matches!(operation, Operation::Update(Command::Submit(_)))
                && let Err(why) = node.status().health().check_room()
            {
                return Ok(Reply::Refused(why.to_string()));
            }
            if is_from_worker(&operation) {
                return runtime.block_on(node::housekeeping(execute(&node, operation)));
            }
            runtime.block_on(execute(&node, operation))
        });
        let (dialer, gfs) = (settings.dialer(), settings.gfs.clone());
        let jobs = Jobs::default();
        let port = Arc::new(Port { dialer, gfs, master, jobs, health });
        let worker = start_worker(settings, address, &port, config)
            .inspect_err(|why| tracing::warn!(event = "setting", "this node runs no tasks: {why}"));
        let slots = worker.is_ok().then_some(settings.slots.into());
        NodeState { port, slots, _worker: worker.ok().flatten() }
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        answer_with_workers::<Master, _>(question, config, node).await
    }
}

fn is_from_worker(operation: &Operation<Command, Query>) -> bool {
    match operation {
        Operation::Update(command) => matches!(command, Command::Heartbeat(_)),
        Operation::Read(query) | Operation::LocalRead(query) => matches!(query, Query::HasNews(..)),
    }
}

async fn execute(
    node: &Handle<Process>,
    operation: Operation<Command, Query>,
) -> Result<Reply, String> {
    let (bytes, call) = match operation {
        Operation::Update(it) => {
            (Master::weight(&it), Operation::Update(ReplicatedCommand::Machine(it)))
        }
        Operation::Read(query) => (0, Operation::Read(ReplicatedQuery::Machine(query))),
        Operation::LocalRead(query) => (0, Operation::LocalRead(ReplicatedQuery::Machine(query))),
    };
    match node.call(call, bytes).await.map_err(|error| error.to_string())? {
        ReplicatedReply::Machine(reply) => Ok(reply),
        other => Err(format!("the master has answered another question: {other}")),
    }
}

fn start_worker(
    settings: &Settings,
    address: &str,
    port: &Port,
    config: &Config,
) -> Result<Option<Driver>, String> {
    let &Settings { slots, timeout, .. } = settings;
    let dialer = settings.dialer().ok_or("it has no --token-file")?;
    let scratch = path::absolute(config.data.join(SCRATCH)).map_err(|error| error.to_string())?;
    // No file of an earlier worker is of use. What cannot be removed does no harm.
    _ = fs::remove_dir_all(&scratch);
    node::private::create_dir_all(&scratch).map_err(|it| format!("{}: {it}", scratch.display()))?;
    let host = address.parse::<Address>().map(|it| it.host).unwrap_or_default();
    let id = WorkerId(u64::from_le_bytes(random()));
    let setup = Setup {
        profile: Profile { id, address: address.into(), host, slots, timeout },
        master: port.master.clone(),
        storage: settings.storage.clone(),
        peers: Peers { own: address.into(), dialer, timeout: Duration::from_millis(timeout) }
            .into(),
        scratch,
        jobs: port.jobs.clone(),
        is_master_remote: is_worker(config.me),
        is_verbose: false,
    };
    Ok((slots > 0).then(|| Driver::start(setup)))
}
