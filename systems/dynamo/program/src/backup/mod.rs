//! `backup` and `restore`: copy all keys of a running cluster to a file, and back. They are
//! ordinary clients, with several connections so that they share the syncs of the nodes.

mod directory;
mod file;
mod login;

use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Input, Output, RestoreFlags, Summary, fail_over,
};
use commands::failure::Failure;
use commands::program::runtime;
use commands::system::System;
use dynamo_types::commands::MAX_KEY_BYTES;
use dynamo_types::{Reply, Text};
use futures_util::future::try_join_all;
use node::Address;

pub use file::FORMAT;
use file::Saved;
use login::{Link, Login, receive};

use crate::flags::Dynamo;

/// The number of connections, and of databases.
const CONNECTIONS: usize = 32;
const DATABASES: u8 = 16;

/// The time after which an endpoint that has not accepted the connections counts as failed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile, so each key has its value of some moment during the backup. Of
siblings, the backup has the one that GET returns.

  synod backup monday.backup
  synod-dynamo restore monday.backup --endpoints 10.0.0.1:6379")]
#[command(mut_arg("endpoints", |it| it.visible_alias("from")))]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    #[command(flatten)]
    cluster: Cluster,
}

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = "\
The whole file is checked first. Each of its keys then replaces the key with that name, and other
keys stay. A restore that was interrupted can be repeated.")]
#[command(mut_arg("endpoints", |it| it.visible_alias("into")))]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    #[command(flatten)]
    cluster: Cluster,
}

#[derive(clap::Args)]
struct Cluster {
    /// The client addresses of some nodes. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', default_value = "127.0.0.1:6379")]
    endpoints: Vec<Address>,
    #[command(flatten)]
    login: Login,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        let file = &self.flags.file;
        if let Some(data) = &self.directory.data {
            return self.flags.save(&FORMAT, |output| {
                let copy = DataCopy::of_log(data, Dynamo::NUMBER, file)?;
                let (keys, warnings) = directory::save(&copy, output)?;
                Ok(describe(&keys).warn(warnings).saved_in(file))
            });
        }
        self.flags.save_from(&self.cluster.endpoints, &FORMAT, |endpoint, output| {
            let keys = runtime()?.block_on(self.save(endpoint, output))?;
            Ok(describe(&keys).saved_in(file))
        })
    }

    async fn save(&self, endpoint: &Address, output: &mut Output) -> io::Result<u64> {
        let mut links = connect(&self.cluster.login, endpoint).await?;
        let output = RefCell::new(output);
        let count = Cell::new(0);
        for database in 0..DATABASES {
            try_join_all(links.iter_mut().map(|link| select(link, database))).await?;
            let mut cursor = Some(Bytes::from("0"));
            while let Some(from) = cursor {
                let (names, next) = scan(&mut links[0], &from).await?;
                let names = RefCell::new(names);
                let copy = async |link: &mut Link| {
                    while let Some(name) = { names.borrow_mut().pop() } {
                        if let Some(saved) = fetch(link, database, name).await? {
                            saved.write(&mut output.borrow_mut())?;
                            count.update(|count| count + 1);
                        }
                    }
                    io::Result::Ok(())
                };
                try_join_all(links.iter_mut().map(copy)).await?;
                cursor = next;
            }
        }
        Ok(count.get())
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.restore(&FORMAT, count_keys, describe, |input, keys| {
            let skipped = fail_over(&self.cluster.endpoints, |endpoint| {
                input.rewind()?;
                runtime()?.block_on(self.load(endpoint, input))
            })?;
            let mut summary = describe(&(keys - skipped.len() as u64));
            if !skipped.is_empty() {
                let names = skipped.join(", ");
                summary.omission =
                    Some(format!("these keys are too large: {names}. All others are restored"));
            }
            Ok(summary
                .worded(|keys| format!("{keys} are restored, except those that have expired.")))
        })
    }

    /// Writes all keys, and returns the names of those that are too large.
    async fn load(&self, endpoint: &Address, input: &mut Input) -> io::Result<Vec<String>> {
        let input = RefCell::new(input);
        let skipped = RefCell::new(Vec::new());
        let next = || Saved::read(&mut input.borrow_mut());
        let copy = async |mut link: Link| {
            while let Some(Saved { database, expiry, name, value }) = next()? {
                // Concurrent writes can make a key larger than any command may.
                if value.len() > MAX_KEY_BYTES {
                    skipped.borrow_mut().push(Text(&name).to_string());
                    continue;
                }
                link.send(&[b"SELECT", database.to_string().as_bytes()]);
                let expiry = expiry.to_string();
                link.send(&[b"RESTORE", &name, expiry.as_bytes(), &value, b"ABSTTL", b"REPLACE"]);
                receive(&mut link).await?;
                match receive(&mut link).await {
                    Err(why) if why.to_string().starts_with("TOOLARGE") => {
                        skipped.borrow_mut().push(Text(&name).to_string())
                    }
                    reply => _ = reply?,
                }
            }
            io::Result::Ok(())
        };
        let links = connect(&self.cluster.login, endpoint).await?;
        try_join_all(links.into_iter().map(copy)).await?;
        Ok(skipped.into_inner())
    }
}

fn count_keys(input: &mut Input) -> io::Result<u64> {
    let mut keys = 0;
    while Saved::read(input)?.is_some() {
        keys += 1;
    }
    Ok(keys)
}

fn describe(keys: &u64) -> Summary {
    Summary::new(format!("{keys} keys")).with("keys", *keys)
}

async fn connect(login: &Login, address: &Address) -> io::Result<Vec<Link>> {
    let links = try_join_all((0..CONNECTIONS).map(|_| login.connect(address)));
    tokio::time::timeout(CONNECT_TIMEOUT, links).await?
}

async fn select(link: &mut Link, database: u8) -> io::Result<()> {
    link.send(&[b"SELECT", database.to_string().as_bytes()]);
    receive(link).await.map(drop)
}

/// Returns the next names, and the cursor after them unless they are the last.
async fn scan(link: &mut Link, cursor: &[u8]) -> io::Result<(Vec<Bytes>, Option<Bytes>)> {
    link.send(&[b"SCAN", cursor, b"COUNT", b"1000"]);
    let reply = receive(link).await?;
    let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
    let [Reply::Bulk(next), Reply::Array(names)] = &parts[..] else {
        return Err(unexpected(&reply));
    };
    let name = |it: &Reply| {
        if let Reply::Bulk(name) = it { Ok(name.clone()) } else { Err(unexpected(it)) }
    };
    Ok((names.iter().map(name).collect::<Result<_, _>>()?, (next != "0").then(|| next.clone())))
}

/// Returns a key, unless it has ended since the scan.
async fn fetch(link: &mut Link, database: u8, name: Bytes) -> io::Result<Option<Saved>> {
    let commands: [&[&[u8]]; 4] =
        [&[b"MULTI"], &[b"PEXPIRETIME", &name], &[b"DUMP", &name], &[b"EXEC"]];
    commands.iter().for_each(|words| link.send(words));
    for _ in 1..commands.len() {
        receive(link).await?;
    }
    let reply = receive(link).await?;
    let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
    match &parts[..] {
        [Reply::Integer(time), Reply::Bulk(value)] => {
            Ok(Some(Saved { database, expiry: (*time).max(0) as u64, name, value: value.clone() }))
        }
        [_, Reply::Null] => Ok(None),
        _ => Err(unexpected(&reply)),
    }
}

fn unexpected(reply: &Reply) -> io::Error {
    io::Error::other(format!("it has replied {reply}"))
}
