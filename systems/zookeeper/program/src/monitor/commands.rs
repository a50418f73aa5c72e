//! The commands of ZooKeeper's AdminServer, and their responses in JSON.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::SystemTime;

use serde_json::{Map, Value, json};
use zookeeper::server::{Call, Mode, SessionSummary};

use super::metrics;
use super::statistics::{Summary, time_of_day};
use super::view::{
    Client, NOT_SERVING, Server, USUAL_BACKLOG, VERSION, View, by_path, environment,
};
use crate::front::Front;

/// The name of each command, followed by its other names.
pub const NAMES: [&[&str]; 28] = [
    &["configuration", "conf", "config"],
    &["connection_stat_reset", "crst"],
    &["connections", "cons"],
    &["dirs"],
    &["dump"],
    &["environment", "env", "envi"],
    &["get_trace_mask", "gtmk"],
    &["hash"],
    &["initial_configuration", "icfg"],
    &["is_read_only", "isro"],
    &["last_snapshot", "lsnp"],
    &["leader", "lead"],
    &["monitor", "mntr"],
    &["observer_connection_stat_reset", "orst"],
    &["observers", "obsr"],
    &["restore", "rest"],
    &["ruok"],
    &["server_stats", "srvr"],
    &["set_trace_mask", "stmk"],
    &["snapshot", "snap"],
    &["stat_reset", "srst"],
    &["stats", "stat"],
    &["system_properties", "sysp"],
    &["voting_view"],
    &["watch_summary", "wchs"],
    &["watches", "wchc"],
    &["watches_by_path", "wchp"],
    &["zabstate"],
];

const OK: u16 = 200;
const FORBIDDEN: u16 = 403;
const NOT_IMPLEMENTED: u16 = 501;

/// Returns whether a command would show paths that need a login, and that no word shows.
fn is_hidden(name: &str, front: &Front) -> bool {
    let word = match name {
        "dump" => "dump",
        "watches" => "wchc",
        "watches_by_path" => "wchp",
        _ => return false,
    };
    front.flags.access.is_restricted() && !front.flags.four_letter_words.iter().any(|it| it == word)
}

/// Runs a command with the query of its URL. Returns the status of HTTP, and the body.
pub async fn run(given: &str, query: &str, front: &Front) -> (u16, Value) {
    let name = NAMES.iter().find(|names| names.contains(&given)).map(|names| names[0]);
    let mut status = OK;
    let result = match name {
        None => Err(format!("Unknown command: {given}")),
        Some(name) if is_hidden(name, front) => {
            status = FORBIDDEN;
            Err("Clients need a login, so paths are hidden. To show them to everybody, add dump, \
                 wchc and wchp to 4lw.commands.whitelist"
                .into())
        }
        Some("snapshot" | "restore") => {
            status = NOT_IMPLEMENTED;
            Err("Use synod-zookeeper backup and synod-zookeeper restore".into())
        }
        Some("environment" | "system_properties") => Ok(json!(BTreeMap::from_iter(environment()))),
        Some("get_trace_mask") => {
            Ok(json!({ "tracemask": front.trace_mask.load(Ordering::Relaxed) }))
        }
        Some("set_trace_mask") => set_trace_mask(query, front),
        Some(name) => describe(name, front).await.ok_or(NOT_SERVING.into()),
    };
    let mut body = result.clone().unwrap_or(json!({}));
    body["command"] = json!(name.unwrap_or(given));
    body["error"] = json!(result.err());
    (status, body)
}

fn set_trace_mask(query: &str, front: &Front) -> Result<Value, String> {
    let mut pairs = form_urlencoded::parse(query.as_bytes());
    let mask = pairs.find(|(key, _)| key == "traceMask").and_then(|(_, mask)| mask.parse().ok());
    let mask: i64 = mask.ok_or("setTraceMask requires long traceMask argument")?;
    front.trace_mask.store(mask, Ordering::Relaxed);
    Ok(json!({ "tracemask": mask }))
}

/// Runs a command that needs a node which serves.
async fn describe(name: &str, front: &Front) -> Option<Value> {
    let view = View::take(front, matches!(name, "connections" | "stats")).await?;
    Some(match name {
        "ruok" | "observer_connection_stat_reset" => json!({}),
        "is_read_only" => json!({ "read_only": view.mode == Mode::ReadOnly }),
        "monitor" => Value::from_iter(metrics::fields(&view).await),
        "configuration" => configuration(&view, &view.own_server().await?),
        "server_stats" => server_stats(&view),
        "stats" => with_connections(server_stats(&view), &view),
        "connections" => with_connections(json!({}), &view),
        "dump" => dump(&view.sessions(Call::ListSessions).await?),
        "hash" => json!({ "digests": [] }),
        "last_snapshot" => last_snapshot(&view),
        "leader" | "observers" | "voting_view" | "zabstate" => ensemble(name, &view).await?,
        "initial_configuration" => {
            json!({ name: front.launch.as_ref().map_or("", |launch| launch.shown_file.as_str()) })
        }
        "dirs" => {
            let (checkpoints, log) = view.directory_sizes();
            json!({ "datadir_size": checkpoints, "logdir_size": log })
        }
        "watches" => {
            let watchers = view.sessions(Call::ListWatches).await?;
            json!({ "session_id_to_watched_paths": by_session(&watchers) })
        }
        "watches_by_path" => {
            json!({ "path_to_session_ids": by_path(&view.sessions(Call::ListWatches).await?) })
        }
        "watch_summary" => {
            let (connections, paths, watches) = view.overview.watches;
            json!({
                "num_connections": connections,
                "num_paths": paths,
                "num_total_watches": watches,
            })
        }
        "connection_stat_reset" => {
            front.reset_connections();
            json!({})
        }
        "stat_reset" => {
            front.reset_statistics();
            json!({})
        }
        _ => unreachable!("`run` has taken the command {name}."),
    })
}

fn configuration(view: &View<'_>, own: &Server) -> Value {
    let flags = &view.front.flags;
    json!({
        "client_port": view.client_ports().0,
        "data_dir": view.directory(),
        "data_log_dir": view.directory(),
        "tick_time": view.tick_time(),
        "max_client_cnxns": flags.max_clients_per_address,
        "min_session_timeout": flags.min_session_timeout,
        "max_session_timeout": flags.max_session_timeout,
        "server_id": view.id(own),
        "client_port_listen_backlog": USUAL_BACKLOG,
    })
}

fn server_stats(view: &View<'_>) -> Value {
    let View { statistics, overview, .. } = view;
    let sizes = |summary: Summary| {
        let [last, min, max] = summary.sizes();
        json!({ "last_buffer_size": last, "min_buffer_size": min, "max_buffer_size": max })
    };
    let (checkpoints, log) = view.directory_sizes();
    let mut body = json!({
        "version": VERSION,
        "read_only": view.mode == Mode::ReadOnly,
        "server_stats": {
            "packets_sent": statistics.traffic.sent,
            "packets_received": statistics.traffic.received,
            "fsync_threshold_exceed_count": 0,
            "client_response_stats": sizes(statistics.response_sizes),
            "non_mtlsremote_conn_count": statistics.remote_without_certificate,
            "non_mtlslocal_conn_count": statistics.local_without_certificate,
            "auth_failed_count": statistics.failed_logins,
            "server_state": view.mode.to_string(),
            "provider_null": false,
            "uptime": view.front.started.elapsed().as_millis() as u64,
            "num_alive_client_connections": overview.connection_count,
            "outstanding_requests": overview.outstanding,
            "last_processed_zxid": overview.totals.zxid,
            "data_dir_size": checkpoints,
            "log_dir_size": log,
            "min_latency": statistics.traffic.latencies.min as u64,
            "avg_latency": statistics.traffic.latencies.mean(),
            "max_latency": statistics.traffic.latencies.max as u64,
        },
        "client_response": sizes(statistics.response_sizes),
        "node_count": view.node_count(),
    });
    if view.mode == Mode::Leader {
        body["proposal_stats"] = sizes(view.proposal_sizes());
    }
    body
}

fn with_connections(mut body: Value, view: &View<'_>) -> Value {
    for (field, is_secure) in [("connections", false), ("secure_connections", true)] {
        body[field] =
            view.clients().filter(|it| it.is_secure == is_secure).map(connection).collect();
    }
    body
}

fn connection(Client { summary, address, activity, .. }: Client<'_>) -> Value {
    let latencies = activity.traffic.latencies;
    json!({
        "remote_socket_address": address.to_string(),
        "interest_ops": 1,
        "outstanding_requests": summary.queued,
        "packets_received": activity.traffic.received,
        "packets_sent": activity.traffic.sent,
        "session_id": summary.session,
        "last_operation": activity.last_operation(),
        "established": activity.established,
        "session_timeout": summary.timeout,
        "last_cxid": activity.last_xid,
        "last_zxid": activity.last.map_or(-1, |last| last.zxid),
        "last_response_time": activity.last.map_or(0, |last| last.time),
        "last_latency": latencies.last as u64,
        "min_latency": latencies.min as u64,
        "avg_latency": latencies.mean() as u64,
        "max_latency": latencies.max as u64,
    })
}

/// Lists each session under the time at which it would expire after a request at this moment.
fn dump(sessions: &[SessionSummary]) -> Value {
    let now = time_of_day();
    let mut expiries: BTreeMap<i64, Vec<i64>> = BTreeMap::new();
    for session in sessions {
        expiries.entry(now + i64::from(session.timeout)).or_default().push(session.session);
    }
    json!({
        "expiry_time_to_session_ids": expiries,
        "session_id_to_ephemeral_paths": by_session(sessions),
    })
}

fn by_session(sessions: &[SessionSummary]) -> Map<String, Value> {
    let listed = sessions.iter().filter(|it| !it.paths.is_empty());
    listed.map(|it| (it.session.to_string(), json!(it.paths))).collect()
}

/// Returns the time of the last checkpoint. Its zxid is unknown, which ZooKeeper writes as -1.
fn last_snapshot(view: &View<'_>) -> Value {
    let written = view.files("checkpoint").iter().filter_map(|it| it.modified().ok()).max();
    let time = written.and_then(|it| it.duration_since(SystemTime::UNIX_EPOCH).ok());
    let timestamp = time.map_or(-1, |it| it.as_secs() as i64);
    json!({ "zxid": format!("{:x}", -1_i64), "timestamp": timestamp })
}

/// Runs a command about the members.
async fn ensemble(name: &str, view: &View<'_>) -> Option<Value> {
    let servers = view.servers().await;
    let find = |number| servers.iter().find(|it| it.number == number);
    let is_leader = matches!(view.mode, Mode::Leader | Mode::Standalone);
    Some(match name {
        "leader" => {
            let leader = find(view.front.node.status().leader()?)?;
            let host = &leader.peers.host;
            json!({ "is_leader": is_leader, "leader_id": leader.id, "leader_ip": host })
        }
        "observers" => {
            let connected = view.front.node.status().connected();
            let observers = view.overview.followers.iter().filter(|it| it.is_observer);
            let observers = observers.filter(|it| connected.contains(&it.number));
            let observers = observers.filter_map(|it| find(it.number));
            let describe = |it: &Server| json!({ "sid": it.id, "remote_socket_address": it.peers });
            let observers = Vec::from_iter(observers.map(describe));
            json!({ "synced_observers": observers.len(), "observers": observers })
        }
        "voting_view" => {
            let votes = |server: &&Server| {
                let start = format!("server.{}=", server.id);
                let mut lines = view.overview.configuration.lines();
                lines.any(|line| line.starts_with(&start) && line.contains(":participant"))
            };
            let voters = servers.iter().filter(votes).map(|it| (it.id, voter(it)));
            json!({ "current_config": BTreeMap::from_iter(voters) })
        }
        _ => zab_state(view, find(view.front.config.me)?, is_leader),
    })
}

fn voter(server: &Server) -> Value {
    json!({
        "server_addresses": [server.peers],
        "election_addresses": [server.election],
        "client_address": server.clients,
        "learner_type": "participant",
    })
}

/// Returns an address with the getters of ZooKeeper's class `MultipleAddresses`.
fn addresses(one: &node::Address) -> Value {
    json!({
        "all_addresses": [one],
        "all_host_strings": [one.host],
        "all_ports": [one.port],
        "all_reachable_addresses": [one],
        "all_reachable_addresses_or_all": [one],
        "empty": false,
        "one": one,
        "reachable_address": one,
        "reachable_or_one": one,
        "wildcard_addresses": [format!("0.0.0.0:{}", one.port)],
    })
}

fn zab_state(view: &View<'_>, own: &Server, is_leader: bool) -> Value {
    let zxid = view.overview.totals.zxid;
    json!({
        "myid": own.id,
        "is_leader": is_leader,
        "quorum_address": addresses(&own.peers),
        "election_address": addresses(&own.election),
        "client_address": own.clients,
        "voting": view.mode != Mode::Observer,
        "last_zxid": format!("{zxid:#x}"),
        "zab_epoch": zxid >> u32::BITS,
        "zab_counter": zxid as u32,
        "zabstate": if view.mode == Mode::ReadOnly { "election" } else { "broadcast" },
    })
}
