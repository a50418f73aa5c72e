//! `cargo xtask power-cut`: cuts the power of three Debian guests under load, and checks every
//! acknowledged write.
//!
//! A cut kills QEMU and the process that serves its drive. So the guest loses its page cache, and
//! every write that the drive has not flushed. The drive obeys flushes, and tears no sector.
//!
//! `guests.sh` runs the machines. `rounds.sh` and `systems.sh` run on `ops`, which keeps its power.

use std::num::NonZeroU8;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;

use super::{HOME, PACKAGES, PAGE, boot, debian_image, prepare, script};
use crate::install;
use crate::process::Run;
use crate::workspace::{read, write};

const EXAMPLES: &str = "\
It boots three guests of this machine's Debian release under QEMU, with systemd and ext4, on a
private network. It installs the package and deploys each system with TLS, after
docs/operations/deployment.md. Each round cuts the power of one guest, and then of all three, while
clients write at every node. The nodes must come back by themselves, and return every acknowledged
write. It needs root and x86-64. After a failure it keeps the disks, consoles and records.

  cargo xtask power-cut target/dist/synod_*.deb
  cargo xtask power-cut target/dist/synod_*.deb etcd gfs --rounds 6
  cargo xtask power-cut target/dist/synod_*.deb etcd --no-sync    must fail";

const SYSTEMS: [&str; 5] = ["etcd", "spanner", "dynamo", "dynamo-consistent", "gfs"];

/// The packages that the guests and the clients need, besides those of the page.
const FURTHER_PACKAGES: &str = "linux-image-cloud-amd64,udev,etcd-client,redis-tools";

/// The sections of the page that all systems need.
const INSTALL_SECTIONS: &[&str] = &["Install", "Create certificates and a password"];

const SPANNER_SECTIONS: &[&str] = &["Start the nodes", "Connect"];

const DEFAULT_ROUNDS: NonZeroU8 = NonZeroU8::new(2).unwrap();

/// The page waits without a limit. So a run ends after this time for each round of each system,
/// and once more for the installation.
const MINUTES_PER_ROUND: usize = 20;

/// The arguments of `cargo xtask power-cut`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct PowerCut {
    /// The Debian package of `cargo xtask dist`
    package: PathBuf,
    /// The systems to test, one after the other
    #[arg(value_parser = SYSTEMS, default_values = SYSTEMS)]
    systems: Vec<String>,
    /// The rounds for each system. The guests take turns at losing their power alone
    #[arg(long, default_value_t = DEFAULT_ROUNDS)]
    rounds: NonZeroU8,
    /// Let the nodes' syncs do nothing, to show that the check can fail
    #[arg(long)]
    no_sync: bool,
}

impl PowerCut {
    /// Returns the test of all systems with a Debian package.
    pub fn of_all_systems(package: &Path) -> PowerCut {
        let systems = SYSTEMS.map(String::from).into();
        PowerCut { package: package.into(), systems, rounds: DEFAULT_ROUNDS, no_sync: false }
    }

    /// Runs the rounds of each system, until one fails.
    pub fn run(self) -> Result<()> {
        ensure!(cfg!(target_arch = "x86_64"), "the guests need a machine with x86-64");
        let scratch = prepare(&self.package)?;
        install::debian("qemu-system-x86_64", "qemu-system-x86")?;
        install::debian("nbdkit", "nbdkit")?;
        install::debian("mke2fs", "e2fsprogs")?;
        let image = debian_image("guest", &format!("{PACKAGES},{FURTHER_PACKAGES}"))?;

        let home = scratch.path().join(HOME);
        let page = read(PAGE)?;
        write(home.join("install.sh"), &script(&sections(&page, INSTALL_SECTIONS)?))?;
        write(home.join("spanner.sh"), &script(&sections(&page, SPANNER_SECTIONS)?))?;
        write(home.join("rounds.sh"), include_str!("rounds.sh"))?;
        write(home.join("systems.sh"), include_str!("systems.sh"))?;

        let minutes = MINUTES_PER_ROUND * (1 + usize::from(self.rounds.get()) * self.systems.len());
        let syncs = if self.no_sync { "no-sync" } else { "sync" };
        let mut machines = boot(scratch.path(), include_str!("guests.sh"), &image)?;
        machines.args([&format!("{minutes}m"), &self.rounds.to_string(), syncs]).args(self.systems);
        machines.run().with_context(|| {
            format!("the disks, consoles and records are kept in {}", scratch.keep().display())
        })
    }
}

/// Returns the sections of a page with these headings.
fn sections(page: &str, headings: &[&str]) -> Result<String> {
    let mut text = String::new();
    for heading in headings {
        let section = page.split("\n## ").find(|it| it.lines().next() == Some(heading));
        text += section.with_context(|| format!("{PAGE} has no section \"{heading}\""))?;
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_the_sections_that_the_guests_follow() {
        let page = read(PAGE).unwrap();
        let install = script(&sections(&page, INSTALL_SECTIONS).unwrap());
        assert!(install.contains("apt-get install") && !install.contains("systemctl"));
        let spanner = script(&sections(&page, SPANNER_SECTIONS).unwrap());
        assert!(spanner.contains("export PGHOST") && !spanner.contains("prometheus"));
        assert!(sections(&page, &["Start"]).is_err());
    }
}
