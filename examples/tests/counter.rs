//! The program of the counter, as its users and operators see it.

mod security;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::Path;
use std::process::Command;

use model::Random;
use node::log::{Identity, Log};
use serde_json::{Value, json};
use testkit::{Cluster, DEADLINE, Event, Running, free_ports};

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-counter");
const ACCEPT: &str = "--accept-no-fault-tolerance";

fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).expect("The node listens.");
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream
}

/// Sends bytes as `nc -N` does, and returns the whole response.
fn send(address: &str, request: impl AsRef<[u8]>) -> String {
    let (mut stream, mut response) = (connect(address), String::new());
    stream.write_all(request.as_ref()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Returns the status and the body of a page of an admin port.
fn get(port: u16, path: &str) -> (u16, String) {
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n");
    let response = send(&format!("127.0.0.1:{port}"), request);
    let (head, body) = response.split_once("\r\n\r\n").expect("The response has a head.");
    (head[9..12].parse().unwrap(), body.into())
}

fn admin(cluster: &Cluster, node: u16) -> u16 {
    cluster.base_port() + 10 * node + 2
}

/// Runs a command in a folder. Returns its exit code, and what it has printed.
fn run(folder: &Path, command: &str) -> (i32, String) {
    let output =
        Command::new(PROGRAM).current_dir(folder).args(command.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().expect("No signal ends it."), text)
}

/// Starts a node whose port for clients is `port`, and waits until it serves.
fn serve(data: &Path, port: u16, flags: &str) -> Running {
    let listen = format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let arguments = format!("serve --with-parent --listen {listen} {flags}");
    let mut arguments: Vec<String> = arguments.split_whitespace().map(String::from).collect();
    arguments.push(format!("--data={}", data.display()));
    let mut node = Running::spawn(PROGRAM, &arguments);
    node.wait_for("ready to serve");
    node
}

#[test]
fn the_sum_survives_the_kill_of_the_leader_and_of_all_nodes() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    for (node, expected) in [(0, "5\n5\n"), (1, "10\n10\n"), (2, "15\n15\n")] {
        assert_eq!(send(&cluster.endpoint(node), "add 5\nget\n"), expected);
    }
    let leader = cluster.leader_after(0);
    cluster.kill(leader.node);
    let next = cluster.leader_after(leader.term);
    assert_eq!(send(&cluster.endpoint(next.node), "add -20\n"), "-5\n");
    cluster.restart(leader.node).unwrap();
    assert_eq!(send(&cluster.endpoint(leader.node), "get\n"), "-5\n");
    cluster.kill_all();
    cluster.start().unwrap();
    for node in cluster.nodes() {
        assert_eq!(send(&cluster.endpoint(node), "get\n"), "-5\n");
    }
}

#[test]
fn a_bad_line_gets_its_reason_and_changes_nothing() {
    let cluster = Cluster::new(PROGRAM, 1);
    let node = cluster.endpoint(0);
    let padded = |length: usize| format!("add{:>1$}\n", 1, length - 4).into_bytes();
    assert_eq!(send(&node, padded(256)), "1\n");
    for (line, reason) in [
        (b"\n".to_vec(), "a request is `add NUMBER` or `get`"),
        (b"get 1\n".to_vec(), "a request is"),
        (b"\xff\x00\n".to_vec(), "a request is"),
        (b"add 1.5\n".to_vec(), "add takes a whole number"),
        (b"add 9223372036854775808\n".to_vec(), "add takes a whole number"),
        (b"add 9223372036854775807\n".to_vec(), "the sum would not fit"),
        (padded(257), "a line has at most 256 bytes"),
        ([vec![b' '; 1 << 20], b"add 1\n".to_vec()].concat(), "a line has at most 256 bytes"),
    ] {
        let response = send(&node, [&line[..], b"get\r\n"].concat());
        let (error, sum) = response.split_once('\n').unwrap();
        assert!(error.starts_with(&format!("error: {reason}")), "{response}");
        assert_eq!(sum, "1\n", "after {error}");
    }
    assert_eq!(send(&node, "add 10"), "error: a line must end with a line feed\n");
    assert_eq!(send(&node, "get\n"), "1\n");
}

/// Returns a line, and the number that it adds if it is a request. A `get` adds 0.
fn draw_line(random: &mut Random) -> (Vec<u8>, Option<i64>) {
    let number = random.below(u64::MAX) as i64 >> random.below(64);
    // Some lines end just before or after one or two times the limit of 256 bytes.
    let blanks = [1, 1, 230, 490][random.below(4) as usize] + random.below(25) as usize;
    let blanks = [" ", "\t"][random.below(2) as usize].repeat(blanks);
    let (line, added) = match random.chance(1, 3) {
        true => (format!("{blanks}get\n"), 0),
        false => (format!("add{blanks}{number}\r\n"), number),
    };
    let mut line = line.into_bytes();
    let is_spoilt = random.chance(1, 3);
    if is_spoilt {
        let strays = b"\0\x1b.x\xc3\xff";
        let stray = strays[random.below(strays.len() as u64) as usize];
        line.insert(random.below(line.len() as u64) as usize, stray);
    }
    let is_request = !is_spoilt && line.len() <= 256;
    (line, is_request.then_some(added))
}

#[test]
fn each_random_line_gets_one_response_and_only_requests_change_the_sum() {
    let (cluster, mut sum) = (Cluster::new(PROGRAM, 1), 0_i64);
    for seed in 0..20 {
        let mut random = Random::new(seed);
        let (lines, meanings): (Vec<_>, Vec<_>) = (0..40).map(|_| draw_line(&mut random)).unzip();
        let responses = send(&cluster.endpoint(0), lines.concat());
        assert_eq!(responses.lines().count(), lines.len(), "seed {seed}");
        for ((line, added), response) in lines.iter().zip(meanings).zip(responses.lines()) {
            let expected = added.and_then(|added| sum.checked_add(added));
            let is_right = match expected {
                Some(expected) => response == expected.to_string(),
                None => response.starts_with("error: "),
            };
            assert!(is_right, "seed {seed}, sum {sum}: {} has {response}", line.escape_ascii());
            sum = expected.unwrap_or(sum);
        }
    }
}

#[test]
fn up_passes_the_limit_on_clients_to_its_nodes() {
    let cluster = Cluster::prepared(PROGRAM, 1, &["--max-clients=1"], |_| {});
    let (mut first, mut sum) = (BufReader::new(connect(&cluster.endpoint(0))), String::new());
    first.get_mut().write_all(b"get\n").unwrap();
    first.read_line(&mut sum).unwrap();
    assert!(send(&cluster.endpoint(0), "add 1\n").contains("error: this node has as many clients"));
    first.get_mut().write_all(b"get\n").unwrap();
    first.read_line(&mut sum).unwrap();
    assert_eq!(sum, "0\n0\n");
}

#[test]
fn nodes_join_over_tls_and_the_founder_leaves() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_ports(3));
    let (folder, address) = (folder.path(), |offset| format!("127.0.0.1:{}", port + offset));
    let mut founder = serve(&folder.join("a"), port, "--peer-auto-tls");
    assert_eq!(send(&address(0), "add 7\n"), "7\n");
    let join = format!("--peer-auto-tls --join {}", address(1));
    let second = serve(&folder.join("b"), port + 10, &join);
    assert_eq!(send(&address(10), "add 1\n"), "8\n");
    let _third = serve(&folder.join("c"), port + 20, &join);

    let (code, text) = run(folder, &format!("members {} --remove n0", address(11)));
    assert_eq!(code, 2, "A call without TLS is refused: {text}");
    let remove = format!("members {} --remove n0 --peer-auto-tls --json", address(11));
    let (code, text) = run(folder, &remove);
    assert!(code == 2 && text.contains(ACCEPT), "Two nodes tolerate no failure: {text}");
    let remove = format!("{remove} {ACCEPT}");
    let (code, text) = run(folder, &remove);
    assert_eq!(code, 0, "{text}");
    let members: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(members["members"][0]["peers"], json!([format!("https://{}", address(11))]));
    assert_eq!(members["members"].as_array().unwrap().len(), 2);
    assert_eq!(founder.wait_for_exit().code, Some(0));
    assert!(founder.log().contains("was removed"), "{}", founder.log());
    assert!(run(folder, &remove).1.contains("member not found"));

    // A member that has joined starts again with the same flags, although its contact is gone.
    assert_eq!(second.stop().code, Some(0));
    let _second = serve(&folder.join("b"), port + 10, &join);
    assert_eq!(send(&address(20), "add 1\n"), "9\n");
}

/// The removal is committed without the paused node, but the new voters need that one.
#[test]
fn a_removal_succeeds_only_once_the_member_may_stop() {
    let remove_through = |contact| {
        let cluster = Cluster::new(PROGRAM, 3);
        let pause = format!("kill -STOP {}", cluster.pids()[&1]);
        assert!(Command::new("sh").args(["-c", &pause]).status().unwrap().success());
        let members = format!("members {}", cluster.peer_endpoint(contact));
        testkit::wait_for("a leader", || (run(&cluster.data(), &members).0 == 0).then_some(()));
        let (code, text) = run(&cluster.data(), &format!("{members} --remove n2 {ACCEPT}"));
        assert!(code == 2 && text.contains("cannot remove"), "through n{contact}: {text}");
    };
    std::thread::scope(|scope| {
        scope.spawn(|| remove_through(0));
        remove_through(2);
    });
}

#[test]
fn members_remove_themselves_and_the_last_one_serves() {
    let cluster = Cluster::new(PROGRAM, 3);
    for node in [2, 1] {
        let remove = format!("members {} --remove n{node} {ACCEPT}", cluster.peer_endpoint(node));
        let (code, text) = run(&cluster.data(), &remove);
        assert_eq!(code, 0, "{text}");
    }
    assert_eq!(send(&cluster.endpoint(0), "add 1\n"), "1\n");
}

#[test]
fn a_survivor_goes_on_alone_once_and_refuses_the_old_members() {
    const FORCE: &str = "--force-new-cluster";
    let mut cluster = Cluster::new(PROGRAM, 3);
    assert_eq!(send(&cluster.endpoint(2), "add 3\n"), "3\n");
    let data = cluster.node_data(2);
    cluster.kill(2);
    let exit = cluster.restart_with(2, &[FORCE.into()]).unwrap_err();
    assert!(exit.code == Some(2) && exit.stderr.contains("n0 still runs"), "{exit}");
    cluster.kill_all();

    let port = cluster.base_port() + 20;
    serve(&data, port, FORCE).stop();
    // A crash after the checkpoint leaves neither of these files.
    for file in ["place.json", "forced.json"] {
        std::fs::remove_file(data.join(file)).unwrap();
    }
    let survivor = serve(&data, port, FORCE);
    assert!(survivor.log().contains("are lost"), "{}", survivor.log());
    assert_eq!(send(&cluster.endpoint(2), "add 4\n"), "7\n");
    Running::spawn(PROGRAM, &cluster.serve_arguments(0)).wait_for("was removed");

    let join = format!("--join {}", cluster.peer_endpoint(2));
    let _new = serve(&cluster.data().join("new"), port - 10, &join);
    survivor.stop();
    let survivor = serve(&data, port, FORCE);
    assert!(survivor.log().contains("is ignored"), "{}", survivor.log());
    assert_eq!(send(&cluster.endpoint(1), "add 1\n"), "8\n");
}

#[test]
fn both_members_move_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let base = free_ports(4);
    let start = |port: u16| {
        let join = format!("--name b --join 127.0.0.1:{}", port + 1);
        let founder = serve(&folder.path().join("a"), port, "");
        let joiner = serve(&folder.path().join("b"), port + 10, &join);
        testkit::wait_for("its vote", || (get(port + 12, "/readyz").0 == 200).then_some(()));
        [founder, joiner]
    };
    let nodes = start(base);
    assert_eq!(send(&format!("127.0.0.1:{base}"), "add 2\n"), "2\n");
    let listen = format!("127.0.0.1:{}/127.0.0.1:{}", base + 30, base + 31);
    for (name, node) in [("a", "n0"), ("b", "n1")] {
        copy(&folder.path().join(name), &folder.path().join(node));
        let (code, text) =
            run(folder.path(), &format!("serve --with-parent --data {node} --listen {listen}"));
        assert!(code == 2 && text.contains(&format!("is a copy of {node}")), "{text}");
    }
    drop(nodes);
    let [_founder, mut joiner] = start(base + 20);
    assert_eq!(send(&format!("127.0.0.1:{}", base + 30), "add 1\n"), "3\n");
    let moved = format!("127.0.0.1:{}", base + 31);
    let members = format!("members --endpoints 127.0.0.1:{},{moved}", base + 1);
    let listed = format!("peers http://{moved}");
    testkit::wait_for("the move", || {
        run(folder.path(), &members).1.contains(&listed).then_some(())
    });
    let (code, text) = run(folder.path(), &format!("{members} --remove b --wait {ACCEPT}"));
    assert!(code == 0 && text.contains("n1 is removed"), "{text}");
    assert_eq!(joiner.wait_for_exit().code, Some(0));
}

fn copy(from: &Path, to: &Path) {
    let has_copied = || Command::new("cp").arg("-aT").args([from, to]).status().unwrap().success();
    // A running node may rename a file meanwhile.
    testkit::wait_for("a copy", || has_copied().then_some(()));
}

#[test]
fn the_copy_of_a_founder_starts_only_in_a_copy_of_its_cluster() {
    let cluster = Cluster::new(PROGRAM, 2);
    assert_eq!(send(&cluster.endpoint(0), "add 1\n"), "1\n");
    let data = cluster.data().join("copy");
    copy(&cluster.node_data(0), &data);
    let base = free_ports(2);
    let start = |other: u16| {
        let members = [base, other].map(|it| format!("127.0.0.1:{it}/127.0.0.1:{}", it + 1));
        let mut arguments = cluster.serve_arguments(0);
        arguments.retain(|it| !it.starts_with("--data") && !it.starts_with("--members"));
        arguments.push(format!("--data={}", data.display()));
        arguments.push(format!("--members={}", members.join(",")));
        Running::spawn(PROGRAM, &arguments)
    };
    let expect_refusal = || {
        let exit = start(cluster.base_port() + 10).wait_for_exit();
        assert!(exit.code == Some(2) && exit.stderr.contains("is a copy of n0"), "{exit}");
    };
    expect_refusal();
    start(base + 10).wait_for("listening");
    // An earlier version has not noted its address.
    std::fs::remove_file(data.join("peer-url")).unwrap();
    expect_refusal();
}

/// Another interface stands for another machine.
#[cfg(target_os = "linux")]
#[test]
fn a_copy_that_advertises_the_address_of_its_original_is_refused() {
    let cluster = Cluster::new(PROGRAM, 2);
    assert_eq!(send(&cluster.endpoint(0), "add 1\n"), "1\n");
    let data = cluster.data().join("copy");
    copy(&cluster.node_data(0), &data);
    let mut arguments = cluster.serve_arguments(0);
    arguments.retain(|it| !it.starts_with("--data"));
    arguments.push(format!("--data={}", data.display()));
    arguments.push(format!("--admin=127.0.0.1:{}", free_ports(1)));
    arguments.extend(["--bind=127.0.0.2".into(), "--peer-bind=127.0.0.2".into()]);
    let exit = Running::spawn(PROGRAM, &arguments).wait_for_exit();
    assert!(exit.code == Some(2) && exit.stderr.contains("is a copy of n0"), "{exit}");
}

#[test]
fn a_full_member_and_an_absent_learner_do_not_stop_writes() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    let join = format!("--learner --join {}", cluster.peer_endpoint(0));
    serve(&cluster.data().join("learner"), free_ports(1), &join).stop();
    let ports = [0, 1].map(|node| admin(&cluster, node));
    let _full = cluster.restart_on_full_disk(2);
    let make_room = cluster.restart_on_full_disk(1);
    testkit::wait_for("a refusal", || get(ports[0], "/health").1.contains("full").then_some(()));
    make_room();
    let is_healthy = |port: &u16| get(*port, "/health").0 == 200;
    testkit::wait_for("room", || ports.iter().all(is_healthy).then_some(()));
}

#[test]
fn a_wiped_node_is_refused_unless_it_may_join_again() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    assert_eq!(send(&cluster.endpoint(2), "add 3\n"), "3\n");
    cluster.kill(2);
    std::fs::remove_dir_all(cluster.node_data(2)).unwrap();
    let exit = Running::spawn(PROGRAM, &cluster.serve_arguments(2)).wait_for_exit();
    assert_eq!(exit.code, Some(3), "{exit}");
    assert!(exit.stderr.contains("remembers this node"), "{exit}");

    let key = cluster.node_data(2).join("operator.key");
    std::fs::write(&key, "secret").unwrap();
    let rejoin = format!("--rejoin={},{}", cluster.peer_endpoint(0), cluster.peer_endpoint(1));
    let mut node = Running::spawn(PROGRAM, &[cluster.serve_arguments(2), vec![rejoin]].concat());
    node.wait_for("ready to serve");
    assert_eq!(send(&cluster.endpoint(2), "add 1\n"), "4\n");
    let status: Value = serde_json::from_str(&get(admin(&cluster, 2), "/status").1).unwrap();
    assert_eq!(status["node"], 3);
    assert!(key.exists(), "Only the log is set aside.");
}

#[test]
fn a_founder_refuses_flags_that_contradict_its_log() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    assert_eq!(send(&cluster.endpoint(0), "add 1\nadd 2\n"), "1\n3\n");
    cluster.stop();
    let [a, b, c] =
        [0, 1, 2].map(|it| format!("{}/{}", cluster.endpoint(it), cluster.peer_endpoint(it)));
    for (flag, value, reason) in [
        ("--members", a.clone(), "the founder n1"),
        ("--members", format!("{a},{b},{c},127.0.0.1:1/127.0.0.1:2"), "never had the member n3"),
        ("--members", format!("{a},{c},{b}"), "another order"),
        ("--node", "1".into(), "has the data of"),
        ("--cluster", "1".into(), "has the data of"),
        ("--data", cluster.data().display().to_string(), "a whole cluster"),
    ] {
        let mut arguments = cluster.serve_arguments(0);
        arguments.retain(|it| !it.starts_with(flag));
        arguments.push(format!("{flag}={value}"));
        let exit = Running::spawn(PROGRAM, &arguments).wait_for_exit();
        assert!(exit.code == Some(2) && exit.stderr.contains(reason), "{flag}={value}: {exit}");
    }
    let up = format!("up --with-parent --data n0 --base-port {}", cluster.base_port());
    assert!(run(&cluster.data(), &up).1.contains("the directory of one node"));
    cluster.start().unwrap();
    assert_eq!(send(&cluster.endpoint(0), "get\n"), "3\n");
}

#[test]
fn the_directory_of_another_system_stays_as_it_is() {
    let cluster = Cluster::new(PROGRAM, 1);
    let other = cluster.data().join("other");
    let store = Identity { cluster: 1, node: 0, engine: node::Engine::default() };
    drop(Log::open_with(&other, store, 4096, |_| Ok(())).unwrap());
    let names = || Vec::from_iter(other.read_dir().unwrap().map(|it| it.unwrap().file_name()));
    let before = names();
    let port = free_ports(1);
    let serve = format!("serve --listen 127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    for command in [
        format!("{serve} --join {}", cluster.peer_endpoint(0)),
        format!("{serve} --rejoin {} --peer-auto-tls", cluster.peer_endpoint(0)),
        format!("up --nodes 1 --base-port {port}"),
    ] {
        let (code, text) = run(&cluster.data(), &format!("{command} --with-parent --data other"));
        assert!(code == 2 && text.contains("another system"), "{command}: {text}");
        assert_eq!(names(), before, "{command}");
    }
}

#[test]
fn an_output_flag_replaces_only_its_own_output() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::fs::write(folder.join("key"), "secret").unwrap();
    for command in ["sim counter --draw", "sim counter --save", "chaos --history"] {
        let (code, text) = run(folder, &format!("{command} key"));
        assert!(code == 2 && text.contains("no earlier output"), "{command}: {text}");
    }
    assert_eq!(std::fs::read(folder.join("key")).unwrap(), b"secret");
    for _ in 0..2 {
        assert_eq!(run(folder, "sim counter --draw plan").0, 0);
    }
}

#[test]
fn the_admin_port_shows_the_sum_and_the_loss_of_the_majority() {
    // With the usual timers, a busy machine may elect another leader.
    let timers = ["--heartbeat-interval=100", "--election-timeout=2000"];
    let mut cluster = Cluster::prepared(PROGRAM, 3, &timers, |_| {});
    let leader = cluster.leader_after(0).node;
    let port = admin(&cluster, leader);
    assert_eq!(send(&cluster.endpoint(leader), "add 42\nget\n"), "42\n42\n");
    let metrics = get(port, "/metrics").1;
    for line in [
        "synod_counter_sum 42",
        "synod_is_leader 1",
        "synod_members 3",
        "synod_requests_total 2",
        "synod_request_duration_seconds_count 2",
        "synod_healthy 1",
        "synod_disk_full 0",
        "# TYPE process_cpu_seconds_total counter",
    ] {
        assert!(metrics.lines().any(|it| it == line), "no {line} in {metrics}");
    }
    assert_eq!(get(port, "/health"), (200, r#"{"health":true,"reason":null}"#.into()));
    assert!(get(port, "/").1.contains("function showGauges"));
    assert_eq!(get(port, "/sum").0, 404);
    let post = send(&format!("127.0.0.1:{port}"), "POST /status HTTP/1.1\r\n\r\n");
    assert!(post.starts_with("HTTP/1.1 405"), "{post}");
    let (_, top) = run(&cluster.data(), &format!("top 127.0.0.1:{port}"));
    assert!(top.contains(&format!("n{leader} leads term")) && top.contains("counter_sum"), "{top}");
    let (code, text) = run(&cluster.data(), &format!("top {}", cluster.peer_endpoint(leader)));
    assert!(code == 2 && text.contains("name a node's admin port"), "{text}");

    let [first, second] = [1, 2].map(|step| (leader + step) % 3);
    cluster.kill(first);
    testkit::kill(cluster.pids()[&second]);
    cluster.wait("leader that steps down", |_, event| {
        let Event::Line(_, line) = event else { return None };
        (line["node"] == leader && line["event"] == "leader" && line["leader"].is_null())
            .then_some(())
    });
    assert_eq!(get(port, "/readyz"), (503, "no leader is known\n".into()));
    assert_eq!(get(port, "/health").0, 503);
    assert_eq!(get(port, "/livez"), (200, "ok\n".into()));
}

#[test]
fn the_admin_port_limits_requests_and_connections() {
    let cluster = Cluster::new(PROGRAM, 1);
    let address = format!("127.0.0.1:{}", admin(&cluster, 0));
    let mut idle: Vec<TcpStream> = (0..64).map(|_| connect(&address)).collect();
    assert_eq!(connect(&address).read(&mut [0]).unwrap(), 0);
    assert_eq!(send(&cluster.endpoint(0), "get\n"), "0\n");
    let mut status = [0; 12];
    idle[0].write_all(format!("GET / HTTP/1.1\r\nx: {}", "x".repeat(20_000)).as_bytes()).unwrap();
    idle[0].read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 431");
}

#[test]
fn bench_counts_no_more_writes_than_the_counter() {
    let cluster = Cluster::new(PROGRAM, 1);
    let flags = format!("--endpoints {} --clients 4 --rate 100 --seconds 1", cluster.endpoint(0));
    let (code, text) = run(&cluster.data(), &format!("bench add-and-get {flags} --json"));
    assert_eq!(code, 0, "{text}");
    let measured = serde_json::from_str::<Value>(&text).unwrap()["requests"].as_u64().unwrap();
    let sum: u64 = send(&cluster.endpoint(0), "get\n").trim().parse().unwrap();
    // Half of the writes are due in the warm-up. Each client may begin one of those after it.
    assert!(sum == 200 && (100..=104).contains(&measured), "{measured} of {sum}");
}

#[test]
fn a_setting_that_cannot_be_obeyed_is_refused_before_anything_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let founder = "serve --data d --cluster 1 --members 127.0.0.1:1/127.0.0.1:2";
    for (command, reason) in [
        (&*format!("{founder} --node 1"), "--node is at most 0"),
        (&format!("{founder},127.0.0.1:3/127.0.0.1:2 --node 0"), "has 127.0.0.1:2 twice"),
        ("serve --data d --listen 127.0.0.1:1/127.0.0.1:3", "a port of their own"),
        ("serve --data d --listen 127.0.0.1:1", "for clients and for peers"),
        ("serve --data d --peer-cert-file c", "--peer-key-file"),
        ("up --heartbeat-interval 100 --election-timeout 200", "at least five times"),
    ] {
        let (code, text) = run(folder.path(), command);
        assert!(code == 2 && text.contains(reason), "{command}: {text}");
    }
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

/// Writes `plan.json`, in which n0 is cut off for two seconds, and n1 crashes after that.
fn write_plan(folder: &Path) {
    const SECOND: u64 = 1_000_000_000;
    let file = folder.join("plan.json");
    assert_eq!(run(folder, "sim counter --nodes 3 --draw plan.json").0, 0);
    let mut plan: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    let partition = json!({ "from": 1, "to": 6, "both": true, "span": 2 * SECOND });
    let crash = json!({ "node": 1, "down": 1000, "point": "Now", "keep": 255, "compacted": false });
    plan["faults"] = json!([
        { "at": SECOND, "fault": { "Partition": partition } },
        { "at": 3 * SECOND, "fault": { "Crash": crash } },
    ]);
    // The operator gets no task, because all counts are odd.
    let request =
        |it: u64| json!({ "at": it * SECOND / 10, "client": it % 3, "count": 2 * it + 1 });
    plan["operations"] = (1..30).map(request).collect();
    plan["settle"] = json!(12 * SECOND);
    (plan["heal"], plan["parameters"]) = (json!(3 * SECOND + SECOND / 2), json!([]));
    std::fs::write(&file, plan.to_string()).unwrap();
}

#[test]
fn sim_passes_and_catches_stale_reads() {
    let folder = tempfile::tempdir().unwrap();
    write_plan(folder.path());
    for command in ["sim counter --runs 5", "sim counter --plan plan.json"] {
        let (code, text) = run(folder.path(), command);
        assert_eq!(code, 0, "{text}");
    }
    let (code, text) = run(folder.path(), "sim counter --plan plan.json --mutant stale-reads");
    assert!(code == 1 && text.contains("not linearizable"), "{text}");
}

#[test]
fn chaos_passes_and_catches_stale_reads() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_plan(folder);
    // A client moves to n0 once in 30 writes, and then reads first every other time.
    let chaos = "chaos --plan plan.json --timeout 1000 --writes-per-fault 500";
    let (code, text) = run(folder, &format!("{chaos} --json"));
    assert_eq!(code, 0, "{text}");
    let report: Value = serde_json::from_str(&text).unwrap();
    assert!(report["faults"] == 2 && report["writes"].as_u64() > Some(1000), "{report}");
    assert_eq!(run(folder, "verify synod-history.jsonl --model counter").0, 0);

    let (code, text) = run(folder, &format!("{chaos} --stale-reads"));
    assert!(code == 1 && text.contains("no single server could have given"), "{text}");
}
