//! The database over Raft, and the KDC that starts with it.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use commands::failure::UNKNOWN;
use commands::print::print_notice;
use commands::system::{
    MemberProcess, Ordered, OverRaft, Replication, answer_member_question, change_members,
    raise_format,
};
use kerberos::database::{Command, Database, FORMAT, Query, Realm, Reply};
use kerberos::principal::{Principal, ROOT};
use node::data_folder::set_mark;
use node::peers::Question;
use node::{Address, Config, Handle, Protocol};
use protocols_order::raft::Raft;
use replica::joiner::{MemberCall, Place};
use replica::{Member, Operation, TakeoverReport};
use tokio::time::{sleep, timeout};

use super::centre::Centre;
use super::flags::Settings;
use super::{comparison, master_change, ports};
use crate::secrets::entropy;

/// The pause before a step of the start is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The file that says that this node has once had the cluster's realm and master key.
pub const CHECKED_MARK: &str = "realm-checked";

/// The time for which a new node with wrong settings tries to leave the cluster.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(30);

type Process = MemberProcess<Database, Raft<Ordered<Database>>>;
pub type Node = Handle<Process>;

/// The replicas of the database.
pub struct Replicas(pub Settings);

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
        let files = &self.0.files;
        master_change::prepare(files.next_master.as_ref().unwrap_or(&files.master));
        let database = OverRaft::<Database>::default().state(node.clone(), own, config);
        let centre = Centre::new(&self.0, database, config).unwrap_or_else(|why| give_up(why));
        let centre = Arc::new(centre);
        let address: Address = own.clients.concat().parse().expect("A member has its address.");
        let address = config.listen_for_clients(&address);
        let socket = ports::open(address).unwrap_or_else(|why| give_up(why));
        tokio::spawn(ports::serve_datagrams(socket, address.ip(), centre.clone()));
        ports::serve_usual_ports(address, &centre);
        for &interface in &config.further_client_interfaces {
            ports::serve_usual_ports((interface, address.port()).into(), &centre);
        }
        let others = comparison::load(&config.data).unwrap_or_else(|why| give_up(why));
        tokio::spawn(comparison::run(node.clone(), centre.clone(), config.clone(), others));
        tokio::spawn(found(node, centre.clone(), self.0.clone(), config.clone()));
        centre
    }

    fn is_routine(question: &[u8]) -> bool {
        question == comparison::QUESTION || question.starts_with(master_change::QUESTION)
    }

    fn adopt(question: Question, centre: &Arc<Centre>) -> Option<Question> {
        if question.bytes != comparison::QUESTION {
            return Some(question);
        }
        question.answer(&comparison::answer(centre));
        None
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        if question.starts_with(master_change::QUESTION) {
            return master_change::answer(question);
        }
        answer_member_question::<Database, _>(question, config, node).await
    }
}

/// Returns the cluster's realm and its record of [`ROOT`]. The command creates them if need be.
async fn read_realm(centre: &Centre, found: Command) -> (Realm, Option<Principal>) {
    let read = Operation::Read(Query::Snapshot(vec![ROOT.into()]));
    loop {
        if centre.database.execute(Operation::Update(found.clone())).await.is_ok()
            && let Ok(Reply::Snapshot(realm, mut root)) =
                centre.database.execute(read.clone()).await
        {
            return (realm, root.pop().flatten());
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Creates the realm if it is new, and otherwise checks that it is this node's.
async fn found(node: Handle<Process>, centre: Arc<Centre>, settings: Settings, config: Config) {
    let Settings { realm, files, .. } = settings;
    let own = files.master.realm(&realm);
    node.ready().await;
    let founding = files.master.found(&realm, &mut entropy());
    let (known, root) = read_realm(&centre, founding).await;
    let can_read = root.is_some_and(|root| centre.kdc().can_read(&known, &root));
    let is_new = !config.data.join(CHECKED_MARK).exists();
    let why = if known.format > own.format {
        "the database has the format of a later version of this program".into()
    } else if known.name != own.name {
        format!("this cluster has the realm {0}: start it with --realm {0}", known.name)
    } else if !can_read {
        "the keys of this cluster are encrypted with another master key: give all nodes the same \
         --master-key-file, and during a change also the same --next-master-key-file"
            .into()
    } else {
        if is_new && let Err(error) = set_mark(&config.data, CHECKED_MARK, true) {
            give_up(format!("cannot write to {}: {error}", config.data.display()));
        }
        _ = centre.is_founded.set(());
        if known.format < FORMAT {
            let command = Operation::Update(Command::UpgradeTo(FORMAT));
            let raise = || async { centre.database.execute(command.clone()).await.map(drop) };
            node::housekeeping(raise_format(&node, FORMAT.into(), raise)).await;
        }
        if files.next_master.is_some() {
            master_change::run(&node, &centre, &config).await;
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
