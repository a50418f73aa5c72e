//! The four-letter words: commands in plain text at the port for clients, which probes and
//! monitoring tools send. Those parse the responses, so the wording is ZooKeeper's.

use std::fmt::Write;
use std::net::SocketAddr;

use zookeeper::server::{Call, Mode, Overview, Reply};

use crate::flags::{WORDS, ZooKeeper};
use crate::followers;
use crate::front::Front;

/// The version of the protocol, by which clients choose their features, and that of Synod.
const VERSION: &str =
    concat!("3.9.3-synod-", env!("CARGO_PKG_VERSION"), ", built on an unknown date");

const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests\n";

/// Returns whether the first bytes of a connection are a word. As a length, they would be above 1
/// GiB.
pub fn is_word(bytes: &[u8; 4]) -> bool {
    bytes.iter().all(u8::is_ascii_lowercase)
}

/// Returns the response to a word that has arrived at the address `local`.
pub async fn answer(
    word: &[u8; 4],
    system: &ZooKeeper,
    front: &Front,
    local: SocketAddr,
) -> String {
    let word = str::from_utf8(word).unwrap_or_default();
    if !WORDS.contains(&word) {
        return format!("{word} is not a word that Synod answers. It has {}.\n", WORDS.join(", "));
    }
    if !system.four_letter_words.iter().any(|allowed| allowed == word) {
        return format!("{word} is not executed because it is not in the whitelist.\n");
    }
    match word {
        "ruok" => return "imok".into(),
        "envi" => return environment(),
        _ => {}
    }
    let overview = match front.node.call(Call::Inspect(matches!(word, "stat" | "cons")), 0).await {
        Ok(Reply::Overview(overview)) => overview.mode.map(|mode| (mode, overview)),
        _ => None,
    };
    let Some((mode, overview)) = overview else {
        return if word == "isro" { "null" } else { NOT_SERVING }.into();
    };
    let (connections, paths, watches) = overview.watches;
    match word {
        "isro" => if mode == Mode::ReadOnly { "ro" } else { "rw" }.into(),
        "srvr" => format!("Zookeeper version: {VERSION}\n{}", summary(&overview, mode, front)),
        "stat" => {
            let (clients, summary) = (clients(&overview, front), summary(&overview, mode, front));
            format!("Zookeeper version: {VERSION}\nClients:\n{clients}\n{summary}")
        }
        "cons" => clients(&overview, front) + "\n",
        "wchs" => {
            format!("{connections} connections watching {paths} paths\nTotal watches:{watches}\n")
        }
        "conf" => configuration(&overview, system, local),
        _ if mode == Mode::Leader => {
            metrics(&overview, mode, front) + &followers::metrics(*overview, front).await
        }
        _ => metrics(&overview, mode, front),
    }
}

fn environment() -> String {
    let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
    format!("Environment:\nzookeeper.version={VERSION}\nos.name={os}\nos.arch={arch}\n")
}

fn summary(overview: &Overview, mode: Mode, front: &Front) -> String {
    let Overview { totals, connection_count, outstanding, .. } = overview;
    let (received, sent) = (front.traffic.received.get(), front.traffic.sent.get());
    let (least, mean, most) = front.traffic.latencies();
    format!(
        "Latency min/avg/max: {least}/{mean:.4}/{most}\n\
         Received: {received}\nSent: {sent}\nConnections: {connection_count}\n\
         Outstanding: {outstanding}\nZxid: {:#x}\nMode: {mode}\nNode count: {}\n",
        totals.zxid,
        node_count(overview)
    )
}

/// Returns the number of znodes. ZooKeeper counts the root twice, and alerts compare the numbers.
fn node_count(overview: &Overview) -> u64 {
    overview.totals.znodes + 1
}

fn clients(overview: &Overview, front: &Front) -> String {
    let mut text = String::new();
    for connection in &overview.connections {
        let Some(address) = front.address_of(connection.id) else { continue };
        let (queued, session, timeout) =
            (connection.queued, connection.session, connection.timeout);
        _ = writeln!(text, " /{address}[1](queued={queued},sid={session:#x},to={timeout})");
    }
    text
}

fn configuration(overview: &Overview, system: &ZooKeeper, local: SocketAddr) -> String {
    let (min, max) = (system.min_session_timeout, system.max_session_timeout);
    format!(
        "clientPort={}\nminSessionTimeout={min}\nmaxSessionTimeout={max}\nmembership: \n{}",
        local.port(),
        overview.configuration
    )
}

fn metrics(overview: &Overview, mode: Mode, front: &Front) -> String {
    let numbers = [
        ("packets_received", front.traffic.received.get()),
        ("packets_sent", front.traffic.sent.get()),
        ("num_alive_connections", overview.connection_count as u64),
        ("outstanding_requests", overview.outstanding as u64),
        ("znode_count", node_count(overview)),
        ("watch_count", overview.watches.2 as u64),
        ("ephemerals_count", overview.totals.ephemerals),
        ("approximate_data_size", overview.size),
        ("global_sessions", overview.totals.sessions),
        ("uptime", front.started.elapsed().as_millis() as u64),
    ];
    let lines = numbers.map(|(name, value)| format!("zk_{name}\t{value}\n"));
    let (least, mean, most) = front.traffic.latencies();
    format!(
        "zk_version\t{VERSION}\nzk_server_state\t{mode}\nzk_min_latency\t{least}\n\
         zk_avg_latency\t{mean:.4}\nzk_max_latency\t{most}\n{}",
        lines.concat()
    )
}
