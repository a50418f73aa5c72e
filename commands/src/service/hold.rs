//! `--hold-upgrade`: an upgraded node writes only what the previous release reads.
//!
//! The hold has no state of its own. A held node keeps the [cluster's version](Version) from
//! rising, as a member of that release would. A start without the flag ends it.

use std::sync::OnceLock;

use clap::Args;
use served::Version;

/// The flag of the systems that this process starts beside its own.
static INHERITED: OnceLock<HoldFlag> = OnceLock::new();

// The flag.
#[derive(Args, Clone, Copy, Default)]
#[allow(missing_docs)]
pub struct HoldFlag {
    /// Write only what release 5 reads, so that its program can return. Restart all nodes without
    /// this flag to finalize the upgrade
    #[arg(long)]
    pub hold_upgrade: bool,
}

impl HoldFlag {
    /// Returns this flag as the arguments of another command.
    pub fn arguments(self) -> Vec<String> {
        Vec::from_iter(self.hold_upgrade.then(|| "--hold-upgrade".into()))
    }

    /// Makes this flag the [`inherited`] one.
    pub fn pass_down(self) {
        _ = INHERITED.set(self);
    }

    /// Returns what a held node says when it starts.
    pub fn notice(self) -> Option<String> {
        self.hold_upgrade.then(|| {
            format!(
                "with --hold-upgrade, no format rises beyond that of release {}. Restart all \
                 nodes without the flag to finalize the upgrade",
                Version::PREVIOUS
            )
        })
    }

    /// Logs the [notice](HoldFlag::notice).
    pub fn log(self) {
        if let Some(text) = self.notice() {
            tracing::info!(event = "format", "{text}");
        }
    }
}

/// Returns the flag of a system that this one stands on.
pub fn inherited() -> HoldFlag {
    INHERITED.get().copied().unwrap_or_default()
}
