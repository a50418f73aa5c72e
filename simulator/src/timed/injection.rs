//! The injection of faults into a simulated run, and their end.

use model::{Choices, NodeId, NodeSet, Random};
use monitors::InterfaceEvent;

use super::fault::{CRASH_TIMEOUT, CrashPoint, Fault};
use super::hardware::{Input, PendingCrash};
use super::held::Hold;
use super::queue::Item;
use super::{FaultEnd, Node, Simulation};
use crate::any::AnyHost;
use crate::lasting::{LastingFault, SLOW_SYNC, SLOW_WAKE, Victims};
use crate::story::Step;
use crate::trace::EventKind;

impl Simulation<'_> {
    pub(super) fn apply_fault(&mut self, fault: &Fault) {
        let (now, is_joining) = (self.env.now, self.is_joining());
        let fault_counts = &mut self.env.fault_counts;
        if let Some(recorder) = &mut self.env.recorder {
            recorder.begin(now, None, EventKind::Fault, format!("FAULT {fault}"));
        }
        match *fault {
            Fault::Crash { node, down, point, keep, compacted } => {
                self.plan_crash(node, PendingCrash { point, down, keep, compacted });
            }
            // Without this node, the others could never begin.
            Fault::DamageLog { node, down, .. } | Fault::LoseFrames { node, down, .. }
                if is_joining =>
            {
                self.crash_for(node, down);
            }
            Fault::DamageLog { node, down, frame } => self.damage_log(node, down, frame),
            Fault::LoseFrames { node, down, frames } => {
                self.lose_frames(node, frames);
                self.crash_for(node, down);
            }
            Fault::RepairableDamage { node, down, frame } => self.repair_log(node, down, frame),
            Fault::Pause { node, span } => {
                fault_counts.pauses += 1;
                let hardware = &mut self.nodes[node.index()].hardware;
                hardware.paused_until = hardware.paused_until.max(now + span);
            }
            Fault::Partition { from, to, both, span } => {
                self.env.network.disconnect(from, to);
                if both {
                    self.env.network.disconnect(to, from);
                }
                self.end_after(span, FaultEnd::Partition { from, to, both });
            }
            Fault::Block { from, to, span } => self.env.network.block(from, to, now + span),
            Fault::Hold { from, to, span, changes, copies } => {
                let led = self.leader().map_or(0, |(_, epoch)| epoch);
                let hold = Hold { from, to, end: now + span, changes, copies };
                self.env.held.begin(hold, led);
            }
            Fault::StallDisk { node, span } => {
                let hardware = &mut self.nodes[node.index()].hardware;
                hardware.stalled_until = hardware.stalled_until.max(now + span);
            }
            Fault::ClockRate { node, ppm } => {
                fault_counts.clock_rates += 1;
                self.env.clocks[node.index()].set_rate(now, ppm);
            }
            Fault::Omission { node, sent_ppm, received_ppm, span } => {
                fault_counts.omissions += 1;
                self.env.network.add_omission(node, sent_ppm, received_ppm);
                self.end_after(span, FaultEnd::Omission { node, sent_ppm, received_ppm });
            }
            Fault::ClockForward { node, by } => {
                fault_counts.clocks_forward += 1;
                self.env.clocks[node.index()].advance(by);
            }
            Fault::ClockBack { node, by } => {
                fault_counts.clocks_back += 1;
                self.env.clocks[node.index()].set_back(now, by);
            }
            Fault::PacketFaults { loss_ppm, duplicate_ppm, span } => {
                fault_counts.packet_fault_periods += 1;
                self.env.network.add_packet_faults(loss_ppm, duplicate_ppm);
                self.end_after(span, FaultEnd::PacketFaults { loss_ppm, duplicate_ppm });
            }
        }
    }

    /// Begins a fault that lasts for the rest of the run.
    pub(crate) fn impair(&mut self, fault: LastingFault, Victims { main, other }: Victims) {
        let hardware = &mut self.nodes[main.index()].hardware;
        let [near, far] = [main, other].map(|node| NodeSet::from_iter([node]));
        let what = match fault {
            LastingFault::CutLink => {
                self.env.network.disconnect(near, far);
                self.env.network.disconnect(far, near);
                format!("the link between {main} and {other} is cut")
            }
            LastingFault::DeafLink => {
                self.env.network.disconnect(near, far);
                format!("{other} does not hear {main}")
            }
            LastingFault::SlowDisk => {
                hardware.extra_sync = SLOW_SYNC;
                format!("the disk of {main} is slow")
            }
            LastingFault::SlowProcessor => {
                hardware.extra_wake = SLOW_WAKE;
                format!("the processor of {main} is slow")
            }
        };
        self.env.record_event(None, EventKind::Fault, format_args!("FAULT from now on, {what}"));
    }

    /// Crashes a node that is up, now or at the planned moment.
    fn plan_crash(&mut self, node: NodeId, crash: PendingCrash) {
        let Node { host: Some(_), hardware, .. } = &mut self.nodes[node.index()] else {
            return;
        };
        if crash.point == CrashPoint::Now {
            self.check_disk(node.index());
            self.crash(node.index(), crash);
        } else {
            let end = FaultEnd::CrashTimeout { node, incarnation: hardware.incarnation };
            hardware.pending_crash = Some(crash);
            self.end_after(CRASH_TIMEOUT, end);
        }
    }

    /// Checks that the disk would recover the persistent state that a node has. This holds between
    /// two wake-ups if everything that the node saved is durable: a change that was not saved, or
    /// not recovered, shows at once, and not only when the loss does harm.
    pub(super) fn check_disk(&mut self, index: usize) {
        let Node { host: Some(host), hardware, .. } = &self.nodes[index] else {
            return;
        };
        let me = hardware.me;
        if host.pending_frames() > 0 || self.env.is_byzantine(me) {
            return;
        }
        if let Err(difference) = host.process().check_disk(&*hardware.disk) {
            let why = format!("{me} would recover {difference}.");
            self.env.violate(DISK, why);
        }
    }

    /// Crashes a node, and damages its log beyond repair.
    fn damage_log(&mut self, node: NodeId, down: u64, frame: u64) {
        self.nodes[node.index()].hardware.damage(frame);
        self.crash_for(node, down);
    }

    /// Crashes a node, and replaces a frame and all later ones by the summary of its disk.
    fn repair_log(&mut self, node: NodeId, down: u64, frame: u64) {
        let hardware = &mut self.nodes[node.index()].hardware;
        let (mut log, summary) =
            (hardware.log.clone().unwrap_or_default(), hardware.disk.summary());
        if let Some(intact) = frame.checked_rem(log.len() as u64).filter(|_| !summary.is_empty()) {
            self.env.fault_counts.repairs += 1;
            log.truncate(intact as usize);
            log.push(summary);
            hardware.rewrite(self.subject.process(node), log);
        }
        self.crash_for(node, down);
    }

    /// Removes the last durable frames from the disk of a node.
    fn lose_frames(&mut self, node: NodeId, frames: u64) {
        let fresh = self.subject.process(node);
        let hardware = &mut self.nodes[node.index()].hardware;
        let mut log = hardware.log.clone().unwrap_or_default();
        let kept = log.len().saturating_sub(usize::try_from(frames).unwrap_or(usize::MAX));
        self.env.fault_counts.frames_lost_by_disks += (log.len() - kept) as u64;
        log.truncate(kept);
        hardware.rewrite(fresh, log);
    }

    /// Crashes a node that is up. It loses every frame that is not yet durable.
    fn crash_for(&mut self, node: NodeId, down: u64) {
        if self.nodes[node.index()].host.is_some() {
            let (point, keep, compacted) = (CrashPoint::Now, 0, false);
            self.crash(node.index(), PendingCrash { point, down, keep, compacted });
        }
    }

    fn end_after(&mut self, span: u64, end: FaultEnd) {
        let fault = self.ends.len() as u32;
        self.ends.push(Some(end));
        self.env.queue.push(self.env.now + span, Item::End { fault });
    }

    pub(super) fn end(&mut self, end: FaultEnd) {
        match end {
            FaultEnd::Partition { from, to, both } => {
                let what = format_args!("the partition between {from} and {to} ends");
                self.env.record_event(None, EventKind::Fault, what);
                self.env.network.reconnect(from, to);
                if both {
                    self.env.network.reconnect(to, from);
                }
            }
            FaultEnd::PacketFaults { loss_ppm, duplicate_ppm } => {
                self.env.record_event(
                    None,
                    EventKind::Fault,
                    format_args!("the packet faults end"),
                );
                self.env.network.remove_packet_faults(loss_ppm, duplicate_ppm);
            }
            FaultEnd::Omission { node, sent_ppm, received_ppm } => {
                let what = format_args!("the omissions of {node} end");
                self.env.record_event(None, EventKind::Fault, what);
                self.env.network.remove_omission(node, sent_ppm, received_ppm);
            }
            FaultEnd::CrashTimeout { node, incarnation } => {
                let hardware = &mut self.nodes[node.index()].hardware;
                if hardware.incarnation == incarnation {
                    hardware.pending_crash = None;
                }
            }
            FaultEnd::Downtime { node } => self.start(node.index()),
        }
    }

    /// Stops the node and schedules its restart. Checks the invariants at once, because a disk that
    /// has forgotten what other nodes rely on may soon learn it again.
    pub(super) fn crash(&mut self, index: usize, crash: PendingCrash) {
        self.stop(index, crash.point, crash.keep, crash.compacted);
        let wakes = self.wakes;
        self.check_invariants();
        self.wakes = wakes; // The regular checks keep their pace.
        self.end_after(crash.down, FaultEnd::Downtime { node: NodeId(index as u16) });
    }

    /// Stops the node. Of its frames that are not yet durable, `keep` 256ths survive: in the
    /// page cache after a failed sync, and on the disk after a power cut.
    pub(super) fn stop(&mut self, index: usize, point: CrashPoint, keep: u8, compacted: bool) {
        let Node { host, hardware, .. } = &mut self.nodes[index];
        let kept = (usize::from(keep) * (hardware.frames.len() + 1)) >> 8;
        self.env.fault_counts.frames_kept += kept as u64;
        self.env.fault_counts.frames_lost += (hardware.frames.len() - kept) as u64;
        let node = hardware.me;
        let frames: Vec<_> = hardware.frames.drain(..).take(kept).collect();
        let is_power_cut = point != CrashPoint::Sync;
        if !is_power_cut && kept > 0 {
            hardware.begin_gap();
        }
        for frame in frames {
            hardware.append(frame);
            self.env.note_step(|| Step::Sync { node });
        }
        if compacted {
            self.env.fault_counts.compactions += 1;
            // An idle node may just have written a checkpoint of its own state.
            let me = hardware.me;
            let idle = host.as_ref().filter(|host| host.pending_frames() == 0);
            let full = idle.map_or(&*hardware.disk, AnyHost::process).duplicate();
            hardware.rewrite(self.subject.process(me), vec![full.records()]);
            if let Err(difference) = full.check_disk(&*hardware.disk) {
                let why = format!("The compacted log of {me} would recover {difference}.");
                self.env.violate(DISK, why);
            }
        }
        if is_power_cut {
            self.lose_page_cache(index);
        }
        let Node { host, choices, hardware } = &mut self.nodes[index];
        if let Some(mut host) = host.take() {
            std::mem::swap(choices, host.choices());
        }
        hardware.lose_volatile_state();
        let me = hardware.me;
        self.env.crashed(me);
        if let Some(recorder) = &mut self.env.recorder {
            recorder.state(me, &*self.nodes[index].hardware.disk);
        }
    }

    /// Recovers and starts a node that is down. A node with a damaged log refuses to start.
    pub(super) fn start(&mut self, index: usize) {
        let hardware = &self.nodes[index].hardware;
        if let Some(frame) = hardware.damaged {
            let (me, total) = (hardware.me, hardware.durable);
            let what = format_args!("{me} refuses to start: frame {frame} of {total} is damaged");
            self.env.fault_counts.refusals += 1;
            return self.env.record_event(None, EventKind::Fault, what);
        }
        self.rewrite_cached_frames(index);
        let Node { host, choices, hardware } = &mut self.nodes[index];
        let choices = std::mem::replace(choices, Choices::Seeded(Random::new(0)));
        *host = Some(self.subject.host(hardware.me, &*hardware.disk, choices));
        let me = hardware.me;
        if self.env.now > 0 || hardware.incarnation > 0 {
            self.env.fault_counts.restarts += 1;
            self.env.cluster_changed();
            if self.env.listening {
                self.env.client_events.push(InterfaceEvent::Restart(me));
            }
        }
        hardware.inbox.push_back(Input::Start);
        hardware.wake_queued = true;
        // Two nodes never start at exactly the same time.
        let at = self.env.now + 1 + hardware.wake_cost(&self.env.conditions);
        hardware.busy_until = at;
        self.env.queue.push(at, Item::Wake { node: me.0, incarnation: hardware.incarnation });
    }
}

/// The name under which a difference between a disk and its node is reported, like an invariant.
const DISK: &str = "the disk holds the persistent state";
