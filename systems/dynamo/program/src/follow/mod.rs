//! `follow` and `take-over`: move the data of a running Redis into a consistent cluster.
//!
//! `follow` is a replica of that Redis and a client of the cluster. It loads a snapshot, and then
//! writes each change together with its [position](position::Position). The cluster holds all
//! state, so the command can be stopped and started again.

mod end;
mod observer;
mod position;
mod progress;
mod replica;
mod source;
mod take_over;
mod target;

use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use commands::failure::Failure;
use commands::print::print_notice;

use end::End;
use observer::Observer;
use position::{Position, Stored};
use progress::{Progress, show_end};
use replica::{Changes, Replica};
use source::Source;
pub use take_over::TakeOver;
use target::Target;

use crate::backup::Cluster;

/// The pause before another attempt, and the time between two updates of the lag.
const PAUSE: Duration = Duration::from_secs(1);

/// The longest wait for the clock of the Redis to reach the time of the cluster.
const MAX_CLOCK_LEAD: Duration = Duration::from_secs(10);

/// The size of the changes at which a transaction is full.
const BATCH_BYTES: u64 = 256 << 10;

/// The arguments of `follow`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster must be empty. Until `take-over`, it refuses the writes of other clients, and only the
Redis expires keys. The command goes on after a failure of either side, and can be started again.

  synod-dynamo follow old-redis:6379 --endpoints a:6379,b:6379,c:6379
  synod-dynamo take-over old-redis:6379 --endpoints a:6379")]
pub struct Follow {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    cluster: Cluster,
    /// Print lines of JSON with the `phase`, and each second with `lag_bytes` and `lag_seconds`
    #[arg(long)]
    json: bool,
}

impl Follow {
    pub fn run(self) -> Result<(), Failure> {
        let mut has_begun = false;
        loop {
            match self.attempt(&mut has_begun) {
                Ok(()) => break,
                Err(End::Passing(why)) if has_begun => {
                    print_notice(format_args!("{why}; trying again"));
                    std::thread::park_timeout(PAUSE);
                }
                Err(end) => return Err(end.into()),
            }
        }
        show_end("The cluster has taken over.", self.json);
        Ok(())
    }

    /// Follows until the cluster has taken over.
    fn attempt(&self, has_begun: &mut bool) -> Result<(), End> {
        let mut target = Target::connect(&self.cluster)?;
        let mut stored = target.read()?;
        // After a forced take-over, the Redis may be gone.
        if stored == Stored::Nothing && *has_begun {
            return Ok(());
        }
        let mut observer = Observer::connect(&self.source)?;
        observer.check_version()?;
        clock_lead(&mut target, &mut observer)?;
        if stored == Stored::Nothing {
            target.check_empty()?;
        }
        let (replica, snapshot) = Replica::start(&self.source, stored.position(), || {
            if stored == Stored::Nothing {
                target.begin()?;
            }
            // The cluster's time stands still now, and must precede all that the Redis sends.
            while let Some(lead) = clock_lead(&mut target, &mut observer)? {
                std::thread::park_timeout(lead);
                target.check_following()?;
            }
            Ok(())
        })?;
        *has_begun = true;
        let mut progress = Progress::new(&self.source, self.json);
        if let Some(file) = snapshot {
            progress.show_loading();
            stored = Stored::At(replica.start.clone());
            target.load(&file, &stored)?;
        }
        progress.show_following();
        keep_up(&replica, &mut observer, &mut target, stored, &mut progress)
    }
}

/// Returns how far the cluster's time is ahead of the Redis', if it is. Fails if that is too far.
fn clock_lead(target: &mut Target, redis: &mut Observer<'_>) -> Result<Option<Duration>, End> {
    let lead = target.time()?.checked_sub(redis.read()?.time).map(Duration::from_millis);
    match lead {
        Some(lead) if lead > MAX_CLOCK_LEAD => Err(End::Lasting(format!(
            "the cluster's time is {} s ahead of the Redis', so keys would expire early. Correct \
             the clocks",
            lead.as_secs()
        ))),
        _ => Ok(lead),
    }
}

/// Writes the changes as they arrive, until the cluster has taken over.
fn keep_up(
    replica: &Replica,
    observer: &mut Observer<'_>,
    target: &mut Target,
    mut stored: Stored,
    progress: &mut Progress<'_>,
) -> Result<(), End> {
    let mut position = replica.start.clone();
    let mut reading = observer.read()?;
    let mut read_at = Instant::now();
    loop {
        let mut commands = Vec::new();
        let mut lag = Duration::ZERO;
        let first = position.offset;
        let mut next = replica.changes.recv_timeout(PAUSE);
        if matches!(next, Err(RecvTimeoutError::Disconnected)) {
            return Err(replica.failure());
        }
        while let Ok(Changes { words, end, arrival }) = next {
            lag = lag.max(Instant::now() - arrival);
            commands.extend(words);
            position = Position { time: position.time, ..end };
            if position.offset - first >= BATCH_BYTES {
                break;
            }
            next = replica.changes.recv_timeout(Duration::ZERO);
        }
        if reading.history == position.history && reading.offset <= position.offset {
            position.time = reading.time;
        }
        let is_used = reading.time == position.time || reading.history != position.history;
        if is_used && read_at.elapsed() >= PAUSE {
            reading = observer.read()?;
            read_at = Instant::now();
        }
        let advanced = Stored::At(position.clone());
        match target.write(&stored, &advanced, &commands) {
            Err(End::Passing(_)) if target.read().is_ok_and(|it| it == Stored::Nothing) => {
                return Ok(());
            }
            result => result?,
        }
        stored = advanced;
        progress.show_lag(replica.acknowledge(&position), lag);
    }
}
