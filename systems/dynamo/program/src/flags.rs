//! The flags of a node.

use std::thread;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use dynamo::node::Settings;
use dynamo::request::{Consistency, Quorum};
use dynamo::roster::MAX_MEMBERS;
use dynamo_types::eviction::Policy;

use crate::redis;

/// The least memory for data. Each of 256 partitions then gets about a block in each flush.
const MIN_MEMORY_BYTES: u64 = 4 << 20;

/// The flags of a node.
#[derive(clap::Args)]
pub struct Dynamo {
    /// Found a cluster without a leader, which stays writable during a partition. It suits caches
    /// and counters, and refuses locks, queues and writes of several keys. The mode is stored with
    /// the data [default: consistent, in which every command, transaction and script is atomic]
    #[arg(long)]
    pub leaderless: bool,
    /// Refuse to start if the cluster is leaderless
    #[arg(long, conflicts_with = "leaderless")]
    pub consistent: bool,
    /// N: how many nodes have each key. The highest value among the members counts
    #[arg(long, value_name = "N", default_value_t = Settings::default().description.replicas,
        value_parser = value_parser!(u8).range(1..=MAX_MEMBERS as i64))]
    pub replicas: u8,
    /// R: how many of them a command consults, unless its connection chooses another number
    /// [default: 2, at most N]
    #[arg(long, value_name = "R", value_parser = value_parser!(u8).range(1..))]
    pub read_quorum: Option<u8>,
    /// W: how many have a write on their disks before it is acknowledged, likewise. With 1, a node
    /// that is cut off still takes writes [default: 2, at most N]
    #[arg(long, value_name = "W", value_parser = value_parser!(u8).range(1..))]
    pub write_quorum: Option<u8>,
    /// Use strict quorums, without fallback nodes. With R + W > N, a read then sees every
    /// acknowledged write
    #[arg(long)]
    pub strict: bool,
    /// It has no effect: a leaderless node always refuses what is not atomic
    #[arg(long, hide = true)]
    refuse_cross_key: bool,
    /// Take the cluster for new only once all founders have started, not just most. Founders that
    /// have lost their disks then admit nobody until they reach the others. Give it to all founders
    #[arg(long)]
    pub wait_for_founders: bool,
    /// This node's share of the keys, in relation to the others
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(1..=16))]
    pub weight: u8,
    /// The group of nodes with which this one can fail. A key's replicas are in different racks,
    /// as far as there are enough
    #[arg(long, value_name = "NAME", value_parser = rack)]
    pub rack: Option<String>,
    /// The size of this node's data from which it refuses writes that add some, or evicts keys.
    /// Without eviction, a leaderless key counts with the memory that it takes in use, even while
    /// it is packed or in a file
    #[arg(long, value_name = "BYTES", default_value_t = Settings::default().max_bytes,
        value_parser = value_parser!(u64).range(1..))]
    pub max_data_bytes: u64,
    /// Which keys are evicted at that size, as in Redis: any keys or those with an expiry, and the
    /// least recently used ones, the least frequently used ones, random ones, or those that expire
    /// first. Give every node the same
    #[arg(long, value_name = "POLICY", default_value_t, value_parser = policy())]
    pub maxmemory_policy: Policy,
    /// The memory of a leaderless node for its data: recent writes, and the cache of its data
    /// files. With a --maxmemory-policy, all keys stay in memory
    #[arg(long, value_name = "BYTES", default_value_t = Settings::default().memory_bytes,
        value_parser = value_parser!(u64).range(MIN_MEMORY_BYTES..))]
    pub data_memory_bytes: u64,
    /// Give up the writes that are only in unreadable blocks of this leaderless node. Their keys
    /// get earlier values, so deleted keys can return. Remove the flag after the repair
    #[arg(long)]
    pub accept_data_loss: bool,
    /// The name of the master for which Sentinel's clients ask. Repeat the flag for several, and
    /// give every node the same
    #[arg(long, value_name = "NAME", default_value = "mymaster", value_parser = master_name)]
    sentinel_name: Vec<String>,
    /// The threads that serve clients [default: one for each core that the event loop leaves, and
    /// at least 1]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u16).range(1..=1024))]
    client_threads: Option<u16>,
    #[command(flatten)]
    pub clients: redis::Flags,
    #[command(flatten)]
    max_clients: redis::ClientLimit,
    #[command(flatten)]
    pub voters: VotersFlag,
}

/// The presence of `--voters`. The platform defines that flag, so this adds none.
pub struct VotersFlag {
    pub is_set: bool,
}

impl Dynamo {
    /// Returns a flag that is set, and that only the leaderless mode has.
    pub fn flag_of_the_ring(&self) -> Option<&'static str> {
        let flags = [
            ("--replicas", self.replicas != Settings::default().description.replicas),
            ("--read-quorum", self.read_quorum.is_some()),
            ("--write-quorum", self.write_quorum.is_some()),
            ("--strict", self.strict),
            ("--refuse-cross-key", self.refuse_cross_key),
            ("--accept-data-loss", self.accept_data_loss),
            ("--wait-for-founders", self.wait_for_founders),
            ("--weight", self.weight != 1),
            ("--rack", self.rack.is_some()),
            ("--data-memory-bytes", self.limits_memory()),
        ];
        flags.into_iter().find(|(_, is_set)| *is_set).map(|(flag, _)| flag)
    }

    /// Returns whether `--data-memory-bytes` is set.
    pub fn limits_memory(&self) -> bool {
        self.data_memory_bytes != Settings::default().memory_bytes
    }

    /// Returns the options of the port for clients.
    pub fn options(&self) -> redis::Options {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        redis::Options {
            access: self.clients.clone(),
            consistency: self.consistency(),
            limits: redis::Limits {
                max_bytes: self.max_data_bytes,
                max_clients: self.max_clients.get(),
                policy: self.maxmemory_policy,
            },
            // Every request needs the event loop, which a further thread would only crowd out.
            threads: self.client_threads.map_or((cores - 1).max(1), usize::from),
            sentinel_names: self.sentinel_name.clone(),
        }
    }

    /// Returns the quorums with which a connection begins.
    pub fn consistency(&self) -> Consistency {
        let usual = Consistency::default();
        Consistency {
            read: self.read_quorum.unwrap_or(usual.read.min(self.replicas)),
            write: self.write_quorum.unwrap_or(usual.write.min(self.replicas)),
            quorum: if self.strict { Quorum::Strict } else { Quorum::Sloppy },
        }
    }
}

impl FromArgMatches for VotersFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<VotersFlag, Error> {
        Ok(VotersFlag { is_set: matches.try_contains_id("voters").unwrap_or(false) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = VotersFlag::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for VotersFlag {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

fn policy() -> impl TypedValueParser<Value = Policy> {
    let names = PossibleValuesParser::new(Policy::ALL.map(|(name, _)| name));
    names.map(|name| Policy::named(&name).expect("Each name belongs to a policy."))
}

fn rack(text: &str) -> Result<String, &'static str> {
    let is_name = (1..=64).contains(&text.len()) && !text.contains(char::is_control);
    is_name.then(|| text.into()).ok_or("expected a name of 1 to 64 bytes")
}

fn master_name(text: &str) -> Result<String, &'static str> {
    let is_word = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
    is_word.then(|| text.into()).ok_or("expected one word of ASCII, such as mymaster")
}
