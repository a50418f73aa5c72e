//! `migrate` and `restore`: take over the data of an Apache ZooKeeper, or of a backup.

use std::path::PathBuf;
use std::{io, mem};

use clap::{Args, FromArgMatches};
use commands::backup::{Summary, check_interrupt, fail_over, refuse_foreign};
use commands::failure::Failure;
use commands::system::{Contact, Operator, System};
use commands::watch::ProgressLine;
use node::peers::MAX_QUESTION;
use node::{Address, Handle};
use replica::{Operation, ReplicatedCommand, ReplicatedReply};
use zookeeper::acl::Identity;
use zookeeper::database::{Applied, Command, Import, Password, SKIPPED_ZXIDS};
use zookeeper::path;
use zookeeper::response::{Error, SessionId};
use zookeeper::server::Reply;

use crate::apache::{self, Assurances, Tree};
use crate::config::Site;
use crate::front::Process;

/// The first byte of a question with a step of an import. Other questions are JSON.
pub const QUESTION: u8 = 1;

/// The answer to a step that was executed. Any other one is the reason why it was not.
const DONE: &[u8] = b"done";

/// The size at which a step is full, in bytes. The znode that fills it may be as large again.
const STEP_SIZE: usize = MAX_QUESTION / 2 - 1024;

pub const MIGRATE_EXAMPLES: &str = "\
Stop all servers of the old ensemble, and use the files of the one that led last. The new cluster
must run, and must not have znodes of its own. It gets all znodes with their stats, ACLs and
counters, and all sessions: a client that reaches it within its timeout keeps its ephemeral znodes.
The files are only read, and an interrupted import can be retried.

  synod migrate /etc/zookeeper/conf/zoo.cfg --last-zxid 0x300000a1c
  synod migrate /var/lib/zookeeper --check
  synod migrate /var/lib/zookeeper --logs /var/log/zookeeper --last-zxid 0x1f --endpoints a:2888";

pub const RESTORE_EXAMPLES: &str = "\
The new cluster must run, and must not have znodes of its own. Clients may have seen later writes,
so all sessions expire, and zxids, versions and sequence numbers jump. An interrupted restore can be
retried.

  synod-zookeeper restore monday --endpoints 10.0.0.1:2182";

const NEEDS_LAST_ZXID: &str = "the files cannot show that their last log is not missing. Pass \
    the Zxid that `srvr` showed last at the old leader as --last-zxid. If it is unknown, or for a \
    backup, use `restore`, which lets all sessions expire and all counters jump";

/// Where the files come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// An ensemble that has no later write.
    Ensemble,
    /// Clients may have seen later writes.
    Backup,
}

/// The arguments of `migrate` and `restore`.
#[derive(clap::Args)]
pub struct Migrate {
    /// ZooKeeper's dataDir, which has the snapshots, or the directory of a backup. Or zoo.cfg,
    /// which names the directories, the members and their credentials
    #[arg(value_name = "PATH")]
    snapshots: PathBuf,
    /// ZooKeeper's dataLogDir, if it has one
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// The peer addresses of some members. If one fails, the next takes over [default: those in
    /// zoo.cfg, or else 127.0.0.1:2182]
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    endpoints: Vec<Address>,
    /// Only read the files, and say what they have
    #[arg(long)]
    check: bool,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    assurances: Assurances,
    #[command(flatten)]
    operator: Operator,
}

impl Migrate {
    /// Reads the files, and sends their content to the cluster.
    pub fn run<S: System>(mut self, origin: Origin) -> Result<(), Failure> {
        if self.snapshots.extension().is_some_and(|it| it == "cfg" || it == "properties") {
            self.take_site(Site::read(&self.snapshots)?)?;
        }
        if self.endpoints.is_empty() {
            self.endpoints.push(Address { host: "127.0.0.1".into(), port: S::PORT + 1 });
        }
        refuse_foreign(&self.snapshots, S::NAME)?;
        let logs = self.logs.as_ref().unwrap_or(&self.snapshots);
        let tree = apache::read(&self.snapshots, logs, &self.assurances)?;
        if origin == Origin::Ensemble && !self.check && self.assurances.last_zxid.is_none() {
            return Err(Failure::new(NEEDS_LAST_ZXID));
        }
        let (znodes, sessions, zxid) = (tree.znodes.len(), tree.sessions.len(), tree.zxid);
        let steps = steps(tree, origin).map_err(Failure::new)?;
        let content = format!("{znodes} znodes and {sessions} sessions, up to zxid {zxid:#x}");
        let text = if self.check {
            format!("The files have {content}. All of them can be imported.")
        } else {
            let sent = fail_over(&self.endpoints, |endpoint| {
                send(&self.operator.contact::<S>(Some(endpoint.clone()))?, &steps, &content)
            });
            sent.map_err(|why| Failure::new(format!("the cluster has not taken the data: {why}")))?;
            format!("The cluster has {content}.")
        };
        let summary = Summary::new(text).with("znodes", znodes).with("sessions", sessions);
        summary.with("zxid", zxid).print(S::NAME, &self.snapshots, self.json)
    }

    fn take_site(&mut self, site: Site) -> Result<(), Failure> {
        self.snapshots = site.data;
        self.logs.get_or_insert(site.logs);
        if self.endpoints.is_empty() {
            self.endpoints = site.endpoints;
        }
        if site.credentials.is_empty() {
            return Ok(());
        }
        let command = Operator::augment_args(clap::Command::new("migrate").no_binary_name(true));
        command
            .try_get_matches_from(site.credentials)
            .and_then(|flags| self.operator.update_from_arg_matches(&flags))
            .map_err(|why| Failure::new(why.to_string()))
    }
}

fn send(contact: &Contact, steps: &[Vec<u8>], content: &str) -> io::Result<()> {
    let mut progress = ProgressLine::new();
    for (done, step) in steps.iter().enumerate() {
        check_interrupt()?;
        progress.show(format_args!("importing {content}: {} %", 100 * done / steps.len()));
        let answer = contact.ask(step).unwrap_or_else(String::into_bytes);
        if answer != DONE {
            return Err(io::Error::other(String::from_utf8_lossy(&answer)));
        }
    }
    progress.clear();
    Ok(())
}

/// Returns the questions of a whole import, or what it would lose.
fn steps(mut tree: Tree, origin: Origin) -> Result<Vec<Vec<u8>>, String> {
    let sessions = tree.sessions.iter().map(|(id, timeout)| (*id, password(*id), *timeout));
    let mut sessions = Vec::from_iter(sessions);
    if origin == Origin::Backup {
        tree.zxid += SKIPPED_ZXIDS;
        tree.znodes.iter_mut().for_each(|(path, (znode, _))| znode.skip_lost_numbers(path));
        // A client that resumed its session would believe in a lock whose znode is lost.
        for (_, password, _) in &mut sessions {
            aws_lc_rs::rand::fill(password).map_err(|_| "this machine has no random numbers")?;
        }
    }
    let mut steps = vec![Import::Begin(tree.zxid)];
    steps.extend(sessions.chunks(STEP_SIZE / 32).map(|some| Import::Sessions(some.into())));
    let is_new = |path: &&String| !path::is_built_in(path);
    let built_in = zookeeper::Database::default().totals().znodes;
    let count = built_in + tree.znodes.keys().filter(is_new).count() as u64;
    let (mut znodes, mut size) = (Vec::new(), 0);
    for (path, (znode, _)) in &tree.znodes {
        let has_parent = path::parent(path).is_some_and(|parent| tree.znodes.contains_key(parent));
        if !has_parent || (znode.owner != 0 && !tree.sessions.contains_key(&znode.owner)) {
            return Err(format!(
                "{path:?} lacks its parent or its session. Use another server's files"
            ));
        }
    }
    for (path, (mut znode, mut data)) in tree.znodes {
        if !znode.acl.is_empty() {
            znode.acl = Identity::default().resolve(&znode.acl).map_err(|_| {
                format!(
                    "the ACL of {path:?} has a scheme or an id that Synod lacks. Change it first"
                )
            })?;
        }
        let first = data.split_to(data.len().min(STEP_SIZE / 2));
        let offset = first.len();
        let entry = (path.clone(), znode, first);
        size += postcard::to_vec(&entry).map_or(0, |bytes| bytes.len());
        if size >= MAX_QUESTION - 16 {
            return Err(format!("the path or the ACL of {path:.60} has more than 16 KiB"));
        }
        znodes.push(entry);
        if size >= STEP_SIZE || !data.is_empty() {
            steps.push(Import::Znodes(mem::take(&mut znodes)));
            size = 0;
        }
        let more = (offset..).step_by(STEP_SIZE / 2).zip(data.chunks(STEP_SIZE / 2));
        steps.extend(more.map(|(at, bytes)| Import::Data(path.clone(), at, data.slice_ref(bytes))));
    }
    steps.extend([Import::Znodes(znodes), Import::Finish(count, sessions.len() as u64)]);
    let encode =
        |step| postcard::serialize_with_flavor(&step, vec![QUESTION]).expect("A vector can grow.");
    Ok(steps.into_iter().map(encode).collect())
}

/// Returns the password that ZooKeeper derives from the number of a session: the first bytes of
/// Java's generator `Random`, with the number and a constant as its seed.
fn password(session: SessionId) -> Password {
    const MULTIPLIER: u64 = 0x5_deec_e66d;
    let (mut seed, mut password) = (session as u64 ^ 0xb341_5c00 ^ MULTIPLIER, Password::default());
    for bytes in password.chunks_mut(4) {
        seed = seed.wrapping_mul(MULTIPLIER).wrapping_add(11);
        bytes.copy_from_slice(&((seed >> 16) as u32).to_le_bytes());
    }
    password
}

/// Executes a question at the port for peers, if it is a step of an import, and returns the answer.
pub async fn answer(question: &[u8], node: &Handle<Process>) -> Option<Vec<u8>> {
    let Ok(step) = postcard::from_bytes::<Import>(question.strip_prefix(&[QUESTION])?) else {
        return Some("it does not understand the step. Use the same version of Synod".into());
    };
    let operation = Operation::Update(ReplicatedCommand::Machine(Command::Import(step.into())));
    let reply = node.call(operation.into(), question.len()).await.map(Reply::try_into);
    Some(match reply {
        Ok(Ok(ReplicatedReply::Machine(Applied::Done))) => DONE.into(),
        Ok(Ok(ReplicatedReply::Machine(Applied::Refused(Error::NotEmpty)))) => {
            "its cluster has znodes already. Import into a new cluster".into()
        }
        Ok(_) => "another import has interfered. Run the command again".into(),
        Err(error) => format!("{error}. Run the command again").into(),
    })
}
