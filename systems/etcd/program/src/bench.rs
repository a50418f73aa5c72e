//! `synod bench`: measures clusters under load.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use commands::failure::Failure;
use commands::file;
use commands::print::print_line;
use draw::{Options, Series, Shape};
use load::{Access, Cluster, Load, Measurement, Operation};
use serde_json::json;
use server::Url;

use crate::access::ClientTls;

const EXAMPLES: &str = "\
Clients repeat one request with random keys. Each waits for a response before it sends its next
request. With --rate, requests are due at fixed times instead, as from many independent users: if
the cluster is too slow, requests wait, and their latency includes that time.

  synod bench                                   puts and gets with 1 and 64 clients
  synod bench put --clients 256 --value-size 4096
  synod bench put --rate 5000 --clients 512 --chart latency.html
  synod bench --endpoints https://db1:2379 --cacert ca.crt --user root:secret
  synod bench --endpoints synod=127.0.0.1:2379,127.0.0.1:2389 --endpoints etcd=10.0.0.1:2379

Clusters are measured in turns, round by round, so that a change of the machine affects all of them.
The keys begin with synod-bench/ and are deleted in the end.";

/// The arguments of `synod bench`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Bench {
    /// What clients do: get is linearizable, local-get is not; range reads 100 keys, and
    /// large-range 10,000; txn compares and writes a key
    #[arg(default_values = ["put", "get"],
        value_parser = PossibleValuesParser::new(Operation::ALL.map(Operation::name)))]
    operations: Vec<String>,
    /// The client addresses of a cluster, with an optional name: NAME=ADDRESS,... Repeat it to
    /// compare clusters
    #[arg(long, value_name = "ADDRESSES", default_value = "127.0.0.1:2379")]
    endpoints: Vec<String>,
    #[command(flatten)]
    tls: ClientTls,
    /// Log in as this user
    #[arg(long, value_name = "NAME:PASSWORD", env = "ETCDCTL_USER", hide_env_values = true,
        value_parser = crate::serve::user)]
    user: Option<(String, String)>,
    /// How many clients there are; several numbers are measured one after the other
    #[arg(long, value_delimiter = ',', default_values_t = [1, 64])]
    clients: Vec<usize>,
    /// How many requests are due every second
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// The number of keys
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// The size of a value in bytes
    #[arg(long, default_value_t = 256)]
    value_size: usize,
    /// How many seconds each measurement takes, after one second that does not count
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// How often each measurement is repeated
    #[arg(long, default_value_t = 1)]
    rounds: u64,
    /// Write a chart of the latencies to this file (.html)
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Print JSON, one object per line
    #[arg(long)]
    json: bool,
}

/// A cluster with its name.
struct Named {
    name: String,
    cluster: Cluster,
}

impl Bench {
    /// Measures and prints. Fails if a cluster cannot be reached.
    pub fn run(self) -> Result<(), Failure> {
        file::can_write_all([self.chart.as_deref()])?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(error.to_string()))?;
        runtime.block_on(self.measure_all()).map_err(Failure::new)
    }

    async fn measure_all(&self) -> Result<(), String> {
        let mut clusters = Vec::new();
        for endpoints in &self.endpoints {
            let (name, addresses) = endpoints.split_once('=').unwrap_or((endpoints, endpoints));
            let cluster = self.connect(&Url::parse_list(addresses)?).await?;
            cluster.fill(self.keys, self.value_size).await?;
            clusters.push(Named { name: name.into(), cluster });
        }
        let mut charts = Vec::new();
        let chosen =
            |operation: &Operation| self.operations.iter().any(|name| name == operation.name());
        for operation in Operation::ALL.into_iter().filter(chosen) {
            for &clients in &self.clients {
                let load = self.load(operation, clients);
                let mut results = vec![Measurement::default(); clusters.len()];
                for _ in 0..self.rounds.max(1) {
                    for (named, result) in clusters.iter().zip(&mut results) {
                        result.merge(named.cluster.measure(&load).await?);
                    }
                }
                self.report(&load, &clusters, &results);
                charts.push(chart(&load, &clusters, &results));
            }
        }
        for named in &clusters {
            named.cluster.clean(self.keys).await?;
        }
        let page = || draw::gallery("Latency under load", &charts, &Options::default());
        let written = self.chart.as_ref().map_or(Ok(()), |path| file::write(path, page()));
        written.map_err(|error| error.to_string())
    }

    async fn connect(&self, urls: &[Url]) -> Result<Cluster, String> {
        let text = |failure: Failure| failure.to_string();
        let has_flags = self.tls.load().map_err(text)?.clients.is_some();
        let urls: Vec<Url> = urls.iter().map(|url| url.or_tls(has_flags)).collect();
        let mut access = Access::new(self.user.clone());
        if urls.iter().any(Url::is_secure) {
            access = access.with_config(&self.tls.credentials().map_err(text)?.client());
        }
        Cluster::connect(&urls.iter().map(Url::to_string).collect::<Vec<_>>(), &access).await
    }

    fn load(&self, operation: Operation, clients: usize) -> Load {
        Load {
            operation,
            clients: clients.max(1),
            rate: self.rate,
            keys: self.keys,
            value_size: self.value_size,
            warm_up: Duration::from_secs(1),
            time: Duration::from_secs(self.seconds),
        }
    }

    fn report(&self, load: &Load, clusters: &[Named], results: &[Measurement]) {
        let all = clusters.iter().zip(results);
        if self.json {
            return all.for_each(|(named, result)| {
                print_line(as_json(load, &named.name, result));
            });
        }
        let clients = if load.clients == 1 { "client" } else { "clients" };
        print_line(format_args!("{}, {} {clients}", load.operation, load.clients));
        print_line(format_args!(
            "  {:>12} {:>9} {:>9} {:>9} {:>9}  cluster",
            "requests/s", "median", "99 %", "99.9 %", "longest"
        ));
        for (named, result) in all {
            let latencies = &result.latencies;
            let [median, p99, p999] = [0.5, 0.99, 0.999].map(|share| latencies.quantile(share));
            let [median, p99, p999, longest] = [median, p99, p999, latencies.longest()].map(millis);
            print_line(format_args!(
                "  {:>12.0} {median:>9} {p99:>9} {p999:>9} {longest:>9}  {}",
                result.rate(),
                named.name
            ));
            if let Some(error) = &result.first_error {
                let errors = result.errors;
                print_line(format_args!("  {errors} requests failed; the first: {error}"));
            }
        }
        print_line("");
    }
}

fn as_json(load: &Load, name: &str, result: &Measurement) -> serde_json::Value {
    let micros = |duration: Duration| duration.as_nanos() as f64 / 1e3;
    let quantile = |share| micros(result.latencies.quantile(share));
    json!({
        "cluster": name, "operation": load.operation.to_string(), "clients": load.clients,
        "rate": load.rate, "keys": load.keys, "value_size": load.value_size,
        "seconds": result.time.as_secs_f64(), "requests": result.latencies.count(),
        "requests_per_second": result.rate(), "errors": result.errors,
        "first_error": result.first_error, "p50_us": quantile(0.5), "p90_us": quantile(0.9),
        "p99_us": quantile(0.99), "p999_us": quantile(0.999),
        "longest_us": micros(result.latencies.longest()),
    })
}

/// Returns a chart of how many requests take how long, without the slowest hundredth, which would
/// hide the others.
fn chart(load: &Load, clusters: &[Named], results: &[Measurement]) -> (String, String) {
    let series = clusters.iter().zip(results).enumerate().map(|(group, (named, result))| {
        let point = |percent: u32| {
            let latency = result.latencies.quantile(f64::from(percent) / 100.0);
            (latency.as_secs_f64() * 1e3, f64::from(percent))
        };
        let points = (1..100).map(point).collect();
        Series { name: named.name.clone(), shape: Shape::Line, group, points }
    });
    let series: Vec<Series> = series.collect();
    let title = format!("{}, clients: {}", load.operation, load.clients);
    let (x, y) = ("latency in ms", "requests within that time, in %");
    (
        "The slowest hundredth is left out.".into(),
        draw::chart(&title, x, y, &series, &Options::default()),
    )
}

/// Returns a duration with three digits.
fn millis(duration: Duration) -> String {
    let millis = duration.as_secs_f64() * 1e3;
    match millis {
        0.0..10.0 => format!("{millis:.2} ms"),
        10.0..100.0 => format!("{millis:.1} ms"),
        _ => format!("{millis:.0} ms"),
    }
}
