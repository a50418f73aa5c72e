//! Servers whose settings have host names. `127.2` is a name that leads to 127.0.0.2 without DNS.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use rcgen::{CertificateParams, DnType, KeyPair};

use crate::client::eventually;
use crate::site::Site;
use crate::{PROGRAM, run};

#[test]
#[cfg(target_os = "linux")]
fn a_name_opens_a_port_only_at_its_address() {
    for everywhere in [false, true] {
        let mut site = Site::new();
        let [clients, peers, admin] = [0, 1, 2].map(|offset| site.port(1) + offset);
        let settings = format!(
            "server.1=127.2:{peers}:{admin}\nclientPort={clients}\nclientPortAddress=127.2\n\
             admin.serverAddress=127.2\nquorumListenOnAllIPs={everywhere}"
        );
        site.start(1, &settings);
        site.server(1).wait_for("ready to serve");
        let open_at =
            |host| [clients, peers, admin].map(|it| TcpStream::connect((host, it)).is_ok());
        assert_eq!(open_at("127.0.0.2"), [true; 3]);
        assert_eq!(open_at("127.0.0.3"), [false, everywhere, false]);
        let real = if everywhere { "0.0.0.0" } else { "127.0.0.2" };
        site.server(1).wait_for(&format!("for peers on {real}:{peers}"));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_peer_port_of_an_ip_address_opens_everywhere_on_request() {
    for (settings, is_open) in [
        ("standaloneEnabled=false\nquorumListenOnAllIPs=true", true),
        ("standaloneEnabled=false", false),
        ("quorumListenOnAllIPs=true", false),
    ] {
        let mut site = Site::new();
        site.start_alone(settings);
        let connection = TcpStream::connect(("127.0.0.3", site.port(1) + 1));
        assert_eq!(connection.is_ok(), is_open, "{settings}");
    }
}

#[test]
fn a_node_warns_if_its_peer_port_bypasses_the_acls() {
    let token = tempfile::NamedTempFile::new().unwrap();
    fs::write(&token, "0123456789abcdef").unwrap();
    let token = format!("--peer-token-file={}", token.path().display());
    let everywhere = "--peer-bind=0.0.0.0";
    for (flags, warns) in [(&[everywhere][..], true), (&[everywhere, &token], false), (&[], false)]
    {
        let mut site = Site::new();
        site.start_with(1, &(site.lines(&[1]) + "standaloneEnabled=false"), flags);
        site.server(1).wait_for("ready to serve");
        assert_eq!(site.server(1).log().contains("despite its ACL"), warns, "{flags:?}");
    }
}

/// Gives this shell the address 198.51.100.1, and the command `far` a network with 198.51.100.2.
const TWO_MACHINES: &str = r#"
    set -e
    touch network; unshare --net=network true
    far() { nsenter --net=network "$@"; }
    test -z "$(ip -o address; far ip -o address)" # Neither is a real network.
    ip link add name near type veth peer name far netns ./network
    ip address add 198.51.100.1/24 dev near; ip link set near up; ip link set lo up
    far sh -c 'ip address add 198.51.100.2/24 dev far; ip link set far up; ip link set lo up'
"#;

/// Starts a standalone server here. The file `2.cfg` lists it and the second machine.
const STANDALONE: &str = r#"
    await() { until grep -q -E "$1" "$2"; do sleep 0.1; done; }
    start_second() { nsenter --net=network "$0" start 2.cfg >>2.log 2>&1 & }
    for id in 1 2; do
        mkdir $id; echo $id >$id/myid; touch $id.log
        printf '%s\n' dataDir=$id clientPort=2181 server.1=198.51.100.1:2888:3888 >$id.cfg
    done
    line=server.2=198.51.100.2:2888:3888
    echo $line >>2.cfg
    "$0" start 1.cfg >1.log 2>&1 &
    await 'ready to serve' 1.log
"#;

#[test]
fn another_machine_joins_a_standalone_server_as_soon_as_its_file_lists_more() {
    let script = r#"
        start_second
        await 'ready to serve|cannot join' 2.log
        grep 'standalone server' 2.log
        echo $line >>1.cfg
        await 'ready to serve' 2.log
    "#;
    run_beside_standalone_server(script);
}

#[test]
fn a_standalone_server_refuses_a_machine_that_does_not_wait() {
    let script = r#"
        far "$0" serve --data=2 --listen=198.51.100.2:2181/198.51.100.2:2888 \
            --join=198.51.100.1:2888 >2.log 2>&1 &
        await 'ready to serve|cannot join' 2.log
        grep 'standalone server' 2.log
    "#;
    run_beside_standalone_server(script);
}

#[test]
fn a_standalone_server_that_has_grown_finds_a_member_at_its_new_address() {
    let script = r#"
        echo $line >>1.cfg
        start_second
        await 'ready to serve' 2.log
        kill -9 $!; wait $! || true
        far ip address del 198.51.100.2/24 dev far
        far ip address add 198.51.100.3/24 dev far
        sed -i s/198.51.100.2/198.51.100.3/ 2.cfg
        start_second
        await 'connected to n1 at 198.51.100.3' 1.log
    "#;
    run_beside_standalone_server(script);
}

#[test]
fn another_machine_restores_into_a_standalone_server_only_while_it_has_no_session() {
    // `hello` opens a session, which leaves the tree empty.
    let script = r#"
        "$0" backup unused --endpoints=198.51.100.1:2888 >>2.log 2>&1
        far "$0" migrate unused --last-zxid=0 --endpoints=198.51.100.1:2888 >>2.log 2>&1
        hello='\0\0\0\54\0\0\0\0\0\0\0\0\0\0\0\0\0\0\234\100\0\0\0\0\0\0\0\0\0\0\0\20%016d'
        close='\0\0\0\10\0\0\0\1\377\377\377\365'
        client='exec 3<>/dev/tcp/198.51.100.1/2181; printf "$0" 0 >&3
            test "$(head -c 40 <&3 | wc -c)" = 40 || exit
            touch connected; read <done; printf "$1" >&3; cat <&3 >closed; true'
        mkfifo done
        until bash -c "$client" "$hello" "$close"; do sleep 0.1; done &
        until test -e connected; do sleep 0.1; done
        far "$0" restore unused --endpoints=198.51.100.1:2888 >>2.log 2>&1 || true
        grep 'with sessions' 2.log
        echo >done
        until test -s closed; do sleep 0.1; done
        far "$0" restore unused --endpoints=198.51.100.1:2888 >>2.log 2>&1
    "#;
    run_beside_standalone_server(script);
}

/// Runs a script after [`TWO_MACHINES`] and [`STANDALONE`], or says why it cannot.
fn run_beside_standalone_server(script: &str) {
    let run = |script: &str| {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("timeout");
        command.args(["-s", "KILL", &testkit::DEADLINE.as_secs().to_string()]);
        // With the outer /proc, the script's `unshare` would bind another process's network.
        command.args(["unshare", "--net", "--mount-proc", "--pid", "--fork", "--kill-child"]);
        command.args(["sh", "-c", script, PROGRAM]).current_dir(&folder);
        let has_succeeded = command.output().is_ok_and(|output| output.status.success());
        let logs = ["1.log", "2.log"].map(|name| fs::read_to_string(folder.path().join(name)));
        if has_succeeded { Ok(()) } else { Err(String::from_iter(logs.into_iter().flatten())) }
    };
    if run(TWO_MACHINES).is_err() {
        return eprintln!("SKIPPED: two networks need root on Linux, and iproute2");
    }
    run(&format!("{TWO_MACHINES}{STANDALONE}{script}")).unwrap_or_else(|logs| panic!("{logs}"));
}

/// Returns the settings for a self-signed certificate that has only a common name.
fn quorum_tls(folder: &Path, common_name: &str) -> String {
    let key = KeyPair::generate().unwrap();
    let mut fields = CertificateParams::default();
    fields.distinguished_name.push(DnType::CommonName, common_name);
    let file = folder.join("store.pem");
    fs::write(&file, key.serialize_pem() + &fields.self_signed(&key).unwrap().pem()).unwrap();
    format!(
        "sslQuorum=true\nssl.quorum.keyStore.location={0}\nssl.quorum.trustStore.location={0}\n",
        file.display()
    )
}

#[test]
fn a_common_name_stands_for_the_host_unless_the_check_is_off() {
    for (name, is_checked) in [("LocalHost", true), ("other", false)] {
        let mut site = Site::new();
        let settings = site.lines(&[1, 2]).replace("127.0.0.1", "localhost")
            + &quorum_tls(site.folder.path(), name)
            + &format!("ssl.quorum.hostnameVerification={is_checked}");
        [1, 2].into_iter().for_each(|id| site.start(id, &settings));
        site.server(1).wait_for("ready to serve");
        site.client(1).create("/agreed", b"", 0).unwrap();
        let store = site.folder.path().join("store.pem");
        let files =
            ["cert", "key", "trusted-ca"].map(|it| format!("--peer-{it}-file={}", store.display()));
        let peer = format!("localhost:{}", site.port(1) + 1);
        let members =
            |check| run(&["members", &peer, &files[0], &files[1], &files[2], check]).0 == 0;
        eventually(|| members("--peer-host-check=none").then_some(()));
        assert_eq!(members("--peer-host-check=cn"), is_checked);
    }
}
