//! A node of a cluster: a worker, the port for clients, and with a seat a replica of the master.

mod client;
mod console;
mod flags;
mod replication;
mod server;
#[cfg(feature = "lab")]
pub mod simulation;
mod surroundings;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use commands::drill::Procedure;
use commands::failure::Failure;
use commands::system::{DrillProfile, Logins, Surroundings, System, watch_workers};
use mapreduce::Master;
use node::Handle;
use node::admin::{Content, Page};
use tokio::net::TcpStream;

pub use flags::MapReduce;
use replication::{Masters, NodeState, Process};

impl System for MapReduce {
    const NAME: &str = "mapreduce";
    const ABOUT: &str = "Runs jobs of Hadoop streaming, on one machine or on a cluster";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &["mapreduce_submitted_jobs"];
    const NUMBER: u8 = 4;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = surroundings::PORT;
    const SPARE_PORT: Option<u16> = Some(8288);
    const SHARED_PORT: Option<(u16, u16)> = Some((Self::PORT, 8288));
    const FORMATS: &[(&str, u64)] = &[
        ("master format", mapreduce::master::FORMAT),
        ("plan format", crate::plan::FORMAT as u64),
    ];
    const WORKER_ROLE: Option<&str> = Some("worker");

    type Replication = Masters;
    type Client = client::JobClient;

    fn prepare(&self) -> Result<(), Failure> {
        self.load().map_err(Failure::new)
    }

    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        surroundings::create(self, data, base_port)
    }

    fn logins(&self) -> Option<Logins> {
        Some(Logins::from_file(self.token_file.as_deref()))
    }

    fn replication(&self) -> Masters {
        Masters(self.settings())
    }

    async fn serve(&self, stream: TcpStream, state: &NodeState) -> io::Result<()> {
        // The shuffle reads files, which must not stall the thread of all connections.
        let (socket, port) = (stream.into_std()?, Arc::clone(&state.port));
        let (sender, ended) = tokio::sync::oneshot::channel();
        socket.set_nonblocking(false)?;
        std::thread::Builder::new().spawn(move || sender.send(port.serve(socket)))?;
        ended.await.map_err(io::Error::other)?
    }

    fn page(&self, node: &Handle<Process>, _: &NodeState) -> Option<Page> {
        Some(console::page(node.clone(), console::Names::Hidden))
    }

    fn full_page(&self, node: &Handle<Process>, _: &NodeState) -> Option<Page> {
        Some(console::page(node.clone(), console::Names::Shown))
    }

    fn extend_console(&self, content: &mut Content, node: &Handle<Process>, state: &NodeState) {
        watch_workers::<Master, _>(content, node, Self::NAME);
        content.constants = console::constants(state.slots);
    }

    fn refusal(reason: &str) -> Vec<u8> {
        login::refusal(reason)
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<Self::Client>().with_secret("--token-file");
        let why = "it has no backups: the input and output of jobs are in those of GFS";
        Some(profile.with_costly_writes().except(Procedure::Backup, why))
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        surroundings::hints(node)
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        simulation::entry()
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        mapreduce::lab::entries()
    }
}
