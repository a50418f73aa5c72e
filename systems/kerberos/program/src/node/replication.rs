//! The database over Raft, and the KDC that starts with it.

use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use commands::failure::UNKNOWN;
use commands::print::print_notice;
use commands::system::{
    MemberProcess, Ordered, OverRaft, ReplicatedState, Replication, answer_member_question,
    change_members,
};
use kerberos::database::{Change, Command, Database, FORMAT, Query, Reply};
use kerberos::kdc::{Arrival, Derivation, Input, Kdc, Step};
use node::data_folder::set_mark;
use node::request_queue::lock;
use node::{Address, Config, Handle, Protocol};
use protocols_order::raft::Raft;
use replica::joiner::{MemberCall, Place};
use replica::{Member, Operation, TakeoverReport};
use tokio::sync::{Semaphore, SetOnce};
use tokio::time::{sleep, timeout};

use super::flags::Settings;
use super::{ports, upgrade};
use crate::secrets::entropy;

/// The time for which a request waits until a new node has compared its realm with the cluster's.
const START_TIMEOUT: Duration = Duration::from_secs(7);

/// The pause before that comparison is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The number of new passwords that may wait for their keys: a few seconds of work for one thread.
const MAX_DERIVATIONS: usize = 128;

/// The file that says that this node has once had the cluster's realm and master key.
pub const CHECKED_MARK: &str = "realm-checked";

/// The time for which a new node with wrong settings tries to leave the cluster.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(30);

type Process = MemberProcess<Database, Raft<Ordered<Database>>>;

/// The replicas of the database.
pub struct Replicas(pub Settings);

/// A running node.
pub struct Centre {
    pub realm: String,
    /// The file through which a test moves the clock.
    pub gate: Option<Arc<node::Gate>>,
    kdc: Mutex<Kdc>,
    database: ReplicatedState<Database>,
    /// It is set once the database has this node's realm and master key.
    is_founded: SetOnce<()>,
    derivations: Semaphore,
    /// One thread stretches passwords, so that they cannot starve the logins.
    deriving: Semaphore,
}

impl Replication for Replicas {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = Process;
    type State = Arc<Centre>;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        OverRaft::<Database>::member(place, own, config)
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        OverRaft::<Database>::take_over(process, is_repeated)
    }

    fn state(&self, node: Handle<Process>, own: &Member, config: &Config) -> Arc<Centre> {
        let Settings { realm, master, policy } = self.0.clone();
        let centre = Arc::new(Centre {
            gate: config.gate.clone(),
            kdc: Mutex::new(Kdc::new(&realm, master, policy, None)),
            realm,
            database: OverRaft::<Database>::default().state(node.clone(), own, config),
            is_founded: SetOnce::new(),
            derivations: Semaphore::new(MAX_DERIVATIONS),
            deriving: Semaphore::new(1),
        });
        let address: Address = own.clients.concat().parse().expect("A member has its address.");
        let address = config.listen_for_clients(&address);
        let socket = ports::open(address).unwrap_or_else(|why| give_up(why));
        tokio::spawn(ports::serve_datagrams(socket, address.ip(), centre.clone()));
        tokio::spawn(found(node, centre.clone(), self.0.clone(), config.clone()));
        centre
    }

    fn is_routine(question: &[u8]) -> bool {
        question == upgrade::QUESTION
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        if question == upgrade::QUESTION {
            return vec![FORMAT];
        }
        answer_member_question::<Database, _>(question, config, node).await
    }
}

impl Centre {
    /// Returns the response to a request, if it gets one.
    pub async fn respond(&self, request: Bytes, arrival: Arrival) -> Option<Vec<u8>> {
        let (mut exchange, mut step) = lock(&self.kdc).begin(request, arrival);
        loop {
            let input = match step {
                Step::Respond(response) => return Some(response),
                Step::Ignore => return None,
                Step::Execute(_) if !self.has_started().await => {
                    Input::Unavailable("this node has not reached a majority yet".into())
                }
                Step::Execute(operation) => self.execute(operation).await,
                Step::Derive(derivation) => self.derive(derivation).await,
            };
            step = lock(&self.kdc).advance(&mut exchange, input);
        }
    }

    /// Executes an operation. A full disk stops only new principals, so that logins go on.
    async fn execute(&self, operation: Operation<Command, Query>) -> Input {
        if let Operation::Update(Command::Change(_, _, change)) = &operation
            && matches!(change, Change::Add(..) | Change::Restore(_))
            && let Err(why) = self.database.check_room()
        {
            return Input::Unavailable(why.to_string());
        }
        match self.database.execute(operation).await {
            Ok(reply) => Input::Reply(reply),
            Err(error) => Input::Unavailable(error.to_string()),
        }
    }

    async fn has_started(&self) -> bool {
        self.is_founded.initialized()
            || timeout(START_TIMEOUT, self.is_founded.wait()).await.is_ok()
    }

    async fn derive(&self, derivation: Derivation) -> Input {
        let Ok(_place) = self.derivations.try_acquire() else {
            return Input::Unavailable("too many passwords are being changed".into());
        };
        let _turn = self.deriving.acquire().await;
        let keys = tokio::task::spawn_blocking(move || derivation.run()).await;
        keys.map_or_else(|error| Input::Unavailable(error.to_string()), Input::Keys)
    }
}

/// Creates the realm if it is new, and otherwise checks that it is this node's.
async fn found(node: Handle<Process>, centre: Arc<Centre>, settings: Settings, config: Config) {
    let Settings { realm, master, .. } = settings;
    let (own, command) = (master.realm(&realm), master.found(&realm, &mut entropy()));
    node.ready().await;
    let known = loop {
        match centre.database.execute(Operation::Update(command.clone())).await {
            Ok(Reply::Realm(known)) => break known,
            _ => sleep(RETRY_DELAY).await,
        }
    };
    let is_new = !config.data.join(CHECKED_MARK).exists();
    let why = if known.format > own.format {
        "the database has the format of a later version of this program".into()
    } else if known.name != own.name {
        format!("this cluster has the realm {0}: start it with --realm {0}", known.name)
    } else if known.key_check != own.key_check {
        "the keys of this cluster are encrypted with another master key: give all nodes the same \
         --master-key-file"
            .into()
    } else {
        if is_new && let Err(error) = set_mark(&config.data, CHECKED_MARK, true) {
            give_up(format!("cannot write to {}: {error}", config.data.display()));
        }
        _ = centre.is_founded.set(());
        if known.format < own.format {
            upgrade::run(&node, &centre.database, &config).await;
        }
        return;
    };
    if !is_new {
        give_up(why);
    }
    print_notice(format_args!("{why}. This new node leaves the cluster"));
    let _failure = FailOnDrop;
    _ = timeout(LEAVE_TIMEOUT, leave(&node, &config)).await;
    give_up("this node may still be a member: remove it with members --remove");
}

/// Fails the process when the runtime drops its task. A removed node would exit with success.
struct FailOnDrop;

impl Drop for FailOnDrop {
    fn drop(&mut self) {
        give_up("join again with the right flags and an empty data directory");
    }
}

/// Removes this node, since the others would count it for their majority. It must go on voting
/// until the removal stops it, so this never returns.
async fn leave(node: &Handle<Process>, config: &Config) {
    let call = MemberCall::Remove(config.me);
    while change_members::<Database, _>(&call, config, node).await.is_err() {
        sleep(RETRY_DELAY).await;
    }
    std::future::pending().await
}

/// Ends the process, because a setting is wrong. For the log, that is a crash like any other.
fn give_up(why: impl Display) -> ! {
    print_notice(why);
    std::process::exit(UNKNOWN.into())
}
