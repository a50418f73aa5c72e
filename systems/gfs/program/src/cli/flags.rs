//! The flags that several commands share.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gfs_client::{Client, Config, CreateOptions, Error};
use node::Address;
use node::tls::Credentials;

use crate::units::parse_size;
use crate::webhdfs::own_user;

/// The flags with which a command reaches a cluster.
#[derive(clap::Args)]
#[command(next_help_heading = "Connection")]
pub struct Login {
    /// The WebHDFS ports of some nodes. If one fails, the next takes over
    #[arg(long, env = "SYNOD_GFS_ENDPOINTS", value_name = "HOST:PORT,...", value_delimiter = ',')]
    #[arg(default_value = "127.0.0.1:9870,127.0.0.1:9880,127.0.0.1:9890")]
    endpoints: Vec<Address>,
    /// Act as this user, at nodes that trust names. Without any login, your name on this machine
    #[arg(long, env = "HADOOP_USER_NAME", value_name = "NAME")]
    user: Option<String>,
    /// Log in with the token in this file
    #[arg(long, env = "SYNOD_GFS_TOKEN_FILE", value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Use TLS, and trust the certificates that one of these has signed
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// Log in with this certificate
    #[arg(long, value_name = "FILE", requires_all = ["key_file", "trusted_ca_file"])]
    cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// How long to go on trying while no node can serve a request
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    patience: u64,
}

impl Login {
    /// Returns a client with these settings.
    pub fn client(&self) -> io::Result<Client> {
        let mut config = Config::new(&self.endpoints);
        config.patience = Duration::from_secs(self.patience);
        let has_proof = self.token_file.is_some() || self.cert_file.is_some();
        config.user = self.user.clone().or_else(|| (!has_proof).then(own_user));
        let token = self.token_file.as_deref().map(net::Token::open_first).transpose();
        let token = token.map_err(io::Error::other)?;
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        config.tls = tls.map_err(io::Error::other)?.map(|credentials| credentials.client());
        Ok(Client::new(config)?.with_token(token))
    }

    /// Returns the message of an error, with advice if the connection is at fault.
    pub fn explain(&self, error: &io::Error) -> String {
        let advice = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            Some(Error::Unavailable(why)) if why.contains("Connection refused") => {
                "Start a cluster with `synod gfs up`, or name its nodes with --endpoints"
            }
            Some(Error::Unavailable(_)) => "`synod gfs top` shows the state of the cluster",
            Some(Error::Unknown(_)) => "Look with `synod gfs ls` before you retry the command",
            Some(Error::Invalid(why)) if why.contains("needs TLS") => {
                "--trusted-ca-file turns TLS on"
            }
            Some(it) if it.exception() == Some("SecurityException") => {
                "Log in with --token-file, or with --cert-file and --key-file"
            }
            _ => return error.to_string(),
        };
        format!("{}. {advice}", error.to_string().trim_end_matches('.'))
    }
}

/// The flags for the layout of new files.
#[derive(clap::Args)]
pub struct Layout {
    /// The number of replicas of a new file, instead of the cluster's default
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..))]
    replication: Option<u8>,
    /// The size of its chunks, such as 1MiB, instead of the cluster's default
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    chunk_size: Option<u64>,
}

impl Layout {
    /// Returns the options for a file that must not exist yet.
    pub fn options(&self) -> CreateOptions {
        let Layout { replication, chunk_size } = *self;
        CreateOptions { replication, chunk_size, ..CreateOptions::default() }
    }
}

/// Parses a path in GFS, and removes the slashes at its end.
pub fn remote_path(text: &str) -> Result<String, String> {
    let rest = text.strip_prefix('/').ok_or("a path in GFS begins with /")?;
    let path = format!("/{}", rest.trim_end_matches('/'));
    gfs_names::path::split(&path).map_err(|refusal| refusal.to_string())?;
    Ok(path)
}

/// Returns a function that adds the name of a local file to an error. It leaves alone the errors
/// of the cluster.
pub fn at(file: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| match error.raw_os_error() {
        Some(_) => io::Error::new(error.kind(), format!("{}: {error}", commands::file::name(file))),
        None => error,
    }
}

/// Returns an error with this sentence.
pub fn refuse<T>(why: impl Into<String>) -> io::Result<T> {
    Err(io::Error::other(why.into()))
}
