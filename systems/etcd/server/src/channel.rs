//! Connections to the client ports of other members.

use std::time::Duration;

use node::tls::Tls;
use node::{Error, Url};
use tonic::transport::Channel;

/// Returns a channel to the client port of another member. It connects with its first request, as
/// [`Tls::connect`] does. `timeout` limits the time for connecting and for each request.
///
/// # Errors
/// Fails if the URL is invalid.
pub fn open_channel(tls: &Tls, url: &str, timeout: Duration) -> Result<Channel, Error> {
    let with_port = |error| format!("{}:2379", url.trim_end_matches('/')).parse().or(Err(error));
    let url: Url = url.parse().or_else(with_port).map_err(Error::Config)?;
    calls::channel(tls.clone(), url.clone(), timeout)
        .map_err(|error| Error::Config(format!("{url}: {error}")))
}
