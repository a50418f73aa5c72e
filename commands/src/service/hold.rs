//! `--hold-upgrade`: an upgraded node writes only what the previous release reads.
//!
//! The hold has no state of its own. A held node tells its peers that it knows only the formats of
//! that release, so every gate stays closed as in a mixed cluster. A start without the flag ends
//! it. A node that cannot keep this promise for its directory refuses to start.

use std::fmt::Display;
use std::path::Path;
use std::sync::OnceLock;

use clap::Args;

use crate::failure::Failure;
use crate::file;

/// The release to which a held node can return.
pub const PREVIOUS_RELEASE: u8 = 4;

/// The flag of the systems that this process starts beside its own.
static INHERITED: OnceLock<HoldFlag> = OnceLock::new();

// The flag.
#[derive(Args, Clone, Copy, Default)]
#[allow(missing_docs)]
pub struct HoldFlag {
    /// Write only what release 4 reads, so that its program can return, or else refuse to start.
    /// Restart all nodes without this flag to finalize the upgrade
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
                "with --hold-upgrade, no format rises beyond that of release {PREVIOUS_RELEASE}. \
                 Restart all nodes without the flag to finalize the upgrade"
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

/// Returns the failure of a node that leaves its directory as it is, and says why.
pub fn refusal(data: &Path, why: impl Display) -> Failure {
    let remedy = "Nothing has changed, so the old program still starts here. To upgrade, take a \
                  backup, and start without --hold-upgrade";
    file::fail(data, format!("the upgrade cannot be held, because {why}. {remedy}"))
}

/// Returns the [`refusal`] of a directory that the previous release has never opened.
pub fn refusal_of_older_data(data: &Path) -> Failure {
    refusal(data, format!("this data is from before release {PREVIOUS_RELEASE}"))
}
