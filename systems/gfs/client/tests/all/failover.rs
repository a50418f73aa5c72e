//! What the client does when nodes fail, against scripted nodes.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};

use gfs_client::{Client, Config, Error};

/// A node that answers each request with what `script` returns for its first line, and then closes
/// the connection.
struct Node {
    address: String,
    requests: Receiver<(String, Vec<u8>)>,
}

fn node(script: impl Fn(&str) -> String + Send + 'static) -> Node {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, (sender, requests)) = (listener.local_addr().unwrap().to_string(), channel());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let lines = (&mut stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            stream.read_exact(&mut body).unwrap();
            _ = sender.send((head[0].clone(), body));
            _ = stream.get_mut().write_all(script(&head[0]).as_bytes());
        }
    });
    Node { address, requests }
}

fn response(status: u16, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
}

fn exception(name: &str) -> String {
    response(403, &format!(r#"{{"RemoteException":{{"exception":"{name}","message":"no"}}}}"#))
}

fn status(id: u64, length: usize) -> String {
    let fields = r#""pathSuffix":"","type":"FILE","owner":"a","group":"b","permission":"644",
        "modificationTime":0,"accessTime":0,"replication":3,"blockSize":1048576"#;
    response(200, &format!(r#"{{"FileStatus":{{"fileId":{id},"length":{length},{fields}}}}}"#))
}

fn client(nodes: &[&Node]) -> Client {
    Client::new(Config::new(nodes.iter().map(|node| &node.address))).unwrap()
}

#[test]
fn a_change_moves_on_only_if_it_had_no_effect() {
    let sound = node(|_| response(200, ""));
    let (busy, dying) = (node(|_| exception("RetriableException")), node(|_| String::new()));
    assert_eq!(client(&[&busy, &sound]).rename("/a b", "/c&d"), Ok(()));
    let line = "PUT /webhdfs/v1/a%20b?op=RENAME&destination=/c%26d&renameoptions=NONE HTTP/1.1";
    assert_eq!(sound.requests.recv().unwrap().0, line);

    let client = client(&[&dying, &sound]);
    assert!(matches!(client.rename("/a", "/b"), Err(Error::Unknown(_))));
    assert!(sound.requests.try_recv().is_err());
    assert_eq!(client.rename("/a", "/b"), Ok(()));
}

#[test]
fn a_refusal_is_final() {
    let (strict, sound) = (node(|_| exception("FileNotFoundException")), node(|_| status(1, 0)));
    assert_eq!(client(&[&strict, &sound]).exists("/a"), Ok(false));
}

#[test]
fn a_record_is_appended_again_with_the_same_identity() {
    let dying = node(|line| if line.starts_with("GET") { status(1, 0) } else { String::new() });
    let sound = node(|_| response(200, r#"{"long":77}"#));
    let mut writer = client(&[&dying, &sound]).record_writer("/log").unwrap();
    assert_eq!(writer.append(b"once"), Ok(77));
    assert_eq!(dying.requests.iter().nth(1), sound.requests.recv().ok());
    assert!(matches!(writer.append(&vec![0; writer.limit()]), Err(Error::Invalid(_))));
}

#[test]
fn a_read_resumes_at_another_replica_of_the_same_file() {
    const HALF: usize = 50_000;
    let whole = "a".repeat(HALF) + &"b".repeat(HALF);
    let broken = response(200, &whole);
    let holder = |id, bytes: String| {
        node(move |line| if line.contains("OPEN") { bytes.clone() } else { status(id, 2 * HALF) })
    };
    let first = holder(1, broken[..broken.len() - HALF].into());
    let second = holder(1, response(200, &"b".repeat(HALF)));
    let foreign = holder(2, response(200, &"c".repeat(2 * HALF)));
    let server = |number: u64, node: &Node| {
        serde_json::json!({"node": number, "name": "", "address": node.address, "rack": "",
            "isAlive": true, "isDraining": false, "chunks": 1, "capacity": 0, "free": 0})
    };
    let lists = serde_json::json!({
        "Servers": [server(1, &first), server(2, &second), server(3, &foreign)],
        "Chunks": [{"start": 0, "length": 2 * HALF, "chunk": 1, "version": "1", "replication": 2,
            "isHole": false, "servers": [3, 1, 2], "damaged": []}],
    });
    let master = node(move |line| match line.contains("GETFILESTATUS") {
        true => status(1, 2 * HALF),
        false => response(200, &lists.to_string()),
    });
    assert!(client(&[&master]).read("/file").unwrap() == whole.as_bytes());
    assert!(second.requests.recv().unwrap().0.contains("offset=50000&length=50000&replica=2"));
}

#[test]
fn a_file_that_is_replaced_is_not_read_as_the_old_one() {
    let id = std::sync::atomic::AtomicU64::new(0);
    let master = node(move |line| match line.contains("GETFILESTATUS") {
        true => status(id.fetch_add(1, std::sync::atomic::Ordering::Relaxed), 3),
        false => response(200, "new"),
    });
    let error = client(&[&master]).read("/file").unwrap_err();
    assert!(error.to_string().contains("was replaced"), "{error}");
}

#[test]
fn a_stream_reports_the_refusal_of_its_node() {
    let strict = node(|line| match line.starts_with("GET") {
        true => status(1, 0),
        false => exception("AccessControlException"),
    });
    let mut writer = client(&[&strict]).append("/file").unwrap();
    let error = writer.write_all(&vec![0; 8 << 20]).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::PermissionDenied);
    assert!(writer.close().unwrap_err().is_denied());
}

#[test]
fn a_stream_carries_the_trace_of_its_writer() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::new(Config::new([listener.local_addr().unwrap().to_string()])).unwrap();
    let context = spans::Context { trace: 1, span: 2, is_sampled: true, is_recorded: false };
    let write = move || client.append("/file").unwrap().write_all(&vec![0; 8 << 20]);
    std::thread::spawn(move || spans::inside(Some(context), write));
    for (method, answer) in [("GET", status(1, 0)), ("POST", String::new())] {
        let mut stream = listener.accept().unwrap().0;
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
        assert!(head[0].starts_with(method), "{head:?}");
        assert!(head.contains(&format!("traceparent: {context}")), "{head:?}");
        stream.write_all(answer.as_bytes()).unwrap();
    }
}

#[test]
fn a_listing_of_deletions_continues_before_a_purged_cursor() {
    let master = node(|line| {
        let ids: &[u64] = match line.split_once("startafter=").map(|(_, rest)| &rest[..1]) {
            None => &[1, 2],
            Some("2") => return exception("FileNotFoundException"),
            Some("1") => &[3],
            Some(_) => &[],
        };
        let entries = Vec::from_iter(ids.iter().map(|id| {
            serde_json::json!({"id": id, "path": "/f", "deletionTime": 0, "type": "FILE",
                "length": 0})
        }));
        response(200, &serde_json::json!({ "Deleted": entries }).to_string())
    });
    let all = client(&[&master]).list_deleted("/").unwrap();
    assert_eq!(Vec::from_iter(all.iter().map(|it| it.id)), [1, 3]);
}
