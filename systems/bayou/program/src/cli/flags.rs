//! The flags that several commands have.

use std::fmt::Display;
use std::path::PathBuf;

use clap::Args;
use commands::file;
use commands::print::print_line;
use commands::service::hold::HoldFlag;
use net::Token;
use node::Url;
use node::tls::{Credentials, Tls};
use serde::Serialize;

use crate::error::{Result, invalid};
use crate::folder::Folder;
use crate::http::client::Peer;
use crate::sql::database::KEPT_OUTCOMES;

/// The longest token. It leaves 64 KiB of a request's head to the other headers.
const MAX_TOKEN_BYTES: usize = 448 << 10;

/// The replica that a command works on, and the form of its output.
#[derive(Args)]
pub struct Target {
    /// The directory of the replica. It may be served at the same time
    #[arg(long, short, env = "SYNOD_BAYOU_DATA", default_value = "synod-bayou-data/n0",
        value_name = "DIR", value_parser = path)]
    pub data: PathBuf,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// When a primary forgets deleted keys.
#[derive(Args, Clone, Copy)]
pub struct ForgetAfter {
    /// Let the primary forget the keys that were deleted this many commits ago. The writes of a
    /// replica that is further behind may then fail [default: never if there are other replicas,
    /// and else 100000, or a lower --keep that you give]
    #[arg(long, value_name = "COMMITS")]
    #[arg(value_parser = clap::value_parser!(u64).range(..=KEPT_OUTCOMES))]
    pub forget_after: Option<u64>,
    // Its formats are those of release 5, so the flag changes nothing.
    #[command(flatten)]
    pub hold: HoldFlag,
}

/// How replicas know each other.
#[derive(Args)]
#[command(next_help_heading = "Access")]
pub struct Secrets {
    /// A file with the token that replicas and applications share: one line of at least 16
    /// characters
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// The certificate of this replica, in PEM. `serve` then needs TLS
    #[arg(long, value_name = "FILE", requires = "key_file")]
    pub cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    pub key_file: Option<PathBuf>,
    /// The certificates that sign those of other replicas, instead of the public ones
    #[arg(long, value_name = "FILE")]
    pub trusted_ca_file: Option<PathBuf>,
}

pub fn path(text: &str) -> std::result::Result<PathBuf, String> {
    file::check_path(text).map(|()| text.into())
}

impl Target {
    pub fn open(&self) -> Result<Folder> {
        Folder::open(&self.data)
    }

    pub fn print(&self, json: impl Serialize, text: impl Display) {
        match self.json {
            true => print_line(serde_json::json!(json)),
            false => print_line(text),
        }
    }
}

impl Secrets {
    pub fn token(&self) -> Result<Option<Token>> {
        let Some(path) = &self.token_file else { return Ok(None) };
        Token::open_with_limit(path, MAX_TOKEN_BYTES).map(Some).map_err(invalid)
    }

    /// Returns a peer. A URL without a scheme has TLS if there are files for it.
    pub fn peer(&self, url: &Url) -> Result<Peer> {
        let has_tls = self.cert_file.is_some() || self.trusted_ca_file.is_some();
        if has_tls && url.has_tls == Some(false) {
            return Err(invalid(format!(
                "{url} has no TLS, but certificates are given: use https"
            )));
        }
        let clients =
            Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file)
                .map_err(invalid)?;
        Ok(Peer { url: url.clone(), tls: Tls { clients, peers: None }, token: self.token()? })
    }
}
