//! The agents of the mesh, with foreign clients and a foreign member.

pub mod bench;
pub mod clients;
pub mod consul;
pub mod patroni;
pub mod serf;
pub mod template;

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::install;
use crate::process::{Background, Run, command};

/// The time that an event may take on a busy machine.
const DEADLINE: Duration = Duration::from_secs(60);

/// A running `up`. Dropping it stops it.
struct Mesh {
    process: Background,
    /// The port of the first agent's HTTP API.
    port: u16,
}

impl Mesh {
    /// Runs a command that has `up` and its flags, and waits until three agents serve.
    fn start(up: Command, data: &Path) -> Result<Mesh> {
        Mesh::with_agents(up, data, 3)
    }

    fn with_agents(mut up: Command, data: &Path, agents: u16) -> Result<Mesh> {
        let port = ports::reserve(30);
        up.arg(format!("--base-port={port}")).arg("--data").arg(data).stdout(Stdio::null());
        let mut mesh = Mesh { process: up.start()?, port };
        for agent in 0..agents {
            mesh.expect(curl(port + 10 * agent + 2, "/readyz")?, "ok")?;
        }
        Ok(mesh)
    }

    /// Sends a change to the first agent until that succeeds. The path is below `/v1/`.
    fn change(&mut self, method: &str, path: &str, body: &str) -> Result<()> {
        let mut request = curl(self.port, &format!("/v1/{path}"))?;
        request.args(["-X", method, "-d", body]);
        self.expect(request, "").map(drop)
    }

    /// Repeats a command until its output has a text, and returns that output.
    fn expect(&mut self, mut command: Command, text: &str) -> Result<String> {
        self.process.wait_for(DEADLINE, || {
            let output = command.read()?;
            ensure!(output.contains(text), "{command:?} does not print {text:?}, but:\n{output}");
            Ok(output)
        })
    }
}

fn curl(port: u16, path: &str) -> Result<Command> {
    let words = format!("-q -sS --fail-with-body --noproxy * -m 20 http://127.0.0.1:{port}{path}");
    Ok(command(install::debian("curl", "curl")?, &words))
}
