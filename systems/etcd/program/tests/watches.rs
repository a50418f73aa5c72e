//! Tests watches, leases, and the JSON form of the API with real clients and processes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use etcd_client::{
    Client, CompactionOptions, DeleteOptions, EventType, GetOptions, LeaseTimeToLiveOptions,
    PutOptions, WatchFilterType, WatchOptions, WatchStream,
};
use serde_json::{Value, json};
use testkit::DEADLINE;

use crate::cluster::{Cluster, PAUSE};

/// An event: its revision, its key and its new value, or `None` if the key was deleted.
type Change = (i64, String, Option<String>);

/// Returns the next events of a watcher, at least `count`.
async fn next(stream: &mut WatchStream, count: usize) -> Vec<Change> {
    let mut changes = Vec::new();
    while changes.len() < count {
        let response = tokio::time::timeout(DEADLINE, stream.message()).await;
        let response = response.expect("An event arrives.").unwrap().expect("The stream goes on.");
        changes.extend(response.events().iter().map(|event| {
            let kv = event.kv().expect("An event has a key.");
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let value = (event.event_type() == EventType::Put).then(|| text(kv.value()));
            (kv.mod_revision(), text(kv.key()), value)
        }));
    }
    changes
}

async fn put(client: &mut Client, key: &str, value: &str) -> i64 {
    let response = client.put(key, value, None).await.unwrap();
    response.header().unwrap().revision()
}

fn change(revision: i64, key: &str, value: &str) -> Change {
    (revision, key.into(), Some(value.into()))
}

#[tokio::test]
async fn watchers_receive_every_event_once_and_in_order() {
    let mut cluster = Cluster::new(3);
    let mut clients = cluster.clients().await;
    let first = put(&mut clients[0], "a/1", "old").await;
    let mut streams = Vec::new();
    for client in &mut clients {
        let options = WatchOptions::new().with_prefix().with_start_revision(first);
        streams.push(client.watch("a/", Some(options)).await.unwrap());
    }
    let mut expected = vec![change(first, "a/1", "old")];
    for number in 0..50 {
        let (key, value) = (format!("a/{}", number % 7), number.to_string());
        let revision = put(&mut clients[number % 3], &key, &value).await;
        put(&mut clients[0], "b", &value).await;
        expected.push(change(revision, &key, &value));
    }
    let delete = Some(DeleteOptions::new().with_prefix());
    let deleted = clients[1].delete("a/", delete).await.unwrap().header().unwrap().revision();
    expected.extend((0..7).map(|key| (deleted, format!("a/{key}"), None)));
    for (_, stream) in &mut streams {
        assert_eq!(next(stream, expected.len()).await, expected);
    }

    // The events continue at the other nodes when a leader fails.
    let leader = cluster.leader_after(0);
    cluster.kill(leader.node);
    let survivor = usize::from((leader.node + 1) % 3);
    let revision = put(&mut clients[survivor], "a/1", "new").await;
    let (mut watcher, mut stream) = streams.swap_remove(survivor);
    assert_eq!(next(&mut stream, 1).await, [change(revision, "a/1", "new")]);
    watcher.request_progress().await.unwrap();
    let progress = stream.message().await.unwrap().expect("The stream goes on.");
    assert!(progress.events().is_empty());
    assert_eq!(progress.header().unwrap().revision(), revision);
    watcher.cancel().await.unwrap();
    assert!(stream.message().await.unwrap().expect("The response says so.").canceled());
}

#[tokio::test]
async fn watchers_choose_what_they_receive() {
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    let first = put(&mut client, "a", "1").await;
    put(&mut client, "a", "2").await;
    client.delete("a", None).await.unwrap();

    let options = WatchOptions::new().with_start_revision(first).with_prev_key();
    let (_watcher, mut stream) = client.watch("a", Some(options)).await.unwrap();
    let response = stream.message().await.unwrap().expect("There are events.");
    let previous = response.events().iter().map(|e| e.prev_kv().map(|kv| kv.value().to_vec()));
    assert_eq!(previous.collect::<Vec<_>>(), [None, Some(b"1".into()), Some(b"2".into())]);

    let filters = [WatchFilterType::NoPut];
    let options = WatchOptions::new().with_start_revision(first).with_filters(filters);
    let (_watcher, mut stream) = client.watch("a", Some(options)).await.unwrap();
    assert_eq!(next(&mut stream, 1).await, [(first + 2, "a".into(), None)]);

    // A watcher can begin at the oldest readable revision, but not before it.
    client.compact(first + 1, Some(CompactionOptions::new())).await.unwrap();
    let from = |revision| Some(WatchOptions::new().with_start_revision(revision));
    let (_watcher, mut stream) = client.watch("a", from(first + 1)).await.unwrap();
    assert_eq!(next(&mut stream, 2).await[0], change(first + 1, "a", "2"));
    let (_watcher, mut stream) = client.watch("a", from(first)).await.unwrap();
    let response = stream.message().await.unwrap().expect("The response says why.");
    assert!(response.canceled());
    assert_eq!(response.compact_revision(), first + 1);
}

/// A client that does not read must not slow others down, and still gets everything.
#[tokio::test]
async fn a_slow_watcher_catches_up() {
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    let (_slow, mut slow) = client.watch("a", None).await.unwrap();
    let value = "x".repeat(100_000);
    let mut revisions = Vec::new();
    for _ in 0..100 {
        revisions.push(put(&mut client, "a", &value).await);
    }
    let seen = next(&mut slow, revisions.len()).await;
    assert_eq!(seen.into_iter().map(|(revision, ..)| revision).collect::<Vec<_>>(), revisions);
}

#[tokio::test]
async fn leases_expire_on_time_even_if_the_leader_fails() {
    /// The seconds of the lease: twice the time after which a node repeats a lost request.
    const TTL: i64 = 4;
    let ttl = Duration::from_secs(TTL as u64);
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader_after(0).node;
    let mut client = cluster.client((leader + 1) % 3).await;
    let deletions = WatchOptions::new().with_filters([WatchFilterType::NoPut]);
    let (_watcher, mut stream) = client.watch("leased", Some(deletions)).await.unwrap();
    let lease = client.lease_grant(TTL, None).await.unwrap().id();
    let attached = Some(PutOptions::new().with_lease(lease));
    client.put("leased", "x", attached).await.unwrap();
    let (mut keeper, mut kept) = client.lease_keep_alive(lease).await.unwrap();
    cluster.kill(leader);
    let mut last = Instant::now();
    // The lease lasts for as long as it is kept, whoever leads.
    let end = Instant::now() + ttl + Duration::from_secs(1);
    while last < end {
        tokio::time::sleep(PAUSE).await;
        last = Instant::now();
        keeper.keep_alive().await.unwrap();
        assert_eq!(kept.message().await.unwrap().expect("It is kept.").ttl(), TTL);
    }
    let options = Some(LeaseTimeToLiveOptions::new().with_keys());
    let time = client.lease_time_to_live(lease, options).await.unwrap();
    assert_eq!((time.granted_ttl(), time.keys().len()), (TTL, 1));
    assert_eq!(client.get("leased", Some(GetOptions::new())).await.unwrap().count(), 1);
    let (_, key, value) = next(&mut stream, 1).await.remove(0);
    assert_eq!((key.as_str(), value), ("leased", None));
    assert!(last.elapsed() >= ttl, "It expired after {:?}", last.elapsed());
    assert_eq!(client.lease_time_to_live(lease, None).await.unwrap().ttl(), -1);
}

/// Sends a request in HTTP/1.1, and returns the status and the body.
fn request(cluster: &Cluster, method: &str, path: &str, body: &str) -> (u16, String) {
    let mut stream = open(cluster, method, path, body);
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("The server responds.");
    let (head, body) = response.split_once("\r\n\r\n").expect("A response has a head.");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    let status = status.expect("A response has a status.");
    if !head.to_lowercase().contains("transfer-encoding: chunked") {
        return (status, body.to_string());
    }
    // A chunk is a line with its size, and one with its content. Responses in JSON are one line.
    let content: Vec<&str> = body.split("\r\n").skip(1).step_by(2).collect();
    (status, content.concat())
}

fn open(cluster: &Cluster, method: &str, path: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", cluster.base_port())).expect("It listens.");
    stream.set_read_timeout(Some(DEADLINE)).expect("The time is valid.");
    let length = body.len();
    let head = format!("{method} {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n");
    write!(stream, "{head}Content-Length: {length}\r\n\r\n{body}").expect("The server reads.");
    stream
}

fn call(cluster: &Cluster, path: &str, body: &Value) -> Value {
    let (status, text) = request(cluster, "POST", path, &body.to_string());
    let response: Value = serde_json::from_str(&text).expect("The response is JSON.");
    assert_eq!(status == 200, response.get("error").is_none(), "{status} {text}");
    response
}

#[test]
fn the_api_is_served_as_json() {
    let cluster = Cluster::new(1);
    // etcdctl divides by the size, so that of an empty store must not be 0, which JSON leaves out.
    let status = call(&cluster, "/v3/maintenance/status", &json!({}));
    assert!(status["dbSize"].is_string(), "{status}");
    let put = |value: &str| {
        let response = call(&cluster, "/v3/kv/put", &json!({ "key": "Zm9v", "value": value }));
        response["header"]["revision"].as_str().expect("A number is a string.").to_string()
    };
    let first = put("YmFy");
    let range = call(&cluster, "/v3/kv/range", &json!({ "key": "Zm9v" }));
    assert_eq!((&range["count"], &range["kvs"][0]["value"]), (&json!("1"), &json!("YmFy")));
    assert_eq!(range["kvs"][0]["mod_revision"], json!(first));
    let members = call(&cluster, "/v3/cluster/member/list", &json!({}));
    assert_eq!(members["members"][0]["name"], "n0");
    let lease = call(&cluster, "/v3/lease/grant", &json!({ "TTL": 60 }));
    let kept = call(&cluster, "/v3/lease/keepalive", &json!({ "ID": lease["ID"] }));
    assert_eq!(kept["result"]["TTL"], "60");
    let error = call(&cluster, "/v3/lease/revoke", &json!({ "ID": "1" }));
    assert_eq!(error["message"], "etcdserver: requested lease not found");

    let create = json!({ "create_request": { "key": "Zm9v", "start_revision": first } });
    let stream = open(&cluster, "POST", "/v3/watch", &create.to_string());
    let lines = BufReader::new(stream).lines().map(|line| line.expect("The stream goes on."));
    let mut results = lines.filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    let mut event = || loop {
        let result = results.find(|line| line.is_object()).expect("The stream goes on.");
        if let Some(events) = result["result"]["events"].as_array() {
            return events[0]["kv"]["value"].clone();
        }
    };
    assert_eq!(event(), "YmFy");
    put("YmF6");
    assert_eq!(event(), "YmF6");
}

#[test]
fn probes_and_metrics_are_served() {
    let cluster = Cluster::new(1);
    let get = |path| request(&cluster, "GET", path, "");
    let health = get("/health");
    assert_eq!(health.0, 200);
    assert_eq!(serde_json::from_str::<Value>(&health.1).expect("It is JSON.")["health"], "true");
    assert_eq!((get("/livez"), get("/readyz")), ((200, "ok\n".into()), (200, "ok\n".into())));
    assert!(get("/version").1.contains("etcdserver"));
    assert_eq!(get("/nothing").0, 404);
    let put = async { cluster.client(0).await.put("key", "value", None).await.unwrap() };
    tokio::runtime::Runtime::new().unwrap().block_on(put);
    let metrics = get("/metrics").1;
    let labels = r#"grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary""#;
    assert!(metrics.contains(&format!(r#"_total{{grpc_code="OK",{labels}}} 1"#)), "{metrics}");
    assert!(metrics.contains("\netcd_server_has_leader 1\n"), "{metrics}");
    assert!(metrics.contains("etcd_disk_wal_fsync_duration_seconds_count"), "{metrics}");
}

#[tokio::test]
async fn a_long_history_comes_in_fragments_of_one_response() {
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    for _ in 0..3 {
        put(&mut client, "key", &"x".repeat(1 << 20)).await;
    }
    let options = WatchOptions::new().with_start_revision(1).with_fragment();
    let (_watcher, mut stream) = client.watch("key", Some(options)).await.unwrap();
    let first = tokio::time::timeout(DEADLINE, stream.message()).await.unwrap().unwrap().unwrap();
    assert!(format!("{first:?}").contains("fragment: true"), "More fragments follow.");
}
