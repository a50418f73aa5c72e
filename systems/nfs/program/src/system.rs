//! NFS as a system of the platform.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use commands::cluster::beside::faults;
use commands::drill::Procedure;
use commands::failure::Failure;
use commands::system::{DrillProfile, Replication, SetRecords, Surroundings, System};
use model::Random;
use node::admin::{Content, Page};
use node::health::Problem;
use node::{Address, Config, Handle, Protocol};
use replica::Member;
use replica::joiner::{Inquiry, Listing, MemberCall, Place, Response};
use tokio::net::TcpStream;

use crate::client::Connection;
use crate::driver::Driver;
use crate::flags::{Loaded, Nfs};
use crate::link::Link;
use crate::presence::{ACTIVITY, Presence};
use crate::{console, portmap, surroundings};

const NO_MEMBERSHIP: &str = "gateways share nothing but GFS, so none joins or leaves: start one \
    with `serve --gfs` and without --join, and stop it when it is not needed";

/// Gateways, which share their state through GFS.
pub struct OverGfs(Loaded);

impl System for Nfs {
    const NAME: &str = "nfs";
    const ABOUT: &str = "Gateways that export GFS to clients of NFS versions 3, 4.1 and 4.2";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &["calls", "lost_writes"];
    const NUMBER: u8 = 10;
    const HAS_VERSION: bool = false;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 2049;
    const FORMATS: &[(&str, u64)] = &[("namespace format", gfs_names::FORMAT)];

    type Replication = OverGfs;
    type Client = Connection;

    fn prepare(&self) -> Result<(), Failure> {
        self.load()
    }

    fn check_surroundings(&self) -> Result<(), Failure> {
        if self.loaded().gfs.is_none() {
            return Err(Failure::new("a gateway needs the addresses of GFS: name them with --gfs"));
        }
        Ok(())
    }

    fn setting_warnings(&self) -> Vec<String> {
        self.loaded().settings.exports.warnings()
    }

    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        surroundings::create(self, data, base_port)
    }

    fn disturb(_: &[PathBuf], random: &mut Random) -> Option<String> {
        faults::disturb(random)
    }

    fn heal(_: &[PathBuf]) {
        faults::heal();
    }

    fn replication(&self) -> OverGfs {
        OverGfs(self.loaded().clone())
    }

    async fn serve(&self, stream: TcpStream, driver: &Arc<Driver>) -> io::Result<()> {
        driver.serve(stream).await
    }

    fn page(&self, _: &Handle<Presence>, driver: &Arc<Driver>) -> Option<Page> {
        Some(console::exports_page(driver.clone()))
    }

    /// Only a superuser of GFS may list the clients.
    fn extend_console(&self, content: &mut Content, _: &Handle<Presence>, driver: &Arc<Driver>) {
        if content.password.is_some() || !self.gfs.has_credentials() {
            content.pages.push(console::clients_page(driver.clone()));
        }
    }

    /// A reply of RPC needs a call, and a client of NFS connects again by itself.
    fn refusal(_: &str) -> Vec<u8> {
        Vec::new()
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<SetRecords<Connection>>().standing_on(&["gfs"]);
        let why = "its files are in the backups of GFS";
        Some(profile.stateless().without_members().except(Procedure::Backup, why))
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        surroundings::hints(self, node)
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        nfs::lab::entries()[0].with_companions(&["nfs-locks"])
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        &nfs::lab::entries()[1..]
    }
}

impl Replication for OverGfs {
    const PROTOCOL: Protocol = Protocol::Own;
    const NEEDS_LEADER: bool = false;
    const NO_TAKEOVER: Option<&'static str> =
        Some("a gateway stores nothing. Use the flag on its GFS, and start this node without it");

    type Process = Presence;
    type State = Arc<Driver>;

    fn process(&self, place: &Place, own: &Member, _: &Config) -> Presence {
        let mut members = place.members.clone();
        members.insert(place.node, own.clone());
        Presence { me: place.node, members: members.into_iter().collect() }
    }

    fn state(&self, node: Handle<Presence>, own: &Member, config: &Config) -> Arc<Driver> {
        let gfs = self.0.gfs.clone().expect("`serve` has refused to start without it.");
        let health = node.status().health();
        health.ignore_disk();
        // The driver's own probe decides about readiness, because it also needs a superuser.
        gfs_beside::watch(&gfs, health, Problem::Impaired, |room| room.free == 0);
        ACTIVITY.durations.get_or_init(|| node.queue().durations().clone());
        let Loaded { settings, access, uses_portmap, .. } = self.0.clone();
        let driver = Driver::start(settings, access, Link::new(gfs), &ACTIVITY);
        if uses_portmap {
            let address: Address =
                own.clients.concat().parse().expect("A member has one address for clients.");
            let (listen, driver) = (config.listen_for_clients(&address), driver.clone());
            std::thread::spawn(move || portmap::announce(listen, driver));
        }
        driver
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Presence>) -> Vec<u8> {
        let cluster = config.cluster;
        let response = match serde_json::from_slice(question) {
            Ok(Inquiry::Identity) => Response::Identity { cluster, node: config.me, applied: 0 },
            Ok(Inquiry::Call { call: MemberCall::List, .. }) => {
                let members = node.report().await.unwrap_or_default().members.into_iter();
                let members =
                    members.map(|served::Member { number, name, peers, clients, .. }| {
                        (number, Member { name, peers, clients, is_learner: false })
                    });
                Response::Members(Listing { cluster, members: members.collect(), changed: None })
            }
            _ => Response::Failed(NO_MEMBERSHIP.into()),
        };
        serde_json::to_vec(&response).expect("A response is valid JSON.")
    }
}
