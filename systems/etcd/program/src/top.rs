//! `synod top`: what a cluster does, in the terminal.

mod console;

use std::fmt::Write as _;
use std::io::{IsTerminal, stdout};
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use commands::print::print_line;
use serde_json::Value;
use server::Url;

use crate::access::ClientTls;
use console::Console;

/// Which node to ask.
#[derive(Args)]
#[command(after_help = "The same is at http://127.0.0.1:2379/ for a browser, with charts, \
    elections and keys.")]
pub struct Top {
    /// The client address or URL of any member. Of several, the first that answers is asked
    #[arg(default_value = "127.0.0.1:2379")]
    address: Vec<String>,
    #[command(flatten)]
    tls: ClientTls,
    /// Log in as this user
    #[arg(long, value_name = "NAME:PASSWORD", env = "ETCDCTL_USER", hide_env_values = true,
        value_parser = crate::serve::user)]
    user: Option<(String, String)>,
    /// Print the state once, as JSON
    #[arg(long)]
    json: bool,
}

impl Top {
    /// Prints the state every two seconds, or once if the output is not a terminal.
    pub fn run(self) -> Result<(), Failure> {
        let urls = Url::parse_list(&self.address.join(",")).map_err(Failure::new)?;
        let mut console = Console { tls: self.tls.load()?, user: self.user, token: None };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(error.to_string()))?;
        let is_terminal = stdout().is_terminal() && !self.json;
        loop {
            let state = runtime.block_on(console.ask_any(&urls)).map_err(Failure::new)?;
            if !is_terminal {
                print_line(if self.json { state.to_string() } else { describe(&state) });
                return Ok(());
            }
            commands::print::print_screen(describe(&state));
            if commands::print::is_output_closed() {
                return Ok(());
            }
            std::thread::park_timeout(Duration::from_secs(2));
        }
    }
}

/// Returns the state as text.
fn describe(state: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let leader = match state["leader"].as_str() {
        Some(leader) => format!("{leader} leads term {}", state["term"]),
        None => "no leader is known, so writes wait".into(),
    };
    let mut lines = format!(
        "Cluster {}: {leader}. Revision {}\n\n",
        text(&state["cluster"]),
        state["revision"]
    );
    _ = writeln!(
        lines,
        "{:<8} {:<9} {:>12} {:>8} {:>10}  clients",
        "member", "role", "executed", "waiting", "data"
    );
    for member in state["members"].as_array().into_iter().flatten() {
        let role = match (&member["is_leader"], &member["is_learner"]) {
            (Value::Bool(true), _) => "leader",
            (_, Value::Bool(true)) => "learner",
            _ => "follower",
        };
        let clients = member["clients"].as_array().into_iter().flatten().map(text);
        let clients = clients.collect::<Vec<_>>().join(" ");
        let name = text(&member["name"]);
        let report = &member["report"];
        if let Some(refusal) = member["refusal"].as_str() {
            _ = writeln!(lines, "{name:<8} refuses to report: {refusal}  {clients}");
            continue;
        }
        if report.is_null() {
            _ = writeln!(lines, "{name:<8} does not respond {clients:>34}");
            continue;
        }
        let (executed, last) = (number(&report["applied"]), number(&report["last"]));
        let (waiting, size) = (last.saturating_sub(executed), bytes(number(&report["size"])));
        _ = writeln!(
            lines,
            "{name:<8} {role:<9} {executed:>12} {waiting:>8} {size:>10}  {clients}"
        );
        for error in report["errors"].as_array().into_iter().flatten() {
            _ = writeln!(lines, "         {}", text(error));
        }
    }
    if let Some(last) = state["history"].as_array().and_then(|history| history.last()) {
        let (rate, latency) = (number(&last[1]), number(&last[2]) as f64 / 1e3);
        _ = write!(
            lines,
            "\n{}: {rate} requests/s, mean latency {latency:.2} ms",
            text(&state["node"])
        );
    }
    lines
}

fn bytes(count: u64) -> String {
    match count {
        0..1024 => format!("{count} B"),
        1024..1_048_576 => format!("{:.1} KiB", count as f64 / 1024.0),
        _ => format!("{:.1} MiB", count as f64 / 1_048_576.0),
    }
}
