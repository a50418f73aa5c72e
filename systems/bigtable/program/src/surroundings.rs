//! The GFS and the lock service that `up` and `chaos` start beside their tablet servers.

use std::path::{Path, PathBuf};
use std::thread;

use children::PORTS_PER_NODE;
use commands::cluster::beside::faults::Services;
use commands::cluster::beside::{self, NODES, addresses};
use commands::failure::Failure;
use commands::installed;
use commands::system::Surroundings;

use crate::flags::Bigtable;

/// A system that Bigtable stands on.
pub struct Service {
    /// Its name in sentences.
    title: &'static str,
    /// The name of its program after `synod-`.
    system: &'static str,
    /// The flag with its addresses, and the name of its folder.
    flag: &'static str,
    /// The distance from a tablet server's first port to that of its node.
    offset: u16,
    /// The flags that its `up` gives to its nodes.
    node_flags: &'static [&'static str],
}

const GFS: Service = Service {
    title: "GFS",
    system: "gfs",
    flag: "gfs",
    offset: 3,
    node_flags: &["--trust-user-name"],
};

const LOCKS: Service = Service {
    title: "the lock service",
    system: "etcd",
    flag: "locks",
    offset: 6,
    node_flags: &[],
};

/// Starts the services that no flag names. Only `up` has a base port.
pub fn create(flags: &Bigtable, data: &Path, port: Option<u16>) -> Result<Surroundings, Failure> {
    let wanted = [
        (&GFS, flags.gfs.gfs.is_empty(), flags.gfs.has_credentials()),
        (&LOCKS, flags.locks.locks.is_empty(), flags.locks.has_credentials()),
    ];
    let mut missing = Vec::new();
    for (service, _, has_credentials) in wanted.into_iter().filter(|it| it.1) {
        if has_credentials {
            return Err(service.fail("the flags have a login or TLS for it, and no address"));
        }
        missing.push((service, service.program()?));
    }
    let Some(port) = port else { return start_with_faults(missing, data) };
    if port.checked_add(PORTS_PER_NODE * NODES).is_none() {
        return Err(Failure::new("GFS and the lock service need 30 ports from --base-port on"));
    }
    let start = |(service, program): &(&Service, PathBuf)| {
        let folder = data.join(service.flag);
        let started = beside::start(service.title, program, &folder, port + service.offset);
        started.map_err(|why| service.fail(&why))
    };
    let processes: Vec<_> = thread::scope(|scope| {
        let threads = Vec::from_iter(missing.iter().map(|it| scope.spawn(move || start(it))));
        threads.into_iter().map(|it| it.join().expect("A start does not panic.")).collect()
    });
    let processes = processes.into_iter().collect::<Result<Vec<_>, _>>()?;
    let flags = missing.iter().map(|(service, _)| service.argument(port + service.offset));
    Ok(Surroundings { flags: flags.collect(), guard: Some(Box::new(processes)) })
}

/// Starts the services of `chaos`. The tablet servers wait for them.
fn start_with_faults(
    missing: Vec<(&Service, PathBuf)>,
    data: &Path,
) -> Result<Surroundings, Failure> {
    let (services, mut flags) = (Services, vec!["--tiny".to_string()]);
    for (service, program) in missing {
        let port =
            services.start(service.title, program, data.join(service.flag), service.node_flags);
        flags.push(service.argument(port.map_err(|why| service.fail(&why))?));
    }
    Ok(Surroundings { flags, guard: Some(Box::new(services)) })
}

impl Service {
    fn program(&self) -> Result<PathBuf, Failure> {
        let missing = || self.fail(&installed::describe_missing(&format!("synod-{}", self.system)));
        // The program `synod` has the commands of the store built in.
        let built_in = || installed::synod().filter(|_| self.system == LOCKS.system);
        installed::system(self.system).or_else(built_in).ok_or_else(missing)
    }

    /// Returns the flag with which a tablet server finds its nodes.
    fn argument(&self, base_port: u16) -> String {
        format!("--{}={}", self.flag, addresses(base_port).join(","))
    }

    fn fail(&self, why: &str) -> Failure {
        let Service { title, flag, .. } = self;
        Failure::new(format!("cannot start {title}: {why}\nName a running one with --{flag}"))
    }
}
