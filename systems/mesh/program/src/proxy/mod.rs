//! The commands of the sidecar proxy, and the example that `up` starts.

mod agents;
mod certificates;
#[cfg(feature = "lab")]
mod chaos;
pub(crate) mod child;
mod config;
mod discovery;
mod expiry;
mod plan;
mod running;
mod serve;
mod service;

use std::path::PathBuf;

use clap::{Args, Subcommand, value_parser};
use commands::failure::Failure;
use commands::report::Format;
use mesh_proxy::identity::{self, MAX_DAYS};
use serde_json::json;

/// The stories of the proxy's lesson.
pub const STORIES: &[(&str, &str)] = &[
    ("sidecar/cascade", include_str!("../../../stories/cascade.story")),
    ("sidecar/contained", include_str!("../../../stories/contained.story")),
];

/// The commands of the proxy.
#[derive(Subcommand)]
pub enum Command {
    /// Run a sidecar proxy for HTTP/1.1, HTTP/2 or TCP
    Proxy(Box<serve::Serve>),
    /// Issue or renew the certificates with which proxies prove their services to each other
    Certify(Certify),
    /// Run a small service of HTTP, to try proxies with
    Example(service::Example),
    /// Kill and pause instances behind a proxy under load, and check what its clients see
    #[cfg(feature = "lab")]
    ProxyChaos(chaos::Chaos),
}

/// The flags of `certify`.
#[derive(Args)]
pub struct Certify {
    /// The names of the services
    #[arg(required = true)]
    services: Vec<String>,
    /// The directory of the certificate authority, which is created if needed. Each service gets a
    /// subdirectory
    #[arg(long, value_name = "DIR")]
    authority: PathBuf,
    /// The days for which the certificates are valid
    #[arg(long, default_value_t = 90, value_parser = value_parser!(u32).range(1..=MAX_DAYS as i64))]
    days: u32,
    #[command(flatten)]
    format: Format,
}

impl Command {
    /// Runs the command.
    ///
    /// # Errors
    /// Returns what the program prints, and its exit code.
    pub fn run(self) -> Result<(), Failure> {
        match self {
            Command::Proxy(serve) => serve.run(),
            Command::Certify(certify) => certify.run().map_err(Failure::new),
            Command::Example(example) => example.run(),
            #[cfg(feature = "lab")]
            Command::ProxyChaos(chaos) => chaos.run(),
        }
    }
}

impl Certify {
    fn run(self) -> Result<(), String> {
        commands::file::check_path(&self.authority.to_string_lossy())?;
        self.services.iter().try_for_each(|service| identity::check_name(service))?;
        for service in &self.services {
            let issued = identity::issue(&self.authority, service, self.days)?;
            let directory = issued.to_string_lossy();
            self.format.print(json!({ "service": service, "directory": directory }), &directory);
        }
        Ok(())
    }
}

/// Returns the simulations of the proxy.
#[cfg(feature = "lab")]
pub fn entries() -> Vec<exhibit::Entry> {
    vec![mesh_policy::lab::SIDECAR]
}

/// Gives bytes to the parser of a proxy's file, for the fuzzer and for seeded tests. Returns
/// whether they are valid.
pub fn is_config(input: &[u8]) -> bool {
    str::from_utf8(input).is_ok_and(|text| config::Config::parse(text).is_ok())
}
