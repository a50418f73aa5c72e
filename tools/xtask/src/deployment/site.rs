//! The private machine on which the systems run.

use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::services::{SECRETS, Service};
use crate::process::{Background, Run, shell};

/// The time in which a system starts or answers, on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Hides the directories that the systems write to, and creates the network of the pods. A user
/// other than root cannot read all of /etc, and needs only the rest.
const PREPARE: &str = "
    cp -a /etc etc 2>/dev/null || true
    rm -rf etc/hosts etc/resolv.conf etc/synod* etc/default/synod*
    echo 127.0.0.1 localhost >etc/hosts
    mount --bind etc /etc
    mount -t tmpfs none /var/lib
    mount -t tmpfs none /run
    ip link set lo up
    ip link add pods up type bridge
    ip address add 10.0.0.1/24 dev pods";

/// Creates the network namespace `$POD` with the address `$IP`.
const ADD_HOST: &str = "
    ip netns add $POD
    ip link add to$IP up master pods type veth peer name eth0 netns $POD
    ip -n $POD address add $IP/24 dev eth0
    ip -n $POD link set eth0 up
    ip -n $POD link set lo up
    echo $IP $POD $NAMES >>/etc/hosts";

/// An unpacked package, with the secrets that an operator has made for it.
pub struct Site {
    pub prefix: PathBuf,
    pub scratch: PathBuf,
    /// The number of addresses in use, the bridge's among them.
    hosts: u8,
}

/// The processes of one system.
pub struct Started {
    pub processes: Vec<Background>,
    /// Whether they are pods, which have the names of their services.
    pub has_names: bool,
}

impl Site {
    /// Prepares the namespaces, which must be private.
    pub fn new(prefix: PathBuf, scratch: PathBuf) -> Result<Site> {
        let site = Site { prefix, scratch, hosts: 1 };
        site.shell(PREPARE).read()?;
        site.shell(SECRETS).read()?;
        Ok(site)
    }

    /// Returns a line of the shell that finds the package's programs.
    pub fn shell(&self, line: &str) -> Command {
        let mut shell = shell(&self.prefix.join("bin"), line);
        shell.env("DEPLOY", self.examples()).env("HOME", &self.scratch).current_dir(&self.scratch);
        shell
    }

    /// Returns the package's copy of `deploy`.
    pub fn examples(&self) -> PathBuf {
        self.prefix.join("share/doc/synod/deploy")
    }

    /// Gives a pod a network namespace of its name, and further host names.
    pub fn add_host(&mut self, pod: &str, names: &[String]) -> Result<Ipv4Addr> {
        self.hosts += 1;
        let address = Ipv4Addr::new(10, 0, 0, self.hosts);
        let mut add = self.shell(ADD_HOST);
        add.env("POD", pod).env("IP", address.to_string()).env("NAMES", names.join(" ")).read()?;
        Ok(address)
    }

    /// Starts a process whose output goes to its system's log.
    pub fn start(&self, service: &Service, command: &mut Command) -> Result<Background> {
        let log = File::options().create(true).append(true).open(self.log_file(service))?;
        command.stdout(log.try_clone()?).stderr(log).start()
    }

    /// Returns what a system's processes have printed.
    pub fn log_of(&self, service: &Service) -> String {
        fs::read_to_string(self.log_file(service)).unwrap_or_default()
    }

    fn log_file(&self, service: &Service) -> PathBuf {
        self.scratch.join(format!("{}.log", service.name))
    }
}

impl Started {
    /// Sends the system its request, once. All its processes must survive that.
    pub fn ask(&mut self, site: &Site, service: &Service) -> Result<()> {
        let mut request = site.shell(&format!("exec timeout {} sh -ec \"$0\"", TIMEOUT.as_secs()));
        request.arg(service.request);
        match self.has_names {
            true => request.env("HOST", service.host).env("KUBERNETES", "1"),
            false => request.env("HOST", "127.0.0.1"),
        };
        let answer = request.read()?;
        ensure!(answer.contains(service.answer), "the answer lacks `{}`: {answer}", service.answer);
        self.processes.iter_mut().try_for_each(|process| process.keep_running(Duration::ZERO))
    }
}
