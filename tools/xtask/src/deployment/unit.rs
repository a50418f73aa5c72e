//! Starts a system as systemd would, by its unit.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::services::Service;
use super::site::{Site, Started, TIMEOUT};
use crate::process::Run;
use crate::workspace::read;

/// Starts the unit's process, and waits for its notice that it is ready.
pub fn start(site: &mut Site, service: &Service) -> Result<Started> {
    let unit =
        read(site.prefix.join(format!("lib/systemd/system/synod{}.service", service.suffix())))?;
    let values = |key: &str| {
        let settings = unit.lines().filter_map(|line| line.split_once('='));
        Vec::from_iter(settings.filter(|(name, _)| *name == key).map(|(_, value)| value))
    };
    site.shell(service.unit_setup).read()?;
    for (key, parent) in [("StateDirectory", "/var/lib"), ("ConfigurationDirectory", "/etc")] {
        values(key).iter().try_for_each(|name| fs::create_dir_all(Path::new(parent).join(name)))?;
    }
    let credentials = format!("/run/credentials/{}", service.name);
    fs::create_dir_all(&credentials)?;
    for (name, source) in values("LoadCredential").iter().filter_map(|it| it.split_once(':')) {
        fs::copy(source, format!("{credentials}/{name}")).context(source.to_string())?;
    }
    let mut variables = values("Environment").join("\n");
    for file in values("EnvironmentFile") {
        variables += "\n";
        variables += &read(file.trim_start_matches('-')).unwrap_or_default();
    }
    // The shell splits and quotes these lines as systemd does, and finds the package's programs.
    let command = |line: &str| {
        let line = line.replace("/usr/local/bin/", "").replace("/usr/bin/", "");
        let line = line.replace("%d", &credentials).replace("%l", "localhost");
        let mut command = site.shell(&format!("cd /; exec {line}"));
        command.envs(variables.lines().filter_map(|line| line.trim_matches('"').split_once('=')));
        command
    };
    for line in values("ExecStartPre") {
        command(line).read()?;
    }

    let socket = format!("/run/{}.notify", service.name);
    let notices = UnixDatagram::bind(&socket)?;
    notices.set_nonblocking(true)?;
    let mut main = command(values("ExecStart").first().context("the unit has no ExecStart")?);
    let mut process = site.start(service, main.env("NOTIFY_SOCKET", socket))?;
    if values("Type") == ["notify"] {
        process.wait_for(TIMEOUT, || {
            let mut notice = [0; 1024];
            notices.recv(&mut notice).context("systemd gets no notice")?;
            ensure!(String::from_utf8_lossy(&notice).contains("READY=1"), "another notice");
            Ok(())
        })?;
    }
    Ok(Started { processes: vec![process], has_names: false })
}
