//! Fetches a backup from the first member that sends one.

use std::time::{Duration, Instant};

use clap::Args;
use commands::failure::Failure;
use commands::print::print_notice;
use node::tls::Tls;
use server::Download;

use crate::access::ClientTls;

/// The warning about a backup that is not [current](Download::is_current).
pub const MAY_LAG: &str =
    "the member serves no linearizable read, so its backup may lack the latest writes";

/// The interval at which the progress of the transfer is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The flags with which a command gets a backup.
#[derive(Args)]
pub struct RootLogin {
    /// A user with the role root, if the cluster checks users
    #[arg(long, value_name = "NAME[:PASSWORD]", env = "ETCDCTL_USER", hide_env_values = true)]
    user: Option<String>,
    /// The password of that user, if --user is only the name
    #[arg(long, env = "ETCDCTL_PASSWORD", hide_env_values = true, requires = "user")]
    password: Option<String>,
    #[command(flatten)]
    pub tls: ClientTls,
}

impl RootLogin {
    /// Returns the first current backup, or else the first one, with the URL of its member.
    pub fn fetch<'a>(&self, urls: &'a str, tls: &Tls) -> Result<(Download, &'a str), Failure> {
        let user = self.login()?;
        let mut reasons = Vec::new();
        let mut lagging = None;
        for url in urls.split(',').map(str::trim) {
            let mut printed = Instant::now();
            let progress = |size: u64, remaining: u64| {
                if printed.elapsed() >= PROGRESS_INTERVAL {
                    printed = Instant::now();
                    let total = size.saturating_add(remaining);
                    print_notice(format_args!("fetched {} of {} MiB", size >> 20, total >> 20));
                }
            };
            match Download::fetch(url, tls, user.as_ref(), progress) {
                Ok(download) if download.is_current() => return Ok((download, url)),
                Ok(download) => _ = lagging.get_or_insert((download, url)),
                Err(error) => reasons.push(error.to_string()),
            }
        }
        lagging.ok_or_else(|| Failure::new(reasons.join("; ")))
    }

    /// Returns the name and the password of the user, in the notation of etcdctl.
    pub fn login(&self) -> Result<Option<(String, String)>, Failure> {
        let Some(user) = self.user.as_deref() else { return Ok(None) };
        let login = self.password.as_deref().map(|password| (user, password));
        let (name, password) = login.or(user.split_once(':')).ok_or_else(|| {
            Failure::new(format!("--user needs a password: --user {user}:PASSWORD, or --password"))
        })?;
        Ok(Some((name.into(), password.into())))
    }
}
