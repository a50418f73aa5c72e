//! ZooKeeper in the lab: the served process with simulated clients, and its servers under an
//! operator.

mod audit;
mod backup;
mod client;
mod clients;
mod connection_model;
mod costs;
mod history;
mod members;
mod members_model;
mod node_model;
mod operator;
mod order;
mod port;
mod reconfig_model;
mod requests;
mod timeline;
mod tree_model;

use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters};
use model::{NodeId, NodeSet, Random};
use protocols_order::zab::{self, Zab};
use replica::{KEPT_WEIGHT, Limits, Machine, Member, Membership, Replica, Replicated, Setup};
use served::{Input, Output};
use simulator::timed::SECONDS;
use simulator::{AnySubject, Clocks, InterfaceEvent, Scale, SystemModel};

use crate::acl::Identity;
use crate::database::{self, Handshake, Password};
use crate::request::{ANY_VERSION, Create, Lifetime, Read, Request, Transaction, Write};
use crate::response::Zxid;
use crate::server::{Call, Greeting, Ordered, Reply, Settings};
use crate::{Database, Server};
use clients::ConfiguredClients;
pub use clients::SessionClients;
pub use order::ResponseOrder;

type Engine = Zab<Ordered>;

/// What a node outputs.
type Indication = Output<Reply>;

type Event = InterfaceEvent<Input<Call>, Indication>;

/// A transaction that no run reaches, as a client of another cluster may have seen it.
const FOREIGN_ZXID: Zxid = 1 << 40;

/// The znodes whose data clients set, read and watch. Every write has data of its own.
const REGISTERS: [&str; 2] = ["/a", "/b"];

/// Returns the exhibits of ZooKeeper.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Server<Engine>>(), exhibit::<members::Servers>()] }
}

/// Returns the setup of an order as a node serves it, with the timers of the textbook.
fn setup(seat: NodeId, founders: NodeSet) -> zab::Setup<Ordered> {
    let weight = |command: &Ordered| Replicated::<Database>::weight(&command.body);
    let timeout = Duration::from_millis(150)..Duration::from_millis(300);
    zab::Setup::served(seat, founders, weight, timeout)
}

/// Returns whether no session has this password. The right ones repeat one byte.
fn is_wrong(password: &Password) -> bool {
    password.iter().any(|byte| *byte != password[0])
}

fn founder(node: NodeId, is_learner: bool) -> Member {
    Member {
        name: node.to_string(),
        peers: vec![format!("http://{node}:2182")],
        clients: vec![format!("{node}:2181")],
        is_learner,
    }
}

/// The family of servers with sessions and watches.
pub struct Sessions;

impl Family<Server<Engine>> for Sessions {
    const NAME: &'static str = "coordination";

    type Parameters = ();
    type Monitor = ResponseOrder;
    type Workload = SessionClients;

    fn monitor(lab: &Lab<Server<Engine>>) -> ResponseOrder {
        ResponseOrder::new(lab.own.linearizable_reads)
    }

    /// Returns the requests of one client, whose connection has the number of the node.
    fn requests(_: &Lab<Server<Engine>>, node: NodeId) -> Vec<Input<Call>> {
        let (connection, data) = (u64::from(node.0), Some(node.to_string().into()));
        let handshake = Handshake { session: 0, password: [0; 16], timeout: 4_000, seen: 0 };
        let ephemeral = Create { lifetime: Lifetime::Ephemeral, ..Create::new("/lock", None) };
        let requests = [
            Write::Create(Create::new(REGISTERS[0], data.clone())).into(),
            Write::SetData(REGISTERS[0].into(), Some(format!("{node}b").into()), ANY_VERSION)
                .into(),
            Write::Create(ephemeral).into(),
            Request::Sync,
            Request::Read(Read::GetData(REGISTERS[0].into(), false)),
            Request::Read(Read::GetData(REGISTERS[0].into(), true)),
            Request::Read(Read::Exists("/lock".into(), true)),
            Request::Read(Read::GetChildren("/".into(), false)),
            Request::Transaction(Transaction::Close),
        ];
        let calls = requests.into_iter().map(|request| Call::Request(connection, 0, request));
        let calls = [connect(connection, handshake)].into_iter().chain(calls);
        (1..).zip(calls).map(|(id, call)| Input::Call { id, call }).collect()
    }

    /// Returns those requests in turn, for drivers without clients.
    fn request(
        lab: &Lab<Server<Engine>>,
        node: NodeId,
        count: u64,
        _: &mut Random,
    ) -> Option<Input<Call>> {
        let mut requests = Self::requests(lab, node);
        match requests.swap_remove(count as usize % requests.len()) {
            Input::Call { call, .. } => Some(Input::Call { id: count + 1, call }),
            other => Some(other),
        }
    }
}

/// Returns the first call of a client. It accepts a read-only node, if nodes have that mode.
fn connect(connection: u64, handshake: Handshake) -> Call {
    let greeting = Greeting { handshake, identity: Identity::default(), can_be_read_only: true };
    Call::Connect(connection, greeting.into())
}

parameters! {
    /// The settings of the nodes.
    pub struct Tuning {
        /// Whether every read sees all writes that any client has seen.
        linearizable_reads: bool = false => [true],
        /// Whether a node without a leader serves reads.
        read_only_mode: bool = false => [true],
        /// The time without a leader after which a node closes its connections.
        patience: Duration = Duration::from_secs(1) => [Duration::from_secs(8)],
        /// The weight of the applied commands that a node keeps for others. It is low, so that a
        /// node that lags often needs a whole state.
        kept_weight: usize = 500 => [1, KEPT_WEIGHT],
        /// The number of commands that a node applies before it handles other events.
        commands_at_once: usize = Limits::default().commands_at_once => [1, 2],
        /// The weight at which the transactions of a connection fill a command.
        batch_weight: usize = Settings::default().batch_weight => [1, 200],
        /// The weight at which commands fill a message.
        message_weight: usize = setup(NodeId(0), NodeSet::EMPTY).message_weight => [1],
        /// Whether the last of an even number of nodes begins as an observer.
        observer: bool = false => [true],
        /// The shortest timeout of a session, in milliseconds.
        min_timeout: u32 = 1 => [1, 1_200],
        /// The longest one.
        max_timeout: u32 = Settings::default().max_timeout => [2_000],
        /// The bytes from which the database, with its journal, takes no further znodes and data.
        max_size: u64 = Settings::default().max_size => [u64::MAX, u64::MAX, u64::MAX, 8_000],
        /// The time for which a node waits for a silent peer that is up, as with `syncLimit` and
        /// `initLimit`. With 0, it waits for an election timeout.
        sync_limit: Duration = Duration::ZERO => [Duration::from_millis(1_500)],
        /// The sessions and znodes that one command ends or releases.
        sessions_at_once: usize = database::Limits::default().sessions_at_once => [1, 2],
        /// The size at which a part of a snapshot or a backup is full, in bytes.
        part_bytes: usize = database::Limits::default().part_bytes => [2_000],
    }
}

impl Tuning {
    fn settings(&self) -> Settings {
        Settings {
            min_timeout: self.min_timeout,
            max_timeout: self.max_timeout,
            max_size: self.max_size,
            has_linearizable_reads: self.linearizable_reads,
            has_read_only_mode: self.read_only_mode,
            patience: self.patience,
            batch_weight: self.batch_weight,
            ..Settings::default()
        }
    }
}

impl Exhibit for Server<Engine> {
    type Family = Sessions;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "zookeeper",
        what: "the served ZooKeeper, with clients that pipeline, watch, move and fall silent",
        file: "systems/zookeeper/core/src/server/mod.rs",
        source: "Hunt, Konar, Junqueira, Reed 2010",
        ..Card::USUAL
    };
    /// A session would expire early if the clock of a leader jumped forward.
    const NEEDS: &'static [&'static str] = &["clocks"];
    /// A server has too many states. `synod check zab` explores its order.
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const STEP_SAMPLING: u32 = 16;
    const PINNED: Pinned = Pinned {
        runs: &[
            ("read-overtakes", 200),
            ("late-events", 200),
            ("local-resume", 200),
            ("no-renewal", 200),
            ("local-sync", 200),
            ("keeps-watches", 200),
            ("forgets-missed", 200),
            ("no-intent", 0),
            ("refuses-unknown-plan", 200),
            ("silent-removal", 200),
            ("starves-large-request", 200),
            ("forgets-requests", 200),
            ("no-revocation", 0),
        ],
        sizes: &[1, 3, 5],
        sound: 24,
        needs: 1_000,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { kept_weight, commands_at_once, sessions_at_once, part_bytes, .. } = lab.own;
        let has_observer = lab.own.observer && lab.nodes.is_multiple_of(2);
        let founder = |node: NodeId| founder(node, has_observer && node.index() + 1 == lab.nodes);
        let (founders, limits) = (
            NodeSet::first(lab.nodes),
            Limits { kept_weight, commands_at_once, ..Limits::default() },
        );
        let mut order = setup(node, founders);
        order.message_weight = lab.own.message_weight;
        let order = Zab::new(order);
        let mut machine = Replicated::default();
        *machine.inner_mut() =
            Database::with_journal().with_limits(database::Limits { sessions_at_once, part_bytes });
        let replica = Replica::with_limits(node, founders, order, machine, limits);
        let setup = Setup::founder(node, founders.iter().map(founder).collect());
        let limit = lab.own.sync_limit;
        let member = Membership::new(setup, replica).with_silence_limits(limit, limit);
        Server::new(member, lab.own.settings()).with_mutant(lab.mutant)
    }

    fn with_clients(lab: Lab<Self>) -> AnySubject {
        let clients = ConfiguredClients { mutant: lab.mutant, tuning: Some(lab.own.clone()) };
        AnySubject::new(lab, clients)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.min_timeout > lab.own.max_timeout {
            return Err("min_timeout takes a number up to max_timeout".into());
        }
        let limits = [
            ("kept_weight", lab.own.kept_weight),
            ("commands_at_once", lab.own.commands_at_once),
            ("batch_weight", lab.own.batch_weight),
            ("message_weight", lab.own.message_weight),
            ("sessions_at_once", lab.own.sessions_at_once),
            ("part_bytes", lab.own.part_bytes),
        ];
        match limits.into_iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => Err(format!("{name} takes a number above 0")),
            None => Ok(()),
        }
    }

    /// Keeps runs short. The time to settle outlasts the longest session of a dead node.
    fn scale() -> Scale {
        Scale { faults: 6 * SECONDS, settle: 7 * SECONDS, ..Scale::default() }
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { clocks: Clocks::Steady, ..SystemModel::consensus(lab.nodes) }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(&Lab::<Self>::new(nodes).into())
    }
}
