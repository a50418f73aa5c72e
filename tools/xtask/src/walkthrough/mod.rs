//! `cargo xtask walkthrough`: types the commands of the manual's worked deployment.
//!
//! Each `sh` block of the page must succeed. A `text` block has parts of what the block before it
//! must print, one in each line.

mod power_cut;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;
use tempfile::TempDir;

pub use self::power_cut::PowerCut;
use crate::install;
use crate::process::{Run, command};
use crate::workspace::{copy, kept_folder, read, write};

const EXAMPLES: &str = "\
It boots four containers of this machine's Debian release, with systemd, on a private network. Then
it runs docs/operations/deployment.md in one of them. It needs root.

  cargo xtask walkthrough target/dist/synod_*.deb";

const PAGE: &str = "docs/operations/deployment.md";

/// The packages that the page assumes or installs. The machines reach no mirror.
const PACKAGES: &str = "systemd,dbus,ssh,ca-certificates,curl,openssl,postgresql-client,prometheus";

/// The home directory of root on `ops`, within the scratch directory.
const HOME: &str = "ops/changes/root";

const NAMESPACES: &str = "--mount --net --pid --cgroup --fork --kill-child --mount-proc";

/// The arguments of `cargo xtask walkthrough`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Walkthrough {
    /// The Debian package of `cargo xtask dist`
    package: PathBuf,
}

impl Walkthrough {
    /// Runs the page with the package.
    pub fn run(self) -> Result<()> {
        run(&self.package)
    }
}

/// Runs the page with a Debian package.
pub fn run(package: &Path) -> Result<()> {
    let scratch = prepare(package)?;
    write(scratch.path().join(HOME).join("page.sh"), &script(&read(PAGE)?))?;
    let image = debian_image("debian", PACKAGES)?;
    boot(scratch.path(), include_str!("containers.sh"), &image)?.run()
}

/// Installs the tools, and returns a scratch directory in which `ops` has the package.
fn prepare(package: &Path) -> Result<TempDir> {
    ensure!(install::is_root()?, "only root can start the machines");
    install::debian("systemd-nspawn", "systemd-container")?;
    install::debian("ip", "iproute2")?;
    let scratch = tempfile::tempdir()?;
    copy(package, &scratch.path().join(HOME).join("synod.deb"))?;
    Ok(scratch)
}

/// Returns the command that runs a script which boots the machines, in namespaces of its own.
fn boot(scratch: &Path, script: &str, image: &Path) -> Result<Command> {
    write(scratch.join("machines.sh"), include_str!("machines.sh"))?;
    write(scratch.join("boot.sh"), script)?;
    let mut unshare = command("unshare", NAMESPACES);
    unshare.args(["bash", "boot.sh"]).arg(image).current_dir(scratch);
    Ok(unshare)
}

/// Returns the root directory of a minimal Debian with the packages, which commas separate. It is
/// installed again when they change.
fn debian_image(name: &str, packages: &str) -> Result<PathBuf> {
    let system = read("/etc/os-release")?;
    let release = system.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME="));
    let release = release.context("this machine does not run Debian")?;
    let folder = kept_folder(&format!("{name}-{release}"))?;
    let image = folder.join("root");
    let marker = folder.join("installed");
    if !read(&marker).is_ok_and(|installed| installed == packages) {
        _ = fs::remove_file(&marker);
        if image.exists() {
            fs::remove_dir_all(&image)?;
        }
        println!("Installing Debian into {}.", image.display());
        // In private namespaces, an interrupted installation leaves nothing mounted.
        command("unshare", "--mount --pid --fork --kill-child")
            .arg(install::debian("debootstrap", "debootstrap")?)
            .args(["--variant=minbase", &format!("--include={packages}"), release])
            .arg(&image)
            .read()?;
        write(marker, packages)?;
    }
    Ok(image)
}

/// Returns a script for Bash that runs the blocks of a page, and compares their output.
fn script(page: &str) -> String {
    let mut script = "set -euo pipefail\nexec 3>&1\ntrap 'cat output >&3' ERR\n".to_string();
    for block in page.split("\n```").skip(1).step_by(2) {
        if let Some(commands) = block.strip_prefix("sh\n") {
            script += &format!("cat <<'BLOCK'\n\n{commands}\nBLOCK\n");
            script += &format!("{{\n{commands}\n}} >output\ncat output\n");
        } else if let Some(expected) = block.strip_prefix("text\n") {
            for line in expected.lines().map(|line| line.trim().replace('\'', r"'\''")) {
                script += &format!("grep -qF -- '{line}' output ");
                script += &format!("|| {{ echo 'The output lacks: {line}'; exit 1; }}\n");
            }
        }
    }
    script
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_command_or_another_output_fails_the_page() {
        let folder = tempfile::tempdir().unwrap();
        let passes = |commands: &str| {
            let page = format!("# Page\n```sh\n{commands}\n```\n\n```text\nit's 2\n```\n");
            command("bash", "-c").arg(script(&page)).current_dir(&folder).read().is_ok()
        };
        assert!(passes(r#"echo "it's $((1 + 1))""#));
        assert!(!passes(r#"echo "it's 3" # it's 2"#));
        assert!(!passes("false\necho \"it's 2\""));
    }
}
