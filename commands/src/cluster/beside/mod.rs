//! Starts the cluster of another system on this machine, for a system that stands on it.

pub mod faults;

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use children::{Output, PORTS_PER_NODE, Process};
use serde_json::Value;

use crate::cluster::up::UpFlags;
use crate::print::print_notice;

/// The number of its nodes.
pub const NODES: u16 = 3;

/// The time that it has to start.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `up` of a program, and waits until its cluster serves. The cluster stops when the result is
/// dropped. `title` names it in notices.
///
/// # Errors
/// Returns why the cluster does not serve.
pub fn start(
    title: &'static str,
    program: &Path,
    data: &Path,
    base_port: u16,
) -> Result<Process, String> {
    start_with(title, program, data, base_port, &[])
}

/// Runs `up` of a program as [`start`] does, with further flags.
///
/// # Errors
/// Returns why the cluster does not serve.
pub fn start_with(
    title: &'static str,
    program: &Path,
    data: &Path,
    base_port: u16,
    flags: &[&str],
) -> Result<Process, String> {
    let up = UpFlags { nodes: NODES, data: data.into(), base_port, json: true, with_parent: true };
    run_up(title, program, &up, flags, START_TIMEOUT, |_| {})
}

/// Runs `up` of a program with the nodes, the ports and the directory of `up`, and waits until its
/// cluster serves. `on_exit` gets the reason if the program ends.
///
/// # Errors
/// Returns why the cluster does not serve within the timeout.
pub fn run_up(
    title: &'static str,
    program: &Path,
    up: &UpFlags,
    flags: &[&str],
    timeout: Duration,
    mut on_exit: impl FnMut(String) + Send + 'static,
) -> Result<Process, String> {
    let own = [format!("--nodes={}", up.nodes), format!("--base-port={}", up.base_port)];
    let mut arguments = Vec::from(["up", "--json", "--with-parent"].map(String::from));
    arguments.extend(own.into_iter().chain([format!("--data={}", up.data.display())]));
    arguments.extend(flags.iter().map(ToString::to_string));
    arguments.extend_from_slice(crate::service::export::inherited());
    arguments.extend(crate::service::hold::inherited().arguments());
    let (sender, outcome) = mpsc::channel();
    let process = Process::spawn(program, &arguments, move |output| match output {
        Output::Line(line) => {
            let event: Value = serde_json::from_str(&line).unwrap_or_default();
            match (event["event"].as_str(), event["reason"].as_str()) {
                (Some("ready"), _) => _ = sender.send(Ok(())),
                (Some("ended"), Some(why)) => {
                    print_notice(format!("a node of {title} has ended: {why}"))
                }
                _ => {}
            }
        }
        Output::Exited(exit) => {
            _ = sender.send(Err(exit.to_string()));
            on_exit(exit.to_string());
        }
    });
    let process = process.map_err(|error| error.to_string())?;
    let silent = || Err(format!("it does not serve after {timeout:?}"));
    outcome.recv_timeout(timeout).unwrap_or_else(|_| silent())?;
    Ok(process)
}

/// Returns the addresses at which the nodes of that cluster serve clients.
pub fn addresses(base_port: u16) -> Vec<String> {
    (0..NODES).map(|node| format!("127.0.0.1:{}", base_port + PORTS_PER_NODE * node)).collect()
}
