//! `backup`: saves the state of a running cluster as the files of an Apache ZooKeeper. `restore`
//! loads them, and Apache's server can start from them.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, absolute};

use bytes::Bytes;
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Origin, Summary, check_interrupt, fail_over,
    partial_directory, sync_directory,
};
use commands::failure::Failure;
use commands::system::{Contact, Operator, OverZab, System};
use commands::watch::ProgressLine;
use node::peers::MAX_QUESTION;
use node::{Address, Handle, private};
use protocols_order::zab;
use replica::{Machine, Operation, ReplicatedQuery};
use zookeeper::Database;
use zookeeper::database::Barrier;
use zookeeper::response::Zxid;
use zookeeper::server::{Call, Export, Reply};

use crate::apache;
use crate::front::Process;

/// The first byte of a question for a backup. The rest is the zxid and the place of a part, and an
/// offset in its bytes. Without them, the node begins a new export.
pub const QUESTION: u8 = 2;

/// The bytes of a part that one answer carries. A shorter answer is the last of its part.
const SLICE: usize = MAX_QUESTION - 16;

const EXAMPLES: &str = "\
The backup has every write that was acknowledged before it began, and the cluster goes on meanwhile.
It includes znodes that only some clients may read, so its files are private.

  synod backup monday
  synod-zookeeper restore monday --endpoints 10.0.0.1:2182    into a new cluster";

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES, mut_arg("file", |it| it.value_name("DIR").help(
    "The directory of the backup, which must not exist yet")))]
#[command(mut_arg("replace", |it| it.hide(true)))]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    /// The peer addresses of some members. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', default_value = "127.0.0.1:2182")]
    endpoints: Vec<Address>,
    #[command(flatten)]
    operator: Operator,
}

/// The state of a cluster.
struct Saved {
    database: Database,
    cluster: u64,
    /// What it may lack.
    warning: Option<String>,
}

impl Backup {
    /// Fetches the state, and writes it.
    pub fn run<S: System>(self) -> Result<(), Failure> {
        let target = &self.flags.file;
        self.flags.run(S::NAME, || {
            if self.flags.replace {
                return Err(io::Error::other("no directory is replaced. Name a new one"));
            }
            if target.symlink_metadata().is_ok() {
                return Err(io::Error::other("it exists already. Name a new directory"));
            }
            let Saved { database, cluster, warning } = self.read::<S>()?;
            let totals = database.totals();
            if totals.is_importing {
                return Err(io::Error::other("the node has only a part of an import"));
            }
            save(&database, &absolute(target)?)?;
            let text = format!("{} znodes, up to zxid {:#x}", totals.znodes, totals.zxid);
            let summary =
                Summary::new(text).with("znodes", totals.znodes).with("zxid", totals.zxid);
            // The same list of servers gives a cluster the same number again.
            let origin = Origin {
                progress: Some(totals.zxid as u64),
                is_empty: totals.znodes <= Database::default().totals().znodes,
                ..Origin::numbered(cluster)
            };
            Ok(summary.with_origin(&origin).warn(warning).saved_in(target))
        })
    }

    fn read<S: System>(&self) -> io::Result<Saved> {
        if let Some(data) = &self.directory.data {
            let copy = DataCopy::of_log(data, S::NUMBER, &self.flags.file)?;
            let database = OverZab::<Database>::salvage(&copy, zab::Record::Commit)?;
            let cluster = copy.owner()?.cluster;
            return Ok(Saved { database, cluster, warning: Some(copy.warning()) });
        }
        let fetched = fail_over(&self.endpoints, |endpoint| {
            let contact = self.operator.contact::<S>(Some(endpoint.clone()))?;
            let database = fetch(&contact).map_err(io::Error::other)?;
            let cluster = contact.cluster().map_err(io::Error::other)?;
            Ok(Saved { database, cluster, warning: None })
        });
        fetched.map_err(DataFlag::suggest)
    }
}

fn fetch(contact: &Contact) -> Result<Database, String> {
    let ask = |place: Option<(Zxid, &Bytes, usize)>| {
        let question =
            postcard::serialize_with_flavor(&place, vec![QUESTION]).expect("A vector can grow.");
        check_interrupt().map_err(|why| why.to_string())?;
        let answer = contact.ask(&question)?;
        postcard::from_bytes::<Result<Bytes, String>>(&answer).map_err(invalid)?
    };
    let zxid = postcard::from_bytes(&ask(None)?).map_err(invalid)?;
    let (mut database, mut next, mut progress) =
        (Database::default(), Some(Bytes::new()), ProgressLine::new());
    while let Some(from) = next {
        let mut bytes = Vec::new();
        for offset in (0..).step_by(SLICE) {
            bytes.extend(ask(Some((zxid, &from, offset)))?);
            if bytes.len() < offset + SLICE {
                break;
            }
        }
        let export: Export = postcard::from_bytes(&bytes).map_err(invalid)?;
        database.add_part(export.part);
        next = export.next;
        progress.show(format_args!("fetching the state: {} MiB", database.size() >> 20));
    }
    progress.clear();
    Ok(database)
}

fn invalid(_: impl std::error::Error) -> String {
    "its answer is invalid. Use the same version of Synod".into()
}

/// Writes a snapshot, and a log without transactions. The directory appears whole or not at all.
fn save(database: &Database, target: &Path) -> io::Result<()> {
    let parent = target.parent().ok_or(io::ErrorKind::InvalidFilename)?;
    private::create_dir_all(parent)?;
    let partial = partial_directory(parent)?;
    let zxid = database.totals().zxid;
    let inner = partial.path().join(apache::FOLDER);
    private::create_dir(&inner)?;
    let files = [
        (format!("snapshot.{zxid:x}"), apache::encode_snapshot(database)),
        (format!("log.{:x}", zxid + 1), apache::empty_log()),
    ];
    for (name, content) in files {
        let mut file = private::create(inner.join(name))?;
        file.write_all(&content).and_then(|()| file.sync_all())?;
    }
    sync_directory(&inner)?;
    sync_directory(partial.path())?;
    // This fails if a server or another backup has put a file there meanwhile.
    fs::rename(partial.path(), target)?;
    sync_directory(parent)
}

/// Answers a question at the port for peers, if it is one for a backup.
pub async fn answer(question: &[u8], node: &Handle<Process>) -> Option<Vec<u8>> {
    let place = postcard::from_bytes(question.strip_prefix(&[QUESTION])?).map_err(invalid);
    let answer = async { slice(place?, node).await };
    postcard::to_vec(&answer.await).ok()
}

async fn slice(
    place: Option<(Zxid, Bytes, usize)>,
    node: &Handle<Process>,
) -> Result<Bytes, String> {
    let call = async |call| node.call(call, 0).await.map_err(|error| error.to_string());
    let encoded = match place {
        None => {
            call(Operation::Read(ReplicatedQuery::Machine(Barrier)).into()).await?;
            let Reply::Export(Some(export)) = call(Call::Export(None)).await? else {
                return Err("an import is running".into());
            };
            return postcard::to_vec(&export.zxid).map(Bytes::from).map_err(invalid);
        }
        Some((zxid, from, offset)) => match call(Call::Export(Some((zxid, from)))).await? {
            Reply::Export(Some(export)) => (postcard::to_vec(&export).map_err(invalid)?, offset),
            _ => return Err("another backup has begun there, or it has restarted".into()),
        },
    };
    let rest = encoded.0.get(encoded.1..).unwrap_or_default();
    Ok(Bytes::copy_from_slice(&rest[..rest.len().min(SLICE)]))
}
