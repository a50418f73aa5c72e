//! `take-over`: stops the writes at the Redis, waits for the last ones, and frees the cluster.

use std::thread::park_timeout;
use std::time::{Duration, Instant};

use commands::failure::Failure;
use commands::print::print_notice;

use super::end::End;
use super::observer::{Observer, Reading};
use super::position::{Position, Stored};
use super::progress::show_end;
use super::source::Source;
use super::target::Target;
use crate::backup::Cluster;

/// The settings with which a Redis refuses all writes, because it never has so many replicas.
const FENCE: [[&str; 2]; 2] =
    [["min-replicas-max-lag", "10"], ["min-replicas-to-write", "1000000"]];

/// The time for which the cluster may make no progress while the Redis refuses writes.
const PATIENCE: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The arguments of `take-over`.
#[derive(clap::Args)]
#[command(after_help = "\
The Redis answers writes with NOREPLICAS from then on, until it restarts or gets
`CONFIG SET min-replicas-to-write 0`. If `follow` does not catch up, it takes writes again.")]
pub struct TakeOver {
    #[command(flatten)]
    source: Source,
    /// Do not ask the Redis, for example because it is lost. The cluster keeps what it has now
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    cluster: Cluster,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl TakeOver {
    pub fn run(self) -> Result<(), Failure> {
        self.take_over()?;
        show_end("The cluster takes writes. Point the clients at it.", self.json);
        Ok(())
    }

    fn take_over(&self) -> Result<(), End> {
        let mut target = Target::connect(&self.cluster)?;
        match target.read()? {
            Stored::Nothing => Err(End::Lasting("the cluster follows no Redis".into())),
            Stored::Loading(_) if !self.force => {
                Err(End::Lasting("the cluster has not loaded its snapshot yet".into()))
            }
            Stored::Failed if !self.force => Err(End::Lasting(format!(
                "the cluster could not repeat a write, and lacks all later ones. {}",
                End::WAY_OUT
            ))),
            Stored::At(position) if !self.force => self.fence_and_free(&mut target, &position),
            Stored::At(_) => free(&mut target, None),
            Stored::Loading(_) | Stored::Failed => {
                print_notice("the cluster has only some of the keys");
                free(&mut target, None)
            }
        }
    }

    /// Stops the writes at the Redis, and frees the cluster once that has all.
    fn fence_and_free(&self, target: &mut Target, position: &Position) -> Result<(), End> {
        let mut redis = Observer::connect(&self.source)?;
        if redis.read()?.history != position.history {
            let address = &self.source.address;
            return Err(End::Lasting(format!("the cluster does not follow {address}")));
        }
        let mut earlier = Vec::new();
        for [name, value] in FENCE {
            let advice = "Stop its writers yourself, wait for `follow`, and add --force";
            let replaced = redis.replace_setting(name, value);
            earlier.push((name, replaced.map_err(|why| End::Lasting(format!("{why}. {advice}")))?));
        }
        match redis.read().and_then(|end| wait(target, &end).map(|()| end)) {
            // If this fails, the cluster may be free. So the Redis must go on refusing writes.
            Ok(end) => free(target, Some(&end)),
            Err(why) => {
                for (name, value) in earlier {
                    redis.replace_setting(name, &value)?;
                }
                Err(why)
            }
        }
    }
}

/// Waits until the cluster has the changes of the Redis up to their end.
fn wait(target: &mut Target, end: &Reading) -> Result<(), End> {
    let mut reached = None;
    let mut progress = Instant::now();
    while progress.elapsed() < PATIENCE {
        let offset = offset_in(&target.read()?, end);
        if offset >= Some(end.offset) {
            return Ok(());
        }
        if offset > reached {
            reached = offset;
            progress = Instant::now();
        }
        park_timeout(POLL_INTERVAL);
    }
    Err(End::Lasting(
        "the cluster does not catch up, so the Redis has its earlier `min-replicas-to-write` \
         again. Is `follow` running?"
            .into(),
    ))
}

/// Lets the cluster take writes, unless it lacks changes before an end.
fn free(target: &mut Target, end: Option<&Reading>) -> Result<(), End> {
    // `follow` may still store a position, with a later time.
    let began = Instant::now();
    loop {
        let stored = target.read()?;
        if stored == Stored::Nothing {
            return Ok(());
        }
        if end.is_some_and(|end| offset_in(&stored, end) < Some(end.offset)) {
            let why = "the cluster loads a new snapshot, and the Redis refuses writes. Run \
                       `take-over` again once `follow` has loaded it";
            return Err(End::Lasting(why.into()));
        }
        match target.write(&stored, &Stored::Nothing, &[]) {
            Err(_) if began.elapsed() < PATIENCE => {}
            result => return result,
        }
    }
}

/// Returns the offset of the cluster, if that is in the history of a reading.
fn offset_in(stored: &Stored, reading: &Reading) -> Option<u64> {
    stored.position().filter(|it| it.history == reading.history).map(|it| it.offset)
}
