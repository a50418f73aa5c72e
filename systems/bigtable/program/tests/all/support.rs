//! A cluster on a GFS and a lock service of one node each, and a client that blocks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bigtable_api::{Client, ClientOptions};
use bigtable_rows::{Error, Mutation, Read, Request, Response, Row, RowMutation, RowSet, Schema};
use bytes::Bytes;
use prost::Message;
use serde_json::Value;
use store_client::pb::{PutRequest, PutResponse, RangeRequest, RangeResponse};
use testkit::{Cluster, DEADLINE, Running, free_ports, wait_for};
use tokio::runtime::Runtime;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-bigtable");

pub const TABLE: &str = "projects/p/instances/i/tables/t";

/// A lease that a slow machine does not lose. A server that loses one forgets its orders, and its
/// requests get unknown outcomes.
pub const LONG_LEASE: &str = "--lease=15";

/// The lease of the tests that wait for its end.
pub const SHORT_LEASE: &str = "--lease=5";

/// The value of the only cell of each row.
pub type Values = BTreeMap<String, String>;

pub struct Services {
    pub gfs: Cluster,
    pub locks: Cluster,
}

/// A client whose calls block.
pub struct Caller {
    pub client: Client,
    pub runtime: Runtime,
}

pub fn start_gfs() -> Cluster {
    Cluster::prepared(installed("synod-gfs"), 1, &["--trust-user-name"], |_| {})
}

pub fn start_locks() -> Cluster {
    Cluster::new(installed("synod-etcd"), 1)
}

pub fn installed(name: &str) -> PathBuf {
    Some(Path::new(PROGRAM).with_file_name(name)).filter(|it| it.exists()).unwrap_or(name.into())
}

impl Services {
    pub fn start() -> Services {
        Services { gfs: start_gfs(), locks: start_locks() }
    }

    pub fn flags(&self) -> [String; 2] {
        [format!("--gfs={}", self.gfs.endpoint(0)), format!("--locks={}", self.locks.endpoint(0))]
    }

    pub fn and(&self, more: &[&str]) -> Vec<String> {
        self.flags().into_iter().chain(more.iter().map(ToString::to_string)).collect()
    }

    /// Returns the keys that have no lease, with their values.
    pub fn durable_keys(&self) -> Vec<(Bytes, Bytes)> {
        let found = self.keys().kvs.into_iter();
        found.filter(|key| key.lease == 0).map(|key| (key.key, key.value)).collect()
    }

    /// Stops the only server, and waits until its lease has ended.
    pub fn stop(&self, server: Running) {
        assert_eq!(server.stop().code, Some(0));
        let is_unlocked = || self.keys().kvs.iter().all(|key| key.lease == 0);
        wait_for("the end of the lease", || is_unlocked().then_some(()));
    }

    pub fn keys(&self) -> RangeResponse {
        let all = RangeRequest { key: "/".into(), range_end: "0".into(), ..Default::default() };
        self.call("KV", "Range", &all)
    }

    pub fn put(&self, keys: &[(Bytes, Bytes)]) {
        for (key, value) in keys.iter().cloned() {
            let _: PutResponse =
                self.call("KV", "Put", &PutRequest { key, value, ..Default::default() });
        }
    }

    /// Calls a method of the lock service.
    pub fn call<R: Message + Default>(
        &self,
        service: &str,
        method: &str,
        request: &impl Message,
    ) -> R {
        commands::program::runtime().unwrap().block_on(async {
            let (address, access) = (self.locks.endpoint(0), store_client::Access::default());
            let connection = store_client::Connection::open(&address, &access).await.unwrap();
            connection.request(service, method, &request.encode_to_vec()).await.unwrap()
        })
    }

    pub fn cluster(&self, nodes: u16, more: &[&str]) -> Cluster {
        let [gfs, locks] = self.flags();
        let mut flags = [&[&*gfs, &*locks], more].concat();
        if !more.contains(&SHORT_LEASE) {
            flags.push(LONG_LEASE);
        }
        Cluster::prepared(PROGRAM, nodes, &flags, |_| {})
    }
}

/// Starts a server by itself. Returns it with its addresses for clients and for peers.
pub fn serve(data: &Path, flags: &[String]) -> (Running, [String; 2]) {
    let port = free_ports(1);
    let addresses = [port, port + 1].map(|port| format!("127.0.0.1:{port}"));
    let own = [format!("--data={}", data.display()), format!("--listen={}", addresses.join("/"))];
    let first = ["serve", "--json", "--with-parent", LONG_LEASE].map(String::from);
    (Running::spawn(PROGRAM, &[&first, &own[..], flags].concat()), addresses)
}

/// Runs a command. Returns what it prints, or its error.
pub fn run(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(PROGRAM).args(arguments).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(text(&output.stderr) + &text(&output.stdout)),
    }
}

/// Waits until all tablets of the table are served and meet a condition, and returns them.
pub fn tablets(peers: &str, what: &str, holds: impl Fn(&[Value]) -> bool) -> Vec<Value> {
    wait_for(what, || {
        // The master learns of changes at this interval, and each look costs a process.
        std::thread::park_timeout(Duration::from_millis(100));
        let text = run(&["tablets", "t", "--json", "--endpoints", peers]).ok()?;
        let all = serde_json::from_str::<Value>(&text).unwrap()["tablets"].as_array()?.clone();
        // With --tiny, a slow machine is always compacting some tablet.
        let is_served = |it: &Value| it["state"] != "unassigned" && it["state"] != "loading";
        (all.iter().all(is_served) && holds(&all)).then_some(all)
    })
}

/// Returns `count` rows with values of about 1 KB that name their `round`, and barely compress.
pub fn values(count: u64, round: u64) -> Values {
    let mut random = model::Random::new(round);
    let mut noise = || String::from_iter((0..64).map(|_| format!("{:x}", random.below(u64::MAX))));
    (0..count).map(|row| (format!("row{row:03}"), format!("{round} {}", noise()))).collect()
}

pub fn write_request(values: &Values) -> Request {
    let entry = |(key, value): (&String, &String)| RowMutation {
        key: key.clone().into(),
        mutations: vec![Mutation::set("f", "q", 0, value.clone())],
    };
    Request::MutateRows { table: TABLE.into(), entries: values.iter().map(entry).collect() }
}

impl Caller {
    pub fn new(endpoint: &str) -> Caller {
        Caller::with(ClientOptions { endpoints: vec![endpoint.into()], ..Default::default() })
    }

    pub fn with(options: ClientOptions) -> Caller {
        let runtime = commands::program::runtime().unwrap();

        Caller { client: Client::new(ClientOptions { timeout: DEADLINE, ..options }), runtime }
    }

    pub fn execute(&self, request: Request) -> Result<Response, Error> {
        self.runtime.block_on(self.client.execute(request))
    }

    pub fn create(&self, splits: &[&'static str]) {
        let schema = Schema::with_families(&["f"]).unwrap();
        let splits = splits.iter().map(|row| (*row).into()).collect();
        self.create_table(Request::CreateTable { table: TABLE.into(), schema, splits });
    }

    /// Creates a table once the master is ready, and waits for the outcome if that is unknown.
    pub fn create_table(&self, request: Request) {
        self.execute(Request::ListTables { prefix: "".into() }).unwrap();
        let table = request.table().clone();
        if let Err(error) = self.execute(request) {
            assert!(error.is_unknown_outcome(), "{error}");
            wait_for("the table", || self.execute(Request::GetTable { table: table.clone() }).ok());
        }
    }

    /// Writes until every row is acknowledged.
    pub fn write(&self, values: &Values) {
        wait_for("an acknowledged write", || {
            let failure = match self.execute(write_request(values)) {
                Ok(Response::Mutated(results)) => results.into_iter().find_map(Result::err),
                other => Some(other.unwrap_err()),
            };
            assert!(failure.as_ref().is_none_or(Error::is_unknown_outcome), "{failure:?}");
            failure.is_none().then_some(())
        });
    }

    pub fn rows(&self, table: &str) -> Vec<Row> {
        self.runtime.block_on(self.client.read_rows(Read::new(table, RowSet::all()))).unwrap()
    }

    pub fn read(&self) -> Values {
        let text = |bytes: &[u8]| String::from_utf8(bytes.into()).unwrap();
        self.rows(TABLE).iter().map(|row| (text(&row.key), text(&row.cells[0].value))).collect()
    }

    /// Checks that the table has exactly these rows, and names the first that differs.
    #[track_caller]
    pub fn expect(&self, expected: &Values) {
        let found = self.read();
        let wrong = expected.iter().find(|(key, value)| found.get(*key) != Some(value));
        assert_eq!((found.len(), wrong.map(|(key, _)| key)), (expected.len(), None));
    }
}
