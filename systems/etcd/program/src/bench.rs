//! `synod bench`: measures clusters under load.

use clap::Args;
use clap::builder::PossibleValuesParser;
use commands::cluster::bench::{self, BenchFlags, Target, WARM_UP};
use commands::failure::Failure;
use commands::program::runtime;
use load::{Cluster, Load, Operation, Pace};
use measure::Measurement;
use node::Url;
use serde_json::json;
use store_client::Access;

use crate::access::ClientTls;

/// The loads that use streams, and are therefore no [`Operation`].
const WATCH: &str = "watch";
const LEASE: &str = "lease";

const EXAMPLES: &str = "\
Clients repeat one request with random keys. Each waits for a response before it sends its next
request. With --rate, requests are due at fixed times instead, as from many independent users: if
the cluster is too slow, requests wait, and their latency includes that time.

  synod bench                                   puts and gets with 1 and 64 clients
  synod bench put --clients 256 --value-size 4096
  synod bench put --rate 5000 --clients 512 --chart latency.html
  synod bench watch --clients 100,1000          events at 100 and at 1,000 watchers
  synod bench --endpoints https://db1:2379 --cacert ca.crt --user root:secret
  synod bench --endpoints synod=127.0.0.1:2379,127.0.0.1:2389 --endpoints etcd=10.0.0.1:2379

With watch, the clients watch one key, each in a stream of its own. Another client writes the key,
at most --rate times a second, and waits until all have the event. Each event at each watcher counts
as a request, and its latency begins with the write. With lease, the grant of a lease and one
keep-alive count as a request.

Clusters are measured in turns, round by round, so that a change of the machine affects all of them.
The keys begin with synod-bench/ and are deleted in the end, and the leases are revoked.";

/// The arguments of `synod bench`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Bench {
    /// What clients do: get is linearizable, local-get is not; range reads 100 keys, and
    /// large-range 10,000; txn compares and writes a key; watch receives events; lease is granted
    /// a lease and keeps it alive
    #[arg(default_values = ["put", "get"], value_parser = PossibleValuesParser::new(names()))]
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
    #[command(flatten)]
    flags: BenchFlags,
    /// The number of keys
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// The size of a value in bytes
    #[arg(long, default_value_t = 256)]
    value_size: usize,
}

/// A cluster with its name.
struct Named<'a> {
    name: &'a str,
    cluster: Cluster,
    bench: &'a Bench,
}

impl Bench {
    /// Returns whether the command draws a chart, which needs the lab.
    pub fn has_chart(&self) -> bool {
        self.flags.chart.is_some()
    }

    /// Measures and prints. Fails if a cluster cannot be reached.
    pub fn run(self) -> Result<(), Failure> {
        self.flags.check()?;
        runtime()?.block_on(self.measure_all()).map_err(Failure::new)
    }

    async fn measure_all(&self) -> Result<(), String> {
        let mut clusters = Vec::new();
        for endpoints in &self.endpoints {
            let (name, addresses) = endpoints.split_once('=').unwrap_or((endpoints, endpoints));
            let cluster = self.connect(&Url::parse_list(addresses)?).await?;
            cluster.fill(self.keys, self.value_size).await?;
            clusters.push(Named { name, cluster, bench: self });
        }
        let is_chosen = |name: &String| self.operations.contains(name);
        let operations = Vec::from_iter(names().map(String::from).filter(is_chosen));
        let fields = [("keys", json!(self.keys)), ("value_size", json!(self.value_size))];
        let results = bench::run(&self.flags, &operations, &clusters, &fields).await?;
        for named in &clusters {
            named.cluster.clean(self.keys).await?;
            named.cluster.revoke_leases().await?;
        }
        self.flags.write_chart(&results).map_err(|error| error.to_string())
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
}

impl Target for Named<'_> {
    fn name(&self) -> &str {
        self.name
    }

    async fn measure(
        &self,
        operation: &str,
        clients: usize,
        flags: &BenchFlags,
    ) -> Result<Measurement, String> {
        let pace = Pace { rate: flags.rate, warm_up: WARM_UP, time: flags.time() };
        let (cluster, &Bench { keys, value_size, .. }) = (&self.cluster, self.bench);
        match operation {
            WATCH => return cluster.measure_watchers(clients, value_size, pace).await,
            LEASE => return cluster.measure_leases(clients, pace).await,
            _ => {}
        }
        let known = Operation::ALL.into_iter().find(|known| known.to_string() == operation);
        let operation = known.ok_or_else(|| format!("there is no operation {operation}"))?;
        let Pace { rate, warm_up, time } = pace;
        cluster.measure(&Load { operation, clients, rate, keys, value_size, warm_up, time }).await
    }
}

/// Returns the names of all loads, in the order in which they are measured.
fn names() -> impl Iterator<Item = &'static str> {
    Operation::ALL.map(Operation::name).into_iter().chain([WATCH, LEASE])
}
