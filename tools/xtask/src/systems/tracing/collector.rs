//! Starts Synod's collectors, and reads their JSON.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{Background, Run, command};

/// The time that a server has to start, and to respond.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// The counter of the spans that a collector has stored.
pub const ACCEPTED_SPANS: &str = "synod_tracing_accepted_spans";

/// Running collectors. Dropping them stops them.
pub struct Collector {
    /// The first port on 127.0.0.1. It and the next one take OTLP.
    pub port: u16,
    pub process: Background,
    _folder: TempDir,
}

impl Collector {
    /// Starts one collector, and waits until it serves.
    pub fn start(program: &Path) -> Result<Collector> {
        Collector::start_with(command(program, "up"), 1)
    }

    /// Does the same for several, with a command that has `up` and its flags.
    pub fn start_with(mut up: Command, nodes: u16) -> Result<Collector> {
        let (port, folder) = (ports::reserve(10 * nodes), tempfile::tempdir()?);
        up.args([format!("--nodes={nodes}"), format!("--base-port={port}"), "--data".into()]);
        let mut process = up.arg(folder.path().join("data")).stdout(Stdio::null()).start()?;
        process.wait_for(PATIENCE, || get(port + 1, "/health"))?;
        Ok(Collector { port, process, _folder: folder })
    }

    /// Returns the JSON at a path of the first collector.
    pub fn get(&self, path: &str) -> Result<Value> {
        Ok(serde_json::from_str(&get(self.port + 1, path)?)?)
    }
}

/// Returns the sum of a counter over its labels, without those that count errors.
pub fn count(port: u16, counter: &str) -> Result<f64> {
    let metrics = get(port, "/metrics")?;
    let lines = metrics.lines().filter(|it| it.starts_with(counter) && !it.contains("\"err\""));
    lines.map(|line| Ok(line.rsplit(' ').next().unwrap_or_default().parse::<f64>()?)).sum()
}

/// Returns the body at a path of a port on 127.0.0.1. Fails unless the status is 200.
pub fn get(port: u16, path: &str) -> Result<String> {
    let (mut stream, mut response) = (TcpStream::connect(("127.0.0.1", port))?, String::new());
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").as_bytes())?;
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").context("the response is no HTTP")?;
    ensure!(head.split(' ').nth(1) == Some("200"), "GET {path} fails: {response}");
    Ok(body.into())
}
