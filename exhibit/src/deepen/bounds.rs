//! The bounds of an exploration that can be raised, one by one.

use checker::{Flushing, Network, Timing};

use crate::instance::Instance;
use crate::settings::CheckOptions;

/// How often a number can be raised. No exploration gets that far.
const MOST: u64 = 20;

/// A bound that can be raised from its default value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Raisable {
    bound: Bound,
    default: u64,
    /// How often it can be raised.
    pub most: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Bound {
    Crashes {
        recovery: bool,
    },
    Timeouts,
    /// A parameter that is a number.
    Number(&'static str),
    /// A parameter that is `false` by default.
    Switch(&'static str),
    FreeFlush,
    DuplicatingNetwork,
}

impl Raisable {
    /// Returns all bounds, in the same order for every number of nodes. Faults stay within the
    /// system model that the protocol assumes. The liveness check needs a network that loses
    /// nothing, and does not decide much if a crash may be the last event.
    pub fn all(instance: &Instance, is_liveness: bool) -> Vec<Raisable> {
        let (bounds, failures) = (&instance.bounds, instance.subject.model().failures());
        let has_faults = bounds.timing == Timing::Free && !is_liveness;
        let more_crashes = match failures.recovery {
            true => MOST,
            false => (failures.crashes as u64).saturating_sub(bounds.crashes.into()),
        };
        let is_lossy = matches!(bounds.network, Network::Lossy { .. });
        let is_eager = bounds.timing == Timing::Free && bounds.flushing == Flushing::Eager;
        let raisable = |bound, default, most, can_rise| {
            let most = if can_rise { most } else { 0 };
            Raisable { bound, default, most }
        };
        let crashes = Bound::Crashes { recovery: failures.recovery || bounds.crashes > 0 };
        let timeouts = bounds.timeouts.unwrap_or_default().into();
        let mut all = vec![
            raisable(crashes, bounds.crashes.into(), more_crashes, has_faults),
            raisable(Bound::Timeouts, timeouts, MOST, bounds.timeouts.is_some()),
        ];
        all.extend(instance.growing.iter().map(|&name| {
            let parameter = instance.parameters.iter().find(|parameter| parameter.name == name);
            let value = &parameter.expect("A protocol lists its own parameters.").value;
            match value.parse() {
                Ok(number) => raisable(Bound::Number(name), number, MOST, true),
                // A parameter that is already true, or unlimited, cannot rise.
                Err(_) => raisable(Bound::Switch(name), 0, 1, value == "false"),
            }
        }));
        all.push(raisable(Bound::FreeFlush, 0, 1, is_eager));
        let can_duplicate = has_faults && is_lossy && failures.duplication;
        all.push(raisable(Bound::DuplicatingNetwork, 0, 1, can_duplicate));
        all
    }

    /// Returns the same bound, which can no longer be raised.
    pub fn fixed(&self) -> Raisable {
        Raisable { most: 0, ..*self }
    }

    /// Raises the bound in these options. Returns the flags that do the same on the command line.
    pub fn raise(&self, times: u64, options: &mut CheckOptions) -> String {
        let value = self.default + times;
        let mut set = |name: &str, value: String| {
            let flag = format!("--set {name}={value}");
            options.settings.parameters.push((name.to_string(), value));
            flag
        };
        match self.bound {
            Bound::Number(name) => set(name, value.to_string()),
            Bound::Switch(name) => set(name, "true".to_string()),
            Bound::Crashes { recovery } => {
                options.crashes = Some(value as u16);
                options.no_recovery = !recovery;
                format!("--crashes {value}{}", if recovery { "" } else { " --no-recovery" })
            }
            Bound::Timeouts => {
                options.timeouts = Some(value as u16);
                format!("--timeouts {value}")
            }
            Bound::FreeFlush => {
                options.free_flush = true;
                "--free-flush".to_string()
            }
            Bound::DuplicatingNetwork => {
                options.network = Some(Network::Duplicating);
                "--network duplicating".to_string()
            }
        }
    }
}
