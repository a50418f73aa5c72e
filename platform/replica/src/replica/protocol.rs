//! The properties of a replica that the simulator and the checker verify: the invariants of its
//! order, its own invariants, and its marks.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{Epoch, Event, Invariant, Mark, Protocol, Rule};

use super::{Command, Message, Replica, Timer};
use crate::Machine;

/// The number of invariants that a replica can have, including those of its order.
const MAX_INVARIANTS: usize = 18;

/// Machines are compared in full after every `COMPARED_SLOTS`-th slot, because that takes time
/// proportional to their size. Machines that differ once stay different, so a comparison at a later
/// slot finds the difference, too.
const COMPARED_SLOTS: u64 = 16;

/// A rule about leaders, states or founders that holds only where no node lies.
macro_rules! among_correct {
    ($rule:ident) => {
        |step| step.before.is_distrusting() || Self::$rule(step)
    };
}

impl<M, O> Protocol for Replica<O, M>
where
    M: Machine,
    O: Protocol + Order<Command = Command<M::Command>>,
{
    type Mutant = O::Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        Self::ALL.split_at(O::INVARIANTS.len() + Self::OWN.len()).0;

    const RULES: &'static [Rule<Self>] = &[
        Rule { name: "other threads reach the same state", holds: Self::threads_agree },
        Rule { name: "long work waits for other events", holds: Self::work_is_paced },
        Rule { name: "local reads wait for the recovered state", holds: Self::reads_wait },
        Rule { name: "requests leave in limited batches", holds: Self::batches_are_limited },
        Rule {
            name: "only a new leader gets all requests again",
            holds: among_correct!(resends_once),
        },
        Rule {
            name: "a request is tried until it is accepted",
            holds: among_correct!(keeps_trying),
        },
        Rule { name: "a request ends with a response", holds: Self::requests_are_answered },
        Rule { name: "a client gives up only its own read", holds: Self::forgets_exactly },
        Rule { name: "a leader proposes what is due", holds: among_correct!(proposes_when_due) },
        Rule { name: "the order receives administrative requests", holds: Self::passes_requests },
        Rule {
            name: "a founder takes part once all welcome it",
            holds: among_correct!(awaits_welcome),
        },
        Rule { name: "identities and parts wait for the disk", holds: Self::names_are_durable },
        Rule { name: "a state moves part by part", holds: among_correct!(transfers_in_order) },
        Rule { name: "recovery executes the committed commands", holds: Self::recovery_executes },
        Rule { name: "a refused founder stays out", holds: among_correct!(refusal_is_final) },
        Rule {
            name: "a node that joins waits for a state",
            holds: among_correct!(joiner_awaits_state),
        },
        Rule { name: "many reads wait for other events", holds: Self::reads_are_paced },
        Rule {
            name: "a state can replace commands",
            holds: among_correct!(state_replaces_commands),
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a leader is elected",
            seen: |_, replica| replica.order.epoch().is_some_and(|epoch| epoch.leads),
        },
        Mark {
            name: "a command is forwarded",
            seen: |event, _| matches!(event, Event::Message(_, Message::Forward(_))),
        },
        Mark { name: "the machine changes", seen: |_, replica| replica.state.slot > 1 },
        // Only at a follower: the machine of a leader has applied everything that is committed.
        Mark {
            name: "a read waits until its slot is applied",
            seen: |_, replica| !replica.reads.by_slot.is_empty(),
        },
        Mark {
            name: "requests are sent again",
            seen: |event, _| matches!(event, Event::Timer(Timer::Retry)),
        },
        Mark {
            name: "commands wait until other events are handled",
            seen: |event, _| matches!(event, Event::Timer(Timer::Execute)),
        },
    ];

    /// A replica that releases commands lets the order discard those that it released before. It
    /// may keep them only for followers that lag; see `laggards.rs`.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let released = before.kept.from;
        let has_released = after.kept.from > released && released > 0 && !after.is_distrusting();
        let may_keep = |replica: &Self| {
            replica.may_keep(0..released) || replica.is_held_for_transfer(released)
        };
        if has_released
            && after.order.base_at(released - 1).is_some()
            && (after.backlog.is_empty() || !(may_keep(before) || may_keep(after)))
        {
            return Err(format!("The order of {} keeps commands before {released}.", after.me));
        }
        let has_latest = |replica: &Self| replica.order.base_at(after.kept.from - 1).is_some();
        if has_released && has_latest(before) && !has_latest(after) {
            return Err(format!("The order of {} discards commands too early.", after.me));
        }
        O::check_step(&before.order, &after.order)
    }

    fn is_periodic(message: &Self::Message) -> bool {
        matches!(message, Message::Order(message) if O::is_periodic(message))
    }

    /// Every node has applied the same commands, has the same state, and has replied to all
    /// requests. Only a leader may still offer its state, to a node that is down.
    fn check_at_rest(replicas: &[&Self]) -> Result<(), String> {
        if let Some(replica) = replicas.iter().find(|replica| replica.has_pending_requests()) {
            return Err(format!("{} has not replied to all requests.", replica.me));
        }
        for replica in replicas {
            let last = replica.kept.from;
            let is_needed = replica.may_keep(0..last) || replica.is_held_for_transfer(last);
            if !replica.backlog.is_empty() && !is_needed {
                return Err(format!("{} keeps commands that no follower needs.", replica.me));
            }
        }
        let is_busy = |replica: &&&Self| {
            let is_offering = replica.transfers.offered.is_some() || replica.is_retry_set;
            let has_work = replica.transfers.incoming.is_some() || replica.execution.is_busy();
            has_work || (is_offering && replica.leadership.leader != Some(replica.me))
        };
        if let Some(replica) = replicas.iter().find(is_busy) {
            return Err(format!("{} still keeps a copy of a state, or a timer.", replica.me));
        }
        for pair in replicas.windows(2) {
            let [one, other] = pair else { continue };
            let (state, other_state) = (&one.state, &other.state);
            if state.slot != other_state.slot {
                return Err(format!(
                    "{} has applied the commands up to slot {}, but {} up to slot {}.",
                    one.me, state.slot, other.me, other_state.slot
                ));
            }
            if state != other_state {
                return Err(format!(
                    "{} and {} have applied the same {} slots, but their states differ.",
                    one.me, other.me, state.slot
                ));
            }
        }
        let orders: Vec<&O> = replicas.iter().map(|replica| &replica.order).collect();
        O::check_at_rest(&orders)
    }

    fn is_joining(&self) -> bool {
        self.is_introducing()
    }

    const EPOCH_NAME: &'static str = O::EPOCH_NAME;

    fn epoch(&self) -> Option<Epoch> {
        self.order.epoch()
    }
}

impl<M, O> Replica<O, M>
where
    M: Machine,
    O: Protocol + Order<Command = Command<M::Command>>,
{
    /// The invariants of the replica itself.
    const OWN: &'static [Invariant<Self>] = &[
        Invariant { name: "applied commands were sent", holds: Self::applied_were_sent },
        Invariant { name: "replicas at the same slot are equal", holds: Self::same_slot_is_equal },
        Invariant { name: "pending requests are kept", holds: Self::pending_are_kept },
        Invariant { name: "memory is bounded", holds: Self::memory_is_bounded },
        Invariant { name: "founders keep their identity", holds: Self::founders_keep_identity },
    ];

    /// The invariants of the order, converted to invariants of replicas, then those of the replica.
    /// Unused entries have an empty name.
    const ALL: &'static [Invariant<Self>; MAX_INVARIANTS] = &[
        Self::invariant::<0>(),
        Self::invariant::<1>(),
        Self::invariant::<2>(),
        Self::invariant::<3>(),
        Self::invariant::<4>(),
        Self::invariant::<5>(),
        Self::invariant::<6>(),
        Self::invariant::<7>(),
        Self::invariant::<8>(),
        Self::invariant::<9>(),
        Self::invariant::<10>(),
        Self::invariant::<11>(),
        Self::invariant::<12>(),
        Self::invariant::<13>(),
        Self::invariant::<14>(),
        Self::invariant::<15>(),
        Self::invariant::<16>(),
        Self::invariant::<17>(),
    ];

    const fn invariant<const INDEX: usize>() -> Invariant<Self> {
        let of_order = O::INVARIANTS.len();
        if INDEX < of_order {
            let name = O::INVARIANTS[INDEX].name;
            Invariant { name, holds: Self::check_order::<INDEX> }
        } else if INDEX - of_order < Self::OWN.len() {
            let Invariant { name, holds } = Self::OWN[INDEX - of_order];
            Invariant { name, holds }
        } else {
            Invariant { name: "", holds: |_| Ok(()) }
        }
    }

    /// Checks the order's invariant with this index.
    fn check_order<const INDEX: usize>(replicas: &[&Self]) -> Result<(), String> {
        let orders: Vec<&O> = participants(replicas).map(|replica| &replica.order).collect();
        O::INVARIANTS.get(INDEX).map_or(Ok(()), |invariant| (invariant.holds)(&orders))
    }

    /// Every applied command was sent by its node of origin, in this incarnation or an earlier one.
    /// An incarnation is durable before its first command leaves the node, so a crash does not undo
    /// it. The numbers of an incarnation are forgotten in a crash; they are compared only while the
    /// incarnation lasts.
    fn applied_were_sent(replicas: &[&Self]) -> Result<(), String> {
        for origin in participants(replicas) {
            let last = match origin.updates.last_number {
                0 if !origin.incarnation.is_durable => u64::MAX,
                _ if !origin.incarnation.is_durable => 0,
                last => last,
            };
            for replica in replicas {
                let session = replica.state.sessions.get(&origin.me).copied().unwrap_or_default();
                if session > (origin.incarnation.number, last) {
                    let ((incarnation, number), me) = (session, replica.me);
                    return Err(format!(
                        "{me} has applied command {number} of incarnation {incarnation} of {}, \
                         which has not sent it.",
                        origin.me
                    ));
                }
            }
        }
        Ok(())
    }

    /// Replicas that have applied the same slots have the same sessions and the same machine,
    /// because both depend only on the commands in the order.
    fn same_slot_is_equal(replicas: &[&Self]) -> Result<(), String> {
        for (index, replica) in replicas.iter().enumerate() {
            let state = &replica.state;
            let is_same = |other: &&&Self| other.state.slot == state.slot;
            let Some(other) = replicas[..index].iter().find(is_same) else { continue };
            let is_compared = state.slot.is_multiple_of(COMPARED_SLOTS);
            let is_equal = state.sessions == other.state.sessions
                && state.time == other.state.time
                && state.machine.size() == other.state.machine.size()
                && (!is_compared || state.machine == other.state.machine);
            if !is_equal {
                let (a, b, slot) = (other.me, replica.me, state.slot);
                return Err(format!(
                    "{a} and {b} have applied slot {slot}, but their states differ."
                ));
            }
        }
        Ok(())
    }

    /// An update stays pending until its node has applied it or a later one, or its client no
    /// longer waits. So no client gets a reply before that. While a request is pending, the timer
    /// that sends it again is set.
    fn pending_are_kept(replicas: &[&Self]) -> Result<(), String> {
        for replica in replicas {
            let me = replica.me;
            let (incarnation, applied) =
                replica.state.sessions.get(&me).copied().unwrap_or_default();
            let applied = if incarnation == replica.incarnation.number { applied } else { 0 };
            let settled = applied.max(replica.updates.last_forgotten);
            let pending = replica.updates.pending.range(settled + 1..).count() as u64;
            if pending < replica.updates.last_number.saturating_sub(settled) {
                return Err(format!("{me} has dropped an update that it has not applied."));
            }
            if replica.has_pending_requests() && !replica.is_retry_set {
                return Err(format!("{me} has pending requests, but no timer to send them again."));
            }
        }
        Ok(())
    }

    /// A founder that takes part has the identity by which the others know it. One that has lost
    /// its disk has another, so it does not take part.
    fn founders_keep_identity(replicas: &[&Self]) -> Result<(), String> {
        for founder in participants(replicas) {
            let own = &founder.introductions;
            let is_other = |other: &&&Self| !other.introductions.agrees_with(own, founder.me);
            if let Some(other) = replicas.iter().find(is_other) {
                let (founder, other) = (founder.me, other.me);
                return Err(format!("{founder} takes part, but {other} knows another {founder}."));
            }
            let is_mistaken = |other: &&&Self| {
                own.agrees_with(&other.introductions, other.me) && other.has_forgotten(founder.me)
            };
            if let Some(other) = replicas.iter().find(is_mistaken) {
                return Err(format!("{} wrongly concludes that it has lost its data.", other.me));
            }
        }
        Ok(())
    }

    /// A replica keeps no request that its client has given up, and a limited number of batches and
    /// of applied commands. A batch has a number of its incarnation.
    fn memory_is_bounded(replicas: &[&Self]) -> Result<(), String> {
        for replica in replicas {
            let (me, limits, batches) = (replica.me, &replica.limits, &replica.reads.batches);
            if let Some(id) = replica.request_ids().find(|id| *id < replica.first_awaited) {
                return Err(format!("{me} keeps request #{id}, for which no client waits."));
            }
            let is_own = |batch: &u64| replica.incarnation.has_batch(*batch);
            if batches.len() > limits.max_open_batches || !batches.keys().all(is_own) {
                return Err(format!("{me} has too many read batches, or one with a wrong number."));
            }
            if replica.kept.weight >= limits.kept_weight {
                return Err(format!("{me} keeps more applied commands than its limit."));
            }
        }
        Ok(())
    }
}

/// Returns the nodes that take part. A node that has lost its disk does not, and nothing that
/// others remember of it has to match its state.
fn participants<'a, M, O>(replicas: &[&'a Replica<O, M>]) -> impl Iterator<Item = &'a Replica<O, M>>
where
    M: Machine,
    O: Order<Command = Command<M::Command>>,
{
    replicas.iter().copied().filter(|replica| replica.is_introduced())
}
