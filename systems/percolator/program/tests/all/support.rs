//! A server, and commands that use it.

use std::io::Write;
use std::process::{Child, Command, Stdio};

use bigtable_api::{MemoryStore, Options, Server, Store};
use percolator_client::{BigtableOptions, Client, Settings};
use tokio::net::TcpListener;
use tokio::runtime::Builder;

/// The address of a server that runs until the tests end.
pub struct Bigtable(pub String);

impl Bigtable {
    pub fn start() -> Bigtable {
        Bigtable::with_store(MemoryStore::default())
    }

    pub fn with_store(store: impl Store) -> Bigtable {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let bigtable = Bigtable(listener.local_addr().unwrap().to_string());
        let server = Server::new(store, Options::default());
        std::thread::spawn(move || runtime.block_on(server.listen(listener)));
        bigtable.run("create|accounts|documents|duplicates");
        bigtable
    }

    /// Returns a client of the library. It must be called within a runtime.
    pub fn client(&self, settings: Settings) -> Client {
        Client::new(self.connection(), settings)
    }

    /// Returns a plain client of Bigtable. It must be called within a runtime.
    pub fn connection(&self) -> percolator_client::Bigtable {
        let options = BigtableOptions { endpoints: vec![self.0.clone()], ..<_>::default() };
        percolator_client::Bigtable::new(options)
    }

    /// Starts a command whose arguments are separated by `|`.
    pub fn spawn(&self, arguments: &str) -> Child {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod-percolator"));
        command.args(arguments.split('|')).env("BIGTABLE_EMULATOR_HOST", &self.0);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Returns the output of a command that succeeds.
    pub fn run(&self, arguments: &str) -> String {
        let (code, text) = finish(self.spawn(arguments), "");
        assert_eq!(code, 0, "{arguments}: {text}");
        text
    }
}

/// Gives a command the rest of its input, and returns its exit code and both outputs.
pub fn finish(mut child: Child, input: &str) -> (i32, String) {
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}
