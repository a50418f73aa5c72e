//! Agents as processes, with a real store.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use testkit::{Cluster, Collector, Running, free_ports, wait_for};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-mesh");

pub const TOKEN: &str = "0123456789abcdef";

pub struct Agent {
    pub process: Running,
    pub port: u16,
}

pub fn store_program() -> PathBuf {
    let beside = Path::new(PROGRAM).with_file_name("synod-etcd");
    if beside.exists() { beside } else { "synod-etcd".into() }
}

pub fn store() -> Cluster {
    Cluster::new(store_program(), 1)
}

impl Agent {
    pub fn start(store: &Cluster, name: &str, flags: &str) -> Agent {
        Agent::start_at(&store.endpoint(0), name, flags)
    }

    pub fn start_at(store: &str, name: &str, flags: &str) -> Agent {
        let port = free_ports(1);
        let words = format!(
            "serve --with-parent --name={name} --store={store} --gossip-interval=40 \
             --listen=127.0.0.1:{port}/127.0.0.1:{} {flags}",
            port + 1
        );
        let arguments = Vec::from_iter(words.split_whitespace().map(String::from));
        let mut process = Running::spawn(PROGRAM, &arguments);
        process.wait_for("answers queries");
        Agent { process, port }
    }

    pub fn join(&self) -> String {
        format!("--join=127.0.0.1:{}", self.port + 1)
    }

    /// Returns the status, the index and the body.
    pub fn send(&self, line: &str, headers: &str, body: &str) -> (u16, String, String) {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let (length, mut response) = (body.len(), String::new());
        write!(stream, "{line} HTTP/1.0\r\n{headers}content-length: {length}\r\n\r\n{body}")
            .unwrap();
        stream.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let index = head.lines().find_map(|line| line.strip_prefix("X-Consul-Index: "));
        (head[9..12].parse().unwrap(), index.unwrap_or_default().into(), body.into())
    }

    /// Sends a change until the store has confirmed it, and returns the status.
    pub fn put(&self, path: &str, body: Value) -> u16 {
        let send = || self.send(&format!("PUT /v1/agent/{path}"), "", &body.to_string()).0;
        wait_for(path, || Some(send()).filter(|status| ![503, 504].contains(status)))
    }

    /// Waits until the instances of `web` are exactly these.
    pub fn expect(&self, query: &str, ids: &[&str]) {
        wait_for(&format!("{ids:?} at {query}"), || {
            let (_, _, body) = self.send(&format!("GET /v1/health/service/web?{query}"), "", "");
            let entries: Vec<Value> = serde_json::from_str(&body).ok()?;
            entries.iter().map(|it| &it["Service"]["ID"]).eq(ids).then_some(())
        });
    }
}

#[test]
fn instances_follow_their_checks_and_outlive_their_agent() {
    let store = store();
    let service = TcpListener::bind(("127.0.0.1", free_ports(1))).unwrap();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", &a.join());
    let check = json!({ "tcp": service.local_addr().unwrap(), "interval": "100ms" });
    assert_eq!(a.put("service/register", json!({ "name": "web", "id": "x", "check": check })), 200);
    let reported = json!({ "Name": "web", "ID": "y/1", "Check": { "TTL": "1h" } });
    assert_eq!(a.put("service/register", reported), 200);
    b.expect("passing", &["x"]);
    assert_eq!(a.put("check/pass/service:y%2F1", Value::Null), 200);
    drop(service);
    b.expect("passing", &["y/1"]);
    assert_eq!(b.put("force-leave/b", Value::Null), 400, "it is alive");

    drop(a);
    b.expect("passing", &[]);
    b.expect("", &["x", "y/1"]);
    let a = Agent::start(&store, "a", &b.join());
    b.expect("passing", &["y/1"]);
    assert_eq!(a.put("service/maintenance/y/1?enable=true", Value::Null), 200);
    b.expect("passing", &[]);

    assert_eq!(a.process.stop().code, Some(0));
    wait_for("the removal", || (b.put("force-leave/a", Value::Null) == 200).then_some(()));
    b.expect("", &[]);
}

#[test]
fn up_starts_a_store_that_compacts_its_history() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_ports(3));
    let data = folder.path().display();
    let words = format!("up --with-parent --nodes=1 --no-example --base-port={port} --data={data}");
    let mut up = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    up.wait_for("Try");
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter_map(|it| std::fs::read_to_string(it.path().join("cmdline")).ok());
    let nodes = lines.filter(|line| line.contains(&format!("{data}/store/n")));
    assert_eq!(nodes.filter(|line| line.contains("--auto-compaction-retention=1m")).count(), 3);
    up.stop();
}

#[test]
fn a_trace_follows_a_registration_into_the_store() {
    let collector = Collector::beside(PROGRAM);
    let store = Cluster::prepared(store_program(), 1, &[&collector.flag()], |_| {});
    let agent = Agent::start(&store, "a", &format!("{} --trace-one-in=0", collector.flag()));
    let mut looks = 1..;
    let spans = wait_for("a change with a span of the store", || {
        // A write that is repeated after a failure is in no trace, so further ones follow.
        if let Some(look) = looks.next().filter(|look| look % 100 == 1) {
            let caller = format!("traceparent: 00-{look:032x}-0000000000000007-01\r\n");
            let web = json!({ "Name": "web", "Port": look }).to_string();
            agent.send("PUT /v1/agent/service/register", &caller, &web);
        }
        collector.find("change", ("service", "etcd"))
    });
    assert!(spans.iter().any(|span| span["parent_id"] == "0000000000000007"), "{spans:?}");
}

#[test]
fn a_proxy_calls_an_instance_that_warns_but_not_a_critical_one() {
    let (store, port) = (store(), free_ports(1));
    let agent = Agent::start(&store, "a", "");
    let check = json!({ "TTL": "1h", "Status": "warning" });
    let web = json!({ "Name": "web", "Port": port + 1, "Check": check });
    assert_eq!(agent.put("service/register", web), 200);
    let words = format!(
        "proxy --with-parent --listen=127.0.0.1:{port} --service=web --agents=127.0.0.1:{}",
        agent.port
    );
    let mut proxy = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    proxy.wait_for(&format!("has the instances [127.0.0.1:{}]", port + 1));
    assert_eq!(agent.put("check/fail/service:web", Value::Null), 200);
    proxy.wait_for("has the instances []");
}

#[test]
fn a_probe_of_a_url_with_a_query_and_no_path_passes() {
    let (store, address) = (store(), format!("127.0.0.1:{}", free_ports(1)));
    let words = ["example", "web", "--with-parent", "--listen", &address].map(String::from);
    let _service = Running::spawn(PROGRAM, &words);
    let agent = Agent::start(&store, "a", "");
    let check = json!({ "HTTP": format!("http://{address}?full=1"), "Interval": "100ms" });
    assert_eq!(agent.put("service/register", json!({ "Name": "web", "Check": check })), 200);
    agent.expect("passing", &["web"]);
}

#[test]
fn a_blocking_query_ends_with_the_next_change_of_its_answer() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let get = |query: &str| agent.send(&format!("GET /v1/catalog/service/web?{query}"), "", "");
    let (_, index, _) = get("");
    assert_eq!(get(&format!("index={index}&wait=20ms")), (200, index.clone(), "[]".into()));
    let port = agent.port;
    let mut waiting = TcpStream::connect(("127.0.0.1", port)).unwrap();
    write!(waiting, "GET /v1/catalog/service/web?index={index} HTTP/1.0\r\n\r\n").unwrap();
    agent.put("service/register", json!({ "Name": "other" }));
    agent.put("service/register", json!({ "Name": "WEB", "Port": 81 }));
    assert!(std::io::read_to_string(waiting).unwrap().contains(r#""ServicePort":81"#));
    let (_, next, _) = get(&format!("index={index}"));
    assert!(next.parse::<u64>().unwrap() > index.parse().unwrap());
}

#[test]
fn a_request_that_is_not_obeyed_is_refused_with_its_reason() {
    let (store, folder) = (store(), tempfile::tempdir().unwrap());
    let file = folder.path().join("token");
    std::fs::write(&file, TOKEN).unwrap();
    let agent = Agent::start(&store, "a", &format!("--token-file={}", file.display()));
    let (register, token) =
        ("PUT /v1/agent/service/register", format!("x-consul-token: {TOKEN}\r\n"));
    let foreign = format!("{token}origin: http://example.com\r\n");
    for (line, headers, body, status, reason) in [
        (register, "", "", 403, "Permission denied"),
        (register, "x-consul-token: 0123456789abcdeF\r\n", "", 403, "Permission denied"),
        (register, &foreign, "", 403, "browser"),
        (register, &token, r#"{"Name":"a\nb"}"#, 400, "control character"),
        (register, &token, r#"{"Name":"a","Port":65536}"#, 400, "65535"),
        (register, &token, r#"{"Name":"a","Port":1,"Port":2}"#, 400, "twice"),
        (register, &token, r#"{"Name":"a","Check":{"Args":["ls"]}}"#, 400, "Args"),
        (register, &token, r#"{"Name":"a","Check":{"TTL":10}}"#, 400, "10ms"),
        (register, &token, r#"{"Name":"a","Connect":{"SidecarService":{}}}"#, 400, "Connect"),
        (register, &token, r#"{"Name":"a","Check":{"HTTP":"http://[::1]:80800"}}"#, 400, "65535"),
        ("PUT /v1/agent/service/deregister/a", &token, "", 404, "Unknown service"),
        ("GET /v1/agent/service/register", "", "", 405, "PUT"),
        ("GET /v1/health/service/a?filter=x", "", "", 400, "filter"),
        ("GET /v1/health/service/a?dc=dc2", "", "", 400, "dc1"),
        ("GET /v1/health/service/a?stale&consistent", "", "", 400, "contradicts"),
        ("GET /v1/kv/a", "", "", 403, "Permission denied"),
        ("GET /v1/session/list", "", "", 403, "Permission denied"),
        ("PUT /v1/txn", &token, r#"[{"Node":{"Verb":"get"}}]"#, 400, "only operations on keys"),
        ("PUT /v1/kv/a?cas=1&acquire=b", &token, "", 400, "Conflicting"),
        ("PUT /v1/session/create", &token, r#"{"TTL":"1s"}"#, 500, "Invalid Session TTL"),
        ("PUT /v1/catalog/register", &token, r#"{"Node":"a","Address":"b"}"#, 400, "is an agent"),
        ("GET /v1/query", "", "", 501, "not supported"),
    ] {
        let (found, _, text) = agent.send(line, headers, body);
        assert!(found == status && text.contains(reason), "{line} {body}: {found} {text}");
    }
}

#[test]
fn only_the_story_without_the_guard_brings_the_instance_back() {
    for (story, is_violated) in [("mesh/late-write", false), ("mesh/resurrection", true)] {
        let output = Command::new(PROGRAM).args(["story", story]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stdout).contains("VIOLATION"), is_violated);
    }
}

#[test]
fn a_reload_takes_all_files_or_none() {
    let (store, folder) = (store(), tempfile::tempdir().unwrap());
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("a.json", r#"{"service": {"name": "web", "id": "old"}}"#);
    let flag = format!("--services={}", folder.path().display());
    let agent = Agent::start(&store, "a", &flag);
    write("a.json", r#"{"services": [{"name": "web", "id": "new"}]}"#);
    write("b.json", r#"{"Name": "db", "ID": "new"}"#);
    assert_eq!(agent.put("reload", Value::Null), 400);
    agent.expect("", &["old"]);
    let refused = Command::new(PROGRAM).args(["serve", "--store=127.0.0.1:1", &flag]).output();
    assert!(String::from_utf8(refused.unwrap().stderr).unwrap().contains("b.json"));
    write("b.json", "[]");
    assert_eq!(agent.put("reload", Value::Null), 200);
    agent.expect("", &["new"]);
    let checked = |name| json!({ "Name": name, "Check": { "CheckID": "c", "TTL": "1h" } });
    assert_eq!(agent.put("service/register", checked("db")), 200);
    write("a.json", &checked("web").to_string());
    assert_eq!(agent.put("reload", Value::Null), 400);
    agent.expect("", &["new"]);
}

#[test]
fn a_reload_moves_checks_between_instances() {
    let (store, folder) = (store(), tempfile::tempdir().unwrap());
    let agent = Agent::start(&store, "a", &format!("--services={}", folder.path().display()));
    let web = |id, (check, status)| {
        let check = json!({ "id": check, "ttl": "1h", "status": status });
        json!({ "name": "web", "id": id, "check": check })
    };
    let (good, bad) = (("good", "passing"), ("bad", "critical"));
    for (x, y, passing) in [(good, bad, "x"), (bad, good, "y")] {
        let text = json!([web("x", x), web("y", y)]).to_string();
        std::fs::write(folder.path().join("a.json"), text).unwrap();
        assert_eq!(agent.put("reload", Value::Null), 200);
        agent.expect("passing", &[passing]);
    }
}

#[test]
fn agents_answer_without_their_store_and_fill_an_empty_one_again() {
    let mut store = store();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", &a.join());
    a.put("service/register", json!({ "Name": "web", "ID": "x" }));
    b.expect("passing", &["x"]);
    let (address, folder) = (store.endpoint(0), tempfile::tempdir().unwrap());
    store.kill_all();
    b.expect("passing", &["x"]);
    let (status, _, text) = a.send("PUT /v1/agent/service/register", "", r#"{"Name": "late"}"#);
    assert!(status == 504 && text.contains("has not confirmed"), "{status} {text}");
    let peers = free_ports(1);
    let words = format!(
        "serve --with-parent --node=0 --cluster=1 --members={address}/127.0.0.1:{peers} --data={}",
        folder.path().display()
    );
    let _empty =
        Running::spawn(store_program(), &Vec::from_iter(words.split(' ').map(String::from)));
    Agent::start(&store, "c", &a.join()).expect("passing", &["x"]);
}

#[test]
fn a_lone_agent_admits_its_ignorance_and_learns_of_a_departure_from_the_store() {
    let store = store();
    let a = Agent::start(&store, "a", "");
    assert_eq!(a.put("service/register", json!({ "Name": "web" })), 200);
    let lone = Agent::start(&store, "lone", "");
    let get = |path: &str| lone.send(&format!("GET /v1/{path}"), "", "");
    for path in ["health/service/web?passing", "catalog/service/web", "health/state/passing"] {
        let (status, _, text) = get(path);
        assert!(status == 503 && text.contains("--join"), "{path}: {status} {text}");
    }
    assert_eq!(get("health/service/db").2, "[]");
    let mut admin = TcpStream::connect(("127.0.0.1", lone.port + 2)).unwrap();
    write!(admin, "GET /readyz HTTP/1.0\r\n\r\n").unwrap();
    assert!(std::io::read_to_string(admin).unwrap().contains(" 503 "));

    // An agent gives up on a store that is too slow, and says so.
    let mut exit = a.process.stop();
    while format!("{exit:?}").contains("has not confirmed") {
        exit = Agent::start(&store, "a", "").process.stop();
    }
    lone.expect("", &[]);
    assert_eq!(get("catalog/services").2, "{}");
    assert_eq!(get("catalog/node/a").2, "null");
    let _returned = Agent::start(&store, "a", &lone.join());
    lone.expect("passing", &["web"]);
}

/// Starts a service whose paths redirect, and returns its URL.
fn redirecting_service(other: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = String::from_iter(lines.take_while(|line| !line.is_empty()));
            let has_secret = head.contains("secret");
            let response = match head.split(" HTTP/").next().unwrap() {
                "POST /a/b" => "307 X\r\nLocation: ../c/./d#e",
                "POST /c/d" => "303 X\r\nLocation: ?q=a b",
                "GET /c/d?q=a%20b" if has_secret => &format!("301 X\r\nLocation: {other}/ok"),
                "GET /ok" if !has_secret => "200 OK\r\nA : 1\r\n 2\r\nContent-Length: 9",
                "POST /loop" => "308 X\r\nLocation: /loop",
                _ => "404 X",
            };
            _ = write!(stream, "HTTP/1.1 {response}\r\n\r\n");
        }
    });
    url
}

#[test]
fn a_probe_follows_redirects_and_keeps_credentials_from_other_hosts() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let url = redirecting_service(redirecting_service(String::new()));
    for (path, is_disabled, status, reason) in [
        ("/a/b", false, "passing", "200"),
        ("/a/b", true, "critical", "307"),
        ("/loop", false, "critical", "redirects"),
    ] {
        let check = json!({
            "HTTP": format!("{url}{path}"), "Method": "POST", "Interval": "1h", "Timeout": "1h",
            "Header": { "Authorization": ["secret"] }, "DisableRedirects": is_disabled,
        });
        assert_eq!(agent.put("service/register", json!({ "Name": reason, "Check": check })), 200);
        let query = format!("GET /v1/health/checks/{reason}");
        let check = wait_for("the probe", || {
            let mut checks: Vec<Value> =
                serde_json::from_str(&agent.send(&query, "", "").2).ok()?;
            checks.pop().filter(|check| check["Output"] != "")
        });
        assert_eq!(check["Status"], status, "{check}");
        assert!(check["Output"].to_string().contains(&format!(" {reason}")), "{check}");
    }
}

#[test]
fn a_probe_takes_a_login_from_its_url_and_completes_its_host_path_and_length() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let listener = TcpListener::bind(("127.0.0.1", free_ports(1))).unwrap();
    let port = listener.local_addr().unwrap().port();
    let url = format!("http://me:p%40ss@:{port}/é b@c");
    let check = json!({ "HTTP": url, "Method": "POST", "Interval": "1h", "Timeout": "1h" });
    assert_eq!(agent.put("service/register", json!({ "Name": "web", "Check": check })), 200);
    let (mut stream, _) = listener.accept().unwrap();
    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
    let head = String::from_iter(lines.take_while(|line| !line.is_empty()));
    for part in ["POST /%C3%A9%20b@c ", "authorization: Basic bWU6cEBzcw==", "content-length: 0"] {
        assert!(head.contains(part), "{head}");
    }
    stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap();
    let check = json!({ "TCP": format!(":{port}"), "Interval": "1h", "Timeout": "1h" });
    let tcp = json!({ "Name": "web", "ID": "x", "Check": check });
    assert_eq!(agent.put("service/register", tcp), 200);
    agent.expect("passing", &["web", "x"]);
    assert!(!agent.send("GET /v1/agent/checks", "", "").2.contains("p%40ss"));
}

#[test]
fn up_keeps_a_file_of_services_that_has_the_name_of_its_example() {
    let store = store();
    let folder = tempfile::tempdir().unwrap();
    let up = |expected: &str| {
        let words = format!(
            "up --with-parent --nodes=1 --no-example --base-port={} --store={} --data={}",
            free_ports(1),
            store.endpoint(0),
            folder.path().display()
        );
        let mut up = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
        if expected == "curl" {
            up.wait_for(expected);
            up.stop();
        } else {
            assert!(up.wait_for_exit().stderr.contains(expected));
        }
    };
    up("curl");
    let file = folder.path().join("n0/services/example.json");
    std::fs::write(&file, r#"{"services": [{"name": "web"}]}"#).unwrap();
    up("curl");
    assert!(file.exists());
    std::fs::rename(file.parent().unwrap(), folder.path().join("n0/foreign")).unwrap();
    up("another system");
}

#[test]
fn hung_probes_do_not_keep_a_healthy_instance_critical() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", frozen.local_addr().unwrap());
    let checks = vec![json!({ "HTTP": url, "Interval": "1s", "Timeout": "1h" }); 16];
    for id in 0..8 {
        let hung = json!({ "Name": format!("hung{id}"), "Checks": checks });
        assert_eq!(agent.put("service/register", hung), 200);
    }
    let _probes = Vec::from_iter(frozen.incoming().take(8 * 16));
    let check = json!({ "TCP": format!("127.0.0.1:{}", agent.port), "Interval": "100ms" });
    assert_eq!(agent.put("service/register", json!({ "Name": "web", "Check": check })), 200);
    agent.expect("passing", &["web"]);
}

#[test]
fn a_waiting_query_gets_no_value_once_its_token_is_withdrawn() {
    let store = store();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, TOKEN).unwrap();
    let agent = Agent::start(&store, "a", &format!("--token-file={}", file.path().display()));
    let put = |key: &str, token: &str| {
        let line = format!("PUT /v1/kv/{key}?token={token}");
        wait_for(&line, || (agent.send(&line, "", token).0 == 200).then_some(()));
    };
    put("secret", TOKEN);
    let query = format!("GET /v1/kv/secret?token={TOKEN}");
    let entries = agent.get(&format!("kv/secret?token={TOKEN}"));
    let mut waiting = TcpStream::connect(("127.0.0.1", agent.port)).unwrap();
    write!(waiting, "{query}&index={} HTTP/1.0\r\n\r\n", entries[0]["ModifyIndex"]).unwrap();
    put("other", TOKEN);
    let new = TOKEN.repeat(2);
    std::fs::write(&file, &new).unwrap();
    put("secret", &new);
    assert!(std::io::read_to_string(waiting).unwrap().contains("Permission denied"));
}
