//! The process of one node: a member of the cluster with a clock, replicas, leaders and a gateway.

mod closing;
mod confirmations;
mod files;
mod fitness;
mod large_commits;
mod members;
mod nearby;
mod placement;
mod process;
mod ranges;
mod readiness;
mod serving;
mod takeover;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use groups::Groups;
use model::{NodeId, Out};
use served::Version;
use spanner_keys::Filters;
use truetime::TrueTime;

use crate::gateway::{self, Gateway};
use crate::leader::Leader;
use crate::local::{Counts, Local};
use crate::locality::Localities;
use crate::message::{Message, Status};
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::range::{Range, Scanner};
use crate::registry::{Member, Registry};
use crate::routes::Routes;
use crate::settings::{Settings, Ticks};
use crate::work::Engine;
use closing::Closing;
use files::Store;
use large_commits::LargeCommits;
use members::Chores;
use nearby::Nearby;

/// A node of Spanner.
///
/// Invariant: between steps, `leaders` has exactly the groups that serve.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    pub(crate) member: Member,
    pub(crate) time: TrueTime,
    pub(crate) groups: Groups<Range>,
    pub(crate) store: Store,
    pub(crate) engine: Engine,
    /// Its own counts. [`Node::counts`] adds those of the engine.
    counts: Counts,
    pub(crate) local: Local,
    stage: Stage,
    /// Whether it has held its share of the replicas at some time since its start.
    has_filled: bool,
    chores: Chores,
    closing: Closing,
    nearby: Nearby,
    large_commits: LargeCommits,
    pub(crate) gateway: Gateway,
    pub(crate) leaders: BTreeMap<RangeId, Leader>,
    upkeep: Upkeep,
    /// The last status of each node, this one included.
    statuses: BTreeMap<NodeId, Status>,
    /// Unused numbers of ranges.
    numbers: core::ops::Range<u64>,
}

/// How far a node has come between its start and its end.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Stage {
    /// Its log has this format, which it cannot read.
    Unreadable(u32),
    /// The number of its start is not durable yet.
    Starting,
    /// Its ranges wait until the member is ready, which shows that this is its own log.
    Identifying,
    /// Its ranges run, and it has no time yet.
    Running,
    Ready,
    /// It hands its ranges over, at most until this tick.
    Stopping(Ticks),
    Stopped,
}

/// The ranges that need attention.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Upkeep {
    /// The ranges that this node leads and visits at the next tick.
    busy: BTreeSet<RangeId>,
    /// The ranges that it leads and whose replicas are changing.
    moving: BTreeSet<RangeId>,
    /// The replicas that a route does not name.
    doubtful: BTreeSet<RangeId>,
    /// The next replica in the round over all, unless the round is over.
    cursor: Option<RangeId>,
    /// The ranges to announce at the next flush.
    news: Vec<RangeId>,
    /// Whether the gateway must look at its routes at the next flush.
    has_new_routes: bool,
    /// The tick before which it does not ask for routes again.
    locate_at: Ticks,
    /// The tick since which another node has been fitter to lead.
    unfit_since: Option<Ticks>,
    /// Whether a live node publishes no fitness.
    has_earlier_release: bool,
    /// Whether the disk is much slower than those of the others.
    is_disk_slow: bool,
}

impl Node {
    /// Creates a node whose member has not started. `F` is the language of the filters of scans. A
    /// founder is one of the members with which the cluster began.
    pub fn new<F: Filters>(
        member: Member,
        settings: Settings,
        is_founder: bool,
        mutant: Option<Mutant>,
    ) -> Node {
        let (me, scanner, routes) = (member.id(), Scanner::new::<F>(), Routes::default());
        let localities =
            Localities(settings.locality.iter().map(|own| (me, own.clone())).collect());
        Node {
            member,
            time: TrueTime::new(me, settings.clock, is_founder, None),
            groups: Groups::new(me, settings.groups, mutant).with_limits(settings.group_limits),
            store: Store::default(),
            engine: Engine::new(settings.storage_limits()),
            counts: Counts::default(),
            local: Local {
                me,
                boot: 0,
                now: 0,
                settings,
                mutant,
                scanner,
                routes,
                localities,
                version: Version::PREVIOUS,
                hashed_locks: 0,
            },
            stage: Stage::Starting,
            has_filled: false,
            chores: Chores::default(),
            closing: Closing::default(),
            nearby: Nearby::default(),
            large_commits: LargeCommits::default(),
            gateway: Gateway::default(),
            leaders: BTreeMap::new(),
            upkeep: Upkeep::default(),
            statuses: BTreeMap::new(),
            numbers: 0..0,
        }
    }

    /// Returns this node's replicas, each with the last slot that it has applied.
    pub fn replicas(&self) -> impl Iterator<Item = (RangeId, u64, &Range)> {
        self.groups.from(RangeId(0)).map(|(id, group)| (id, group.applied(), group.machine()))
    }

    /// Returns whether the node has no calls, locks, prepared transactions or decisions.
    pub fn is_idle(&self) -> bool {
        self.gateway.is_idle() && self.leaders.values().all(Leader::is_idle)
    }

    /// Returns what the node has done since its start.
    pub fn counts(&self) -> Counts {
        let lsm::engine::Counts { flushed_bytes, fetched_blocks, scrubbed_bytes, stalls, .. } =
            self.engine.counts();
        Counts { flushed_bytes, fetched_blocks, scrubbed_bytes, stalls, ..self.counts }
    }

    pub(crate) fn registry(&self) -> &Registry {
        self.member.machine().inner()
    }

    pub(crate) fn is_running(&self) -> bool {
        matches!(self.stage, Stage::Running | Stage::Ready | Stage::Stopping(_))
    }

    /// Runs a handler of the gateway.
    fn with_gateway(
        &mut self,
        out: &mut Out<Node>,
        run: impl FnOnce(&mut Gateway, &mut gateway::Context<'_, Node>),
    ) {
        let Node { local, groups, engine, time, counts, statuses, .. } = self;
        // The size of a dead node never falls.
        let live = statuses.iter().filter(|(node, _)| groups.is_live(**node));
        let fullest = live.map(|(_, status)| status.bytes()).fold(groups.size(), Ord::max);
        let mut cx = gateway::Context { local, groups, engine, time, fullest, counts, out };
        run(&mut self.gateway, &mut cx);
    }

    /// Sends a message to all other members.
    fn broadcast(&self, message: &Message, out: &mut Out<Node>) {
        // Harmless to forget: such messages are only hints.
        self.groups.peers().for_each(|peer| out.send(peer, message.clone()));
    }
}
