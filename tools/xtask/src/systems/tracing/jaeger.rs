//! Jaeger from conda-forge, with every port on loopback.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};
use tempfile::TempDir;

use super::collector::{PATIENCE, get};
use crate::install;
use crate::process::{Background, Run, command};

/// The newest release in conda-forge. It has no OTLP, so it gets spans in its own protocol.
pub const PACKAGE: &str = "jaeger-all-in-one=1.31.0";
pub const PROGRAM: &str = "jaeger-all-in-one";

/// The flags of all its ports, each of which would otherwise be open on all interfaces.
pub const PORTS: [&str; 9] = [
    "collector.grpc-server.host-port",
    "admin.http.host-port",
    "collector.http-server.host-port",
    "http-server.host-port",
    "processor.jaeger-binary.server-host-port",
    "processor.jaeger-compact.server-host-port",
    "processor.zipkin-compact.server-host-port",
    "query.grpc-server.host-port",
    "query.http-server.host-port",
];

/// A running Jaeger. Dropping it stops it.
pub struct Jaeger {
    /// The port that takes spans. The next one has the metrics.
    pub port: u16,
    pub process: Background,
    _folder: TempDir,
}

/// Returns the program of Jaeger.
pub fn install() -> Result<PathBuf> {
    install::conda(PROGRAM, PACKAGE).context("Jaeger 1.31 is missing; --peer can name its program")
}

impl Jaeger {
    /// Starts it with a storage: `badger`, which it does not sync, or `memory` for 10,000 traces.
    pub fn start(program: &Path, storage: &str) -> Result<Jaeger> {
        let (port, folder) = (ports::reserve(PORTS.len() as u16 + 1), tempfile::tempdir()?);
        let mut jaeger = command(program, "--log-level=error --collector.queue-size=20000");
        jaeger.args(PORTS.iter().zip(port..).map(|(flag, it)| format!("--{flag}=127.0.0.1:{it}")));
        jaeger.arg(format!("--collector.zipkin.host-port=127.0.0.1:{}", port + PORTS.len() as u16));
        match storage {
            "memory" => jaeger.arg("--memory.max-traces=10000"),
            _ => jaeger.arg("--badger.ephemeral=false").args(["key", "value"].map(|kind| {
                format!("--badger.directory-{kind}={}", folder.path().join(kind).display())
            })),
        };
        // It would send traces of itself to the usual port of an agent.
        jaeger.env("JAEGER_DISABLED", "true").env("SPAN_STORAGE_TYPE", storage);
        let mut process = jaeger.stdout(Stdio::null()).stderr(Stdio::null()).start()?;
        process.wait_for(PATIENCE, || get(port + 1, "/"))?;
        let mut jaeger = Jaeger { port, process, _folder: folder };
        let (query, zipkin) = (jaeger.query_port(), jaeger.zipkin_port());
        jaeger.process.wait_for(PATIENCE, || get(query, "/api/services"))?;
        jaeger.process.wait_for(PATIENCE, || Ok(TcpStream::connect(("127.0.0.1", zipkin))?))?;
        Ok(jaeger)
    }

    pub fn query_port(&self) -> u16 {
        self.port + PORTS.len() as u16 - 1
    }

    pub fn zipkin_port(&self) -> u16 {
        self.port + PORTS.len() as u16
    }
}
