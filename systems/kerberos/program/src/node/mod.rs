//! A node of a cluster: a replica of the database, and a KDC in front of it.

mod audit_log;
mod centre;
mod comparison;
mod console;
mod flags;
mod kadmin_port;
mod master_change;
mod ports;
mod replication;
#[cfg(feature = "lab")]
pub mod simulation;
mod surroundings;
mod workload;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use commands::failure::Failure;
use commands::system::{DrillProfile, KeyRecords, Logins, Surroundings, System};
use kerberos::kdc::error_message;
use kerberos::{Refusal, code};
use tokio::net::TcpStream;

use centre::Centre;
pub use flags::{Kerberos, MASTER_KEY_VARIABLE};
use replication::{Node, Replicas};

use crate::remote::frame;
use crate::secrets::now;

impl System for Kerberos {
    const NAME: &str = "kerberos";
    const ABOUT: &str = "A key distribution centre for Kerberos 5, replicated by consensus";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] =
        &["kerberos_logins", "kerberos_wrong_passwords", "kerberos_lockouts", "kerberos_replays"];
    const NUMBER: u8 = 12;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 8800;
    const FORMATS: &[(&str, u64)] = &[
        ("database format", kerberos::database::FORMAT as u64),
        ("backup format", crate::backup_format::FORMAT.version),
    ];

    type Replication = Replicas;
    type Client = workload::Workload;

    fn prepare(&self) -> Result<(), Failure> {
        self.load().map_err(Failure::new)
    }

    fn check_surroundings(&self) -> Result<(), Failure> {
        if self.master_key_file.is_none() {
            return Err(Failure::new(
                "a node needs --master-key-file, with the same secret as all others: make one \
                 with openssl rand -hex 32",
            ));
        }
        Ok(())
    }

    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        surroundings::create(self, data, base_port)
    }

    fn own_files() -> &'static [&'static str] {
        &[replication::CHECKED_MARK]
    }

    fn logins(&self) -> Option<Logins> {
        let next = self.next_master_key_file.as_deref();
        Some(Logins::from_shared_key(self.master_key_file.as_deref(), next))
    }

    fn replication(&self) -> Replicas {
        Replicas(self.settings())
    }

    async fn serve(&self, stream: TcpStream, centre: &Arc<Centre>) -> io::Result<()> {
        ports::serve_stream(stream, centre).await
    }

    fn full_page(
        &self,
        _: &node::Handle<<Replicas as commands::system::Replication>::Process>,
        centre: &Arc<Centre>,
    ) -> Option<node::admin::Page> {
        Some(console::page(centre.clone(), &self.settings()))
    }

    fn extend_console(&self, content: &mut node::admin::Content, _: &Node, centre: &Arc<Centre>) {
        content.durations = Some(centre.durations.clone());
        content.inspect = Some(console::inspection(centre.clone(), &self.settings()));
    }

    fn refusal(reason: &str) -> Vec<u8> {
        frame(&error_message("", Refusal::new(code::SVC_UNAVAILABLE, reason), now(), None))
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<KeyRecords<Self::Client>>();
        Some(profile.with_backups().with_secret("--master-key-file"))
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
        kerberos::lab::entries()
    }
}
