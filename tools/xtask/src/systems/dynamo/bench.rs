//! The benchmarks beside Redis with two replicas and beside Cassandra. Both sync every write.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use tempfile::TempDir;

use super::cassandra::{Cassandra, Operation};
use crate::measure::{Benchmark, Contender, Round, Samples, counted};
use crate::process::{Background, Run, command};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The time in which a replica catches up, and its allocator returns free memory.
const SETTLING: Duration = Duration::from_secs(3);

/// Each point, with its operation of `bench` for Synod and for Redis, and its number of clients.
const POINTS: [(&str, &str, &str, u64); 5] = [
    ("SET on two disks", "set", "set-wait", 1),
    ("SET on two disks", "set", "set-wait", 64),
    ("GET with R=1", "read-one", "read", 1),
    ("GET with R=1", "read-one", "read", 64),
    ("GET with R=2", "read", "read", 64),
];

/// Each point of `redis-benchmark`: its name, and its flags. All use 100,000 random keys.
const MODE_POINTS: [(&str, &str); 4] = [
    ("SET, 50 clients", "-t set -r 100000"),
    ("GET, 50 clients", "-t get -r 100000"),
    ("SET, pipeline of 100", "-t set -r 100000 -c 1 -P 100"),
    ("GET, pipeline of 100", "-t get -r 100000 -c 1 -P 100"),
];

/// The name and the flags of each mode.
const MODE_FLAGS: [(&str, &[&str]); 2] =
    [("leaderless", &["--leaderless"]), ("consistent", &["--consistent"])];

/// The fills after which a benchmark fails if none has added anything.
const FILL_ATTEMPTS: usize = 3;

/// The length of a pipeline. If a run ends within one, `redis-benchmark` counts too many responses,
/// and can abort with "All clients disconnected".
const PIPELINE: u64 = 100;

/// The requests of a trial, whose rate decides how many take --seconds.
const TRIAL_REQUESTS: u64 = 1_000;

/// A bound for that rate, which is infinite if the trial takes less than a millisecond.
const MAX_RATE: f64 = 1e6;

/// Rates of both modes under Redis' own benchmark.
pub const MODES: Benchmark = Benchmark {
    name: "modes",
    about: "redis-benchmark in both modes, beside a Redis that does not wait for its replicas",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| modes(round, it, samples)),
};

/// Rates and latencies.
pub const RATES: Benchmark = Benchmark {
    name: "rates",
    about: "writes and reads of 256 bytes, with 1 and 64 clients",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| rates(round, it, samples)),
};

/// The memory for many keys.
pub const MEMORY: Benchmark = Benchmark {
    name: "memory",
    about: "the memory of a node for each of --writes keys of 256 bytes",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| memory(round, it, samples)),
};

/// The memory for each type in the consistent mode.
pub const TYPES: Benchmark = Benchmark {
    name: "types",
    about: "the memory of a node in both modes for each of --writes small keys or elements",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| types(round, it, samples)),
};

/// Data of one type. In its words, `R` is a random number of 12 digits, and `N` counts from 0.
struct Shape {
    name: &'static str,
    command: &'static str,
    /// The words that the command repeats, and how often.
    element: (&'static str, usize),
    /// The command that counts what was added.
    counter: &'static str,
}

impl Shape {
    const fn keys(name: &'static str, command: &'static str, each: (&'static str, usize)) -> Shape {
        Shape { name, command, element: each, counter: "DBSIZE" }
    }

    const fn large(name: &'static str, command: &'static str, counter: &'static str) -> Shape {
        Shape { name, command, element: ("", 0), counter }
    }
}

const SHAPES: [Shape; 10] = [
    Shape::keys("string of 16 bytes", "SET key:R 0123456789abcdef", ("", 0)),
    Shape::keys("the same with an expiry", "SET key:R 0123456789abcdef EX 9999", ("", 0)),
    Shape::keys("hash of 10 fields", "HSET key:R", ("fieldN N", 10)),
    Shape::keys("sorted set of 10 members", "ZADD key:R", ("N memberN", 10)),
    Shape::keys("set of 100 numbers", "SADD key:R", ("N", 100)),
    Shape::keys("list of 100 numbers", "RPUSH key:R", ("N", 100)),
    Shape::large("field of one hash", "HSET key field:R value:R", "HLEN key"),
    Shape::large("member of one sorted set", "ZADD key R member:R", "ZCARD key"),
    Shape::large("member of one set", "SADD key member:R", "SCARD key"),
    Shape::large("element of one list", "RPUSH key element:R", "LLEN key"),
];

/// Rates with more nodes, and writes while one dies.
pub const GROWTH: Benchmark = Benchmark {
    name: "growth",
    about: "64 clients of 3, 5 and 7 nodes, and the writes that fail while a node is killed",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| growth(round, it, samples)),
};

/// Rates beside Cassandra, which is not the system's usual peer.
pub const CASSANDRA: Benchmark = Benchmark {
    name: "cassandra",
    about: "64 clients beside Cassandra at QUORUM, which warms up for 4 minutes",
    has_peer: false,
    round: beside_cassandra,
};

/// Cassandra's warm-up is long, so one round beside it measures each point so many times.
const TURNS: usize = 3;

/// Nodes of Synod, or a primary of Redis with its replicas, on loopback.
struct Cluster {
    nodes: Vec<Background>,
    ports: Vec<u16>,
    _folder: TempDir,
}

impl Cluster {
    /// Starts a cluster of Redis, or a leaderless one.
    fn start(program: &Path, is_peer: bool, count: u16, profile: Option<&Path>) -> Result<Cluster> {
        Cluster::start_with(program, is_peer, count, profile, &["--leaderless"])
    }

    /// Starts a cluster whose nodes of Synod have further flags.
    fn start_with(
        program: &Path,
        is_peer: bool,
        count: u16,
        profile: Option<&Path>,
        flags: &[&str],
    ) -> Result<Cluster> {
        let (first, folder) = (ports::reserve(10 * count), tempfile::tempdir()?);
        let ports = Vec::from_iter((0..count).map(|node| first + 10 * node));
        let members = ports.iter().map(|port| format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1));
        let (members, mut nodes) = (Vec::from_iter(members).join(","), Vec::new());
        for (node, port) in ports.iter().enumerate() {
            let (data, mut server) = (folder.path().join(node.to_string()), Command::new(program));
            if is_peer {
                std::fs::create_dir(&data)?;
                let own = format!(
                    "--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync always \
                     --repl-diskless-sync-delay 0"
                );
                server.args(own.split_whitespace()).args(["--save", "", "--dir"]).arg(data);
                (node > 0).then(|| server.args(["--replicaof", "127.0.0.1", &first.to_string()]));
            } else {
                let own = format!("serve --cluster=1 --node={node} --members={members} --data");
                server.args(own.split(' ')).arg(data).args(flags);
            }
            server.envs(profile.map(|profile| ("LLVM_PROFILE_FILE", profile)));
            nodes.push(server.stdout(Stdio::null()).stderr(Stdio::null()).start()?);
        }
        for (node, port) in nodes.iter_mut().zip(&ports) {
            node.wait_for(TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", *port))?))?;
        }
        // Redis must have its replicas, and Synod its complete primaries.
        let (question, answer) = if is_peer { ("WAIT 2 100", "2") } else { ("DBSIZE", "0") };
        nodes[0].wait_for(TIMEOUT, || {
            ensure!(ask(first, question)? == answer, "it is not ready");
            Ok(())
        })?;
        Ok(Cluster { nodes, ports, _folder: folder })
    }
}

fn ask(port: u16, words: &str) -> Result<String> {
    Ok(command("redis-cli", &format!("-h 127.0.0.1 -p {port} {words}")).read()?.trim().into())
}

/// Returns the command that lets clients use these ports.
fn load(generator: &Path, ports: &[u16], arguments: &str) -> Command {
    let endpoints = Vec::from_iter(ports.iter().map(|port| format!("127.0.0.1:{port}"))).join(",");
    let mut bench =
        command(generator, &format!("bench {arguments} --json --endpoints {endpoints}"));
    bench.env("LLVM_PROFILE_FILE", "/dev/null");
    bench
}

/// Returns a figure of a report of `bench`.
fn figure(report: &str, name: &str) -> Result<f64> {
    let figures: Value = serde_json::from_str(report)?;
    figures[name].as_f64().with_context(|| format!("{report} has no {name}"))
}

/// Adds the figures of a report of `bench`. Fails if a request has failed.
fn add(samples: &mut Samples, contender: &Contender, point: &str, report: &str) -> Result<()> {
    ensure!(figure(report, "errors")? == 0.0, "errors: {report}");
    samples.add(contender.name, point, "requests/s", figure(report, "requests_per_second")?);
    samples.add(contender.name, point, "p99 us", figure(report, "p99_us")?);
    Ok(())
}

/// Measures at one node after the other, because a client may or may not have reached the leader or
/// the coordinator. Redis takes all requests at its primary.
fn modes(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    for (mode, flags) in MODE_FLAGS {
        let cluster = Cluster::start_with(&contender.program, contender.is_peer, 3, None, flags)?;
        for (name, options) in MODE_POINTS {
            let point = format!("{mode}: {name}");
            if !round.size.includes(&point) {
                continue;
            }
            let mut seconds_for_each = 0.0;
            for port in &cluster.ports {
                let port = if contender.is_peer { cluster.ports[0] } else { *port };
                let estimate = redis_benchmark(port, options, TRIAL_REQUESTS)?;
                let requests =
                    (estimate.min(MAX_RATE) as u64 * round.size.seconds).max(TRIAL_REQUESTS);
                let requests = requests.next_multiple_of(PIPELINE);
                seconds_for_each += 1.0 / redis_benchmark(port, options, requests)?;
            }
            let rate = cluster.ports.len() as f64 / seconds_for_each;
            samples.add(contender.name, &point, "requests/s", rate);
        }
    }
    Ok(())
}

/// Returns the requests a second of one test.
pub fn redis_benchmark(port: u16, options: &str, requests: u64) -> Result<f64> {
    let arguments = format!("-h 127.0.0.1 -p {port} --csv -n {requests} {options}");
    let report = command("redis-benchmark", &arguments).read()?;
    let rate = report.lines().last().and_then(|line| line.split(',').nth(1));
    let rate = rate.and_then(|text| text.trim_matches('"').parse().ok());
    rate.with_context(|| format!("redis-benchmark has printed no rate: {report}"))
}

fn rates(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let cluster = Cluster::start(&contender.program, contender.is_peer, 3, None)?;
    load(round.generator, &cluster.ports[..1], "set --clients 64 --seconds 3").read()?;
    for (name, own, of_peer, clients) in POINTS {
        let (point, seconds) =
            (format!("{name}, {}", counted(clients, "client")), round.size.seconds);
        if round.size.includes(&point) {
            let operation = if contender.is_peer { of_peer } else { own };
            // Only Redis' primary takes writes.
            let ports = &cluster.ports[..if operation == "set-wait" { 1 } else { 3 }];
            let arguments = format!("{operation} --clients {clients} --seconds {seconds}");
            let report = load(round.generator, ports, &arguments).read()?;
            add(samples, contender, &point, &report)?;
        }
    }
    Ok(())
}

fn memory(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let cluster = Cluster::start(&contender.program, contender.is_peer, 3, None)?;
    let (port, writes, before) =
        (cluster.ports[0], round.size.writes, cluster.nodes[1].resident_mib()?);
    let fill = format!("-h 127.0.0.1 -p {port} -q -t set -d 256 -c 256 -r 2000000000 -n {writes}");
    command("redis-benchmark", &fill).read()?;
    let (keys, after) = (ask(port, "DBSIZE")?.parse::<f64>()?, cluster.nodes[1].resident_mib()?);
    samples.add(contender.name, "empty", "MiB of a node", before);
    samples.add(
        contender.name,
        &counted(writes, "key"),
        "bytes for each key",
        (after - before) * 1_048_576.0 / keys,
    );
    Ok(())
}

fn types(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    for (mode, flags) in MODE_FLAGS {
        for shape in SHAPES {
            let point = format!("{mode}: {}", shape.name);
            if round.size.includes(&point) {
                let cluster =
                    Cluster::start_with(&contender.program, contender.is_peer, 3, None, flags)?;
                let bytes = bytes_for_each(cluster, &shape, round.size.writes)?;
                samples.add(contender.name, &point, "bytes", bytes);
            }
        }
    }
    Ok(())
}

/// Measures a second fill, because the first one also fills the buffers of the log.
fn bytes_for_each(mut cluster: Cluster, shape: &Shape, writes: u64) -> Result<f64> {
    let Shape { command, element: (element, count), counter, .. } = *shape;
    let elements = (0..count).map(|number| element.replace('N', &number.to_string()));
    let words = format!("{command} {}", Vec::from_iter(elements).join(" "));
    let words = words.replace(":R", ":__rand_int__").replace(" R ", " __rand_int__ ");
    let port = cluster.ports[0];
    let mut fill = || -> Result<[f64; 2]> {
        let options = format!("-c 100 -P 4 -r 2000000000 {}", words.trim_end());
        redis_benchmark(port, &options, writes.next_multiple_of(PIPELINE))?;
        let count = ask(port, counter)?.parse()?;
        cluster.nodes[1].keep_running(SETTLING)?;
        Ok([count, cluster.nodes[1].resident_mib()?])
    };
    let [first_count, first_mib] = fill()?;
    // Two runs of `redis-benchmark` can have the same seed, which is the time XOR the process id.
    for _ in 0..FILL_ATTEMPTS {
        let [count, mib] = fill()?;
        if count > first_count {
            return Ok((mib - first_mib) * 1_048_576.0 / (count - first_count));
        }
    }
    bail!("`{counter}` stays at {first_count}")
}

fn growth(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let (name, seconds) = (contender.name, round.size.seconds);
    for count in [3, 5, 7] {
        let point = format!("{count} nodes");
        let mut cluster = Cluster::start(&contender.program, false, count, None)?;
        let arguments = |operation| format!("{operation} --clients 64 --seconds {seconds}");
        for operation in ["set", "read", "incr"] {
            let report = load(round.generator, &cluster.ports, &arguments(operation)).read()?;
            ensure!(figure(&report, "errors")? == 0.0, "errors: {report}");
            let rate = figure(&report, "requests_per_second")?;
            ensure!(rate > 0.0, "no request has ended in time: {report}");
            samples.add_relative(name, &point, &format!("{operation} rate"), rate);
            let p99_us = figure(&report, "p99_us")?;
            samples.add_detail(name, &point, &format!("{operation} p99 us"), p99_us);
        }
        let mut bench = load(round.generator, &cluster.ports[1..], &arguments("set"));
        let report = std::thread::scope(|scope| {
            let running = scope.spawn(move || bench.read());
            cluster.nodes[0].keep_running(Duration::from_secs(seconds))?;
            cluster.nodes[0].kill();
            running.join().expect("A command does not panic.")
        })?;
        samples.add(name, &point, "failed sets during a kill", figure(&report, "errors")?);
        let rate = figure(&report, "requests_per_second")?;
        samples.add_detail(name, &point, "set rate during a kill", rate);
        samples.add_detail(name, &point, "set p99 us during a kill", figure(&report, "p99_us")?);
    }
    Ok(())
}

fn beside_cassandra(round: &Round, samples: &mut Samples) -> Result<()> {
    let seconds = round.size.seconds;
    let mut points = vec![
        ("write to a quorum, 64 clients", "set", Operation::Write),
        ("read from a quorum, 64 clients", "read", Operation::Read),
    ];
    points.retain(|(point, ..)| round.size.includes(point));
    let cassandra = (!round.no_peer && !points.is_empty()).then(Cassandra::start).transpose()?;
    if let Some(cassandra) = &cassandra {
        cassandra.warm_up()?;
    }
    let mut clusters = Vec::new();
    for contender in &round.contenders {
        let cluster = Cluster::start(&contender.program, false, 3, None)?;
        load(round.generator, &cluster.ports, "set --clients 64 --seconds 3").read()?;
        clusters.push((contender, cluster));
    }
    for &(point, own, operation) in points.iter().cycle().take(TURNS * points.len()) {
        for (contender, cluster) in &clusters {
            let arguments = format!("{own} --clients 64 --seconds {seconds}");
            let report = load(round.generator, &cluster.ports, &arguments).read()?;
            add(samples, contender, point, &report)?;
        }
        if let Some(cassandra) = &cassandra {
            let report = cassandra.load(operation, 64, seconds)?;
            samples.add("cassandra", point, "requests/s", report.requests_per_second);
            samples.add("cassandra", point, "p99 us", report.p99_us);
        }
    }
    Ok(())
}

/// Runs a typical load for profile-guided optimisation.
pub fn train(program: &Path, profile: &Path) -> Result<()> {
    let mut cluster = Cluster::start(program, false, 3, Some(profile))?;
    load(program, &cluster.ports, "set read read-one incr --clients 1,64 --seconds 2").read()?;
    // Nodes write their profiles when they stop.
    cluster.nodes.iter_mut().try_for_each(|node| node.stop())
}
