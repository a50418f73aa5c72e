//! `synod top`: what a cluster does, in the terminal.

mod console;

use std::fmt::Write as _;

use clap::Args;
use commands::cluster::top;
use commands::failure::Failure;
use node::Url;
use serde_json::Value;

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
    /// The client addresses or URLs of some members. The first that answers is asked
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', conflicts_with = "address")]
    endpoints: Vec<String>,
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
        let given = if self.endpoints.is_empty() { self.address } else { self.endpoints };
        let urls = Url::parse_list(&given.join(",")).map_err(Failure::new)?;
        let mut console = Console { tls: self.tls.load()?, user: self.user, token: None };
        top::run(self.json, async || console.ask_any(&urls).await, describe)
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
    lines += &top::members(state);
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
