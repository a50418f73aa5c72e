//! Asks a running cluster whether it has gone on since a backup.

use std::time::Duration;

use api::etcd::etcdserverpb::RangeRequest;
use node::Error;
use node::tls::Tls;

use super::fetch::{explain, log_in, signed};
use crate::channel::open_channel;

/// The time limit for the connection, and for each response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the revision of a linearizable read at the member with this URL.
///
/// # Errors
/// Fails if the member refuses the user, or serves no such read.
pub fn current_revision(
    url: &str,
    tls: &Tls,
    user: Option<&(String, String)>,
) -> Result<i64, Error> {
    let refused = |status| Error::Config(format!("{url}: {}", explain(&status)));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(Error::System)?.block_on(async {
        let channel = open_channel(tls, url, TIMEOUT)?;
        let token = log_in(channel.clone(), user).await.map_err(refused)?;
        let read = RangeRequest { key: "health".into(), count_only: true, ..Default::default() };
        let response = calls::range(channel, signed(read, &token)).await.map_err(refused)?;
        Ok(response.into_inner().header.unwrap_or_default().revision)
    })
}
