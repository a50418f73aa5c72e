//! A client that sends inline commands, and shows replies as text.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use testkit::{Cluster, DEADLINE};

pub struct Connection(pub BufReader<TcpStream>);

impl Connection {
    pub fn new(cluster: &Cluster, node: u16) -> Connection {
        Connection::to(&cluster.endpoint(node))
    }

    pub fn to(address: &str) -> Connection {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.set_write_timeout(Some(DEADLINE)).unwrap();
        Connection(BufReader::new(stream))
    }

    pub fn send(&mut self, line: &str) {
        self.0.get_mut().write_all(format!("{line}\r\n").as_bytes()).unwrap();
    }

    /// Returns the next reply, with an array as `[a b]`, or `closed`.
    pub fn receive(&mut self) -> String {
        let mut line = String::new();
        let read = self.0.read_line(&mut line);
        let is_late = read.as_ref().is_err_and(|why| why.kind() == std::io::ErrorKind::WouldBlock);
        assert!(!is_late, "The connection is open, but no reply has come.");
        if read.unwrap_or(0) == 0 {
            return "closed".into();
        }
        let (kind, text) = line.trim_end().split_at(1);
        match (kind, text.parse::<usize>()) {
            ("$", Ok(length)) => {
                let mut bytes = vec![0; length + 2];
                self.0.read_exact(&mut bytes).unwrap();
                String::from_utf8_lossy(&bytes[..length]).into()
            }
            ("*", Ok(count)) => {
                format!("[{}]", Vec::from_iter((0..count).map(|_| self.receive())).join(" "))
            }
            ("$" | "*", Err(_)) => "nil".into(),
            _ => text.into(),
        }
    }

    pub fn ask(&mut self, line: &str) -> String {
        self.send(line);
        self.receive()
    }

    /// Checks that each command gets a reply that begins with the text beside it.
    pub fn expect(&mut self, dialogue: &[(&str, &str)]) {
        for (line, start) in dialogue {
            let reply = self.ask(line);
            assert!(reply.starts_with(start), "{line} gets {reply}, and not {start}");
        }
    }

    /// Sets keys, many at the same time.
    pub fn set_all(&mut self, pairs: impl Iterator<Item = (String, String)>) {
        let lines = Vec::from_iter(pairs.map(|(key, value)| format!("set {key} {value}")));
        self.expect(&[("dynamo.pipeline overlap", "OK")]);
        self.send(&lines.join("\r\n"));
        lines.iter().for_each(|line| assert_eq!(self.receive(), "OK", "{line}"));
        self.expect(&[("dynamo.pipeline ordered", "OK")]);
    }

    /// Repeats a command until its reply contains a text.
    pub fn wait_for(&mut self, line: &str, text: &str) {
        let began = Instant::now();
        while !self.ask(line).contains(text) {
            assert!(began.elapsed() < DEADLINE, "{line} never gets {text}");
        }
    }
}
