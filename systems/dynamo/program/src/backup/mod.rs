//! `backup` and `restore`: copy all keys of a running cluster to a file, and back. They are
//! ordinary clients, with several connections so that they share the syncs of the nodes.

mod file;
mod login;

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::{self, BufReader, BufWriter};
use std::path::PathBuf;

use bytes::Bytes;
use commands::failure::Failure;
use commands::file::BackupFile;
use commands::print::print_line;
use commands::program::runtime;
use commands::watch::ProgressLine;
use dynamo_types::commands::MAX_KEY_BYTES;
use dynamo_types::{Reply, Text};
use futures_util::future::try_join_all;
use node::Address;

pub use file::FORMAT;
use file::{Frames, Saved};
use login::{Link, Login, receive};

/// The number of connections, and of databases.
const CONNECTIONS: usize = 32;
const DATABASES: u8 = 16;

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile, so each key has its value of some moment during the backup. Of
siblings, the backup has the one that GET returns.

  synod backup monday.backup
  synod-dynamo restore monday.backup --into 10.0.0.1:6379")]
pub struct Backup {
    /// The file of the backup, which must not exist yet
    file: PathBuf,
    /// The client address of any node
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:6379")]
    from: Address,
    #[command(flatten)]
    login: Login,
}

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = "\
The whole file is checked first. Each of its keys then replaces the key with that name, and other
keys stay. A restore that was interrupted can be repeated.")]
pub struct Restore {
    /// The file that `backup` has written
    file: PathBuf,
    /// The client address of any node
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:6379")]
    into: Address,
    #[command(flatten)]
    login: Login,
}

impl Backup {
    /// Writes the file. It gets its name only when it is whole and durable.
    pub fn run(self) -> Result<(), Failure> {
        let backup = BackupFile::create(&self.file);
        let backup = backup.map_err(|why| commands::file::fail(&self.file, why))?;
        let saved = runtime()?.block_on(self.save(backup));
        let fail =
            |why| commands::file::fail(&self.file, format!("no backup of {}: {why}", self.from));
        print_line(format_args!("{} has {} keys.", self.file.display(), saved.map_err(fail)?));
        Ok(())
    }

    async fn save(&self, backup: BackupFile) -> io::Result<u64> {
        let mut links = connect(&self.login, &self.from).await?;
        let file = backup.file().try_clone()?;
        let (frames, count) = (RefCell::new(Frames::create(BufWriter::new(file))?), Cell::new(0));
        let mut progress = ProgressLine::new();
        for database in 0..DATABASES {
            try_join_all(links.iter_mut().map(|link| select(link, database))).await?;
            let mut cursor = Some(Bytes::from("0"));
            while let Some(from) = cursor {
                let (names, next) = scan(&mut links[0], &from).await?;
                let names = RefCell::new(names);
                let copy = async |link: &mut Link| {
                    while let Some(name) = { names.borrow_mut().pop() } {
                        if let Some(saved) = fetch(link, database, name).await? {
                            frames.borrow_mut().write(&saved)?;
                            count.update(|count| count + 1);
                        }
                    }
                    io::Result::Ok(())
                };
                try_join_all(links.iter_mut().map(copy)).await?;
                progress.show(format_args!("{} keys saved", count.get()));
                cursor = next;
            }
        }
        progress.clear();
        frames.into_inner().finish()?.into_inner()?;
        backup.finish().map(|()| count.get())
    }
}

impl Restore {
    /// Checks the file, and writes its keys.
    pub fn run(self) -> Result<(), Failure> {
        let open = || Frames::open(BufReader::new(File::open(&self.file)?));
        let check = |mut frames: Frames<_>| {
            std::iter::from_fn(|| frames.read().transpose())
                .try_fold(0, |sum, it| it.map(|_| sum + 1))
        };
        let total = open().and_then(check).map_err(|why| commands::file::fail(&self.file, why))?;
        let restored = runtime()?.block_on(async { self.load(open()?, total).await });
        restored
            .map_err(|why| Failure::new(format!("cannot restore into {}: {why}", self.into)))?;
        print_line(format_args!("{total} keys are restored, except those that have expired."));
        Ok(())
    }

    async fn load(&self, frames: Frames<BufReader<File>>, total: u64) -> io::Result<()> {
        let (frames, progress) = (RefCell::new(Some(frames)), RefCell::new(ProgressLine::new()));
        let (count, skipped) = (Cell::new(0), RefCell::new(Vec::new()));
        let next = || {
            let mut frames = frames.borrow_mut();
            let saved = frames.as_mut().map_or(Ok(None), Frames::read)?;
            frames.take_if(|_| saved.is_none());
            io::Result::Ok(saved)
        };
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
                count.update(|count| count + 1);
                progress
                    .borrow_mut()
                    .show(format_args!("{} of {total} keys restored", count.get()));
            }
            io::Result::Ok(())
        };
        let links = connect(&self.login, &self.into).await?;
        let copied = try_join_all(links.into_iter().map(copy)).await;
        progress.borrow_mut().clear();
        copied?;
        match skipped.into_inner().join(", ") {
            names if names.is_empty() => Ok(()),
            names => Err(io::Error::other(format!(
                "these keys are too large: {names}. All others are restored"
            ))),
        }
    }
}

async fn connect(login: &Login, address: &Address) -> io::Result<Vec<Link>> {
    try_join_all((0..CONNECTIONS).map(|_| login.connect(address))).await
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
