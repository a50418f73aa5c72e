//! pjdfstest, the suite for the calls of POSIX on a file system.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::site::Site;
use crate::process::{Run, command};
use crate::system::SuiteOptions;
use crate::workspace::{cargo, kept_folder};

const VERSION: &str = "0.2.2";

/// The optional features of Linux, and two users that Debian always has.
const SETTINGS: &str = r#"
[features]
posix_fallocate = {}
rename_ctime = {}
utime_now = {}
utimensat = {}
[settings]
naptime = 0.01
[dummy_auth]
entries = [["nobody", "nogroup"], ["daemon", "daemon"]]
"#;

/// Runs the suite on a connected mount, and on a disconnected one.
pub fn run(program: &Path, options: &SuiteOptions) -> Result<()> {
    ensure!(options.packages.is_empty(), "pjdfstest has no packages: choose tests with --run");
    let kept = kept_folder(&format!("pjdfstest-{VERSION}"))?;
    let suite = kept.join("bin/pjdfstest");
    if !suite.exists() {
        cargo(&format!("install --debug --locked --version {VERSION} pjdfstest --root"))
            .arg(&kept)
            .run()?;
    }
    if options.build_only {
        return Ok(());
    }
    ensure!(rustix::process::geteuid().is_root(), "pjdfstest changes its user, so run it as root");
    let mut site = Site::start(program)?;
    site.mount("a", "--allow-other")?;
    let folder = site.folder.path();
    fs::write(folder.join("settings.toml"), SETTINGS)?;
    for state in ["reconnect", "disconnect"] {
        site.command(&format!("{state} a")).run()?;
        let mut run = command("timeout", "600");
        run.arg(&suite)
            .args(["-c", "settings.toml", "-p"])
            .arg(folder.join("a"))
            .arg("-s")
            .arg(folder);
        // The suite takes a part of a name, and no regular expression.
        run.args(Some(&options.run).filter(|it| *it != ".")).current_dir(folder).run()?;
    }
    site.sync("a")
}
