//! Real nodes obey their settings, and report to systemd.

use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use testkit::{DEADLINE, free_ports};

use super::{Server, folder, node, post, put, synod};

/// The socket of a service manager.
struct Systemd(UnixDatagram);

impl Systemd {
    fn listen(address: &SocketAddr) -> Systemd {
        let socket = UnixDatagram::bind_addr(address).expect("The name is free.");
        socket.set_read_timeout(Some(DEADLINE)).expect("The timeout is not zero.");
        Systemd(socket)
    }

    fn receive(&self) -> String {
        let mut message = [0; 64];
        let length = self.0.recv(&mut message).expect("A message arrives.");
        String::from_utf8_lossy(&message[..length]).into_owned()
    }
}

fn stop(server: &mut Server) {
    kill_process(Pid::from_child(&server.child), Signal::TERM).expect("The process exists.");
    assert!(server.child.wait().expect("The process exits.").success());
}

#[test]
fn zero_is_the_default_and_a_negative_quota_is_none() {
    let zeros = ["max-request-bytes", "max-txn-ops", "auth-token-ttl", "corrupt-check-time"];
    for (quota, bytes) in [("0", 2 << 30), ("-1", i64::MAX)] {
        let (folder, base) = (folder(), free_ports(1));
        let file = format!("quota-backend-bytes: {quota}\nsnapshot-count: 5");
        std::fs::write(folder.path().join("etcd.yml"), file).expect("A file can be written.");
        let mut command = node(folder.path(), base, 0, 1, &[("ETCD_CONFIG_FILE", "etcd.yml")]);
        let server = Server::start(command.args(zeros.map(|flag| format!("-{flag}=0"))));
        let warning = server.wait_for_event("setting")["text"].to_string();
        assert!(warning.contains("snapshot-count (etcd.yml, line 2) is ignored"), "{warning}");
        assert_eq!(server.wait_for_event("recovered").get("cut"), Some(&Value::Null));
        server.wait_for_event("serving");
        put(base);
        let status = post(base, "maintenance/status", "{}");
        assert!(status.contains(&format!("\"dbSizeQuota\":\"{bytes}\"")), "{status}");
    }
}

#[test]
fn a_held_node_keeps_the_version_until_it_starts_without_the_flag() {
    let (folder, base) = (folder(), free_ports(1));
    let address = format!("127.0.0.1:{base}");
    let metrics = || testkit::request_text(&address, "GET /metrics", &[], "").unwrap();
    let mut server = Server::start(node(folder.path(), base, 0, 1, &[]).arg("--hold-upgrade"));
    server.wait_for_event("serving");
    put(base);
    let held = metrics();
    assert!(held.contains("synod_upgrade_held 1") && held.contains("synod_cluster_version 5"));
    stop(&mut server);

    let server = Server::start(&mut node(folder.path(), base, 0, 1, &[]));
    server.wait_for_event("version");
    put(base);
    let raised = metrics();
    assert!(!raised.contains("synod_upgrade_held") && raised.contains("synod_cluster_version 6"));
}

#[test]
fn events_are_appended_to_a_private_file() {
    let (folder, base) = (folder(), free_ports(1));
    for starts in 1..=2 {
        let mut command = node(folder.path(), base, 0, 1, &[]);
        let mut server = Server::start(command.arg("--log-outputs=node.log,stdout"));
        server.wait_for_event("serving");
        stop(&mut server);
        let file = folder.path().join("node.log");
        let log = std::fs::read_to_string(&file).expect("The file exists.");
        assert_eq!(log.matches("ready to serve requests").count(), starts, "{log}");
        assert_eq!(file.metadata().expect("It exists.").permissions().mode() & 0o777, 0o600);
    }
}

#[test]
#[cfg(target_os = "linux")] // No other system has abstract sockets.
fn a_node_is_ready_for_systemd_only_with_a_majority() {
    use std::os::linux::net::SocketAddrExt;

    let (folder, base) = (folder(), free_ports(2));
    let name = format!("synod-test-{}-{base}", std::process::id());
    let systemd = Systemd::listen(&SocketAddr::from_abstract_name(&name).expect("It is short."));
    let variables = [("NOTIFY_SOCKET", &*format!("@{name}"))];
    let start = || Server::start(&mut node(folder.path(), base, 0, 2, &variables));
    let (mut first, other) = (start(), Server::start(&mut node(folder.path(), base, 1, 2, &[])));
    assert_eq!(systemd.receive(), "READY=1");
    put(base);
    stop(&mut first);
    assert_eq!(systemd.receive(), "STOPPING=1");
    drop(other);
    // The node has its data, but cannot serve a write.
    let mut alone = start();
    alone.wait_for_event("serving");
    stop(&mut alone);
    assert_eq!(systemd.receive(), "STOPPING=1");
    systemd.0.set_nonblocking(true).expect("The socket is open.");
    assert!(systemd.0.recv(&mut [0; 64]).is_err(), "The node has sent nothing else.");
}

#[test]
fn up_passes_variables_on_and_speaks_to_systemd_for_its_nodes() {
    let (folder, base) = (folder(), free_ports(2));
    let socket = folder.path().join("notify");
    let systemd = Systemd::listen(&SocketAddr::from_pathname(&socket).expect("It is short."));
    let socket = socket.display().to_string();
    let variables = [
        ("NOTIFY_SOCKET", &*socket),
        ("ETCD_QUOTA_BACKEND_BYTES", "1234567"),
        ("ETCD_LISTEN_CLIENT_URLS", &format!("http://127.0.0.1:{}", base + 5)),
        ("ETCD_LOG_LEVEL", "error"),
    ];
    let arguments = ["up", "--nodes=2", &format!("--base-port={base}")];
    let mut up = Server::start(synod(folder.path(), &variables).args(arguments));
    let warning = up.wait_for_event("setting")["text"].to_string();
    assert!(warning.contains("ETCD_LISTEN_CLIENT_URLS is ignored"), "{warning}");
    assert_eq!(systemd.receive(), "READY=1");
    assert!(post(base, "maintenance/status", "{}").contains("\"1234567\""));
    let second = up.wait_for(|event| event["event"] == "listening" && event["node"] == 1);
    let pid = second["pid"].as_i64().and_then(|pid| Pid::from_raw(pid as i32));
    kill_process(pid.expect("The event has the id."), Signal::KILL).expect("The node runs.");
    let ended = up.wait_for_event("ended");
    assert!(ended["why"].is_string() && ended["why"] == ended["reason"], "{ended}");
    stop(&mut up);
    assert_eq!(systemd.receive(), "STOPPING=1");
}

#[test]
fn up_refuses_the_variables_of_a_single_node() {
    let variables = [
        ("ETCD_WAL_DIR", "a"),
        ("ETCD_CONFIG_FILE", "a"),
        ("ETCD_FORCE_NEW_CLUSTER", "true"),
        ("ETCD_INITIAL_CLUSTER_STATE", "existing"),
        ("ETCD_UNSAFE_NO_FSYNC", "true"),
    ];
    let (folder, port) = (folder(), format!("--base-port={}", free_ports(3)));
    for variable in variables {
        let output =
            synod(folder.path(), &[variable]).args(["up", "--with-parent", &port]).output();
        let why = String::from_utf8(output.expect("It starts.").stderr).expect("It is text.");
        assert!(why.contains(&format!("{} is refused", variable.0)), "{why}");
        assert!(!folder.path().join("synod-data").exists());
    }
}
