//! Injects the faults of a plan into a cluster of real processes.

use model::{NodeId, NodeSet};
use simulator::timed::Fault;

use crate::link_faults::LinkFaults;

/// A cluster that faults can be injected into.
pub trait Target {
    /// Kills a node, as `kill -9` does, if it is running.
    fn kill(&mut self, node: NodeId);

    /// Starts a node on the disk it had before, unless it is running.
    ///
    /// # Errors
    /// The process cannot be started.
    fn restart(&mut self, node: NodeId) -> Result<(), String>;

    /// Pauses or resumes a node, if it is running.
    fn pause(&mut self, node: NodeId, pause: bool);

    /// Returns whether a node's log was damaged, so that the node must refuse to start.
    fn is_damaged(&self, node: NodeId) -> bool;

    /// Flips a bit in a durable frame of a stopped node, if it has a frame.
    ///
    /// # Errors
    /// The node's files cannot be read or written.
    fn damage_log(&mut self, node: NodeId, frame: u64) -> Result<(), String>;

    /// Removes the last durable frames of a stopped node. The node cannot notice it.
    ///
    /// # Errors
    /// The node's files cannot be read or written.
    fn truncate_log(&mut self, node: NodeId, frames: u64) -> Result<(), String>;

    /// Applies the current state of all links.
    fn set_links(&mut self, links: &LinkFaults);

    /// Begins or ends a fault of a node's disk timing or clock. Returns false if this cluster does
    /// not support it.
    fn inject_timing_fault(&mut self, fault: &Fault, begins: bool) -> bool;
}

/// What has been injected into a cluster so far.
#[derive(Debug)]
pub struct FaultInjector {
    nodes: usize,
    links: LinkFaults,
    /// How many faults have begun.
    pub count: u64,
}

impl FaultInjector {
    /// Returns an injector for this many nodes.
    pub fn new(nodes: usize) -> FaultInjector {
        FaultInjector { nodes, links: LinkFaults::none(nodes), count: 0 }
    }

    /// Makes all links lose this many millionths of messages until the faults heal. This is not
    /// counted as a fault.
    pub fn lose_messages(&mut self, target: &mut impl Target, loss_ppm: u32) {
        let always = Fault::PacketFaults { loss_ppm, duplicate_ppm: 0, span: u64::MAX };
        self.links.update(&always, true);
        target.set_links(&self.links);
    }

    /// Begins or ends a fault. Returns false if the fault cannot be injected into this cluster.
    ///
    /// # Errors
    /// A node cannot be started, or its files cannot be changed.
    pub fn inject(
        &mut self,
        target: &mut impl Target,
        fault: &Fault,
        begins: bool,
    ) -> Result<bool, String> {
        match *fault {
            // Damaging a damaged log again might repair it.
            Fault::DamageLog { node, .. } | Fault::LoseFrames { node, .. }
                if begins && target.is_damaged(node) =>
            {
                return Ok(false);
            }
            Fault::Crash { node, .. }
            | Fault::RepairableDamage { node, .. }
            | Fault::DamageLog { node, .. }
            | Fault::LoseFrames { node, .. }
                if !begins =>
            {
                target.restart(node)?;
            }
            // A kill can leave a real log without a summary, so only incidents cause repairs.
            Fault::Crash { node, .. } | Fault::RepairableDamage { node, .. } => target.kill(node),
            Fault::DamageLog { node, frame, .. } => {
                target.kill(node);
                target.damage_log(node, frame)?;
            }
            Fault::LoseFrames { node, frames, .. } => {
                target.kill(node);
                target.truncate_log(node, frames)?;
            }
            Fault::Pause { node, .. } => target.pause(node, begins),
            Fault::Partition { .. }
            | Fault::Block { .. }
            | Fault::Omission { .. }
            | Fault::PacketFaults { .. } => {
                self.links.update(fault, begins);
                target.set_links(&self.links);
            }
            // Only a simulation knows when leaders are elected.
            Fault::Hold { .. } => return Ok(false),
            Fault::StallDisk { .. }
            | Fault::ClockRate { .. }
            | Fault::ClockForward { .. }
            | Fault::ClockBack { .. } => {
                if !target.inject_timing_fault(fault, begins) {
                    return Ok(false);
                }
            }
        }
        self.count += u64::from(begins);
        Ok(true)
    }

    /// Ends all faults. Starts all nodes of the core, and stops all others for good.
    ///
    /// # Errors
    /// A node cannot be started.
    pub fn heal(&mut self, target: &mut impl Target, core: NodeSet) -> Result<(), String> {
        self.links = LinkFaults::none(self.nodes);
        target.set_links(&self.links);
        for node in NodeId::first(self.nodes) {
            target.pause(node, false);
            target.inject_timing_fault(&Fault::StallDisk { node, span: 0 }, false);
            match core.contains(node) {
                true => target.restart(node)?,
                false => target.kill(node),
            }
        }
        Ok(())
    }
}
