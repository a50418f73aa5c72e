//! `backup` and `restore`: copy all keys of a running cluster to a file, and back. They are
//! ordinary clients.

pub(crate) mod cluster;
mod contents;
mod directory;
mod feed;
mod file;
pub(crate) mod loading;
pub(crate) mod login;
pub(crate) mod rdb;
mod saving;
mod users;

use std::fs::File;
use std::io;

use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Feed, Input, RestoreFlags, Summary, fail_over,
};
use commands::failure::Failure;
use commands::file::{BackupFile, name};
use commands::log_feed::NEEDS_CLUSTER;
use commands::program::runtime;
use commands::system::System;
use node::Address;

use contents::Contents;
pub use feed::replay;
pub use file::FORMAT;
use file::{Archive, Destination, Record};
use loading::Loader;
use login::Login;

use crate::flags::Dynamo;

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile. The backup of a consistent cluster shows one moment. Without a
leader, each key has its value of some moment during the backup.

  synod backup monday.backup
  synod-dynamo restore monday.backup --endpoints 10.0.0.1:6379
  synod-dynamo backup dump.rdb --format rdb")]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    /// The kind of file to write
    #[arg(long, value_enum, default_value_t = FileKind::Synod)]
    format: FileKind,
    #[command(flatten)]
    directory: DataFlag,
    #[command(flatten)]
    cluster: Cluster,
}

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = "\
The file may come from either mode, or be an RDB file of Redis. The whole file is checked first.
The cluster must have no keys, unless you add --replace. That also retries a restore that was
interrupted. With --repository, the cluster must always be empty.")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    #[command(flatten)]
    cluster: Cluster,
    /// Restore into a cluster that has keys. Each key of the file replaces the key with its name,
    /// whose value is lost. Other keys stay
    #[arg(long)]
    replace: bool,
    /// Refuse a cluster that has keys, even with --replace. A restore from a repository passes this
    #[arg(long, hide = true)]
    exact: bool,
}

#[derive(clap::Args)]
pub(crate) struct Cluster {
    /// The client addresses of some nodes. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', default_value = "127.0.0.1:6379")]
    pub endpoints: Vec<Address>,
    #[command(flatten)]
    pub login: Login,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum FileKind {
    /// A backup with keys and users
    Synod,
    /// An RDB file with keys, which Redis 7.0 and later load
    Rdb,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        if self.format == FileKind::Rdb {
            return self.flags.run(FORMAT.system, || self.save_rdb());
        }
        self.save()
    }

    /// Returns the feed of a continuous backup of the cluster.
    pub fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        if self.directory.data.is_some() {
            return Err(Failure::new(NEEDS_CLUSTER));
        }
        if self.format == FileKind::Rdb {
            return Err(Failure::new("--continuous stores no RDB files. Leave --format rdb out"));
        }
        feed::open(self.cluster)
    }

    fn save(&self) -> Result<(), Failure> {
        let file = &self.flags.file;
        if let Some(data) = &self.directory.data {
            return self.flags.save(&FORMAT, |output| {
                let copy = DataCopy::of_log(data, Dynamo::NUMBER, file)?;
                let archive = &mut Archive { output };
                let contents = directory::save(&copy, archive)?;
                Ok(contents.describe().saved_in(file))
            });
        }
        self.flags.save_from(&self.cluster.endpoints, &FORMAT, |endpoint, output| {
            let archive = &mut Archive { output };
            Ok(self.fetch(endpoint, archive)?.describe().saved_in(file))
        })
    }

    fn save_rdb(&self) -> io::Result<Summary> {
        let file = &self.flags.file;
        let backup = BackupFile::create(file)?;
        let contents = match &self.directory.data {
            Some(data) => {
                let copy = DataCopy::of_log(data, Dynamo::NUMBER, file)?;
                rdb::write(&backup, |output| directory::save(&copy, output))?
            }
            None => fail_over(&self.cluster.endpoints, |endpoint| {
                rdb::write(&backup, |output| self.fetch(endpoint, output))
            })?,
        };
        backup.finish()?;
        Ok(contents.describe().saved_in(file))
    }

    fn fetch(&self, endpoint: &Address, file: &mut dyn Destination) -> io::Result<Contents> {
        runtime()?.block_on(saving::save(&self.cluster.login, endpoint, file))
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        let path = &self.flags.file;
        let fail = |why| Failure::new(format!("cannot restore {}: {why}", name(path)));
        if let Some(file) = rdb::open(path).map_err(fail)? {
            let summary = self.restore_rdb(&file).map_err(fail)?;
            return summary.print(FORMAT.system, path, self.flags.json);
        }
        self.flags.restore(&FORMAT, count, Contents::describe, |input, contents| {
            self.load(&contents, |loader| {
                input.rewind()?;
                while let Some(record) = Record::read(input)? {
                    loader.take(record)?;
                }
                Ok(())
            })
        })
    }

    fn restore_rdb(&self, file: &File) -> io::Result<Summary> {
        let contents = rdb::check(file)?;
        if self.flags.check {
            return Ok(contents.describe().intact());
        }
        self.load(&contents, |loader| rdb::load(file, loader))
    }

    /// Lets `feed` pass a whole file to a loader, for one endpoint after another.
    fn load(
        &self,
        contents: &Contents,
        mut feed: impl FnMut(&mut Loader) -> io::Result<()>,
    ) -> io::Result<Summary> {
        let ask = |it: &Address| runtime()?.block_on(cluster::has_keys(&self.cluster.login, it));
        if (self.exact || !self.replace) && fail_over(&self.cluster.endpoints, ask)? {
            return Err(io::Error::other(if self.exact {
                "the cluster has keys, so the result would not be that state. Run FLUSHALL first. \
                 To keep them, restore the file of `repository fetch` with --replace"
            } else {
                "the cluster has keys, and nothing has changed. Name an empty cluster with \
                 --endpoints, or add --replace to overwrite the keys that the file has too"
            }));
        }
        fail_over(&self.cluster.endpoints, |endpoint| {
            let mut loader = Loader::connect(&self.cluster.login, endpoint)?;
            feed(&mut loader)?;
            loader.finish(contents)
        })
    }
}

fn count(input: &mut Input) -> io::Result<Contents> {
    let mut contents = Contents::default();
    while let Some(record) = Record::read(input)? {
        contents.count(&record);
    }
    Ok(contents)
}
