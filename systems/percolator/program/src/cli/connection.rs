//! The flags with which a command reaches Bigtable.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::print_notice;
use node::tls::Credentials;
use percolator_client::{Bigtable, BigtableOptions, Client, Error, Operation, Settings};

use crate::words;

/// The servers of `up`.
const USUAL_SERVERS: [&str; 3] = ["127.0.0.1:8086", "127.0.0.1:8096", "127.0.0.1:8106"];

// The flags with which a command reaches Bigtable.
#[derive(Args, Clone)]
#[command(next_help_heading = "Bigtable")]
pub struct Connection {
    /// The servers as HOST:PORT, separated by commas [default: those of `up`]
    #[arg(
        long = "endpoints",
        visible_alias = "bigtable",
        value_name = "SERVERS",
        value_delimiter = ',',
        env = "BIGTABLE_EMULATOR_HOST"
    )]
    pub bigtable: Vec<String>,
    /// The project
    #[arg(long, default_value = "synod")]
    project: String,
    /// The instance. A transaction stays within one
    #[arg(long, default_value = "local")]
    instance: String,
    /// A file with the servers' token
    #[arg(long, value_name = "FILE", env = "SYNOD_BIGTABLE_TOKEN_FILE")]
    token_file: Option<PathBuf>,
    /// Use TLS, with the authorities in this file
    #[arg(long, value_name = "FILE", env = "SYNOD_BIGTABLE_TRUSTED_CA_FILE")]
    trusted_ca_file: Option<PathBuf>,
    /// A certificate for this client
    #[arg(long, value_name = "FILE", requires = "key_file", requires = "trusted_ca_file")]
    cert_file: Option<PathBuf>,
    /// The private key of this client
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    key_file: Option<PathBuf>,
    /// The seconds for which a request is tried
    #[arg(long, value_name = "SECONDS", default_value_t = 10,
        value_parser = value_parser!(u64).range(1..=86_400))]
    timeout: u64,
    /// The milliseconds after which others may roll back a commit that makes no progress
    #[arg(long, value_name = "MS", default_value_t = 3_000,
        value_parser = value_parser!(u64).range(1..=3_600_000))]
    lock_ttl: u64,
    /// Print each request on standard error
    #[arg(long)]
    trace: bool,
}

impl Connection {
    /// Returns a client. It must be called within a runtime.
    pub fn client(&self) -> Result<Client, Failure> {
        Ok(Client::new(self.servers()?, self.settings()))
    }

    pub fn settings(&self) -> Settings {
        let trace = |operation: &Operation| print_notice(operation);
        Settings {
            instance: format!("projects/{}/instances/{}", self.project, self.instance),
            lock_ttl: Duration::from_millis(self.lock_ttl),
            tracer: self.trace.then(|| Arc::new(trace) as _),
            ..Settings::default()
        }
    }

    pub fn servers(&self) -> Result<Bigtable, Failure> {
        let mut options = BigtableOptions {
            endpoints: self.bigtable.clone(),
            timeout: Duration::from_secs(self.timeout),
            ..BigtableOptions::default()
        };
        if options.endpoints.is_empty() {
            options.endpoints.extend(USUAL_SERVERS.map(String::from));
        }
        let token = self.token_file.as_deref().map(net::Token::open_first).transpose();
        let token = token.map_err(Failure::new)?;
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        options.tls = tls.map_err(Failure::new)?.map(|credentials| credentials.client());
        Ok(Bigtable::with_token(options, token))
    }
}

/// Returns the failure of a command. Only an outcome that a new attempt can change has the code 1.
pub fn fail(error: Error) -> Failure {
    let mut message = error.to_string();
    if let Error::Unknown(unknown) = &error {
        let (start, primary) = (unknown.0.start, words::address(&unknown.0.primary));
        message += &format!("\nAsk `synod-percolator resolve` later, with: {start} {primary}");
    }
    let mut failure = Failure::new(message);
    failure.code = if error.is_retryable() { 1 } else { failure.code };
    failure
}
