//! GFS as a system of the platform: its process, and its port for clients.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use commands::failure::Failure;
use commands::system::{
    DrillProfile, Logins, OverRaft, Replication, Surroundings, System, answer_with_workers,
    watch_workers,
};
use gfs::node::Call;
use gfs::{Metadata, Node};
use model::Random;
use node::admin::{Content, Page};
use node::peers::Question;
use node::{Config, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use tokio::net::TcpStream;

use crate::cluster::{FileSystem, GREETING, Process, allocate_buffers};
use crate::flags::{Gfs, Tuning};
use crate::{chaos, cli, console, webhdfs};

impl System for Gfs {
    const NAME: &str = "gfs";
    const ABOUT: &str = "A file system for large files, which Hadoop's clients use through WebHDFS";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &["damaged_replicas"];
    const NUMBER: u8 = 3;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 9870;
    const SPARE_PORT: Option<u16> = Some(9970);
    const FORMATS: &[(&str, u64)] = &[
        ("namespace format", gfs_names::FORMAT),
        ("chunk table format", gfs::metadata::FORMAT),
        ("replica format", gfs::disk::FORMAT),
        ("record format", gfs_client::records::VERSION as u64),
        ("backup format", cli::BACKUP_FORMAT.version),
    ];
    const WORKER_ROLE: Option<&str> = Some("chunkserver");

    type Replication = Tuning;
    type Client = chaos::Connection;

    fn prepare(&self) -> Result<(), Failure> {
        allocate_buffers();
        self.access.load()
    }

    fn setting_warnings(&self) -> Vec<String> {
        let missing = self.disk.iter().filter(|disk| !disk.is_dir());
        let missing = missing.map(|it| format!("--disk {} is no directory", it.display()));
        missing.chain(self.access.warning()).collect()
    }

    /// Believes the names of users, unless they can log in. `chaos` also scrubs all the time.
    fn surround(&self, _: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        if !self.disk.is_empty() {
            return Err(Failure::new(
                "all nodes would get the same --disk: start them with `serve`",
            ));
        }
        let flags = [
            (!self.access.has_logins(), "--trust-user-name"),
            (base_port.is_none() && self.scrub_pause.is_none(), "--scrub-pause=0"),
        ];
        let flags = flags.into_iter().filter(|(is_needed, _)| *is_needed).map(|(_, it)| it.into());
        Ok(Surroundings { flags: flags.collect(), guard: None })
    }

    fn disturb(folders: &[PathBuf], random: &mut Random) -> Option<String> {
        chaos::disturb(folders, random)
    }

    fn heal(folders: &[PathBuf]) {
        chaos::heal(folders);
    }

    fn logins(&self) -> Option<Logins> {
        self.access.logins()
    }

    fn replication(&self) -> Tuning {
        self.tuning()
    }

    async fn serve(&self, stream: TcpStream, files: &FileSystem) -> io::Result<()> {
        webhdfs::serve(&self.access, stream, files).await
    }

    fn page(&self, _: &Handle<Process>, files: &FileSystem) -> Option<Page> {
        self.access.anonymous().map(|caller| console::page(files.clone(), caller))
    }

    fn full_page(&self, _: &Handle<Process>, files: &FileSystem) -> Option<Page> {
        Some(console::page(files.clone(), self.access.caller(self.access.superuser())))
    }

    fn extend_console(&self, console: &mut Content, node: &Handle<Process>, _: &FileSystem) {
        watch_workers::<Metadata, _>(console, node, Self::NAME);
    }

    fn refusal(reason: &str) -> Vec<u8> {
        webhdfs::refusal(reason)
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<chaos::FileRecords>().with_slots::<chaos::FileRecords>();
        Some(profile.with_data_files(&[]).with_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        if let Some(login) = self.access.needed_flags() {
            return vec![format!("synod gfs ls --endpoints {node} {login} /")];
        }
        let is_usual = node.port() == Self::PORT;
        let nodes = if is_usual { String::new() } else { format!(" --endpoints {node}") };
        vec![
            format!("synod gfs put{nodes} README.md / && synod gfs ls{nodes} --chunks /"),
            format!("curl -L \"http://{node}/webhdfs/v1/README.md?op=OPEN&user.name=$USER\""),
        ]
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        gfs::lab::entries()[0]
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        &gfs::lab::entries()[1..]
    }
}

impl Replication for Tuning {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = Process;
    type State = FileSystem;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        let role = OverRaft::<Metadata>::role(place, own, config);
        Node::with_role(role, self.settings(config.timing), None)
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        OverRaft::<Metadata>::take_over(process.member_mut(), is_repeated)
    }

    fn state(&self, node: Handle<Process>, _: &Member, config: &Config) -> FileSystem {
        let reserve = self.settings(None).reserve;
        tokio::spawn(node.clone().report_slow_disk(Call::SlowDisk));
        let files = FileSystem::start(node, config, &self.disks, reserve);
        tokio::spawn(node::housekeeping(files.clone().upgrade()));
        tokio::spawn(node::housekeeping(files.clone().watch_room(reserve)));
        files
    }

    fn adopt(question: Question, files: &FileSystem) -> Option<Question> {
        files.adopt(question)
    }

    fn is_routine(question: &[u8]) -> bool {
        question.starts_with(GREETING)
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        answer_with_workers::<Metadata, _>(question, config, node).await
    }
}
