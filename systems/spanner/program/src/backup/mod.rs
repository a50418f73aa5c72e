//! `backup` and `restore`: the whole database as of one timestamp, in one file.
//!
//! A cluster creates no tables while a restore into it is incomplete.

mod calls;
pub mod facts;
mod feed;
pub mod format;
mod import;
mod members;
pub mod replay;
pub mod slices;
pub mod steps;

use std::io;
use std::thread::park_timeout;
use std::time::{Duration, Instant};

use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Feed, Input, Output, RestoreFlags, Summary, check_interrupt,
    fail_over,
};
use commands::failure::Failure;
use commands::system::{Contact, LoneNode, Operator, System};
use net::Backoff;
use node::Address;
use spanner_keys::{Page, Span, Timestamp};
use spanner_sql::{CATALOG_END, with_default_isolation};

use self::facts::Facts;
use self::feed::ClusterFeed;
use self::format::{FORMAT, Rows, for_each_block};
use self::import::ImportFlags;
use self::members::Members;
use self::steps::{Failed, Step};
use crate::flags::Spanner;
use crate::scram::{Verifier, nonce, random};
use crate::users::NO_USER;

/// The time for which a step is repeated: several elections, or the restart of a node.
const PATIENCE: Duration = Duration::from_secs(30);

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

const EXAMPLES: &str = "\
A backup is a read-only transaction: it has every commit that was acknowledged before it began, and
does not block clients. `restore` checks the whole file first. It needs a new, empty cluster with
any number of nodes, where all tables then appear at once. If it is interrupted, run it again.
With --as, it adds one database or table under another name, and the cluster may be in use.

  synod backup monday.backup
  synod restore monday.backup --endpoints 10.0.0.1:5433
  synod restore monday.backup --database shop --as shop_before
  synod restore monday.backup --database shop --table accounts --as accounts_before";

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    /// The peer addresses of some members. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', default_value = "127.0.0.1:5433")]
    endpoints: Vec<Address>,
    #[command(flatten)]
    operator: Operator,
}

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    #[command(flatten)]
    part: ImportFlags,
    /// The peer addresses of some members. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', default_value = "127.0.0.1:5433")]
    endpoints: Vec<Address>,
    #[command(flatten)]
    operator: Operator,
}

/// What a backup holds.
struct Contents {
    /// Its time of day, in microseconds since 1970.
    time: u64,
    keys: usize,
}

/// What a restore learns from a backup before it begins.
struct Checked {
    contents: Contents,
    catalog: Rows,
    facts: Facts,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        if let Some(data) = &self.directory.data {
            return self.flags.save(&FORMAT, |output| {
                let copy = DataCopy::of_log(data, Spanner::NUMBER, &self.flags.file)?;
                // Nobody knows this password, so no other user of the machine can read the copy.
                let users = format!("\"{NO_USER}\" \"{}\"\n", Verifier::new(&nonce()));
                let node = LoneNode::start::<Spanner>(copy, &users)?;
                // That node lacks the flags of the cluster, and so its isolation level.
                let facts = Facts { isolation: None, ..facts_of(&node.contact)? };
                let summary = save(&node.contact, &facts, output)?.describe();
                Ok(summary.warn(node.warnings.clone()).saved_in(&self.flags.file))
            });
        }
        self.flags.save_from(&self.endpoints, &FORMAT, |endpoint, output| {
            let contact = self.operator.contact::<Spanner>(Some(endpoint.clone()))?;
            Ok(save(&contact, &facts_of(&contact)?, output)?.describe().saved_in(&self.flags.file))
        })
    }

    /// Returns the feed of the cluster.
    pub fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        if self.directory.data.is_some() {
            return Err(Failure::new("a continuous backup reads a running cluster, not --data"));
        }
        Ok(Box::new(ClusterFeed(Members::new(&self.endpoints, &self.operator)?)))
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        let describe = |checked: &Checked| checked.contents.describe();
        self.flags.restore(&FORMAT, check, describe, |input, checked| {
            let Checked { contents, catalog, facts } = checked;
            if let Some(import) = self.part.import(catalog) {
                fail_over(&self.endpoints, |endpoint| {
                    greet(&self.operator.contact::<Spanner>(Some(endpoint.clone()))?)
                })?;
                let members = Members::new(&self.endpoints, &self.operator)?;
                return import::run(&members, &import, input, &contents);
            }
            let warnings = fail_over(&self.endpoints, |endpoint| {
                input.rewind()?;
                load(&self.operator.contact::<Spanner>(Some(endpoint.clone()))?, input, &facts)
            })?;
            Ok(contents
                .describe()
                .warn(warnings)
                .worded(|contents| format!("The cluster has {contents}.")))
        })
    }
}

impl Contents {
    fn describe(&self) -> Summary {
        let time = date(self.time);
        let text = format!("{} keys, as of {time}", self.keys);
        Summary::new(text).with("keys", self.keys).with("time", time)
    }
}

/// Returns the feed of `backup` with some arguments, for tests.
pub fn feed_of(arguments: &[&str]) -> Result<Box<dyn Feed>, Failure> {
    let command = <Backup as clap::Args>::augment_args(clap::Command::new("backup"));
    let matches = command.no_binary_name(true).try_get_matches_from(arguments);
    let backup = matches.and_then(|it| <Backup as clap::FromArgMatches>::from_arg_matches(&it));
    backup.map_err(|why| Failure::new(why.to_string()))?.into_feed()
}

fn save(contact: &Contact, facts: &Facts, output: &mut Output) -> io::Result<Contents> {
    let (at, mut page) = run(contact, &Step::Read(None, Span::default()))?;
    output.append(&at.0.to_le_bytes())?;
    let mut keys = 0;
    loop {
        output.append(&postcard::to_vec(&page.rows).map_err(io::Error::other)?)?;
        keys += page.rows.len();
        let Some(rest) = page.rest else { break };
        (_, page) = run(contact, &Step::Read(Some(at), rest))?;
    }
    output.append(&postcard::to_vec(&vec![facts.row()]).map_err(io::Error::other)?)?;
    Ok(Contents { time: facts.time_of_day(at), keys })
}

fn check(input: &mut Input) -> io::Result<Checked> {
    let mut keys = 0;
    let mut catalog = Rows::new();
    let (at, facts) = for_each_block(input, |rows| {
        keys += rows.len();
        catalog.extend(rows.into_iter().filter(|(key, _)| key[..] < *CATALOG_END));
        Ok(())
    })?;
    Ok(Checked { contents: Contents { time: facts.time_of_day(at), keys }, catalog, facts })
}

/// Restores a backup with these facts. Returns the warnings.
fn load(contact: &Contact, input: &mut Input, facts: &Facts) -> io::Result<Vec<String>> {
    let level = facts.level_to_keep(&facts_of(contact)?);
    let number = u64::from_ne_bytes(random());
    let mut catalog = Rows::new();
    run(contact, &Step::Begin(number))?;
    for_each_block(input, |mut rows| {
        catalog.extend(rows.extract_if(.., |(key, _)| key[..] < *CATALOG_END));
        run(contact, &Step::Load(number, rows)).map(drop)
    })?;
    let mut warnings = Vec::new();
    if let Some(level) = level {
        catalog = with_default_isolation(catalog, level)
            .map_err(|error| io::Error::other(error.message.clone()))?;
        warnings.push(format!(
            "The default isolation level of the backup, {level}, is not that of this cluster. The \
             restored databases keep it as their setting default_transaction_isolation"
        ));
    }
    run(contact, &Step::Publish(number, catalog))?;
    Ok(warnings)
}

/// Asks a node first for its facts. A wrong address fails at once.
fn facts_of(contact: &Contact) -> io::Result<Facts> {
    greet(contact)?;
    repeat(|| slices::facts(contact))
}

/// Fails unless the address is the peer port of a node.
fn greet(contact: &Contact) -> io::Result<()> {
    contact.ask(&[slices::QUESTION]).map(drop).map_err(|why| {
        // A refused credential shows that the port is right, and its text names the flag to use.
        if why.contains("--peer-token-file") {
            return io::Error::other(why);
        }
        let hint = "Name the peer port of a running member, not its client port. If the nodes \
                    use TLS, this command needs the same flags";
        io::Error::other(format!("it does not answer: {why}. {hint}"))
    })
}

fn run(contact: &Contact, step: &Step) -> io::Result<(Timestamp, Page)> {
    repeat(|| slices::ask(contact, step))
}

fn repeat<T>(attempt: impl Fn() -> Result<T, Failed>) -> io::Result<T> {
    repeat_while(check_interrupt, attempt)
}

fn repeat_while<T>(
    check: fn() -> io::Result<()>,
    attempt: impl Fn() -> Result<T, Failed>,
) -> io::Result<T> {
    let began = Instant::now();
    let mut backoff = BACKOFF;
    loop {
        check()?;
        match attempt() {
            Ok(outcome) => return Ok(outcome),
            Err(Failed::ForNow(_)) if began.elapsed() < PATIENCE => park_timeout(backoff.pause()),
            Err(failed) => return Err(failed.into()),
        }
    }
}

fn date(micros: u64) -> String {
    let date = jiff::Timestamp::from_microsecond(micros as i64);
    date.map_or_else(|_| micros.to_string(), |date| date.to_string())
}
