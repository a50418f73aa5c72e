//! consul-template renders a file from one agent, while another one takes the changes.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde_json::json;

use super::{DEADLINE, Mesh};
use crate::install;
use crate::process::{Run, command};
use crate::system::Check;
use crate::workspace::kept_folder;

const VERSION: &str = "v0.41.1";

pub const TEMPLATE: Check = Check {
    name: "template",
    about: "consul-template follows instances, their health, nodes and keys",
    run: follow_changes,
};

/// A template with one line for each kind of query.
const SOURCE: &str = r#"nodes:{{ range nodes }} {{ .Node }}{{ end }}
services:{{ range services }} {{ .Name }}{{ .Tags }}{{ end }}
healthy:{{ range service "v1.web" }} {{ .Node }}/{{ .ID }}={{ .Address }}:{{ .Port }}{{ end }}
all:{{ range service "web|any" }} {{ .ID }}={{ .Status }}{{ end }}
key: {{ keyOrDefault "app/colour" "none" }}
tree:{{ range tree "app" }} {{ .Key }}={{ .Value }}{{ end }}
"#;

fn follow_changes(program: &Path) -> Result<()> {
    let renderer = install_renderer()?;
    let folder = tempfile::tempdir()?;
    let mut mesh = Mesh::start(command(program, "up --no-example"), &folder.path().join("data"))?;
    std::fs::write(folder.path().join("source"), SOURCE)?;
    let words = format!("-consul-addr=127.0.0.1:{} -template=source:rendered", mesh.port + 10);
    let mut renderer = command(renderer, &words);
    // By default it ignores SIGTERM.
    renderer.arg("-kill-signal=SIGTERM");
    // It would otherwise take the addresses and tokens of Vault and Nomad from its user.
    renderer.env_clear().env("HOME", folder.path()).current_dir(folder.path());
    let mut renderer = renderer.start()?;
    let mut expect = |lines: &[&str]| {
        renderer.wait_for(DEADLINE, || {
            let text = std::fs::read_to_string(folder.path().join("rendered"))?;
            let has = |wanted: &&str| text.lines().any(|line| line == *wanted);
            ensure!(lines.iter().all(has), "the file lacks one of {lines:?}:\n{text}");
            Ok(())
        })
    };
    expect(&["nodes: n0 n1 n2", "services:", "healthy:", "all:", "key: none", "tree:"])?;

    let check = json!({ "TTL": "1h", "Status": "passing" });
    let web = json!({ "Name": "web", "ID": "a", "Port": 81, "Tags": ["v1"], "Check": check });
    mesh.change("PUT", "agent/service/register", &web.to_string())?;
    expect(&["services: web[v1]", "healthy: n0/a=127.0.0.1:81", "all: a=passing"])?;
    mesh.change("PUT", "agent/check/fail/service:a", "")?;
    expect(&["healthy:", "all: a=critical"])?;
    mesh.change("PUT", "agent/service/deregister/a", "")?;
    expect(&["services:", "all:"])?;

    mesh.change("PUT", "kv/app/colour", "blue")?;
    mesh.change("PUT", "kv/app/db/port", "5432")?;
    expect(&["key: blue", "tree: colour=blue db/port=5432"])?;
    mesh.change("DELETE", "kv/app/colour", "")?;
    expect(&["key: none", "tree: db/port=5432"])
}

/// Builds consul-template into a kept directory. Neither Debian nor conda-forge has it.
fn install_renderer() -> Result<PathBuf> {
    let folder = kept_folder(&format!("consul-template-{VERSION}"))?;
    let renderer = folder.join("consul-template");
    if !renderer.exists() {
        let words = format!("install github.com/hashicorp/consul-template@{VERSION}");
        command(install::go()?, &words).env("GOBIN", &folder).env("CGO_ENABLED", "0").read()?;
    }
    Ok(renderer)
}
