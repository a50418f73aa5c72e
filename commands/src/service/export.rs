//! The flags that send a node's spans to a collector.

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::OnceLock;

use clap::Args;
use node::tls::Credentials;
use spans::{Endpoint, Exporter, Rate, Settings};

use crate::failure::Failure;

/// The arguments for the systems that this process starts beside its own.
static INHERITED: OnceLock<Vec<String>> = OnceLock::new();

// The flags.
#[derive(Args, Clone)]
#[allow(missing_docs)]
pub struct ExportFlags {
    /// Send spans to this collector by OTLP: http://HOST:4318, or grpc://HOST:4317. With https
    /// or grpcs, OTEL_EXPORTER_OTLP_CERTIFICATE may name the file of a private CA
    #[arg(long, value_name = "URL")]
    pub otlp_endpoint: Option<Endpoint>,
    /// Sample one in this many of the requests that have no traceparent; with 0, none of them
    /// [default: 1024]
    #[arg(long, value_name = "REQUESTS", requires = "otlp_endpoint")]
    pub trace_one_in: Option<u32>,
}

impl ExportFlags {
    /// Returns the settings of an instance of a service, if its spans are exported.
    pub fn settings(&self, service: &str, instance: impl Display) -> Option<Settings> {
        Some(Settings {
            endpoint: self.otlp_endpoint.clone()?,
            service: service.into(),
            instance: instance.to_string(),
            rate: Rate::one_in(self.trace_one_in.unwrap_or(Rate::USUAL)),
        })
    }

    /// Returns these flags as arguments of another command.
    pub fn arguments(&self) -> Vec<String> {
        let endpoint = self.otlp_endpoint.iter().map(|it| format!("--otlp-endpoint={it}"));
        endpoint.chain(self.trace_one_in.map(|it| format!("--trace-one-in={it}"))).collect()
    }

    /// Makes these flags the [`inherited`] ones.
    pub fn pass_down(&self) {
        _ = INHERITED.set(self.arguments());
    }
}

/// Returns the arguments with which a system that this one stands on uses the same collector.
pub fn inherited() -> &'static [String] {
    INHERITED.get().map_or(&[], Vec::as_slice)
}

/// Starts the export if there are settings. It ends when the result is dropped.
///
/// # Errors
/// Fails if a file of TLS cannot be used, or if the operating system refuses a thread.
pub fn start(settings: Option<Settings>) -> Result<Option<Exporter>, Failure> {
    let Some(settings) = settings else { return Ok(None) };
    let failed = |why: String| Failure::new(format!("cannot export spans: {why}"));
    let started = if settings.endpoint.has_tls() {
        let credentials = read_credentials().map_err(failed)?;
        Exporter::start_with_tls(settings, move || credentials.client())
    } else {
        Exporter::start(settings)
    };
    started.map(Some).map_err(|error| failed(error.to_string()))
}

/// Reads the files that OpenTelemetry's variables name. Without them, the public CAs are trusted.
fn read_credentials() -> Result<Credentials, String> {
    let file = |name: &str| {
        let variables = ["TRACES_", ""].map(|signal| format!("OTEL_EXPORTER_OTLP_{signal}{name}"));
        variables.iter().filter_map(std::env::var_os).find(|it| !it.is_empty()).map(PathBuf::from)
    };
    let own = match (file("CLIENT_CERTIFICATE"), file("CLIENT_KEY")) {
        (Some(certificate), Some(key)) => Some((certificate, key)),
        (None, None) => None,
        _ => return Err("set both OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and _CLIENT_KEY".into()),
    };
    Credentials::for_client(file("CERTIFICATE"), own, false).map_err(|error| error.to_string())
}
