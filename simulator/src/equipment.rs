//! The parameters of a run that belong to its links, disks and faults, not to its protocol.
//!
//! Plans and saved failures list them among the parameters of the protocol. Their names contain a
//! hyphen, so no protocol has a parameter of the same name.

use crate::bandwidth::Bandwidth;
use crate::failures::Failures;
use crate::lasting::LastingFault;
use crate::regions::Regions;

/// One run in this many has partial syncs. They matter only where a node saves several frames at
/// once, and a real disk usually syncs all of them together.
const PARTIAL_SYNC_RARITY: u64 = 16;

/// The links and disks on which a protocol runs. By default, a message of any size takes no time to
/// transmit, and a sync covers all frames that were saved before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Equipment {
    bandwidth: Option<Bandwidth>,
    regions: Option<Regions>,
    has_partial_syncs: bool,
    aims_faults: bool,
    lasting_fault: Option<LastingFault>,
}

impl Equipment {
    /// The parameter for the rate of each link, such as `10Mbit/s`.
    pub const BANDWIDTH: &'static str = "link-bandwidth";

    /// The parameter for the places of [`Regions`], such as `0/15/50`.
    pub const REGIONS: &'static str = "link-regions";

    /// The parameter that lets a sync cover only the oldest of the waiting frames: `true` or
    /// `false`.
    pub const PARTIAL_SYNCS: &'static str = "partial-syncs";

    /// The parameter that adds faults at rare events and at coverage marks: `true` or `false`.
    pub const AIMED_FAULTS: &'static str = "aimed-faults";

    /// The parameter for a fault that begins when all others heal, and never ends: `cut-link`,
    /// `deaf-link`, `slow-disk` or `slow-processor`.
    pub const LASTING_FAULT: &'static str = "lasting-fault";

    /// Returns whether a parameter belongs to the equipment.
    pub fn has_parameter(name: &str) -> bool {
        let faults = [Self::PARTIAL_SYNCS, Self::AIMED_FAULTS, Self::LASTING_FAULT];
        [Self::BANDWIDTH, Self::REGIONS].contains(&name) || faults.contains(&name)
    }

    /// Returns the equipment with those of the parameters that belong to it.
    ///
    /// # Errors
    /// A parameter does not accept its value. The error begins with its name.
    pub fn with(mut self, parameters: &[(String, String)]) -> Result<Equipment, String> {
        for (name, value) in parameters {
            let invalid = |_| format!("{name} takes true or false, not {value:?}");
            if name == Equipment::BANDWIDTH {
                self.bandwidth = Some(value.parse().map_err(|why| format!("{name} {why}"))?);
            } else if name == Equipment::REGIONS {
                self.regions = Some(value.parse().map_err(|why| format!("{name} {why}"))?);
            } else if name == Equipment::PARTIAL_SYNCS {
                self.has_partial_syncs = value.parse().map_err(invalid)?;
            } else if name == Equipment::AIMED_FAULTS {
                self.aims_faults = value.parse().map_err(invalid)?;
            } else if name == Equipment::LASTING_FAULT {
                self.lasting_fault = Some(value.parse().map_err(|why| format!("{name} {why}"))?);
            }
        }
        Ok(self)
    }

    /// Returns the parameters that differ from their defaults.
    pub fn parameters(self) -> Vec<(String, String)> {
        let bandwidth = self.bandwidth.map(|rate| (Equipment::BANDWIDTH, rate.to_string()));
        let regions = self.regions.map(|places| (Equipment::REGIONS, places.to_string()));
        let syncs = self.has_partial_syncs.then(|| (Equipment::PARTIAL_SYNCS, "true".to_string()));
        let aim = self.aims_faults.then(|| (Equipment::AIMED_FAULTS, "true".to_string()));
        let lasting = self.lasting_fault.map(|it| (Equipment::LASTING_FAULT, it.to_string()));
        let changed = [bandwidth, regions, syncs, aim, lasting].into_iter().flatten();
        changed.map(|(name, value)| (name.to_string(), value)).collect()
    }

    /// Returns the rate of each link, if links have one.
    pub fn bandwidth(self) -> Option<Bandwidth> {
        self.bandwidth
    }

    /// Returns the regions, if the nodes are in several.
    pub fn regions(self) -> Option<Regions> {
        self.regions
    }

    /// Returns whether a sync may cover one frame without the next.
    pub fn has_partial_syncs(self) -> bool {
        self.has_partial_syncs
    }

    /// Returns whether one fault never heals.
    pub fn has_lasting_fault(self) -> bool {
        self.lasting_fault.is_some()
    }

    pub(crate) fn lasting_fault(self) -> Option<LastingFault> {
        self.lasting_fault
    }

    /// Returns whether faults also strike at rare events and at coverage marks.
    pub(crate) fn aims_faults(self) -> bool {
        self.aims_faults
    }

    /// Returns the equipment of a seed. It takes no random numbers from the plan, and any sixteen
    /// consecutive seeds have one run with partial syncs. Only nodes that recover have disks.
    pub(crate) fn draw(seed: u64, failures: &Failures, may_aim: bool) -> Equipment {
        let is_drawn = seed % PARTIAL_SYNC_RARITY == PARTIAL_SYNC_RARITY / 2;
        Equipment {
            bandwidth: None,
            regions: None,
            has_partial_syncs: is_drawn && failures.recovery,
            aims_faults: may_aim && !seed.is_multiple_of(2),
            lasting_fault: None,
        }
    }
}
