//! The flags with which commands and collectors reach a collector.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use commands::service::endpoints::first_reachable;
use net::Token;
use node::Url;
use node::tls::{Credentials, Tls};

use crate::remote::Remote;

/// The time that a command waits for a response. A collector may wait twice for a silent peer.
const TIMEOUT: Duration = Duration::from_secs(60);

const TOKEN_VARIABLE: &str = "SYNOD_TRACING_TOKEN_FILE";

/// The collector that a command calls.
#[derive(Args)]
pub struct Endpoint {
    /// The addresses or URLs of some collectors. The first that can be reached is called
    #[arg(
        long,
        value_delimiter = ',',
        env = "SYNOD_TRACING_ENDPOINT",
        default_value = "127.0.0.1:4318",
        value_name = "ADDRESSES"
    )]
    endpoints: Vec<Url>,
    #[command(flatten)]
    keys: Keys,
}

/// The secrets of a collector or a command.
#[derive(Args, Default)]
pub struct Keys {
    /// A file with the token of the collectors: one word of at least 16 characters
    #[arg(long, env = TOKEN_VARIABLE, value_name = "FILE", help_heading = "Access")]
    token_file: Option<PathBuf>,
    /// Use TLS, with this certificate in PEM
    #[arg(long, value_name = "FILE", requires = "key_file", help_heading = "Access")]
    pub cert_file: Option<PathBuf>,
    /// The key of --cert-file
    #[arg(long, value_name = "FILE", requires = "cert_file", help_heading = "Access")]
    pub key_file: Option<PathBuf>,
    /// Trust the authorities in this file, and not the public ones
    #[arg(long, value_name = "FILE", help_heading = "Access")]
    pub trusted_ca_file: Option<PathBuf>,
}

impl Endpoint {
    pub fn addresses(&self) -> Vec<String> {
        self.endpoints.iter().filter_map(Url::address).map(ToString::to_string).collect()
    }

    pub fn remote(&self) -> Result<Remote, Failure> {
        let address = |url: &Url| url.address().map(ToString::to_string).unwrap_or_default();
        let endpoint = first_reachable(&self.endpoints, address).expect("The flag has a default.");
        let remote = self.keys.remote(endpoint.clone(), TIMEOUT)?;
        if remote.tls.clients.is_some() && endpoint.has_tls == Some(false) {
            return Err(Failure::new("the flags of TLS need --endpoints with https"));
        }
        Ok(remote)
    }
}

impl Keys {
    /// Returns the keys of a command that has no flags for them.
    #[cfg(feature = "lab")]
    pub fn from_environment() -> Keys {
        Keys { token_file: std::env::var_os(TOKEN_VARIABLE).map(PathBuf::from), ..Keys::default() }
    }

    /// Returns the way to a collector. A URL without a scheme has TLS if there are files for it.
    pub fn remote(&self, url: Url, timeout: Duration) -> Result<Remote, Failure> {
        let clients =
            Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        let tls = Tls { clients: clients.map_err(Failure::new)?, peers: None };
        let token = self.token_file.as_deref().map(Token::open).transpose();
        Ok(Remote { url, tls, token: token.map_err(Failure::new)?, timeout })
    }
}
