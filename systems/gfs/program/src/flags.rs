//! The flags of a node.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use clap::value_parser;
use gfs::Settings;
use node::Timing;

use crate::webhdfs::Access;

/// The flags of a node.
#[derive(clap::Args)]
pub struct Gfs {
    /// The rack of this node. The replicas of a chunk go to different racks
    #[arg(long, value_name = "NAME", default_value_t = Settings::default().rack,
        value_parser = rack)]
    pub rack: String,
    /// A directory for replicas, on a disk of its own. Can be repeated. The data directory then
    /// takes no new ones unless it is named too, and the loss of a disk costs only its replicas
    #[arg(long, value_name = "DIR")]
    pub disk: Vec<PathBuf>,
    /// The silence after which the replicas of a node are copied to others. A restart should take
    /// less. The flag of the leader counts
    #[arg(long, value_name = "SECONDS", default_value_t = 60,
        value_parser = value_parser!(u32).range(2..))]
    pub repair_delay: u32,
    /// The pause between two scrubs. A scrub verifies all replicas of this node, at 10 MiB a second
    /// [default: an hour]
    #[arg(long, value_name = "SECONDS")]
    pub scrub_pause: Option<u32>,
    /// The free bytes of each disk that chunks leave for the log and for other programs. Bigtable
    /// may take half of them for its deletions and recoveries
    #[arg(long, value_name = "BYTES", default_value_t = Settings::default().reserve)]
    pub reserved_bytes: u64,
    #[command(flatten)]
    pub access: Access,
}

/// The flags that decide what the process of a node does.
pub struct Tuning {
    pub disks: Vec<PathBuf>,
    settings: Settings,
    repair_delay: Duration,
    scrub_pause: Option<Duration>,
}

impl Gfs {
    pub fn tuning(&self) -> Tuning {
        let seconds = |seconds: u32| Duration::from_secs(seconds.into());
        let (rack, reserve) = (self.rack.clone(), self.reserved_bytes);
        // No cluster makes a million chunks a second, so the chunks of an earlier one are below
        // this.
        let base = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() << 20;
        Tuning {
            disks: self.disk.clone(),
            settings: Settings { rack, base, reserve, ..Settings::default() },
            repair_delay: seconds(self.repair_delay),
            scrub_pause: self.scrub_pause.map(seconds),
        }
    }
}

impl Tuning {
    /// Returns the settings of a node. On a slow network, all its timers are slower.
    pub fn settings(&self, timing: Option<Timing>) -> Settings {
        let usual = &self.settings;
        let tick = timing.map_or(usual.tick, |timing| timing.heartbeat_interval().max(usual.tick));
        let ticks = |span: Duration| span.as_millis().div_ceil(tick.as_millis()) as u64;
        let scrub_pause = self.scrub_pause.unwrap_or(usual.tick * usual.scrub_pause as u32);
        let (repair_delay, scrub_pause) = (ticks(self.repair_delay), ticks(scrub_pause));
        Settings { tick, repair_delay, scrub_pause, ..usual.clone() }
    }
}

fn rack(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_./".contains(it);
    let is_valid = (1..=64).contains(&text.len()) && text.chars().all(is_allowed);
    is_valid.then(|| text.into()).ok_or("a rack has 1 to 64 letters, digits and signs of -_./")
}
