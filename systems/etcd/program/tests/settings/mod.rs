//! The settings of a node: each one is obeyed, ignored with a warning, or refused.

mod files;
mod nodes;
mod table;
mod timers;
mod values;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use serde_json::Value;
use testkit::DEADLINE;

type Variables<'a> = &'a [(&'a str, &'a str)];

/// Returns the program in a folder, with no other variables than these.
fn synod(folder: &Path, variables: Variables<'_>) -> Command {
    let mut command = Command::new(crate::PROGRAM);
    command.current_dir(folder).env_clear().envs(variables.iter().copied());
    command
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("A folder can be created.")
}

/// The result of `synod config check --json`.
struct Report(Value);

/// Checks settings in an empty folder, which must stay empty. `file` is the content of a file.
fn check(file: Option<&[u8]>, flags: &[&str], variables: Variables<'_>) -> Report {
    let folder = folder();
    let mut command = synod(folder.path(), variables);
    command.args(["config", "check", "--json"]);
    if let Some(content) = file {
        std::fs::write(folder.path().join("conf"), content).expect("A file can be written.");
        command.arg("conf");
    }
    let output = command.args(["--", "--json"]).args(flags).output().expect("The program starts.");
    let report: Value = serde_json::from_slice(&output.stdout).expect("The report is JSON.");
    assert_eq!(output.status.code(), Some(if report["valid"] == true { 0 } else { 2 }), "{report}");
    let files = std::fs::read_dir(folder.path()).expect("The folder exists.").count();
    assert_eq!(files, usize::from(file.is_some()), "A check creates nothing.");
    Report(report)
}

fn check_flags(flags: &[&str]) -> Report {
    check(None, flags, &[])
}

fn check_file(text: &str) -> Report {
    check(Some(text.as_bytes()), &[], &[])
}

impl Report {
    /// Returns the value of a setting that is obeyed, or an empty text for its default.
    #[track_caller]
    fn value(&self, name: &str) -> &str {
        assert_eq!(self.0["valid"], true, "{}", self.0);
        self.0["settings"][name]["value"].as_str().unwrap_or_default()
    }

    #[track_caller]
    fn assert_warns(&self, part: &str) {
        let mut warnings = self.0["warnings"].as_array().into_iter().flatten();
        let has_it = warnings.any(|text| text.as_str().is_some_and(|text| text.contains(part)));
        assert!(has_it, "no warning has {part:?}: {}", self.0);
    }

    #[track_caller]
    fn assert_refuses(&self, part: &str) {
        let has_it = self.0["error"].as_str().is_some_and(|text| text.contains(part));
        assert!(has_it, "the error lacks {part:?}: {}", self.0);
    }
}

/// A process of `synod serve` or `synod up` that prints JSON.
struct Server {
    child: Child,
    events: Receiver<Value>,
}

impl Server {
    fn start(command: &mut Command) -> Server {
        let command = command.arg("--json").stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("The program starts.");
        let lines = BufReader::new(child.stdout.take().expect("It is a pipe.")).lines();
        let (sender, events) = mpsc::channel();
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                // The test may be over; ignore the error.
                let _ = sender.send(serde_json::from_str(&line).unwrap_or(Value::String(line)));
            }
        });
        Server { child, events }
    }

    /// Returns the next event of which a condition holds.
    #[track_caller]
    fn wait_for(&self, condition: impl Fn(&Value) -> bool) -> Value {
        let deadline = std::time::Instant::now() + DEADLINE;
        loop {
            let left = deadline.saturating_duration_since(std::time::Instant::now());
            let event = self.events.recv_timeout(left).expect("The server reports the event.");
            if condition(&event) {
                return event;
            }
        }
    }

    #[track_caller]
    fn wait_for_event(&self, name: &str) -> Value {
        self.wait_for(|event| event["event"] == name)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The nodes of `synod up` stop when their parent is gone.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Returns the command for a node of a cluster in which node i has the ports `base + 10 i` and the
/// next one.
fn node(folder: &Path, base: u16, me: u16, nodes: u16, variables: Variables<'_>) -> Command {
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let founders: Vec<String> =
        (0..nodes).map(|node| format!("n{node}={}", url(base + 10 * node + 1))).collect();
    let mut command = synod(folder, variables);
    command.args(["serve", "--name", &format!("n{me}"), "--initial-cluster", &founders.join(",")]);
    command.args(["--listen-client-urls", &url(base + 10 * me)]);
    command.args(["--listen-peer-urls", &url(base + 10 * me + 1)]);
    command
}

/// Calls the API as JSON, and returns the whole response.
fn post(port: u16, path: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("The node listens.");
    stream.set_read_timeout(Some(DEADLINE)).expect("The timeout is not zero.");
    let length = body.len();
    let head = format!("Host: localhost\r\nConnection: close\r\nContent-Length: {length}");
    write!(stream, "POST /v3/{path} HTTP/1.1\r\n{head}\r\n\r\n{body}").expect("The node reads.");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("The node responds.");
    response
}

#[track_caller]
fn put(port: u16) {
    let response = post(port, "kv/put", r#"{"key": "aw==", "value": "dg=="}"#);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}
