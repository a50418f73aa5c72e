//! The token and the GFS that `up` and `chaos` provide beside their servers.

use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::sync::OnceLock;

use children::PORTS_PER_NODE;
use commands::cluster::beside;
use commands::failure::Failure;
use commands::system::Surroundings;
use commands::{file, installed};
use login::Token;

use super::flags::Coda;
use crate::remote::USUAL_TOKEN_FILE;

/// The usual port for clients. It is the one that is registered for Coda's servers.
pub const PORT: u16 = 2432;

/// The distance from the base port to the first port of GFS. Each server leaves that one free.
const GFS_OFFSET: u16 = 5;

/// The cluster that this process runs. The clients of `chaos` get no flags, so they look here.
pub static OWN_CLUSTER: OnceLock<OwnCluster> = OnceLock::new();

pub struct OwnCluster {
    pub token_file: PathBuf,
    tls_hint: &'static str,
    nodes: u16,
}

pub fn create(flags: &Coda, data: &Path, port: Option<u16>) -> Result<Surroundings, Failure> {
    let mut around = Surroundings::default();
    if port.is_none() && flags.has_tls() {
        return Err(Failure::new("the clients of chaos have no TLS: leave out --cert-file"));
    }
    let token_file = flags.token_file.clone().unwrap_or_else(|| data.join("token"));
    if flags.token_file.is_none() {
        let provide = || {
            node::private::create_dir_all(data)?;
            Token::create(&token_file).and_then(|()| absolute(&token_file))
        };
        let path = provide().map_err(|error| file::fail(&token_file, error))?;
        around.flags.push(format!("--token-file={}", path.display()));
    }
    if flags.contents.gfs.gfs.is_empty() {
        let fail =
            |why| Failure::new(format!("cannot start GFS: {why}\nName a running one with --gfs"));
        if flags.contents.gfs.has_credentials() {
            return Err(fail("the one that `up` starts has neither tokens nor TLS".into()));
        }
        let program = installed::system("gfs")
            .ok_or_else(|| fail(installed::describe_missing("synod-gfs")))?;
        let first = port.map_or_else(|| children::free_ports(beside::NODES), |it| it + GFS_OFFSET);
        let process = beside::start("GFS", &program, &data.join("gfs"), first).map_err(fail)?;
        around.guard = Some(Box::new(process));
        around.flags.push(format!("--gfs={}", beside::addresses(first).join(",")));
    }
    let cluster = std::fs::read(data.join("cluster.json")).unwrap_or_default();
    let cluster = serde_json::from_slice::<serde_json::Value>(&cluster).unwrap_or_default();
    let nodes = cluster["nodes"].as_u64().unwrap_or(1) as u16;
    _ = OWN_CLUSTER.set(OwnCluster { token_file, tls_hint: flags.tls_hint(), nodes });
    Ok(around)
}

pub fn hints(first: SocketAddr) -> Vec<String> {
    let Some(OwnCluster { token_file, tls_hint, nodes }) = OWN_CLUSTER.get() else {
        return Vec::new();
    };
    let mut mount = String::from("synod-coda mount coda");
    if first.port() != PORT || *nodes > 3 {
        let server = |index| format!("{}:{}", first.ip(), first.port() + index * PORTS_PER_NODE);
        mount += &format!(" --endpoints {}", Vec::from_iter((0..*nodes).map(server)).join(","));
    }
    if token_file != Path::new(USUAL_TOKEN_FILE) {
        mount +=
            &format!(" --token-file '{}'", token_file.display().to_string().replace('\'', "'\\''"));
    }
    mount += tls_hint;
    vec![mount, "echo hello > coda/greeting; synod-coda status coda".into()]
}
