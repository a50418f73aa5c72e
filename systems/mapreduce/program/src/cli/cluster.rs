//! The flags with which a command reaches a cluster.

use std::path::PathBuf;

use commands::failure::Failure;
use gfs_beside::address;
use node::tls::Credentials;

use crate::net::connection::Dialer;
use crate::net::remote::Remote;
use crate::net::token::{TOKEN_VARIABLE, Token, USUAL_TOKEN_FILE};

/// The nodes of `up` without flags.
const USUAL_NODES: [&str; 3] = ["127.0.0.1:8088", "127.0.0.1:8098", "127.0.0.1:8108"];

/// The flags.
#[derive(clap::Args)]
#[command(next_help_heading = "Cluster")]
pub struct ClusterFlags {
    /// The client addresses of some nodes. With several, the command goes on when one fails
    #[arg(long = "endpoints", value_name = "ADDRESSES",
        env = "SYNOD_MAPREDUCE_CLUSTER", value_delimiter = ',', value_parser = address)]
    pub cluster: Vec<String>,
    /// The file with the cluster's token
    #[arg(long, value_name = "FILE", env = TOKEN_VARIABLE, default_value = USUAL_TOKEN_FILE)]
    token_file: PathBuf,
    /// Reach the cluster with TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// The certificate of this client, if the nodes demand one
    #[arg(long, value_name = "FILE", requires_all = ["key_file", "trusted_ca_file"])]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
}

impl ClusterFlags {
    pub fn connect(&self) -> Result<Box<Remote>, Failure> {
        let token = Token::read(&self.token_file).map_err(|why| {
            Failure::new(format!(
                "{why}. `up` writes it into its directory: name it with --token-file"
            ))
        })?;
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        let tls = tls.map_err(Failure::new)?;
        let usual = USUAL_NODES.map(String::from).into();
        let nodes = if self.cluster.is_empty() { usual } else { self.cluster.clone() };
        Remote::connect(nodes, Dialer { token, tls }).map(Box::new).map_err(Failure::new)
    }
}
