//! The commands of the proxy.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread;

use mesh_proxy::identity;
use model::Random;
use node::tls::TlsFiles;
use serde_json::json;
use testkit::{DEADLINE, Running, free_ports, wait_for};

use crate::agent::{Agent, store};

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-mesh");
const SAMPLE: &str = include_str!("../../../../../deploy/sidecar.toml");

/// Returns the exit code and both outputs.
fn run(folder: &Path, words: &str) -> (i32, String) {
    let output = Command::new(PROGRAM).current_dir(folder).args(words.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

fn start(words: &str) -> Running {
    let words = Vec::from_iter(words.split(' ').chain(["--with-parent"]).map(String::from));
    let mut process = Running::spawn(PROGRAM, &words);
    process.wait_for("listening");
    process
}

fn get(port: u16) -> String {
    let (mut stream, mut text) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), String::new());
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    stream.read_to_string(&mut text).unwrap();
    text
}

fn skip_head(stream: &TcpStream) {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    lines.take_while(|line| !line.is_empty()).for_each(drop);
}

#[test]
fn a_file_is_obeyed_or_refused_with_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(run(folder.path(), "certify front --authority .").0, 0);
    for (old, new, code, text) in [
        ("", "", 0, "0.0.0.0:9443 leads to front at 127.0.0.1:8080, with mutual TLS"),
        ("\"2s\"", "\"1.5 s\"", 0, "127.0.0.1:9002 leads to orders at 10.0.0.7:5432\n"),
        ("\"2s\"", "\"2\"", 2, "write a time such as 250ms"),
        ("max_requests", "max_request", 2, "at `max_request = 16`: unknown field"),
        ("certificates =", "# ", 2, "`allow` needs `certificates`"),
        ("[\"gateway\"]", "[]", 2, "`allow` is empty"),
        ("allow =", "deny = ['Old']\n#", 2, "\"Old\" cannot name a service"),
        ("tls = false", "deny = []", 2, "`deny` belongs to [inbound]"),
        ("agents =", "# ", 2, "reviews: give the addresses"),
        ("agents =", "agent_key_file = 'k'\nagents =", 2, "`agent_key_file` together"),
        ("agents =", "agent_ca_file = 'lost.pem'\nagents =", 2, "lost.pem"),
        ("agents = [\"", "agents = [\"https://", 2, "needs the agents' CA"),
        ("agents = [\"", "agent_ca_file = 'front/ca.pem'\nagents = [\"http://", 2, "has no TLS"),
        ("tls = false", "retries = 1", 2, "tcp has no requests"),
        ("[inbound]", "[inbound]\nfail_fast = true", 2, "`fail_fast` needs breakers"),
        (":9002", ":9001", 2, "can share 127.0.0.1:9001"),
        ("10.0.0.7:5432", "127.0.0.1:9002", 2, "is the proxy itself"),
        ("127.0.0.1:8080", "127.0.0.1:9443", 2, "is the proxy itself"),
        (":9901", ":9001", 2, "is both `admin` and"),
        ("otlp_endpoint =", "# ", 2, "`trace_one_in` needs"),
        ("[inbound]", "[inbound]\nservice = 'shop'", 2, "the certificate is for front, not shop"),
    ] {
        std::fs::write(folder.path().join("a.toml"), SAMPLE.replacen(old, new, 1)).unwrap();
        let result = run(folder.path(), "proxy --config a.toml --check");
        assert!(result.0 == code && result.1.contains(text), "{new}: {result:?}");
    }
    assert_eq!(run(folder.path(), "proxy --config a.toml --retries 1").0, 2);
}

#[test]
fn damaged_files_never_panic() {
    let mut random = Random::new(1);
    let is_valid = |_: &u32| {
        let mut text = SAMPLE.as_bytes().to_vec();
        let mut place = || random.below(SAMPLE.len() as u64) as usize;
        text.swap(place(), place());
        synod_mesh::proxy::is_config(&text)
    };
    let valid = (0..500).filter(is_valid).count();
    assert!((1..500).contains(&valid), "{valid}");
}

#[test]
fn instances_follow_an_agent_and_stay_when_it_is_gone() {
    let (port, agent) = (free_ports(1), TcpListener::bind("127.0.0.1:0").unwrap());
    let _services =
        [1, 2].map(|it| start(&format!("example s{it} --listen 127.0.0.1:{}", port + it)));
    let address = agent.local_addr().unwrap();
    let mut proxy =
        start(&format!("proxy --listen 127.0.0.1:{port} --service a --agents {address}"));
    assert!(get(port).contains("no instance is healthy"));
    for (number, host) in [(1, "127.0.0.1"), (2, "localhost")] {
        wait_for("the instance", || {
            let mut query = agent.accept().unwrap().0;
            skip_head(&query);
            let service = format!(r#"{{"Address":"{host}","Port":{}}}"#, port + number);
            _ = write!(query, "HTTP/1.0 200 OK\r\n\r\n[{{\"Service\":{service}}}]");
            drop(query);
            get(port).contains(&format!("s{number} at")).then_some(())
        });
    }
    drop(agent);
    proxy.wait_for("keeps the instances");
    assert!(get(port).contains("s2 at"));
    assert_eq!(proxy.stop().code, Some(0));
}

#[test]
fn calls_resume_without_a_restart_once_expired_certificates_are_renewed() {
    let (port, folder) = (free_ports(1), tempfile::tempdir().unwrap());
    let (folder, inbound, own) = (folder.path(), port + 1, port + 2);
    let [_, front] = ["shop", "front"].map(|name| identity::issue(folder, name, 0).unwrap());
    wait_for("the expiry", || identity::load(&front, &[]).unwrap().1.warning());
    let file = folder.join("shop.toml");
    let route = format!("listen = '127.0.0.1:{inbound}'\nto = ['127.0.0.1:{own}']");
    std::fs::write(&file, format!("certificates = 'shop'\n[inbound]\n{route}")).unwrap();
    let _shop = start(&format!("example shop --listen 127.0.0.1:{own}"));
    let mut callee = start(&format!("proxy --config {}", file.display()));
    let _caller = start(&format!(
        "proxy --listen 127.0.0.1:{port} --service shop --to 127.0.0.1:{inbound} --certificates {}",
        front.display()
    ));
    callee.wait_for("14 more days: renew it");
    for name in ["shop", "front"] {
        assert!(!get(port).contains("200 OK"), "{name} has expired");
        assert_eq!(run(folder, &format!("certify {name} --authority .")).0, 0);
    }
    wait_for("a call", || get(port).contains("200 OK").then_some(()));
}

#[test]
fn a_sampled_request_reaches_the_collector() {
    let (port, collector) = (free_ports(1), TcpListener::bind("127.0.0.1:0").unwrap());
    let _proxy = start(&format!(
        "proxy --listen 127.0.0.1:{port} --service shop --to 127.0.0.1:{} --trace-one-in 1 \
         --otlp-endpoint http://{}",
        port + 1,
        collector.local_addr().unwrap()
    ));
    assert!(get(port).contains("connection_refused"));
    collector.set_nonblocking(true).unwrap();
    let mut seen = String::new();
    wait_for("the span", || {
        let (mut stream, mut bytes) = (collector.accept().ok()?.0, [0; 4096]);
        while !seen.contains("GET shop") {
            let count = stream.read(&mut bytes).ok().filter(|count| *count > 0)?;
            seen += &String::from_utf8_lossy(&bytes[..count]);
        }
        Some(())
    });
    assert!(seen.starts_with("POST /v1/traces"), "{seen}");
}

#[test]
fn no_get_fails_while_instances_and_their_proxies_are_killed() {
    let (code, text) = run(Path::new("."), "proxy-chaos --seconds 0 --clients 8 --no-pauses");
    assert!(code == 0 && text.contains("3 faults"), "{text}");
}

#[test]
fn only_the_story_without_protection_lets_catalog_wait() {
    for (story, waits) in [("cascade", 3), ("contained", 0)] {
        let (code, text) = run(Path::new("."), &format!("story sidecar/{story}"));
        assert_eq!((code, text.matches("waits for a worker").count()), (0, waits), "{text}");
    }
}

#[test]
fn by_default_a_failed_check_ends_a_silent_request_and_maintenance_does_not() {
    let calls = ["_service_maintenance:a", "service:a"].map(|check| {
        let [agent, instance] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let address = agent.local_addr().unwrap();
        let service = instance.local_addr().unwrap().port();
        let status = Arc::new(Mutex::new("passing"));
        let reported = status.clone();
        thread::spawn(move || {
            for mut query in agent.incoming().flatten() {
                skip_head(&query);
                let entry = json!({
                    "Service": {"Address": "127.0.0.1", "Port": service},
                    "Checks": [{"CheckID": check, "Status": *reported.lock().unwrap()}],
                });
                _ = query.write_all(format!("HTTP/1.0 200 OK\r\n\r\n[{entry}]").as_bytes());
            }
        });
        let port = free_ports(1);
        let route = format!("--listen 127.0.0.1:{port} --service a --agents {address}");
        let mut proxy = start(&format!("proxy {route} --connect-timeout none"));
        proxy.wait_for("has the instances [127");
        let client = thread::spawn(move || get(port));
        let server = instance.accept().unwrap().0;
        skip_head(&server);
        *status.lock().unwrap() = "critical";
        proxy.wait_for("has the instances []");
        (proxy, client, server)
    });
    let [(_first, patient, mut slow), (_second, abandoned, _frozen)] = calls;
    assert!(abandoned.join().unwrap().contains("504"));
    slow.write_all(b"HTTP/1.0 204 No Content\r\n\r\n").unwrap();
    assert!(patient.join().unwrap().contains("204 No Content"));
}

/// Replaces the file of a proxy, and waits until the proxy has logged one more line with a text.
fn reload(proxy: &mut Running, file: &Path, config: &str, text: &str) {
    std::fs::write(file, config).unwrap();
    let earlier = proxy.log().matches(text).count();
    let signal = format!("kill -HUP {}", proxy.pid());
    assert!(Command::new("sh").args(["-c", &signal]).status().unwrap().success());
    proxy.wait_until(text, |log| log.matches(text).count() > earlier);
}

#[test]
fn a_reload_changes_ports_certificates_and_callers_and_fails_no_request() {
    let (port, folder) = (free_ports(1), tempfile::tempdir().unwrap());
    let [inbound, added, admin, first, second] = [1, 2, 3, 4, 5].map(|it| port + it);
    let folder = folder.path();
    assert_eq!(run(folder, "certify shop front --authority .").0, 0);
    let _services =
        [first, second].map(|it| start(&format!("example s{it} --listen 127.0.0.1:{it}")));
    let route = |listen: u16, to: u16| {
        format!(
            "listen = '127.0.0.1:{listen}'\nto = ['127.0.0.1:{to}']\nconnect_timeout = 'none'\n"
        )
    };
    let shop = |to| format!("certificates = 'shop'\n[inbound]\n{}", route(inbound, to));
    let upstream = |listen| format!("[[upstream]]\nservice = 'shop'\n{}", route(listen, inbound));
    let front = format!("certificates = 'front'\n{}retries = 0\n", upstream(port));
    let [(shop_file, mut callee), (front_file, mut caller)] =
        [("shop.toml", &shop(first)), ("front.toml", &front)].map(|(name, config)| {
            let file = folder.join(name);
            std::fs::write(&file, config).unwrap();
            let proxy = start(&format!("proxy --config {}", file.display()));
            (file, proxy)
        });
    let is_done = Arc::new(AtomicBool::new(false));
    let clients = [(); 2].map(|()| {
        let is_done = is_done.clone();
        thread::spawn(move || {
            while !is_done.load(Relaxed) {
                let response = get(port);
                assert!(response.contains("200 OK"), "{response}");
            }
        })
    });
    for to in [second, first, second] {
        assert_eq!(run(folder, "certify shop front --authority .").0, 0);
        reload(&mut callee, &shop_file, &shop(to), "has reloaded");
        assert!(get(port).contains(&format!("s{to} at")));
        let more = format!("admin = '127.0.0.1:{admin}'\n{front}{}", upstream(added));
        reload(&mut caller, &front_file, &more, "has reloaded");
        assert!(get(added).contains("200 OK") && get(admin).matches("outbound").count() == 2);
        reload(&mut caller, &front_file, &front, "has reloaded");
        wait_for("closed ports", || {
            [added, admin]
                .iter()
                .all(|it| TcpListener::bind(("127.0.0.1", *it)).is_ok())
                .then_some(())
        });
    }
    for wrong in ["[[upstream]]".into(), format!("certificates = 'front'\n{}", upstream(first))] {
        reload(&mut caller, &front_file, &wrong, "keeps its previous settings");
        assert!(get(port).contains("200 OK"));
    }
    let everywhere = front.replacen("127.0.0.1", "0.0.0.0", 1);
    reload(&mut caller, &front_file, &everywhere, "only by a restart");
    is_done.store(true, Relaxed);
    clients.into_iter().for_each(|client| client.join().unwrap());
    for (rule, status) in [
        ("allow = ['other']", "502 Bad"),
        ("allow = ['front']", "200 OK"),
        ("deny = ['front']", "502 Bad"),
    ] {
        reload(&mut callee, &shop_file, &(shop(first) + rule), "has reloaded");
        assert!(get(port).contains(status), "{rule}");
    }
    assert_eq!(callee.stop().code, Some(0));
}

#[test]
fn a_tunnel_ends_with_its_authority_and_obeys_new_rules_after_its_port_has_moved() {
    let port = free_ports(1);
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    assert_eq!(run(root, "certify shop front --authority .").0, 0);
    assert_eq!(run(root, "certify shop --authority next").0, 0);
    let instance = TcpListener::bind("127.0.0.1:0").unwrap();
    let common = "protocol = 'tcp'\nconnect_timeout = 'none'\n";
    let shop = |listen: u16| {
        let to = instance.local_addr().unwrap();
        let route = format!("listen = '127.0.0.1:{listen}'\nto = ['{to}']\n{common}");
        format!("certificates = 'shop'\n[inbound]\n{route}")
    };
    let file = root.join("shop.toml");
    std::fs::write(&file, shop(port + 1)).unwrap();
    let mut callee = start(&format!("proxy --config {}", file.display()));
    let _caller = start(&format!(
        "proxy --listen 127.0.0.1:{port} --service shop --to 127.0.0.1:{} --protocol tcp \
         --connect-timeout none --certificates {}",
        port + 1,
        root.join("front").display()
    ));
    let assert_ends_after = |change: &mut dyn FnMut()| {
        let mut client = TcpStream::connect(("127.0.0.1", port)).unwrap();
        client.set_read_timeout(Some(DEADLINE)).unwrap();
        let _server = instance.accept().unwrap();
        change();
        assert_eq!(client.read(&mut [0]).unwrap_err().kind(), ErrorKind::ConnectionReset);
    };
    let moved = shop(port + 2) + "deny = ['front']";
    assert_ends_after(&mut || reload(&mut callee, &file, &moved, "has reloaded"));
    reload(&mut callee, &file, &shop(port + 1), "has reloaded");
    // An upstream, which admits everyone, takes over the port.
    let to = instance.local_addr().unwrap();
    let heir = format!("[[upstream]]\nlisten = '127.0.0.1:{}'\nto = ['{to}']", port + 1);
    let replaced = format!("{moved}\n{heir}\ntls = false");
    assert_ends_after(&mut || reload(&mut callee, &file, &replaced, "has reloaded"));
    reload(&mut callee, &file, &shop(port + 1), "has reloaded");
    assert_ends_after(&mut || {
        std::fs::copy(root.join("next/ca.pem"), root.join("shop/ca.pem")).unwrap();
    });
    callee.wait_for("no longer has its authority");
}

#[test]
fn the_proxy_and_members_reach_an_agent_with_mutual_tls() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().display();
    TlsFiles::self_signed(folder.path(), vec!["localhost".into()]).unwrap();
    assert_eq!(run(folder.path(), "certify front --authority .").0, 0);
    let store = store();
    let plain = Agent::start(&store, "plain", "");
    let server = format!("--cert-file={root}/cert.pem --key-file={root}/key.pem");
    let flags = format!("{} {server} --trusted-ca-file={root}/front/ca.pem", plain.join());
    let secure = Agent::start(&store, "secure", &flags);
    let client = " --cert-file=front/cert.pem --key-file=front/key.pem";
    for (host, authority, client, is_accepted) in [
        ("localhost", "cert.pem", client, true),
        ("https://localhost", "cert.pem", client, true),
        ("localhost", "cert.pem", "", false),
        ("localhost", "front/ca.pem", client, false),
        ("127.0.0.1", "cert.pem", client, false),
    ] {
        let words = format!("members {host}:{} --trusted-ca-file={authority}{client}", secure.port);
        let (code, text) = run(folder.path(), &words);
        assert_eq!(code == 0, is_accepted, "{words}: {text}");
    }

    let port = free_ports(1);
    let _service = start(&format!("example web --listen 127.0.0.1:{}", port + 1));
    plain.put("service/register", json!({ "Name": "web", "Port": port + 1 }));
    // The first agent speaks no TLS, so the proxy must try the second.
    let _proxy = start(&format!(
        "proxy --listen=127.0.0.1:{port} --service=web --agents=localhost:{},https://localhost:{} \
         --agent-ca-file={root}/cert.pem --agent-cert-file={root}/front/cert.pem \
         --agent-key-file={root}/front/key.pem",
        plain.port, secure.port
    ));
    wait_for("the instance", || get(port).contains("web at").then_some(()));
}

#[test]
fn discovery_leaves_a_silent_and_a_stale_agent_and_stays_with_a_healthy_one() {
    let agents = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = agents.each_ref().map(|it| it.local_addr().unwrap().to_string()).join(",");
    let port = free_ports(1);
    let words =
        format!("proxy --with-parent --listen=127.0.0.1:{port} --service=a --agents={addresses}");
    let _proxy = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    for agent in &agents {
        agent.set_nonblocking(true).unwrap();
    }
    let [silent, stale, healthy] = [0, 1, 2];
    let mut unanswered = Vec::new();
    for expected in [silent, stale, healthy, healthy, healthy] {
        let accept = |number: usize| Some((number, agents[number].accept().ok()?.0));
        let (asked, mut query) = wait_for("a query", || (0..agents.len()).find_map(accept));
        assert_eq!(asked, expected);
        if asked == silent {
            unanswered.push(query);
            continue;
        }
        skip_head(&query);
        let headers = format!("x-consul-index: 7\r\nx-consul-knownleader: {}", asked == healthy);
        write!(query, "HTTP/1.0 200 OK\r\n{headers}\r\n\r\n[]").unwrap();
    }
}
