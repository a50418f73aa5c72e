//! The consistent mode as a system of the platform: the same port for clients, over Raft.

use std::io;
use std::net::SocketAddr;
use std::path::Path;

use commands::failure::Failure;
use commands::system::{
    DrillProfile, Logins, OverRaft, Replication, SecondMode, Surroundings, System,
    answer_member_question,
};
use dynamo_consistent::{Server, Settings, Store};
use node::admin::{Content, Page};
use node::peers::Question;
use node::{Config, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use tokio::net::TcpStream;

use crate::flags::Dynamo;
use crate::redis::{self, Cluster, ConsistentNode, Options, Port};
use crate::transactions::Transactions;
use crate::{databases, modes};

/// The flags of a node in the consistent mode.
#[derive(clap::Args)]
pub struct Consistent {
    #[command(flatten)]
    flags: Dynamo,
}

/// A replica of all keys on every node.
pub struct Replicas(Settings, Options);

impl SecondMode for Consistent {
    const FLAG: &str = "consistent";
    const FLAG_OF_FIRST: &str = "leaderless";
}

impl System for Consistent {
    const NAME: &str = Dynamo::NAME;
    const ABOUT: &str = Dynamo::ABOUT;
    const HAS_LAB: bool = cfg!(feature = "lab");
    const NUMBER: u8 = Dynamo::NUMBER;
    const CONSOLE: node::admin::Profile = databases::PROFILE;
    const PORT: u16 = Dynamo::PORT;
    const FORMATS: &[(&str, u64)] = Dynamo::FORMATS;
    const COUNTERS: &'static [&'static str] = &["evicted_keys"];

    type Replication = Replicas;
    type Client = Transactions;

    fn prepare(&self) -> Result<(), Failure> {
        if let Some(flag) = self.flags.flag_of_the_ring() {
            return Err(Failure::new(format!(
                "{flag} concerns only the leaderless mode. In a consistent cluster every node has \
                 all keys, and a majority acknowledges each write. Leave the flag out, or found \
                 the cluster with --leaderless"
            )));
        }
        self.flags.clients.load()
    }

    /// Passes the mode on, because a drill may start the last release, whose default differs.
    fn surround(&self, _: &Path, _: Option<u16>) -> Result<Surroundings, Failure> {
        let mut surroundings = Surroundings::default();
        if !self.flags.consistent {
            surroundings.flags.push(format!("--{}", Self::FLAG));
        }
        Ok(surroundings)
    }

    fn logins(&self) -> Option<Logins> {
        self.flags.logins()
    }

    fn replication(&self) -> Replicas {
        let mut settings = Settings::new(self.flags.max_data_bytes, redis::ENGINE);
        settings.eviction = self.flags.maxmemory_policy;
        Replicas(settings, self.flags.options())
    }

    async fn serve(&self, stream: TcpStream, port: &Port) -> io::Result<()> {
        port.serve(stream).await
    }

    fn page(&self, node: &Handle<ConsistentNode>, _: &Port) -> Option<Page> {
        Some(databases::page(Cluster::Consistent(node.clone())))
    }

    fn extend_console(&self, content: &mut Content, _: &Handle<ConsistentNode>, port: &Port) {
        content.pages.push(port.page());
    }

    fn refusal(reason: &str) -> Vec<u8> {
        Dynamo::refusal(reason)
    }

    fn drill() -> Option<DrillProfile> {
        Dynamo::drill().map(DrillProfile::with_bank::<crate::drill::Accounts>)
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        modes::hints(node.port(), modes::CONSISTENT)
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        dynamo_consistent::lab::entries()[0]
    }
}

impl Replication for Replicas {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = ConsistentNode;
    type State = Port;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> ConsistentNode {
        Server::new(OverRaft::<Store>::member(place, own, config), self.0.clone())
    }

    fn take_over(
        process: &mut ConsistentNode,
        is_repeated: bool,
    ) -> Result<TakeoverReport, String> {
        OverRaft::<Store>::take_over(process.member_mut(), is_repeated)
    }

    fn state(&self, node: Handle<ConsistentNode>, _: &Member, config: &Config) -> Port {
        Port::new(Cluster::Consistent(node), self.1.clone(), config)
    }

    fn adopt(question: Question, port: &Port) -> Option<Question> {
        port.adopt(question)
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<ConsistentNode>) -> Vec<u8> {
        answer_member_question::<Store, _>(question, config, node).await
    }
}
