//! A server: a replica of the volume, and the port for clients.

mod blobs;
mod client;
mod console;
mod flags;
mod port;
mod replication;
#[cfg(feature = "lab")]
pub mod simulation;
mod surroundings;
mod upgrade;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use commands::failure::Failure;
use commands::system::{DrillProfile, KeyRecords, Logins, Surroundings, System};
use node::Handle;
use node::admin::Page;
use tokio::net::TcpStream;

pub use flags::{Coda, ContentFlags};
use port::Port;
use replication::Volumes;
use upgrade::Process;

impl System for Coda {
    const NAME: &str = "coda";
    const ABOUT: &str = "A file system over GFS that goes on working offline";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &["coda_clients"];
    const NUMBER: u8 = 11;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = surroundings::PORT;
    const FORMATS: &[(&str, u64)] = &[
        ("volume format", coda::volume::FORMAT),
        ("cache format", coda::venus::FORMAT as u64),
        ("backup format", crate::cli::records::FORMAT.version),
    ];

    type Replication = Volumes;
    type Client = client::FileClient;

    fn prepare(&self) -> Result<(), Failure> {
        self.load().map_err(Failure::new)
    }

    fn check_surroundings(&self) -> Result<(), Failure> {
        if self.token_file.is_none() || self.contents.gfs.gfs.is_empty() {
            return Err(Failure::new("a server needs --token-file and --gfs. `up` provides both"));
        }
        Ok(())
    }

    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        surroundings::create(self, data, base_port)
    }

    fn logins(&self) -> Option<Logins> {
        Some(Logins::from_file(self.token_file.as_deref()))
    }

    fn replication(&self) -> Volumes {
        Volumes(self.settings())
    }

    /// Gives the connection a thread, because the client of GFS blocks.
    async fn serve(&self, stream: TcpStream, port: &Arc<Port>) -> io::Result<()> {
        let (port, (done, end)) = (port.clone(), tokio::sync::oneshot::channel());
        let socket = stream.into_std()?;
        std::thread::Builder::new().spawn(move || done.send(port.serve(socket)))?;
        end.await.unwrap_or(Ok(()))
    }

    fn full_page(&self, node: &Handle<Process>, _: &Arc<Port>) -> Option<Page> {
        Some(console::page(node.clone()))
    }

    fn refusal(reason: &str) -> Vec<u8> {
        login::refusal(reason)
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<KeyRecords<Self::Client>>().standing_on(&["gfs"]);
        Some(profile.with_backups().with_secret("--token-file"))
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
        coda::lab::entries()
    }
}
