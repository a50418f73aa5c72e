//! `INFO`, which describes one node, and `ROLE`.

use std::env::consts::{ARCH, OS};
use std::fmt::{Display, Write};
use std::time::SystemTime;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::channels::Space;
use dynamo_types::commands::error;
use served::Report;

use super::process;
use crate::redis::client::REDIS_VERSION;
use crate::redis::cluster::Census;
use crate::redis::front::Front;
use crate::redis::mailbox::lock;
use crate::redis::registry::Socket;
use crate::redis::sentinel::is_unfit;

/// The name of each section, whether it comes without being asked for, and its writer.
type Section = (&'static str, bool, fn(&Facts<'_>, &mut Lines));

const SECTIONS: [Section; 13] = [
    ("Server", true, server),
    ("Clients", true, clients),
    ("Memory", true, memory),
    ("Persistence", true, persistence),
    ("Stats", true, stats),
    ("Replication", true, replication),
    ("CPU", true, cpu),
    ("Modules", true, |_, _| {}),
    ("Commandstats", false, commands),
    ("Errorstats", true, errors),
    ("Latencystats", false, latencies),
    ("Cluster", true, |_, lines| lines.add("cluster_enabled", 0)),
    ("Keyspace", true, keyspace),
];

/// The name and the writer of each section that has fields which are the same at every node. The
/// writer is told whether the cluster is consistent.
type SharedSection = (&'static str, fn(bool, &mut Lines));

const SHARED_SECTIONS: [SharedSection; 4] = [
    ("Server", program),
    ("Replication", |_, lines| lines.add("role", "master")),
    ("Modules", |_, _| {}),
    ("Cluster", |_, lines| lines.add("cluster_enabled", 0)),
];

/// The sections that need an answer of the process.
const FROM_PROCESS: [&str; 4] = ["Memory", "Stats", "Replication", "Keyspace"];

/// What the sections are made of. A field is left out if the process has not told its value.
struct Facts<'a> {
    front: &'a Front,
    socket: Socket,
    census: Option<Census>,
    report: Option<Report>,
}

/// The text of a reply.
struct Lines(String);

/// Executes `INFO`.
pub async fn info(front: &Front, socket: Socket, names: &[Bytes]) -> Reply {
    let has = |name: &str| names.iter().any(|it| it.eq_ignore_ascii_case(name.as_bytes()));
    let wants_all = has("all") || has("everything");
    let wants_usual = names.is_empty() || has("default");
    let mut sections = SECTIONS.to_vec();
    sections.retain(|(name, is_usual, _)| wants_all || *is_usual && wants_usual || has(name));
    let mut facts = Facts { front, socket, census: None, report: None };
    if sections.iter().any(|(name, ..)| FROM_PROCESS.contains(name)) {
        facts.report = front.cluster.report().await;
    }
    if facts.report.is_some() {
        facts.census = front.cluster.census().await;
    }
    join(sections.iter().map(|(name, _, write)| Lines::section(name, |lines| write(&facts, lines))))
}

/// Executes `INFO` for a script. That may run at another node than its client's, so it gets only
/// the fields that are the same at every node.
pub fn for_script(is_consistent: bool, names: &[Bytes]) -> Reply {
    let has = |name: &str| names.iter().any(|it| it.eq_ignore_ascii_case(name.as_bytes()));
    let is_shared = |name: &str| SHARED_SECTIONS.iter().any(|(shared, _)| *shared == name);
    if let Some((name, ..)) = SECTIONS.iter().find(|(name, ..)| has(name) && !is_shared(name)) {
        return error(format_args!(
            "A script cannot read the section {name} of INFO, which describes one node."
        ));
    }
    let wants_all = names.is_empty() || has("default") || has("all") || has("everything");
    let sections = SHARED_SECTIONS.iter().filter(|(name, _)| wants_all || has(name));
    join(sections.map(|(name, write)| Lines::section(name, |lines| write(is_consistent, lines))))
}

fn join(sections: impl Iterator<Item = String>) -> Reply {
    Reply::Verbatim(*b"txt", Vec::from_iter(sections).join("\r\n").into())
}

/// Executes `ROLE`. Every node takes writes, unless it is cut off. It then looks like a replica
/// that has lost its master.
pub fn role(front: &Front) -> Reply {
    if is_unfit(front) {
        let [role, host, state] = ["slave", "?", "connect"].map(|it| Reply::Bulk(it.into()));
        return Reply::Array(vec![role, host, Reply::Integer(0), state, Reply::Integer(-1)]);
    }
    let offset = Reply::Integer(front.cluster.status().committed() as i64);
    Reply::Array(vec![Reply::Bulk("master".into()), offset, Reply::Array(Vec::new())])
}

fn program(is_consistent: bool, lines: &mut Lines) {
    lines.add("redis_version", REDIS_VERSION);
    lines.add("redis_mode", "standalone");
    lines.add("server_name", "synod-dynamo");
    lines.add("synod_version", env!("CARGO_PKG_VERSION"));
    lines.add("synod_mode", if is_consistent { "consistent" } else { "leaderless" });
    lines.add("os", format_args!("{OS} {ARCH}"));
    lines.add("arch_bits", usize::BITS);
}

fn server(Facts { front, socket, .. }: &Facts<'_>, lines: &mut Lines) {
    const SECONDS_PER_DAY: u64 = 24 * 60 * 60;
    let uptime = front.started.elapsed().as_secs();
    program(front.cluster.is_consistent(), lines);
    lines.add("multiplexing_api", if OS == "linux" { "epoll" } else { "kqueue" });
    lines.add("process_id", std::process::id());
    lines.add("run_id", &front.run_id);
    lines.add("tcp_port", socket.local.port());
    lines.add("server_time_usec", SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros());
    lines.add("uptime_in_seconds", uptime);
    lines.add("uptime_in_days", uptime / SECONDS_PER_DAY);
    lines.add("executable", std::env::current_exe().unwrap_or_default().display());
    lines.add("io_threads_active", 0);
}

fn clients(Facts { front, .. }: &Facts<'_>, lines: &mut Lines) {
    let open = front.registry.open();
    let input = open.iter().map(|it| it.details().buffers.input.1).max();
    let output = open.iter().map(|it| it.mailbox.load().1 + it.details().buffers.output.1).max();
    let timed =
        open.iter().filter(|it| it.details().blockage.as_ref().is_some_and(|it| it.has_timeout));
    lines.add("connected_clients", open.len());
    lines.add("cluster_connections", 0);
    lines.add("maxclients", front.limits.max_clients);
    lines.add("client_recent_max_input_buffer", input.unwrap_or(0));
    lines.add("client_recent_max_output_buffer", output.unwrap_or(0));
    lines.add("blocked_clients", front.waiting.count());
    lines.add("tracking_clients", 0);
    lines.add("clients_in_timeout_table", timed.count());
}

fn memory(Facts { front, report, .. }: &Facts<'_>, lines: &mut Lines) {
    let mut data = front.cluster.status().size();
    if report.is_some() {
        // That size lacks the keys in files, or is that of a checkpoint.
        data = gauge(report.as_ref(), "data_bytes");
    }
    let clients: u64 = front.registry.open().iter().map(|it| it.memory() as u64).sum();
    let peak =
        lock(&front.statistics).note_size(data.max(gauge(report.as_ref(), "peak_data_bytes")));
    let percent =
        |part: u64, whole: u64| format!("{:.2}%", 100.0 * part as f64 / whole.max(1) as f64);
    // As in Redis, `used_memory` is what `maxmemory` limits.
    lines.add_size("used_memory", data);
    lines.add_size("used_memory_peak", peak);
    lines.add("used_memory_peak_perc", percent(data, peak));
    lines.add("used_memory_dataset", data);
    if let Some(resident) = node::metrics::resident_bytes() {
        lines.add_size("used_memory_rss", resident);
        let ratio = resident as f64 / data.max(1) as f64;
        lines.add("mem_fragmentation_ratio", format_args!("{ratio:.2}"));
        lines.add("mem_fragmentation_bytes", resident.saturating_sub(data));
    }
    if let Some(bytes) = process::system_memory() {
        lines.add_size("total_system_memory", bytes);
    }
    if front.cluster.is_consistent() {
        lines.add("number_of_cached_scripts", gauge(report.as_ref(), "scripts"));
    } else {
        lines.add("number_of_cached_scripts", lock(&front.scripts).len());
    }
    lines.add_size("maxmemory", front.limits.max_bytes);
    lines.add("maxmemory_policy", front.limits.policy);
    lines.add("mem_clients_normal", clients);
    lines.add("mem_allocator", "mimalloc");
    lines.add_zeros("mem_clients_slaves mem_replication_backlog");
    lines.add_zeros("active_defrag_running lazyfree_pending_objects");
}

/// Describes the log as an append-only file. A node never saves a snapshot of Redis' kind.
fn persistence(Facts { front, .. }: &Facts<'_>, lines: &mut Lines) {
    let has_room = front.cluster.status().health().check_room().is_ok();
    lines.add_zeros("loading async_loading");
    lines.add_zeros("rdb_changes_since_last_save rdb_bgsave_in_progress rdb_saves");
    lines.add("aof_enabled", 1);
    lines.add_zeros("aof_rewrite_in_progress aof_rewrite_scheduled");
    lines.add("aof_last_write_status", if has_room { "ok" } else { "err" });
}

fn stats(Facts { front, census, report, .. }: &Facts<'_>, lines: &mut Lines) {
    let topics = [Space::Channel, Space::Pattern, Space::Shard].map(|it| front.hub.count(it));
    let [channels, patterns, shards] = topics;
    let overflows = front.hub.overflows();
    let it = lock(&front.statistics);
    let kilobytes = |rate: f64| format!("{:.2}", rate / 1024.0);
    lines.add("total_connections_received", it.connections);
    lines.add("total_commands_processed", it.totals.commands);
    lines.add("instantaneous_ops_per_sec", it.rate(|totals| totals.commands).round());
    lines.add("total_net_input_bytes", it.totals.input_bytes);
    lines.add("total_net_output_bytes", it.totals.output_bytes);
    lines.add("instantaneous_input_kbps", kilobytes(it.rate(|totals| totals.input_bytes)));
    lines.add("instantaneous_output_kbps", kilobytes(it.rate(|totals| totals.output_bytes)));
    if let Some(census) = census {
        let evicted = gauge(report.as_ref(), "evicted_keys");
        lines.add("expired_keys", census.expired.saturating_sub(it.earlier_expired));
        lines.add("evicted_keys", evicted.saturating_sub(it.earlier_evicted));
    }
    lines.add("keyspace_hits", it.hits);
    lines.add("keyspace_misses", it.misses);
    lines.add("pubsub_channels", channels);
    lines.add("pubsub_patterns", patterns);
    lines.add("pubsubshard_channels", shards);
    lines.add("client_output_buffer_limit_disconnections", overflows);
    lines.add("total_error_replies", it.error_replies);
    lines.add("total_reads_processed", it.reads);
    lines.add("total_writes_processed", it.writes);
    lines.add_zeros("evicted_clients sync_full sync_partial_ok sync_partial_err");
    lines.add_zeros("latest_fork_usec total_forks migrate_cached_sockets tracking_total_keys");
}

fn replication(Facts { front, report, .. }: &Facts<'_>, lines: &mut Lines) {
    let status = front.cluster.status();
    if is_unfit(front) {
        lines.add("role", "slave");
        lines.add("master_link_status", "down");
    } else {
        lines.add("role", "master");
    }
    lines.add("connected_slaves", 0);
    lines.add("master_failover_state", "no-failover");
    lines.add("master_repl_offset", status.committed());
    lines.add("repl_backlog_active", 0);
    if let Some(report) = report {
        lines.add("synod_role", report.role);
        lines.add("synod_members", report.members.len());
    }
    lines.add("synod_cluster", format_args!("{:016x}", front.cluster_number));
    lines.add("synod_connected_members", status.connected().len().max(1));
}

fn cpu(_: &Facts<'_>, lines: &mut Lines) {
    let names = ["user", "sys", "user_children", "sys_children"];
    for (name, seconds) in names.iter().zip(process::cpu_seconds().into_iter().flatten()) {
        lines.add(format_args!("used_cpu_{name}"), format_args!("{seconds:.6}"));
    }
}

fn commands(Facts { front, .. }: &Facts<'_>, lines: &mut Lines) {
    for (entry, calls) in lock(&front.statistics).commands() {
        let micros = calls.time.as_micros();
        let value = format!(
            "calls={},usec={micros},usec_per_call={:.2},rejected_calls={},failed_calls={}",
            calls.count,
            micros as f64 / calls.count.max(1) as f64,
            calls.rejected,
            calls.failed
        );
        lines.add(format_args!("cmdstat_{}", entry.name), value);
    }
}

fn errors(Facts { front, .. }: &Facts<'_>, lines: &mut Lines) {
    for (code, count) in &lock(&front.statistics).errors {
        lines.add(format_args!("errorstat_{code}"), format_args!("count={count}"));
    }
}

fn latencies(Facts { front, .. }: &Facts<'_>, lines: &mut Lines) {
    let settings = lock(&front.settings);
    if !settings.tracks_latency || settings.percentiles.is_empty() {
        return;
    }
    for (entry, calls) in lock(&front.statistics).commands() {
        let Some(latencies) = &calls.latencies else { continue };
        let values = settings.percentiles.iter().map(|percentile| {
            format!("p{percentile}={:.3}", latencies.value_at_percentile(*percentile) as f64 / 1e3)
        });
        let name = format!("latency_percentiles_usec_{}", entry.name);
        lines.add(name, Vec::from_iter(values).join(","));
    }
}

fn keyspace(Facts { census, .. }: &Facts<'_>, lines: &mut Lines) {
    for it in census.iter().flat_map(|census| &census.databases) {
        let value = format!("keys={},expires={},avg_ttl={}", it.keys, it.expiring, it.mean_ttl);
        lines.add(format_args!("db{}", it.database), value);
    }
}

/// Returns a gauge of the process, or 0 if its mode has none with that name.
pub(super) fn gauge(report: Option<&Report>, name: &str) -> u64 {
    let mut gauges = report.into_iter().flat_map(|report| &report.gauges);
    gauges.find(|(own, ..)| *own == name).map_or(0, |(.., value)| *value as u64)
}

impl Lines {
    /// Returns the text of a section.
    fn section(name: &str, write: impl FnOnce(&mut Lines)) -> String {
        let mut lines = Lines(format!("# {name}\r\n"));
        write(&mut lines);
        lines.0
    }

    fn add(&mut self, name: impl Display, value: impl Display) {
        _ = write!(self.0, "{name}:{value}\r\n");
    }

    /// Adds the counts of things that a node never does.
    fn add_zeros(&mut self, names: &str) {
        names.split(' ').for_each(|name| self.add(name, 0));
    }

    /// Adds a number of bytes, and its form for people.
    fn add_size(&mut self, name: &str, bytes: u64) {
        let units = [(40, 'T'), (30, 'G'), (20, 'M'), (10, 'K')];
        let human = match units.into_iter().find(|(bits, _)| bytes >> bits > 0) {
            Some((bits, unit)) => format!("{:.2}{unit}", bytes as f64 / (1u64 << bits) as f64),
            None => format!("{bytes}B"),
        };
        self.add(name, bytes);
        self.add(format_args!("{name}_human"), human);
    }
}
