//! `synod migrate`: begins a new cluster with the content of a running etcd.

use clap::Args;
use commands::failure::Failure;
use commands::print::print_or_continue;
use server::Backup;

use crate::download::{MAY_LAG, RootLogin};
use crate::restore::Target;

/// The arguments of `synod migrate`.
#[derive(Args)]
pub struct Migrate {
    /// The URL of a member for clients, such as http://127.0.0.1:2379, or several with commas.
    /// Later writes to etcd are not copied, so stop its clients first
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
        let fail = |error: server::Error| Failure::new(error.to_string());
        let tls = self.login.tls.load()?;
        self.target.check()?;
        let urls = self.url.or(self.endpoints).expect("The parser demands one of them.");
        let (download, url) = self.login.fetch(&urls, &tls)?;
        let bytes = download.size();
        if !self.json {
            print_or_continue(format_args!("Fetched {bytes} bytes from {url}."));
        }
        let warning = if download.is_current() { None } else { Some(MAY_LAG.into()) };
        let backup = Backup::from_download(download).map_err(fail)?;
        if !self.json {
            let revision = backup.state().revision();
            print_or_continue(format_args!("The backup has revision {revision}."));
        }
        let summary = self.target.restore(backup)?.with("bytes", bytes).warn(warning);
        summary.print("etcd", url.as_ref(), self.json)
    }
}
