//! `synod migrate`: begins a new cluster with the content of a running etcd.

use clap::Args;
use commands::failure::Failure;
use commands::print::print_or_continue;
use server::Backup;

use crate::download::{MAY_LAG, RootLogin};
use crate::restore::{Origin, Target};

const USE_BACKUP: &str = "use `backup` and `restore` for a copy that may lack the latest writes";

/// The arguments of `synod migrate`.
#[derive(Args)]
pub struct Migrate {
    /// The URL of a member for clients, such as http://127.0.0.1:2379, or several with commas.
    /// Stop the clients of etcd first: a cluster that still takes writes is refused
    #[arg(required_unless_present = "endpoints")]
    url: Option<String>,
    /// The same URLs as a flag, as in other commands
    #[arg(long, value_name = "URLS", conflicts_with = "url")]
    endpoints: Option<String>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    login: RootLogin,
    #[command(flatten)]
    target: Target,
}

impl Migrate {
    /// Fetches a backup, and restores it.
    pub fn run(self) -> Result<(), Failure> {
        let fail = |error: node::Error| Failure::new(error.to_string());
        let tls = self.login.tls.load()?;
        self.target.check(Origin::IdleCluster)?;
        let urls = self.url.or(self.endpoints).expect("The parser demands one of them.");
        let (download, url) = self.login.fetch(&urls, &tls)?;
        let bytes = download.size();
        if !self.json {
            print_or_continue(format_args!("Fetched {bytes} bytes from {url}."));
        }
        if !download.is_current() {
            return Err(Failure::new(format!("{MAY_LAG}. Name another member, or {USE_BACKUP}")));
        }
        let backup = Backup::from_download(download).map_err(fail)?;
        let revision = backup.state().revision();
        if !self.json {
            print_or_continue(format_args!("The backup has revision {revision}."));
        }
        let user = self.login.login()?;
        let current = server::current_revision(url, &tls, user.as_ref()).map_err(fail)?;
        if current > revision {
            return Err(Failure::new(format!(
                "etcd still takes writes: it has revision {current}, and the copy only \
                 {revision}. Stop its clients and try again, or {USE_BACKUP}"
            )));
        }
        let summary = self.target.restore(backup, Origin::IdleCluster)?.with("bytes", bytes);
        summary.print("etcd", url.as_ref(), self.json)
    }
}
