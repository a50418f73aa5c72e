//! What `up` and `chaos` provide beside their nodes: a token, and GFS or a folder for jobs.

use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, OnceLock};

use commands::cluster::beside;
use commands::failure::Failure;
use commands::print::print_notice;
use commands::service::ports;
use commands::system::Surroundings;
use commands::{file, installed};
use login::Token;
use node::tls::Credentials;

use super::flags::MapReduce;
use crate::net::token::USUAL_TOKEN_FILE;

/// The usual port for clients. It is that of YARN's web page.
pub const PORT: u16 = 8088;

/// The first port of the GFS beside a cluster with the usual ports.
const GFS_PORT: u16 = 9870;

/// The distance to the first port of GFS from any other base port. Each node leaves that one free.
const GFS_OFFSET: u16 = 5;

/// The timeout of workers in `chaos`, so that its short faults lose some.
const CHAOS_TIMEOUT: u64 = 1000;

/// The cluster that this process runs. The clients of `chaos` get no flags, so they look here.
pub static OWN_CLUSTER: OnceLock<OwnCluster> = OnceLock::new();

/// What a client of that cluster needs to know.
pub struct OwnCluster {
    pub token_file: PathBuf,
    /// The nodes' own credentials, with which they also call each other.
    pub tls: Option<Arc<Credentials>>,
    trusted_ca_file: Option<PathBuf>,
    needs_certificate: bool,
    /// Its folder.
    pub data: PathBuf,
    gfs: Option<String>,
}

pub fn create(flags: &MapReduce, data: &Path, port: Option<u16>) -> Result<Surroundings, Failure> {
    let mut around = Surroundings::default();
    let token_file = flags.token_file.clone().unwrap_or(data.join("token"));
    if flags.token_file.is_none() {
        let created = node::private::create_dir_all(data).and_then(|()| Token::create(&token_file));
        let path = created.and_then(|()| absolute(&token_file));
        let path = path.map_err(|error| file::fail(&token_file, error))?;
        around.flags.push(format!("--token-file={}", path.display()));
    }
    if port.is_none() && flags.worker_timeout.is_none() {
        around.flags.push(format!("--worker-timeout={CHAOS_TIMEOUT}"));
    }
    let mut gfs = flags.gfs.gfs.first().cloned();
    match (port.filter(|_| !flags.no_gfs && gfs.is_none()), installed::system("gfs")) {
        (None, _) => {}
        (Some(_), None) => print_notice(format_args!(
            "jobs can use only local directories, because {}",
            installed::describe_missing("synod-gfs")
        )),
        (Some(port), Some(program)) => {
            let beside = port + GFS_OFFSET;
            let first = if port == PORT { ports::choose("GFS", GFS_PORT, beside) } else { beside };
            let started = beside::start("GFS", &program, &data.join("gfs"), first);
            around.guard = Some(Box::new(started.map_err(explain)?));
            let addresses = beside::addresses(first);
            around.flags.extend(addresses.iter().map(|address| format!("--gfs={address}")));
            gfs = addresses.into_iter().next();
        }
    }
    _ = OWN_CLUSTER.set(OwnCluster {
        token_file,
        tls: flags.settings().tls,
        trusted_ca_file: flags.trusted_ca_file.clone(),
        needs_certificate: flags.client_cert_auth,
        data: data.into(),
        gfs,
    });
    Ok(around)
}

fn explain(why: String) -> Failure {
    Failure::new(format!(
        "cannot start GFS: {why}\nName a running one with --gfs, or do without with --no-gfs"
    ))
}

pub fn hints(node: SocketAddr) -> Vec<String> {
    let Some(OwnCluster { token_file, trusted_ca_file, needs_certificate, gfs, .. }) =
        OWN_CLUSTER.get()
    else {
        return Vec::new();
    };
    let quoted = |path: &Path| format!("'{}'", path.display().to_string().replace('\'', "'\\''"));
    let mut flags = format!("--endpoints {node}");
    if token_file != Path::new(USUAL_TOKEN_FILE) {
        flags += &format!(" --token-file {}", quoted(token_file));
    }
    flags.extend(trusted_ca_file.iter().map(|it| format!(" --trusted-ca-file {}", quoted(it))));
    if *needs_certificate {
        flags += " --cert-file FILE --key-file FILE";
    }
    let (input, output, put) = match gfs {
        None => ("/etc/passwd", "shells", None),
        Some(gfs) => {
            let put = format!("synod-gfs put /etc/passwd /passwd --endpoints {gfs}");
            ("gfs:///passwd", "gfs:///shells", Some(put))
        }
    };
    let run = format!(
        "synod-mapreduce run {flags} --input {input} --output {output} --mapper 'cut -d: -f7' \
         --reducer 'uniq -c'"
    );
    put.into_iter().chain([run]).collect()
}
