//! `start`: `zoo.cfg` and `myid`.

use std::fs;
use std::net::TcpListener;

use testkit::{Running, free_ports};

use crate::client::{Client, eventually};
use crate::site::Site;
use crate::{PROGRAM, SLOW_TIMERS, run};

const ENSEMBLE: &str = "tickTime=2000\ninitLimit=10\nclientPort=2181\n\
    server.1=a:2888:3888\nserver.5=b:2888:3888\nserver.7=c:2888:3888:observer\n";

/// Returns what `start --print` says about these settings, without the folder.
fn print(settings: &str, myid: &str, encode: fn(&str) -> Vec<u8>) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let (path, file) = (folder.path().to_str().unwrap(), folder.path().join("zoo.cfg"));
    fs::write(&file, encode(&format!("{settings}dataDir={path}\n"))).unwrap();
    fs::write(folder.path().join("myid"), encode(myid)).unwrap();
    let (code, text) = run(&["start", "--print", file.to_str().unwrap()]);
    (code, text.replace(path, "DIR"))
}

fn plain(text: &str) -> Vec<u8> {
    text.into()
}

#[test]
fn settings_become_flags_however_the_file_was_saved() {
    let (code, text) = print(ENSEMBLE, "5\n", plain);
    assert_eq!(code, 0, "{text}");
    let members = "--members=a:2181/a:2888,b:2181/b:2888";
    for flag in [
        members,
        "--node=1",
        "--name=server.5",
        "--max-session-timeout=40000",
        "--admin=127.0.0.1:3888",
    ] {
        assert!(text.lines().any(|line| line == flag), "{flag} in {text}");
    }
    assert!(text.contains("--hide-client-addresses") && !text.contains("--standalone"));
    assert!(text.contains("--bind=0.0.0.0") && !text.contains("--peer-bind"), "{text}");
    let slow = print(&format!("syncLimit=5\n{ENSEMBLE}"), "5", plain).1;
    assert!(slow.contains("A silent leader is replaced after 10000 ms"), "{slow}");
    let windows =
        |text: &str| plain(&format!("\u{feff}{}", text.replace('\n', " \r\n").replace('=', " = ")));
    assert_eq!(print(ENSEMBLE, "5\n", windows), (code, text.clone()));
    let latin1 = |text: &str| Vec::from_iter(text.chars().map(|letter| letter as u8));
    assert_eq!(print(&format!("# Zürich\n{ENSEMBLE}"), "5\n", latin1), (code, text));
    assert!(print(ENSEMBLE, "7", plain).1.contains("--join=a:2888,b:2888\n--learner\n"));
}

#[test]
fn one_line_is_a_standalone_server_unless_that_is_disabled() {
    let with = |line: &str| print(&format!("server.1=a:2888:3888;2181\n{line}\n"), "1", plain).1;
    assert!(with("").contains("--standalone"));
    let text = with("standaloneEnabled=false");
    assert!(
        text.contains("--node=0") && !text.contains("--standalone") && !text.contains("--hide")
    );
}

#[test]
fn a_port_that_is_on_loopback_by_default_is_named_with_its_setting() {
    let (_, text) = print("clientPort=2181\n", "", plain);
    for key in ["clientPortAddress", "admin.serverAddress"] {
        let note = format!("that no other machine reaches. Set {key}=0.0.0.0");
        assert!(text.contains(&note), "{text}");
    }
    let (_, text) = print("clientPort=2181\nclientPortAddress=0.0.0.0\n", "", plain);
    assert!(text.contains("--bind=0.0.0.0") && !text.contains("serves clients only"), "{text}");
}

#[test]
fn a_buffer_may_be_hexadecimal_and_a_folder_needs_a_name() {
    let with = |line: &str| print(&format!("{line}\n{ENSEMBLE}"), "5", plain);
    assert!(with("jute.maxbuffer=0xfffff").1.contains("--max-request-bytes=1048575\n"));
    let (code, text) = with("jute.maxbuffer=50000000");
    assert!(code == 0 && text.contains("more than 16 MiB closes"), "{text}");
    assert!(with("jute.maxbuffer=12").1.contains("line 1, jute.maxbuffer"));
    assert!(with("dataLogDir=").1.contains("line 1, dataLogDir"));
}

#[test]
fn every_setting_that_cannot_be_obeyed_is_named_with_its_line() {
    let settings = format!(
        "admin.needClientAuth=true\ngroup.1=1:2\nmaxCnxns=many\nserver.9=0.0.0.0:1:2\n{ENSEMBLE}"
    );
    let (code, text) = print(&settings, "2", plain);
    assert_eq!(code, 2);
    for part in [
        "line 1, admin.needClientAuth",
        "line 2, group.1",
        "line 3, maxCnxns",
        "line 4, server.9",
        "no server.2",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn three_files_start_a_cluster_whose_members_have_their_names() {
    let (folder, base) = (tempfile::tempdir().unwrap(), free_ports(3));
    let line = |id: u16| {
        let port = base + 10 * (id - 1);
        format!("server.{id}=127.0.0.1:{}:{};{port}\n", port + 1, port + 2)
    };
    let write = |id: u16| {
        let data = folder.path().join(id.to_string());
        let (file, servers) = (data.join("zoo.cfg"), String::from_iter((1..=3).map(line)));
        fs::create_dir_all(&data).unwrap();
        fs::write(data.join("myid"), id.to_string()).unwrap();
        let usual = "tickTime=1900\nadmin.enableServer=false";
        fs::write(&file, format!("{usual}\ndataDir={}\n{servers}", data.display())).unwrap();
        file.to_str().unwrap().to_string()
    };
    let mut nodes = [1, 2, 3].map(|id| {
        let file = write(id);
        let words = ["start", &file, "--", "--with-parent"].into_iter().chain(SLOW_TIMERS);
        Running::spawn(PROGRAM, &Vec::from_iter(words.map(String::from)))
    });
    nodes.iter_mut().for_each(|node| node.wait_for("ready to serve"));
    let mut client = Client::new(&format!("127.0.0.1:{base}"));
    assert_eq!(client.handshake.timeout, 38_000);
    client.create("/a", b"1", 0).unwrap();
    let peers = format!("127.0.0.1:{}", base + 1);
    let mut config = || client.get("/zookeeper/config", false).unwrap().0;
    eventually(|| config().starts_with(format!("server.1={peers}:").as_bytes()).then_some(()));
    assert_eq!(Client::new(&format!("127.0.0.1:{}", base + 20)).get("/a", false).unwrap().0, b"1");

    let (code, text) = run(&["members", &peers, "--remove=2"]);
    assert!(code == 2 && text.contains("n1 (server.2), n2 (server.3)"), "{text}");
    let (_, text) = eventually(|| {
        let removal = ["members", &peers, "--remove=server.2", "--accept-no-fault-tolerance"];
        Some(run(&removal)).filter(|(code, _)| *code == 0)
    });
    assert!(text.contains("n1 is removed.") && text.contains("n2  server.3  clients"), "{text}");
}

#[test]
fn a_slip_that_would_change_the_meaning_is_named() {
    for (line, expected_code, part) in [
        ("dataLogDir=\"/logs\"", 2, "line 1, dataLogDir: write the plain path"),
        ("dataLogDir=/logs # fast", 2, "line 1, dataLogDir: write the plain path"),
        ("Server.9=d:2888:3888", 0, "Server.9 has no effect"),
        (
            "sslQuorum=true\nssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t\n\
             ssl.quorum.ciphersuites=TLS_RSA_WITH_AES_128_CBC_SHA",
            0,
            "ssl.quorum.ciphersuites has no effect",
        ),
        ("server.1=d:2888:3888", 0, "server.1 in line 1 is overridden by line 5"),
        ("4lw.commands.whitelist=ruok mntr", 0, "\"ruok mntr\" in 4lw"),
        ("skipACL=true", 0, "skipACL has no effect"),
    ] {
        let (code, text) = print(&format!("{line}\n{ENSEMBLE}"), "5", plain);
        assert!(code == expected_code && text.contains(part), "{line}: {text}");
    }
}

#[test]
fn a_founder_that_cannot_start_says_why_once_and_ends() {
    let site = Site::new();
    let _taken = TcpListener::bind(site.address(1, 0)).unwrap();
    let (data, file) = (site.folder.path(), site.folder.path().join("zoo.cfg"));
    fs::write(data.join("myid"), "1").unwrap();
    fs::write(&file, format!("dataDir={}\n{}", data.display(), site.lines(&[1, 2]))).unwrap();
    let (code, text) = run(&["start", file.to_str().unwrap()]);
    assert!(code == 2 && text.matches(&site.address(1, 0)).count() == 1, "{text}");
}

#[test]
fn misspelled_lines_do_not_make_each_server_run_alone() {
    let (code, text) = print(&ENSEMBLE.replace("server.", "Server."), "5", plain);
    assert_eq!((code, text.contains("in lower case")), (2, true), "{text}");
}

#[test]
fn the_limits_in_ticks_become_flags_in_milliseconds() {
    for (line, part) in [
        ("syncLimit=5", "--init-limit=20000\n--sync-limit=10000\n"),
        ("syncLimit=99999", "counts as 28800000 ms"),
        ("syncLimit=five", "syncLimit has no effect"),
    ] {
        let (code, text) = print(&format!("{line}\n{ENSEMBLE}"), "5", plain);
        assert!(code == 0 && text.contains(part), "{line}: {text}");
    }
}

#[test]
fn an_election_timeout_needs_no_heartbeat_interval() {
    for timeout in ["--election-timeout=175", "--election-timeout=2000"] {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_ports(1));
        let data = format!("--data={}", folder.path().display());
        let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
        let words = ["serve", "--with-parent", &data, &listen, timeout].map(String::from);
        Running::spawn(PROGRAM, &words).wait_for("ready to serve");
    }
}
