//! The GFS that `up` and `chaos` start beside their gateways, and the commands that `up` suggests.

use std::any::Any;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::OnceLock;

use commands::cluster::beside;
use commands::cluster::beside::faults::Services;
use commands::failure::Failure;
use commands::installed;
use commands::service::ports;
use commands::system::{Surroundings, System};
use nfs::names;

use crate::flags::Nfs;

/// The first port of the GFS beside gateways with the usual ports. `synod gfs` looks there.
const GFS_PORT: u16 = 9870;

/// The distance to the first port of GFS from any other base port. Each gateway leaves it free.
const GFS_OFFSET: u16 = 5;

/// Starts a GFS, unless the flags name one. Only `up` has a base port.
pub fn create(flags: &Nfs, data: &Path, port: Option<u16>) -> Result<Surroundings, Failure> {
    if port.is_none() && flags.has_exports() {
        return Err(Failure::new("the clients of `chaos` need the usual export: name no other"));
    }
    if !flags.gfs.gfs.is_empty() {
        return Ok(Surroundings::default());
    }
    let fail =
        |why: &str| Failure::new(format!("cannot start GFS: {why}\nName a running one with --gfs"));
    if flags.gfs.has_credentials() {
        return Err(fail("the flags have a login or TLS for it, and no address"));
    }
    let program = installed::system("gfs");
    let program = program.ok_or_else(|| fail(&installed::describe_missing("synod-gfs")))?;
    let (first, guard): (u16, Box<dyn Any>) = match port.map(gfs_port) {
        Some(first) => {
            let process = beside::start("GFS", &program, &data.join("gfs"), first);
            (first, Box::new(process.map_err(|why| fail(&why))?))
        }
        None => {
            let services = Services;
            let first = services.start("GFS", program, data.join("gfs"), &["--trust-user-name"]);
            (first.map_err(|why| fail(&why))?, Box::new(services))
        }
    };
    let flags = vec![format!("--gfs={}", beside::addresses(first).join(","))];
    Ok(Surroundings { flags, guard: Some(guard) })
}

pub fn hints(flags: &Nfs, node: SocketAddr) -> Vec<String> {
    let export = names::decode(&flags.loaded().settings.exports.all()[0].path);
    let export = String::from_utf8_lossy(&export).replace('\'', "'\\''");
    let (host, port) = (node.ip(), node.port());
    let url =
        |path: &str| format!("'nfs://{host}{path}?nfsport={port}&mountport={port}&version=3'");
    let own_gfs = || format!("{host}:{}", gfs_port(port));
    let gfs = flags.gfs.gfs.first().cloned().unwrap_or_else(own_gfs);
    let options = if port == Nfs::PORT { String::new() } else { format!("-o port={port} ") };
    vec![
        // libnfs mounts what precedes the last slash, so a file of the root needs two.
        format!("nfs-cp README.md {}", url(&format!("{export}/README.md"))),
        format!("nfs-ls {}", url(&export)),
        format!("synod gfs ls --endpoints {gfs} /"),
        format!("sudo mount -t nfs {options}'{host}:{export}' /mnt"),
    ]
}

/// Returns the first port of the GFS of `up`. The first call chooses it.
fn gfs_port(base_port: u16) -> u16 {
    static CHOSEN: OnceLock<u16> = OnceLock::new();
    let beside = base_port.saturating_add(GFS_OFFSET);
    *CHOSEN.get_or_init(|| {
        if base_port == Nfs::PORT { ports::choose("GFS", GFS_PORT, beside) } else { beside }
    })
}
