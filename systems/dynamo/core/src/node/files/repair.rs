//! Replaces a damaged tree from the other homes.
//!
//! The replica stays at first, and is silent only about the keys that it cannot read. It probes the
//! other homes. Once all of them have every write of its tree, it discards the tree, keeps its
//! dirty keys, and fills again as a new home does. So a repair takes a copy from no write that is
//! not on all other homes, and a replica without other homes never loses its sound blocks.
//!
//! A damaged replica answers probes as an incomplete one does. Of two such replicas, the one at the
//! lower node goes first, and one answer must be from a sound replica.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use dynamo_types::VersionVector;
use lsm::tree::FileId;
use model::{NodeId, Out};
use served::Output;

use crate::key::Partition;
use crate::node::{Message, Mutant, Node, Offer};
use crate::store::Layering;

/// The ticks for which a round of probes waits for its answers.
const ROUND_TICKS: u64 = 5;

/// The ticks without a failed read after which files count as sound again. The disk may recover.
const MEMORY_TICKS: u64 = 600;

/// The damage of one replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Damage {
    files: BTreeSet<FileId>,
    failed_at: u64,
    round: Option<Round>,
}

/// Probes of all other homes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Round {
    number: u64,
    began: u64,
    /// The view, and the rows, the root and the version vector of the replica at that time.
    view: u64,
    last_seal: Option<FileId>,
    root: u64,
    seen: VersionVector,
    /// The homes that have not shown yet that they have all writes of the tree.
    missing: BTreeSet<NodeId>,
    has_sound_home: bool,
}

impl Node {
    pub(in crate::node) fn is_damaged(&self, partition: Partition) -> bool {
        self.files.damaged.contains_key(&partition)
    }

    pub(crate) fn damaged_files(&self) -> u64 {
        self.files.damaged.values().map(|damage| damage.files.len() as u64).sum()
    }

    pub(super) fn is_damaged_file(&self, partition: Partition, file: FileId) -> bool {
        self.files.damaged.get(&partition).is_some_and(|damage| damage.files.contains(&file))
    }

    /// Begins the repair of the replica with a file, if there still is one.
    pub(super) fn note_damage(&mut self, file: FileId, why: &str, out: &mut Out<Self>) {
        let owner = self.store.replicas().iter().find(|(_, it)| it.layers.has_file(file));
        let Some((&partition, _)) = owner else { return };
        let damage = self.files.damaged.entry(partition).or_default();
        damage.failed_at = self.ticks;
        if damage.files.insert(file) {
            let text = format!(
                "partition {partition} is damaged on this node: {why}. It is fetched again once \
                 all other primaries have its writes. If there are none, restore a backup"
            );
            out.indicate(Output::Warning { event: "damage".into(), text });
        }
    }

    /// Forgets the damage that has ended, and begins the rounds that are due.
    pub(super) fn tick_repairs(&mut self, out: &mut Out<Self>) {
        self.files.damaged.retain(|partition, damage| {
            let replica = self.store.replicas().get(partition);
            damage.files.retain(|file| replica.is_some_and(|it| it.layers.has_file(*file)));
            damage.round.take_if(|round| self.ticks - round.began >= ROUND_TICKS);
            !damage.files.is_empty() && self.ticks - damage.failed_at < MEMORY_TICKS
        });
        let idle = self.files.damaged.iter().filter(|(_, damage)| damage.round.is_none());
        for partition in Vec::from_iter(idle.map(|(partition, _)| *partition)) {
            self.begin_round(partition, out);
        }
    }

    /// Lets a lower node go first, whose probe may be that of a repair.
    pub(in crate::node) fn note_probe(&mut self, from: NodeId, partition: Partition) {
        if from < self.me
            && let Some(damage) = self.files.damaged.get_mut(&partition)
        {
            damage.round = None;
        }
    }

    /// Takes the answer to a probe, if that is the probe of a repair.
    pub(in crate::node) fn take_repair_probe(
        &mut self,
        number: u64,
        from: NodeId,
        view: Option<u64>,
        offer: Option<&Offer>,
        out: &mut Out<Self>,
    ) {
        let is_careless = self.is(Mutant::DiscardsEarly);
        let mut rounds = self.files.damaged.iter_mut().filter_map(|(partition, damage)| {
            Some((*partition, damage.round.as_mut().filter(|it| it.number == number)?))
        });
        let Some((partition, round)) = rounds.next() else { return };
        let Some(replica) = self.store.replicas().get(&partition) else { return };
        let is_sound = view == Some(round.view);
        // No vector passes the gap that a lost disk has left, but equal keys have the same writes.
        let has_writes = offer.is_some_and(|Offer { seen, root, .. }| {
            seen.covers(&replica.layers.top) || (*root == round.root && seen.covers(&round.seen))
        });
        if (has_writes && (is_sound || from > self.me)) || is_careless {
            round.has_sound_home |= round.missing.remove(&from) && is_sound;
        }
        let is_agreed = round.missing.is_empty() && round.has_sound_home;
        let Round { view, last_seal, .. } = *round;
        if is_agreed && view == self.ring.view() && self.has_rows_of(partition, last_seal) {
            self.discard_tree(partition, out);
        }
    }

    fn begin_round(&mut self, partition: Partition, out: &mut Out<Self>) {
        let number = self.next_number();
        let replica = &self.store.replicas()[&partition];
        let others = self.ring.homes(partition).iter().copied().filter(|home| *home != self.me);
        let round = Round {
            number,
            began: self.ticks,
            view: self.ring.view(),
            last_seal: replica.layers.last_seal,
            root: replica.root(),
            seen: replica.header().seen.clone(),
            missing: others.collect(),
            has_sound_home: false,
        };
        for home in round.missing.iter().filter(|home| self.knows_probes(**home)) {
            // With another root, even an equal replica answers with an offer. It promises nothing.
            out.send(*home, Message::Probe { operation: number, partition, root: !round.root });
        }
        self.files.damaged.entry(partition).and_modify(|damage| damage.round = Some(round));
    }

    fn discard_tree(&mut self, partition: Partition, out: &mut Out<Self>) {
        self.files.damaged.remove(&partition);
        self.former_copies.remove(&partition);
        let actor = self.new_actor(out);
        self.save_layering(partition, Layering::Discard(actor), out);
        // Neither a pull nor a read may count on what the replica has had.
        self.restart_exchanges(out);
        self.restart_reads(partition, out);
    }
}
