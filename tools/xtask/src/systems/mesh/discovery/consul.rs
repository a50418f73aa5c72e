//! An agent beside a real Consul, under its command line and under random requests.

use std::path::Path;
use std::process::Stdio;

use anyhow::Result;
use serde_json::json;

use super::{Mesh, curl};
use crate::install;
use crate::process::{Run, command};
use crate::system::Check;
use crate::workspace::{find_program, root};

/// The newest release in conda-forge.
const PACKAGE: &str = "consul=1.7.3";

pub const CONSUL: Check = Check {
    name: "consul",
    about: "Consul's command line and random requests give the same results as in Consul",
    run: compare,
};

fn compare(program: &Path) -> Result<()> {
    let Some(consul) = install::conda_or_skip("consul", PACKAGE)? else { return Ok(()) };
    let folder = tempfile::tempdir()?;
    let ours = Mesh::with_agents(command(program, "up --nodes=1 --no-example"), folder.path(), 1)?;
    let port = ports::reserve(3);
    // Consul would otherwise ask its maker for updates, and open its usual ports.
    let ports = json!({
        "http": port, "server": port + 1, "serf_lan": port + 2, "serf_wan": -1, "dns": -1,
        "grpc": -1,
    });
    let settings = json!({
        "disable_update_check": true, "connect": { "enabled": false }, "ports": ports,
    });
    let file = folder.path().join("consul.json");
    std::fs::write(&file, settings.to_string())?;
    let words = "agent -dev -node=n0 -bind=127.0.0.1 -client=127.0.0.1 -config-file";
    let mut agent = command(&consul, words);
    agent.arg(file).env_clear().env("CHECKPOINT_DISABLE", "1").stdout(Stdio::null());
    let mut theirs = Mesh { process: agent.start()?, port };
    theirs.expect(curl(port, "/v1/catalog/nodes")?, "lan_ipv4")?;

    let ports = [ours.port, theirs.port].map(|port| port.to_string());
    let python = find_program("python3")?;
    let script = |name: &str| {
        let mut script = command(&python, "");
        script.arg(root().join("systems/mesh/conformance").join(name));
        script
    };
    script("command_line.py").arg(&consul).args(&ports).run()?;
    let requests = if budget::is_long() { "20000" } else { "400" };
    script("differential.py").args(&ports).args(["1", requests]).run()
}
