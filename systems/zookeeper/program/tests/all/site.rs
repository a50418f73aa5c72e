//! Servers on loopback that start from ZooKeeper's files.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;

use tempfile::TempDir;
use testkit::{DEADLINE, Running, free_ports};

use crate::client::{Client, eventually};
use crate::{PROGRAM, SLOW_TIMERS};

/// The files and the processes of up to five servers, whose ids begin at 1.
pub struct Site {
    servers: [Option<Running>; 5],
    pub folder: TempDir,
    base: u16,
}

impl Site {
    pub fn new() -> Site {
        let folder = tempfile::tempdir().unwrap();
        Site { servers: Default::default(), folder, base: free_ports(5) }
    }

    /// Returns the client port of a server. The next two are those of its line.
    pub fn port(&self, id: u16) -> u16 {
        self.base + 10 * (id - 1)
    }

    pub fn address(&self, id: u16, offset: u16) -> String {
        format!("127.0.0.1:{}", self.port(id) + offset)
    }

    /// Returns the lines of these servers.
    pub fn lines(&self, ids: &[u16]) -> String {
        let line = |&id: &u16| {
            let port = self.port(id);
            format!("server.{id}=127.0.0.1:{}:{};{port}\n", port + 1, port + 2)
        };
        ids.iter().map(line).collect()
    }

    pub fn data(&self, id: u16) -> PathBuf {
        self.folder.path().join(id.to_string())
    }

    /// Starts or restarts a server with these settings.
    pub fn start(&mut self, id: u16, settings: &str) {
        self.start_with(id, settings, &SLOW_TIMERS);
    }

    /// Starts or restarts a server with these settings, and these further flags of `serve`.
    pub fn start_with(&mut self, id: u16, settings: &str, flags: &[&str]) {
        self.stop(id);
        let data = self.data(id);
        let file = data.join("zoo.cfg");
        fs::create_dir_all(&data).unwrap();
        fs::write(data.join("myid"), id.to_string()).unwrap();
        let usual = "admin.enableServer=false\n4lw.commands.whitelist=*";
        fs::write(&file, format!("{usual}\ndataDir={}\n{settings}", data.display())).unwrap();
        let words = ["start", file.to_str().unwrap(), "--", "--with-parent"];
        let words = Vec::from_iter(words.iter().chain(flags).map(|word| word.to_string()));
        self.servers[usize::from(id - 1)] = Some(Running::spawn(PROGRAM, &words));
    }

    /// Starts a server that has the lines of these servers.
    pub fn start_among(&mut self, id: u16, ids: &[u16]) {
        self.start(id, &self.lines(ids));
    }

    /// Starts the only server, and waits until it serves.
    pub fn start_alone(&mut self, settings: &str) -> Client {
        self.start(1, &format!("{}{settings}", self.lines(&[1])));
        self.server(1).wait_for("ready to serve");
        self.client(1)
    }

    pub fn stop(&mut self, id: u16) {
        self.servers[usize::from(id - 1)].take().map(Running::stop);
    }

    pub fn server(&mut self, id: u16) -> &mut Running {
        self.servers[usize::from(id - 1)].as_mut().unwrap()
    }

    pub fn client(&self, id: u16) -> Client {
        Client::new(&self.address(id, 0))
    }

    /// Returns the response to a word, which is empty if the server is down.
    pub fn ask(&self, id: u16, word: &str) -> String {
        let mut text = String::new();
        if let Ok(mut stream) = TcpStream::connect(self.address(id, 0)) {
            stream.set_read_timeout(Some(DEADLINE)).unwrap();
            _ = stream.write_all(word.as_bytes()).and_then(|()| stream.read_to_string(&mut text));
        }
        text
    }

    /// Returns a whole number in `mntr`, once the server serves.
    pub fn metric(&self, id: u16, name: &str) -> u64 {
        let text = eventually(|| Some(self.ask(id, "mntr")).filter(|it| it.starts_with("zk_")));
        let start = format!("zk_{name}\t");
        let value = text.lines().find_map(|line| line.strip_prefix(&start));
        value.unwrap_or_else(|| panic!("No {name} in {text}")).parse().unwrap()
    }

    /// Waits until a server knows exactly these voters.
    pub fn wait_for_voters(&self, id: u16, voters: &[u16]) {
        eventually(|| {
            let text = self.ask(id, "conf");
            let lines = Vec::from_iter(text.lines().filter(|it| it.starts_with("server.")));
            let votes = |voter: &u16| {
                let start = format!("server.{voter}={}:", self.address(*voter, 1));
                lines.iter().any(|it| it.starts_with(&start) && it.contains(":participant"))
            };
            (lines.len() == voters.len() && voters.iter().all(votes)).then_some(())
        });
    }
}
