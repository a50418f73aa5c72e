//! Starts collectors, and calls them.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use dapper::draft::{Draft, export};
use serde_json::Value;
use testkit::Running;

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-tracing");

pub const PROTOBUF: &str = "Content-Type: application/x-protobuf";
pub const JSON: &str = "Content-Type: application/json";

pub struct Server {
    pub port: u16,
    pub process: Running,
}

pub struct Response {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

pub fn span(trace: u128, id: u64, parent: u64, service: &str) -> Draft<'_> {
    let times = (1_000 * trace as u64 + 10 * id, 1_000 * trace as u64 + 500 - 10 * id);
    Draft { trace, id, parent, service, name: "work", times, ..Draft::default() }
}

/// Runs a command. Returns whether it has succeeded, and both of its outputs.
pub fn run(words: &str) -> (bool, String) {
    let output = Command::new(PROGRAM).args(words.split_whitespace()).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

impl Server {
    /// Runs `serve`, or `up` if the flags begin with `--nodes`.
    pub fn start(data: &Path, flags: &str) -> Server {
        let port = testkit::free_ports(3);
        let words = match flags.starts_with("--nodes") {
            true => format!("up --base-port={port} --with-parent {flags}"),
            false => format!("serve --listen=127.0.0.1:{port} --with-parent {flags}"),
        };
        let mut words = Vec::from_iter(words.split_whitespace().map(String::from));
        words.extend(["--json".into(), format!("--data={}", data.display())]);
        let mut process = Running::spawn(PROGRAM, &words);
        process.wait_for("ready");
        Server { port, process }
    }

    pub fn send(&self, drafts: &[Draft]) {
        assert_eq!(self.post(&[PROTOBUF], &export(drafts)).status, 200);
    }

    pub fn post(&self, headers: &[&str], body: &[u8]) -> Response {
        request(self.port, "POST /v1/traces", headers, body)
    }

    pub fn get(&self, path: &str) -> Response {
        request(self.port, &format!("GET {path}"), &[], &[])
    }

    /// Runs a command against this collector.
    pub fn run(&self, words: &str) -> (bool, String) {
        run(&format!("{words} --endpoints=127.0.0.1:{}", self.port))
    }
}

pub fn request(port: u16, line: &str, headers: &[&str], body: &[u8]) -> Response {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_read_timeout(Some(testkit::DEADLINE)).unwrap();
    let length = format!("Content-Length: {}", body.len());
    let own = (!headers.iter().any(|it| it.starts_with("Content-Length"))).then_some(&*length);
    let lines = String::from_iter(headers.iter().copied().chain(own).map(|it| format!("{it}\r\n")));
    let head = format!("{line} HTTP/1.1\r\nConnection: close\r\n{lines}\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).unwrap();
    let body = bytes.split_off(bytes.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4);
    let head = String::from_utf8(bytes).unwrap();
    Response { status: head[9..12].parse().unwrap(), head, body }
}

impl Response {
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    #[track_caller]
    pub fn expect(&self, status: u16, text: &str) {
        let all = format!("{}{}", self.head, String::from_utf8_lossy(&self.body));
        assert!(self.status == status && all.contains(text), "{all}");
    }
}
