//! What a served system provides.

use std::any::Any;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use model::Random;
use node::admin::{Content, Page, Profile};
use node::peers::Question;
use node::{Config, Engine, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use served::Served;
use tokio::net::TcpStream;

use super::client::Client;
use super::drill_profile::DrillProfile;
use super::logins::Logins;
use super::preset::Preset;
use crate::failure::Failure;

/// A served system. Its value holds its own flags, which `serve`, `up` and `chaos` all take.
///
/// The system's process makes every decision, so that the simulator sees it. The methods here only
/// translate between bytes and calls.
pub trait System: Args + 'static {
    /// Its name in lower case. The program is `synod-NAME`.
    const NAME: &'static str;
    /// What it is, in one line of help.
    const ABOUT: &'static str;
    /// The gauges of its process that only rise. Its metrics have a counter for each.
    const COUNTERS: &'static [&'static str] = &[];
    /// The gauges that its console shows first, and those that mean trouble.
    const CONSOLE: Profile = Profile::new(&[], &[]);
    /// A number that no other system has. Logs and peers carry it, so it never changes.
    const NUMBER: u8;
    /// The usual port for clients. The next one is for peers, and the one after it for operators.
    const PORT: u16;
    /// The base port that `up` takes if another program has the usual one. Only a system whose
    /// usual ports overlap with those of another one needs it.
    const SPARE_PORT: Option<u16> = None;
    /// Its usual client or admin port if another system has the same one, and the port that `serve`
    /// takes if that is in use.
    const SHARED_PORT: Option<(u16, u16)> = None;
    /// The names and versions of its own stored formats, for `--version`.
    const FORMATS: &'static [(&'static str, u64)] = &[];
    /// Whether its cluster has a [version](served::Version). That needs a stored list of members.
    const HAS_VERSION: bool = true;
    /// The name of its nodes without a seat, for `--role`, if it can have them. Its process must
    /// then stand on [`OverOrder::role`](super::OverOrder::role), and its questions go to
    /// [`answer_with_workers`](super::answer_with_workers).
    const WORKER_ROLE: Option<&'static str> = None;
    /// Whether [`System::serve`] gets connections before the node is ready, to answer probes.
    const SERVES_BEFORE_READY: bool = false;
    /// Whether it has an exhibit, and so `chaos` and the commands of the lab. The feature `lab` of
    /// this crate cannot tell, because any other crate of a build may turn that on.
    const HAS_LAB: bool = true;

    /// The way in which its nodes share their state.
    type Replication: Replication;
    /// A client of its protocol.
    type Client: Client;

    /// Checks the flags, and reads the files that they name. It is called before a node starts,
    /// and by `config check`, so it writes nothing.
    ///
    /// # Errors
    /// Fails if a node cannot run with these flags.
    fn prepare(&self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns the switch that founds a cluster with other defaults, if it has one.
    fn preset(&self) -> Option<Preset> {
        None
    }

    /// Sets that switch as the cluster has it, before a node starts.
    fn set_preset(&mut self, _is_set: bool) {}

    /// Returns the names of its files in a node's data directory that describe the log there. A
    /// node that joins as a new member sets them aside with that log.
    fn own_files() -> &'static [&'static str] {
        &[]
    }

    /// Checks that a single node has the flags that [`System::surround`] gives to those of a
    /// cluster. It is called after [`System::prepare`].
    ///
    /// # Errors
    /// Returns which flag is missing.
    fn check_surroundings(&self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns a sentence for each setting of a single node that may be a mistake. A node logs them
    /// when it starts, and `config check` prints them.
    fn setting_warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Prepares a cluster of `up` or `chaos` that keeps its files in `data`. Only `up` has a base
    /// port.
    ///
    /// # Errors
    /// Fails if something that the system stands on cannot start.
    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        let _ = (data, base_port);
        Ok(Surroundings::default())
    }

    /// Injects a fault that only this system has into the folders of its nodes, and describes it.
    /// `chaos` calls it twice a second while its plan runs.
    fn disturb(folders: &[PathBuf], random: &mut Random) -> Option<String> {
        let _ = (folders, random);
        None
    }

    /// Ends those faults.
    fn heal(folders: &[PathBuf]) {
        let _ = folders;
    }

    /// Returns the time for which a node waits for a silent peer, if that exceeds its election
    /// timeout.
    fn max_silence(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns how clients log in, if they must.
    fn logins(&self) -> Option<Logins> {
        None
    }

    /// Returns how `drill` stores records in the system, and takes its backups.
    fn drill() -> Option<DrillProfile> {
        None
    }

    /// Returns the replication that the flags choose.
    fn replication(&self) -> Self::Replication;

    /// Speaks the protocol on one connection, until the client leaves. It must read the next
    /// request only when it can write the responses so far, so that its memory is bounded.
    fn serve(
        &self,
        connection: TcpStream,
        state: &<Self::Replication as Replication>::State,
    ) -> impl Future<Output = io::Result<()>>;

    /// Returns a page for the console that shows the system's data, if it has one. It needs no
    /// password, so it must hide all that a client can read only after a login.
    fn page(
        &self,
        node: &Handle<<Self::Replication as Replication>::Process>,
        state: &<Self::Replication as Replication>::State,
    ) -> Option<Page> {
        let _ = (node, state);
        None
    }

    /// Returns the page that replaces [`System::page`] in a console with a password.
    fn full_page(
        &self,
        node: &Handle<<Self::Replication as Replication>::Process>,
        state: &<Self::Replication as Replication>::State,
    ) -> Option<Page> {
        self.page(node, state)
    }

    /// Adds further pages, or its own latencies or findings, to the console. The rule of
    /// [`System::page`] holds for those pages, unless the console has a password.
    fn extend_console(
        &self,
        console: &mut Content,
        node: &Handle<<Self::Replication as Replication>::Process>,
        state: &<Self::Replication as Replication>::State,
    ) {
        let _ = (console, node, state);
    }

    /// Returns the bytes that tell a client why the node closes its new connection.
    fn refusal(reason: &str) -> Vec<u8>;

    /// Gives the reason to the client of a refused connection, in a protocol whose client must be
    /// heard first. Without this, it returns the connection, which gets [`System::refusal`].
    fn refuse(
        &self,
        connection: TcpStream,
        reason: &str,
        state: &<Self::Replication as Replication>::State,
    ) -> impl Future<Output = Option<TcpStream>> {
        let _ = (reason, state);
        async { Some(connection) }
    }

    /// Returns commands of real clients that `up` suggests, given the address of a node.
    fn hints(&self, clients: SocketAddr) -> Vec<String>;

    /// Returns the simulation of the served process. `chaos` draws its plans from it, too.
    /// Only a system without [`System::HAS_LAB`] may leave it out.
    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        const { assert!(!Self::HAS_LAB, "Implement `System::exhibit`, or set `HAS_LAB` to false.") }
        unreachable!("No command asks a system without the lab for its exhibit.")
    }

    /// Returns its other simulations, such as one in which the members change.
    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        &[]
    }
}

/// The flags and processes that `up` and `chaos` add to a cluster.
#[derive(Default)]
pub struct Surroundings {
    /// Further flags of every node.
    pub flags: Vec<String>,
    /// A value that is dropped after the nodes have stopped, such as the process of another system.
    pub guard: Option<Box<dyn Any>>,
}

/// The process that a node runs, and the way in which others reach it.
pub trait Replication: 'static {
    /// The protocol whose records and messages the process uses.
    const PROTOCOL: Protocol;
    /// Whether a node can serve only while it knows a leader.
    const NEEDS_LEADER: bool;
    /// Without a leader, the fewest members that serve all requests, such as a quorum of replicas.
    const FEWEST_MEMBERS: usize = 2;
    /// Why `--force-new-cluster` does not apply, and what to do instead.
    const NO_TAKEOVER: Option<&'static str> = None;
    /// Whether its process obeys [`Config::max_voters`], so that it has the flag `--voters`.
    const LIMITS_VOTERS: bool = false;

    /// The process.
    type Process: Served<Message: Send, Timer: Send> + Send;
    /// What a connection of a client calls.
    type State;

    /// Creates the process of a member before it has read its log. `own` has its name and URLs.
    fn process(&self, place: &Place, own: &Member, config: &Config) -> Self::Process;

    /// Makes a process that has recovered the only member, as
    /// [`Membership::take_over`](replica::Membership::take_over) does.
    ///
    /// # Errors
    /// Returns why it cannot go on alone.
    fn take_over(process: &mut Self::Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        let _ = (process, is_repeated);
        Err("no node of this system can go on alone. Restore a backup".into())
    }

    /// Returns what the connections of a running node call.
    fn state(&self, node: Handle<Self::Process>, own: &Member, config: &Config) -> Self::State;

    /// Learns the value of `--max-clients`, before the first client is served.
    fn note_max_clients(max_clients: usize, state: &Self::State) {
        let _ = (max_clients, state);
    }

    /// Takes a question whose connection the system keeps, and returns any other. It sees the
    /// platform's own questions first, so that it can refuse them, and must otherwise return them.
    fn adopt(question: Question, state: &Self::State) -> Option<Question> {
        let _ = state;
        Some(question)
    }

    /// Returns whether members ask each other this question in their usual work. Like their
    /// messages, it needs a credential only if the peer port has TLS or a token.
    fn is_routine(question: &[u8]) -> bool {
        let _ = question;
        false
    }

    /// Answers a question at the port for peers: one of a node that joins, or of `members`.
    fn answer(
        question: &[u8],
        config: &Config,
        node: &Handle<Self::Process>,
    ) -> impl Future<Output = Vec<u8>>;
}

/// Makes the exhibits of a system known to the commands of the lab.
#[cfg(feature = "lab")]
pub(super) fn register_exhibits<S: System>() {
    if S::HAS_LAB {
        exhibit::register([&[S::exhibit()], S::further_exhibits()].concat());
    }
}

/// Returns the number by which the logs and the peers of a system name it.
pub(super) fn engine<S: System>() -> Engine {
    Engine::new(S::NUMBER, S::Replication::PROTOCOL)
}
