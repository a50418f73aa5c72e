//! The thread that measures a node's disk and clock for its [`Health`].

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use model::NodeId;
use served::Report;
use spans::responses;

use super::clock::Clock;
use crate::engine::Protocol;
use crate::gate::Gate;
use crate::health::{Health, Measurement, Space, SyncMeter};
use crate::log::{Identity, Log, incomplete_checkpoint_bytes};
use crate::stalls::{StallWatch, watched};
use crate::status::Status;

/// The time between two measurements, and between two reports of them to a peer.
pub const INTERVAL: Duration = Duration::from_millis(100);

/// The time between two looks at the roles while there is a learner. It gets its vote without a
/// change of the peers.
const ROLES_INTERVAL: Duration = Duration::from_millis(500);

/// The roles in a [`Report`] of the members that no quorum needs.
const LEARNER_ROLES: [&str; 4] = ["joining", "learner", "unstarted", "worker"];

/// The running threads. They end when this is dropped.
pub struct DiskGuard {
    _stop: Sender<()>,
    _stop_watch: Sender<()>,
    /// The time of the next look at the roles.
    roles_due: Option<Instant>,
}

struct Instruments {
    identity: Identity,
    data: PathBuf,
    wal: PathBuf,
    gate: Option<Arc<Gate>>,
    clock: Clock,
    started: Instant,
    status: Arc<Status>,
    syncs: SyncMeter,
}

impl DiskGuard {
    /// Measures once, so that no write slips through after a restart, and starts the thread.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        log: &mut Log,
        status: Arc<Status>,
        is_stopping: impl Fn() -> bool + Send + 'static,
    ) -> io::Result<DiskGuard> {
        let health = status.health().clone();
        log.wait_for_room(health.clone());
        let mut instruments = Instruments {
            identity: log.identity(),
            data: log.dir().into(),
            wal: log.wal_dir().into(),
            gate: log.gate(),
            clock: Clock::new(Instant::now(), log.gate()),
            started: Instant::now(),
            status,
            syncs: SyncMeter::default(),
        };
        health.update(&instruments.measure());
        health.set_start(instruments.started);
        let (_stop, stopped) = mpsc::channel();
        let _stop_watch = watch(instruments.status.clone())?;
        let work = move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) && !is_stopping()
            {
                health.update(&instruments.measure());
                if let Some(successor) = health.take_successor() {
                    instruments.status.request_transfer(successor);
                }
            }
            health.set_stopping();
        };
        thread::Builder::new().name("disk-guard".into()).spawn(work)?;
        Ok(DiskGuard { _stop, _stop_watch, roles_due: None })
    }

    /// Returns whether a learner may have got its vote since [`DiskGuard::note_roles`].
    pub fn needs_roles(&self, now: Instant) -> bool {
        self.roles_due.is_some_and(|due| due <= now)
    }

    /// Tells the node's health which members have no vote.
    pub fn note_roles(&mut self, report: &Report, health: &Health) {
        let learners = report.members.iter().filter(|it| LEARNER_ROLES.contains(&it.role));
        let learners = Vec::from_iter(learners.map(|member| member.number));
        self.roles_due = (!learners.is_empty()).then(|| Instant::now() + ROLES_INTERVAL);
        health.set_learners(learners);
    }
}

/// Starts the thread that looks for hung operations, among them the measurements of the disk.
fn watch(status: Arc<Status>) -> io::Result<Sender<()>> {
    let (stop, stopped) = mpsc::channel();
    let mut stalls = StallWatch::default();
    let work = move || {
        while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            status.health().set_stall(stalls.look());
            responses::set_leaderless(status.leader().is_none());
        }
    };
    thread::Builder::new().name("stall-watch".into()).spawn(work)?;
    Ok(stop)
}

impl Instruments {
    fn measure(&mut self) -> Measurement {
        let space = self.space(&self.data);
        // The disk of the segments needs no room for a checkpoint.
        let is_wal_full =
            self.wal != self.data && self.space(&self.wal).is_some_and(|it| it.is_full(0));
        let may_lie = matches!(self.identity.engine.protocol, Protocol::Pbft | Protocol::HotStuff);
        Measurement {
            me: NodeId(self.identity.node),
            space,
            is_disk_full: is_wal_full || space.is_some_and(|it| self.lacks_room_for_checkpoint(it)),
            sync_time: self.syncs.measure(self.started.elapsed(), &self.status.syncs),
            time: Duration::from_nanos(self.clock.time_of_day().0).as_millis() as u64,
            uptime: self.started.elapsed(),
            leader: self.status.leader(),
            has_had_leader: self.status.leader_changes() > 0,
            connected: self.status.connected(),
            may_peers_lie: may_lie,
        }
    }

    /// Only a checkpoint shortens the log. It takes as much room as the state, a part of which a
    /// running one has taken already.
    fn lacks_room_for_checkpoint(&self, space: Space) -> bool {
        let size = self.status.size();
        space.is_full(size)
            && space.is_full(size.saturating_sub(incomplete_checkpoint_bytes(&self.data)))
    }

    /// Measures a directory. The log notices a disk that has failed.
    fn space(&self, directory: &Path) -> Option<Space> {
        watched(|| Space::measure(directory, self.gate.as_deref())).ok().flatten()
    }
}
