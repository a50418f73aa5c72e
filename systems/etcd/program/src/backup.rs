//! `synod-etcd backup`: writes the file that `etcdctl snapshot save` writes.

use std::io;

use clap::Args;
use commands::backup::{BackupFlags, DataCopy, DataFlag, Feed, Origin, Summary, check_interrupt};
use commands::failure::Failure;
use commands::log_feed::NEEDS_CLUSTER;
use server::Download;

use crate::download::{MAY_LAG, RootLogin};

/// The number by which logs name the store.
const SYSTEM: u8 = 0;

const EXISTS: &str = "it exists already. Name a new file, or add --replace to lose that backup";

/// The arguments of `synod-etcd backup`.
#[derive(Args)]
#[command(after_help = "The file is a snapshot of etcd.")]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    /// The client URLs of some members. If one fails or has no majority, the next takes over
    #[arg(long, value_name = "URLS", env = "ETCDCTL_ENDPOINTS", default_value = "127.0.0.1:2379")]
    endpoints: String,
    #[command(flatten)]
    login: RootLogin,
}

impl Backup {
    /// Writes the file, and prints its size.
    pub fn run(self) -> Result<(), Failure> {
        let file = &self.flags.file;
        self.flags.run("etcd", || {
            if !self.flags.replace && file.metadata().is_ok_and(|it| it.len() > 0) {
                return Err(io::Error::other(EXISTS));
            }
            let (mut download, warning) = self.read()?;
            check_interrupt()?;
            download.save(file).map_err(|why| io::Error::other(why.to_string()))?;
            // The feed names the cluster. Without a journal, only the revision exposes a new one.
            let progress = download.revision();
            let origin = Origin { cluster: None, progress, is_empty: progress == Some(1) };
            let summary = Summary::new(format!("{} bytes", download.size())).with_origin(&origin);
            Ok(summary.with("bytes", download.size()).warn(warning).saved_in(file))
        })
    }

    /// Returns the feed of a continuous backup of the cluster.
    pub fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        if self.directory.data.is_some() {
            return Err(Failure::new(NEEDS_CLUSTER));
        }
        crate::feed::open(&self.endpoints, &self.login)
    }

    /// Returns the backup, and what it may lack.
    fn read(&self) -> io::Result<(Download, Option<String>)> {
        if let Some(data) = &self.directory.data {
            let copy = DataCopy::of_log(data, SYSTEM, &self.flags.file)?;
            let download = Download::salvage(copy.path()).map_err(|why| copy.explain(why))?;
            return Ok((download, Some(copy.warning())));
        }
        let (download, _) = self.login.fetch(&self.endpoints, &self.login.tls.load()?)?;
        let warning = if download.is_current() { None } else { Some(MAY_LAG.into()) };
        Ok((download, warning))
    }
}
