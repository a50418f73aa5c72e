//! What a node tells its driver and its operators.

use alloc::string::String;
use alloc::vec::Vec;

use model::{Never, NodeId, Out};
use served::{Progress, Report, Served};

use super::Node;
use super::interface::{Call, Holding, Overview, Reply};
use crate::roster::{Member, Stage};
use crate::store::Record;

impl Served for Node {
    type Call = Call;
    type Reply = Reply;
    type Work = Never;

    fn report(&self) -> Report {
        let (mut keys, mut hints, mut unsettled, mut filling) = (0, 0, 0, 0);
        for (partition, replica) in self.store.replicas() {
            let (is_primary, counts) =
                (self.ring.is_primary(self.me, *partition), replica.counts());
            *(if is_primary { &mut keys } else { &mut hints }) += counts.0 as u64;
            unsettled += counts.1 as u64;
            filling += u64::from(is_primary && !replica.header().is_complete);
        }
        let roster = self.store.roster();
        let suspected = roster.holders().filter(|node| !self.can_reach(*node)).count() as u64;
        let gauges = [
            ("keys", "The keys of which this node is a primary.", keys),
            ("hints", "The keys that it holds as a fallback node.", hints),
            ("unsettled_keys", "The keys and tombstones that wait for anti-entropy.", unsettled),
            ("filling_partitions", "Its partitions that do not count for quorums yet.", filling),
            ("suspected_members", "The members that it cannot reach.", suspected),
            ("max_data_bytes", "The size from which it refuses growth.", self.settings.max_bytes),
            ("data_bytes", "The size that counts for that limit.", self.data_bytes() as u64),
            ("data_full", "Whether it refuses growth for that reason.", self.is_full().into()),
            ("bundled_writes", "The SETs that it has run in bundles.", self.bundles.write_count),
            ("evicted_keys", "The keys that it has evicted.", self.evictions.count),
            (
                "read_repairs",
                "The keys that requests have repaired here.",
                self.repairs.by_requests,
            ),
            (
                "fetched_keys",
                "The keys that anti-entropy has brought.",
                self.repairs.by_anti_entropy,
            ),
            (
                "handovers",
                "The replicas that it has handed off to their primaries.",
                self.repairs.handed_over,
            ),
        ];
        let member = |(number, it): (NodeId, &Member)| served::Member {
            number,
            name: it.description.name.clone(),
            role: role(it.stage),
            peers: Vec::from([it.description.peers.clone()]),
            clients: Vec::from([it.description.clients.clone()]),
        };
        Report {
            role: role(roster.stage(self.me).unwrap_or(Stage::Invited)),
            problem: self.problem(filling > 0),
            members: roster.members().map(member).collect(),
            gauges: (gauges.into_iter().chain(self.file_gauges()))
                .map(|(name, help, it)| (name, help, it.try_into().unwrap_or(i64::MAX)))
                .collect(),
        }
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Record> + Send + 'static> {
        Some(self.store.records())
    }

    fn can_checkpoint(&self) -> bool {
        true
    }

    fn check_recovered(&self) -> Result<(), String> {
        match self.store.sizes().trees {
            0 => Ok(()),
            _ => Err("The log names data files, which only a `StoredNode` can read.".into()),
        }
    }

    fn progress(&self) -> Progress {
        let attempts = self.attempts.len().saturating_sub(self.waiting.len());
        let calls_in_flight = attempts + usize::from(self.bundles.has_call());
        Progress { calls_in_flight, size: self.checkpoint_bytes() as u64, ..Progress::default() }
    }

    fn note_partial_message(&mut self, from: NodeId, out: &mut Out<Node>) {
        self.begin_step(out);
        self.await_long_message(from, out);
    }
}

impl Node {
    /// Returns whether this node has fetched what it has missed. The return of another member does
    /// not undo that: all nodes would fail their probes at once.
    pub(super) fn is_caught_up(&self) -> bool {
        self.is_ready
            && self.reaches_write_quorum()
            && (self.has_caught_up || self.undrained().next().is_none())
    }

    /// Returns why the next node must not be stopped yet.
    fn problem(&self, is_filling: bool) -> Option<&'static str> {
        // A member that leaves keeps its copies until their new primaries have them.
        let is_handover = self.store.roster().members().any(|(_, it)| it.stage == Stage::Leaving)
            && self.exchanges.keys().all(|node| self.can_reach(*node));
        if !self.reaches_write_quorum() {
            Some("this node reaches fewer than W members")
        } else if self.engine.is_stuck() {
            Some("this node cannot write its data files: see the warning `files`")
        } else if is_filling && !(is_handover && self.has_caught_up) {
            Some("this node still fetches its partitions, for which it must reach every member")
        } else if !self.is_caught_up() {
            Some("this node still fetches the writes that it has missed")
        } else {
            None
        }
    }

    pub(super) fn reaches_write_quorum(&self) -> bool {
        let reachable = self.store.roster().active().filter(|(node, _)| self.can_reach(*node));
        reachable.count() >= usize::from(self.settings.consistency.write).min(self.ring.replicas())
    }

    pub(super) fn overview(&self) -> Overview {
        let contacts = self.peers.keys().map(|it| (*it, self.can_reach(*it), self.verdict(*it)));
        let partitions = self.settings.layout.partitions().map(|partition| {
            let holding = self.store.replicas().get(&partition).map(|replica| {
                let (keys, unsettled, _) = replica.counts();
                Holding { keys, unsettled, is_complete: replica.header().is_complete }
            });
            (self.ring.primaries(partition).to_vec(), holding)
        });
        Overview {
            me: self.me,
            roster: self.store.roster().clone(),
            contacts: contacts.collect(),
            partitions: partitions.collect(),
            repairs: self.repairs,
        }
    }
}

fn role(stage: Stage) -> &'static str {
    match stage {
        Stage::Invited => "joining",
        Stage::Active => "member",
        Stage::Leaving => "leaving",
        Stage::Removed => "removed",
    }
}
