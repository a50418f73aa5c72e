//! The four-letter words: commands in plain text at a client port.

use std::fmt::Write;
use std::sync::atomic::Ordering;

use zookeeper::server::{Call, Mode, SessionSummary};

use super::metrics;
use super::statistics::Summary;
use super::view::{Client, NOT_SERVING, USUAL_BACKLOG, VERSION, View, by_path, environment};
use crate::flags::WORDS;
use crate::front::Front;

/// The word that eight further bytes follow: a trace mask.
pub const SET_TRACE_MASK: &[u8; 4] = b"stmk";

/// Returns whether the first bytes of a connection are a word. As a length, they would be above 1
/// GiB.
pub fn is_word(bytes: &[u8; 4]) -> bool {
    bytes.iter().all(u8::is_ascii_lowercase)
}

/// Returns the response to a word. `mask` is the argument of `stmk`.
pub async fn answer(word: &[u8; 4], mask: Option<i64>, front: &Front) -> String {
    let word = str::from_utf8(word).unwrap_or_default();
    if !WORDS.contains(&word) {
        return format!("{word} is not a word that Synod answers. It has {}.\n", WORDS.join(", "));
    }
    if !front.flags.four_letter_words.iter().any(|allowed| allowed == word) {
        return format!("{word} is not executed because it is not in the whitelist.\n");
    }
    if let Some(mask) = mask {
        front.trace_mask.store(mask, Ordering::Relaxed);
    }
    match word {
        "ruok" => "imok".into(),
        "envi" => format!("Environment:\n{}", properties(environment())),
        "gtmk" | "stmk" => front.trace_mask.load(Ordering::Relaxed).to_string(),
        _ => match describe(word, front).await {
            Some(text) => text,
            None if word == "isro" => "null".into(),
            None => format!("{NOT_SERVING}\n"),
        },
    }
}

/// Answers a word that needs a node which serves.
async fn describe(word: &str, front: &Front) -> Option<String> {
    let view = View::take(front, matches!(word, "stat" | "cons" | "dump")).await?;
    Some(match word {
        "isro" => if view.mode == Mode::ReadOnly { "ro" } else { "rw" }.into(),
        "srvr" => heading(&view) + &summary(&view),
        "stat" => {
            let clients = clients(&view, true);
            format!("{}Clients:\n{clients}\n{}", heading(&view), summary(&view))
        }
        "cons" => clients(&view, false) + "\n",
        "conf" => configuration(&view).await?,
        "mntr" => metrics::as_lines(&view).await,
        "dump" => dump(&view, &view.sessions(Call::ListSessions).await?),
        "wchc" => paths_of(&view.sessions(Call::ListWatches).await?, "") + "\n",
        "wchp" => watchers_of_paths(&view.sessions(Call::ListWatches).await?),
        "wchs" => {
            let (connections, paths, watches) = view.overview.watches;
            format!("{connections} connections watching {paths} paths\nTotal watches:{watches}\n")
        }
        "dirs" => {
            let (checkpoints, log) = view.directory_sizes();
            format!("datadir_size: {checkpoints}\nlogdir_size: {log}\n")
        }
        "crst" => {
            front.reset_connections();
            "Connection stats reset.\n".into()
        }
        "srst" => {
            front.reset_statistics();
            "Server stats reset.\n".into()
        }
        // A node keeps no digests of its tree, like a ZooKeeper with `digest.enabled=false`.
        "hash" => String::new(),
        _ => unreachable!("`answer` has taken the word {word}."),
    })
}

fn properties(pairs: Vec<(&str, String)>) -> String {
    pairs.into_iter().map(|(key, value)| format!("{key}={value}\n")).collect()
}

fn heading(view: &View<'_>) -> String {
    let mut text = format!("Zookeeper version: {VERSION}\n");
    if view.mode == Mode::ReadOnly {
        text += "READ-ONLY mode; serving only read-only clients\n";
    }
    text
}

fn summary(view: &View<'_>) -> String {
    let traffic = view.statistics.traffic;
    let latencies = traffic.latencies;
    let mut text = format!(
        "Latency min/avg/max: {}/{:.4}/{}\n",
        latencies.min as u64,
        latencies.mean(),
        latencies.max as u64
    );
    _ = writeln!(text, "Received: {}\nSent: {}", traffic.received, traffic.sent);
    _ = writeln!(text, "Connections: {}", view.overview.connection_count);
    _ = writeln!(text, "Outstanding: {}", view.overview.outstanding);
    _ = writeln!(text, "Zxid: {:#x}\nMode: {}", view.overview.totals.zxid, view.mode);
    _ = writeln!(text, "Node count: {}", view.node_count());
    if view.mode == Mode::Leader {
        let [last, min, max] = view.proposal_sizes().sizes();
        _ = writeln!(text, "Proposal sizes last/min/max: {last}/{min}/{max}");
    }
    text
}

fn clients(view: &View<'_>, is_brief: bool) -> String {
    let mut text = String::new();
    for Client { summary, address, activity, .. } in view.clients() {
        let traffic = activity.traffic;
        _ = write!(text, " /{address}[1](queued={}", summary.queued);
        _ = write!(text, ",recved={},sent={}", traffic.received, traffic.sent);
        if is_brief {
            text += ")\n";
            continue;
        }
        _ = write!(text, ",sid={:#x},lop={}", summary.session, activity.last_operation());
        _ = write!(text, ",est={},to={}", activity.established, summary.timeout);
        if activity.last_xid >= 0 {
            _ = write!(text, ",lcxid={:#x}", activity.last_xid);
        }
        let (zxid, time) = activity.last.map_or((-1, 0), |last| (last.zxid, last.time));
        let Summary { last, min, max, .. } = traffic.latencies;
        let [last, min, mean, max] = [last, min, traffic.latencies.mean(), max].map(|it| it as u64);
        _ = write!(text, ",lzxid={zxid:#x},lresp={time},llat={last}");
        _ = writeln!(text, ",minlat={min},avglat={mean},maxlat={max})");
    }
    text
}

async fn configuration(view: &View<'_>) -> Option<String> {
    let flags = &view.front.flags;
    let own = view.own_server().await?;
    let (plain, secure) = view.client_ports();
    let (checkpoints, log) = view.directory_sizes();
    let text = properties(vec![
        ("clientPort", plain.to_string()),
        ("secureClientPort", secure.to_string()),
        ("dataDir", view.directory()),
        ("dataDirSize", checkpoints.to_string()),
        ("dataLogDir", view.directory()),
        ("dataLogSize", log.to_string()),
        ("tickTime", view.tick_time().to_string()),
        ("maxClientCnxns", flags.max_clients_per_address.to_string()),
        ("minSessionTimeout", flags.min_session_timeout.to_string()),
        ("maxSessionTimeout", flags.max_session_timeout.to_string()),
        ("clientPortListenBacklog", USUAL_BACKLOG.to_string()),
        ("serverId", view.id(&own).to_string()),
    ]);
    if view.mode == Mode::Standalone && flags.standalone {
        return Some(text);
    }
    let limits = view.front.launch.iter().flat_map(|launch| &launch.limits);
    let mut ensemble = Vec::from_iter(limits.map(|(key, value)| (key.as_str(), value.clone())));
    ensemble.extend([
        ("electionAlg", "3".into()),
        ("electionPort", own.election.port.to_string()),
        ("quorumPort", own.peers.port.to_string()),
        ("peerType", u8::from(view.mode == Mode::Observer).to_string()),
    ]);
    Some(format!("{text}{}membership: \n{}", properties(ensemble), view.overview.configuration))
}

/// Lists the sessions as a follower of ZooKeeper does, since no node knows when all of them expire.
fn dump(view: &View<'_>, sessions: &[SessionSummary]) -> String {
    let mut text = format!("SessionTracker dump:\nGlobal Sessions({}):\n", sessions.len());
    for session in sessions {
        _ = writeln!(text, "{:#x}\t{}ms", session.session, session.timeout);
    }
    let owners = sessions.iter().filter(|it| !it.paths.is_empty()).count();
    _ = writeln!(text, "ephemeral nodes dump:\nSessions with Ephemerals ({owners}):");
    text += &paths_of(sessions, ":");
    text += "Connections dump:\n";
    for client in view.clients() {
        _ = writeln!(text, "\tip: /{} sessionId: {:#x}", client.address, client.summary.session);
    }
    text
}

/// Lists each session that has paths, followed by `suffix`, and its paths below it.
fn paths_of(sessions: &[SessionSummary], suffix: &str) -> String {
    let mut text = String::new();
    for session in sessions.iter().filter(|it| !it.paths.is_empty()) {
        _ = writeln!(text, "{:#x}{suffix}", session.session);
        for path in &session.paths {
            _ = writeln!(text, "\t{}", one_line(path));
        }
    }
    text
}

fn watchers_of_paths(watchers: &[SessionSummary]) -> String {
    let mut text = String::new();
    for (path, sessions) in by_path(watchers) {
        _ = writeln!(text, "{}", one_line(path));
        for session in sessions {
            _ = writeln!(text, "\t{session:#x}");
        }
    }
    text + "\n"
}

/// A client can watch a text that is no valid path.
fn one_line(path: &str) -> String {
    path.replace(char::is_control, "\u{fffd}")
}
