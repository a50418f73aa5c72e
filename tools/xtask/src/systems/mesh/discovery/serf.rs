//! HashiCorp's Serf as a member of the agents' group.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};

use super::Mesh;
use crate::install;
use crate::process::{Background, Run, command};
use crate::system::Check;

pub const SERF: Check = Check {
    name: "serf",
    about: "Serf joins the agents, with and without a key; each side notices the other's end",
    run: |program| {
        std::thread::scope(|scope| {
            let serf = install::debian("serf", "serf")?;
            let plain = scope.spawn({
                let serf = serf.clone();
                move || mix(program, &serf, None)
            });
            mix(program, &serf, Some(KEY)).and(plain.join().expect("A check does not panic."))
        })
    },
};

const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

fn mix(program: &Path, serf: &Path, key: Option<&str>) -> Result<()> {
    let (folder, own) = (tempfile::tempdir()?, ports::reserve(10));
    let (file, log) = (folder.path().join("key"), folder.path().join("serf.log"));
    std::fs::write(&file, key.unwrap_or_default())?;
    let ours = |words: &str| {
        let mut command = command(program, &format!("{words} --gossip-interval=100"));
        command.args(key.map(|_| format!("--gossip-key-file={}", file.display())));
        command
    };
    let mut mesh = Mesh::start(ours("up --no-example"), &folder.path().join("data"))?;
    let (port, at) = (mesh.port, |port: u16| format!("127.0.0.1:{port}"));
    let start_serf = || -> Result<Background> {
        let (bind, rpc, join) = (at(own + 5), at(own + 6), at(port + 1));
        let words = format!("agent -node=serf -profile=local -bind={bind} -rpc-addr={rpc}");
        let mut agent = command(serf, &format!("{words} -tag=role=guest -retry-join={join}"));
        let log = std::fs::File::options().create(true).append(true).open(&log)?;
        agent.args(key.map(|key| format!("-encrypt={key}"))).arg("-retry-interval=1s");
        agent.stdout(log).start()
    };
    let at_serf =
        |words: &str| command(serf, &format!("members -rpc-addr={} {words}", at(own + 6)));
    let at_agent = || -> Command { command(program, &format!("members {} --json", at(port + 20))) };
    let guest = |status| format!(r#""Status":{status},"Tags":{{"role":"guest"}}"#);

    // The further agent knows only Serf, so it learns of the others from Serf's list.
    let mut member = start_serf()?;
    let (listen, store) = (format!("{}/{}", at(own), at(own + 1)), at(port + 6));
    let serve =
        format!("serve --name=far --listen={listen} --store={store} --join={}", at(own + 5));
    let mut agent = ours(&serve).stdout(Stdio::null()).start()?;
    mesh.expect(at_agent(), &guest(1))?;
    mesh.expect(at_agent(), r#""Name":"far""#)?;
    for name in ["n0", "n1", "n2", "far"] {
        mesh.expect(at_serf("-status=alive -tag=role=mesh"), name)?;
    }
    agent.kill();
    mesh.expect(at_serf("-status=failed"), "far")?;
    member.kill();
    mesh.expect(at_agent(), &guest(4))?;
    let _member = start_serf()?;
    mesh.expect(at_agent(), &guest(1))?;
    let log = std::fs::read_to_string(&log)?;
    let is_complaint = |line: &str| line.contains("to decode") || line.contains("ecrypt");
    ensure!(!log.lines().any(is_complaint), "Serf cannot read an agent:\n{log}");
    Ok(())
}
