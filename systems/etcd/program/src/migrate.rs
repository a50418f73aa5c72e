//! `synod migrate`: begins a new cluster with the content of a running etcd.

use std::time::{Duration, Instant};

use clap::Args;
use commands::failure::Failure;
use commands::print::{print_notice, print_or_continue};
use server::{Backup, Download, Tls};

use crate::access::ClientTls;
use crate::restore::Target;

/// The interval at which the progress of the transfer is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments of `synod migrate`.
#[derive(Args)]
pub struct Migrate {
    /// The URL of a member for clients, such as http://127.0.0.1:2379, or several with commas.
    /// Later writes to etcd are not copied, so stop its clients first
    url: String,
    /// A user with the role root, if the cluster checks users
    #[arg(long, value_name = "NAME[:PASSWORD]", env = "ETCDCTL_USER", hide_env_values = true)]
    user: Option<String>,
    /// The password of that user, if --user is only the name
    #[arg(long, env = "ETCDCTL_PASSWORD", hide_env_values = true, requires = "user")]
    password: Option<String>,
    #[command(flatten)]
    tls: ClientTls,
    #[command(flatten)]
    target: Target,
}

impl Migrate {
    /// Fetches a backup, and restores it.
    pub fn run(self) -> Result<(), Failure> {
        let fail = |error: server::Error| Failure::new(error.to_string());
        let tls = self.tls.load()?;
        self.target.check()?;
        let download = self.fetch(&tls)?;
        if !download.is_current() {
            print_notice(
                "WARNING: the member serves no linearizable read, so its backup may lack \
                 the latest writes",
            );
        }
        let backup = Backup::from_download(download).map_err(fail)?;
        print_or_continue(format_args!("The backup has revision {}.", backup.state().revision()));
        self.target.restore(backup)
    }

    /// Returns the backup of the first member that sends one.
    fn fetch(&self, tls: &Tls) -> Result<Download, Failure> {
        let (user, mut reasons) = (self.login()?, Vec::new());
        for url in self.url.split(',').map(str::trim) {
            let mut printed = Instant::now();
            let progress = |size: u64, remaining: u64| {
                if printed.elapsed() >= PROGRESS_INTERVAL {
                    printed = Instant::now();
                    let total = size.saturating_add(remaining);
                    print_notice(format_args!("fetched {} of {} MiB", size >> 20, total >> 20));
                }
            };
            match Download::fetch(url, tls, user.as_ref(), progress) {
                Ok(download) => {
                    let size = download.size();
                    print_or_continue(format_args!("Fetched {size} bytes from {url}."));
                    return Ok(download);
                }
                Err(error) => reasons.push(error.to_string()),
            }
        }
        Err(Failure::new(reasons.join("; ")))
    }

    /// Returns the name and the password of the user, in the notation of etcdctl.
    fn login(&self) -> Result<Option<(String, String)>, Failure> {
        let Some(user) = self.user.as_deref() else { return Ok(None) };
        let login = self.password.as_deref().map(|password| (user, password));
        let (name, password) = login.or(user.split_once(':')).ok_or_else(|| {
            Failure::new(format!("--user needs a password: --user {user}:PASSWORD, or --password"))
        })?;
        Ok(Some((name.into(), password.into())))
    }
}
