//! `drill` for any [`System`]: the runbook of the commands that all of them have.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use clap::Args;

use super::addresses::{ADMIN, loopback};
use super::definition::{Replication, Surroundings, System};
use super::drill_profile::{BackupPort, DrillProfile};
use super::node_flags::NodeFlags;
use crate::drill::{
    self, BankConnector, Connector, Departure, Design, Machine, Procedure, Runbook, Shell,
    SlotConnector, Start,
};
use crate::failure::Failure;

const NO_BACKUPS: &str = "it has no command for backups";

/// The arguments of `drill`.
#[derive(Args)]
pub struct SystemDrill<S: System> {
    #[command(flatten)]
    drill: drill::Drill,
    #[command(flatten)]
    node: NodeFlags<S>,
}

impl<S: System> SystemDrill<S> {
    /// Runs the chosen procedures. Each node gets the `arguments`.
    pub fn run(self, arguments: Vec<String>) -> Result<(), Failure> {
        let missing = || Failure::new("this system has no drill: implement `System::drill` for it");
        let mut runbook = SystemRunbook {
            name: S::NAME,
            has_leader: S::Replication::NEEDS_LEADER,
            profile: S::drill().ok_or_else(missing)?,
            arguments,
            surround: &|directory| self.node.system.surround(directory, None),
            surroundings: Surroundings::default(),
            directory: PathBuf::new(),
        };
        runbook.refuse_running_services()?;
        self.node.timing()?;
        self.node.system.prepare()?;
        self.drill.run(&mut runbook)
    }
}

struct SystemRunbook<'a> {
    name: &'static str,
    has_leader: bool,
    profile: DrillProfile,
    /// The flags that the user gives to every node.
    arguments: Vec<String>,
    surround: &'a dyn Fn(&Path) -> Result<Surroundings, Failure>,
    surroundings: Surroundings,
    /// The directory of the surroundings.
    directory: PathBuf,
}

impl Runbook for SystemRunbook<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn design(&self) -> Design {
        match (self.profile.is_stateless, self.has_leader) {
            (true, _) => Design::Stateless,
            (false, true) => Design::Consensus,
            (false, false) => Design::Leaderless,
        }
    }

    fn connector(&self) -> Connector {
        self.profile.connector
    }

    fn slots(&self) -> Option<SlotConnector> {
        self.profile.slots
    }

    fn uncached_flags(&self) -> Option<&'static [&'static str]> {
        self.profile.uncached_flags
    }

    fn exemption(&self, procedure: Procedure) -> Option<&'static str> {
        match self.profile.exemptions.iter().find(|(exempt, _)| *exempt == procedure) {
            Some((_, why)) => Some(why),
            None if procedure == Procedure::Backup => self.backup_port().err(),
            None => None,
        }
    }

    fn has_costly_writes(&self) -> bool {
        self.profile.has_costly_writes
    }

    fn set_up(&mut self, directory: &Path) -> Result<(), String> {
        self.surroundings = (self.surround)(directory).map_err(|failure| failure.to_string())?;
        self.directory = directory.into();
        Ok(())
    }

    fn tear_down(&mut self) {
        self.surroundings = Surroundings::default();
    }

    fn foreign_disks(&self) -> Vec<PathBuf> {
        if !self.profile.is_stateless {
            return Vec::new();
        }
        let entries = self.directory.join(self.profile.services[0]).read_dir();
        let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
        paths.filter(|path| path.extension().is_some_and(|it| it == "gate")).collect()
    }

    fn foreign_reserve(&self) -> Option<NonZeroU64> {
        self.profile.foreign_reserve
    }

    fn prepare_start(&self, shell: &Shell, start: &Start) -> Result<Vec<String>, String> {
        let mut flags = match self.profile.has_members {
            true => start.member_flags(Machine::peers),
            false => vec![format!("--listen={}", start.node.addresses())],
        };
        flags.extend(self.node_flags().cloned());
        if let Some(switch) = self.profile.former_default
            && !shell.has_flag("serve", switch)
        {
            flags.retain(|flag| flag != switch);
        }
        Ok(flags)
    }

    fn probes(&self, node: &Machine) -> SocketAddr {
        loopback(node.clients().port() + ADMIN)
    }

    fn remove(
        &self,
        shell: &Shell,
        node: &Machine,
        others: &[Machine],
    ) -> Result<Departure, String> {
        if !self.profile.has_members {
            return Ok(Departure::IsStopped);
        }
        let contact = others[0].peers().to_string();
        let mut command = vec!["members".into(), contact, format!("--remove={}", node.name)];
        if shell.has_flag("members", "--wait") {
            command.push("--wait".into());
        }
        command.extend(self.peer_flags());
        if let Some(file) = self.profile.secret_flag.and_then(|flag| self.value_of(flag))
            && shell.has_flag("members", "--logins-file")
        {
            command.push(format!("--logins-file={file}"));
        }
        shell.run(&command).map(|()| Departure::Exits)
    }

    fn back_up(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&self.addressed("backup", file, node)?)
    }

    fn bank(&self) -> Option<BankConnector> {
        self.profile.bank
    }

    fn feed_flags(&self, nodes: &[Machine]) -> Vec<String> {
        self.endpoints(self.backup_port().expect("A system with a bank has backups."), nodes)
    }

    fn restore(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&self.addressed("restore", file, node)?)
    }
}

impl SystemRunbook<'_> {
    fn refuse_running_services(&self) -> Result<(), Failure> {
        match self.profile.services.iter().find(|it| self.value_of(&format!("--{it}")).is_some()) {
            Some(service) => Err(Failure::new(format!(
                "a drill starts and destroys all that its clusters stand on: leave out --{service}"
            ))),
            None => Ok(()),
        }
    }

    fn backup_port(&self) -> Result<BackupPort, &'static str> {
        self.profile.backup.ok_or(NO_BACKUPS)
    }

    /// Returns `--endpoints` with the addresses of nodes, and the credentials that they need.
    fn endpoints(&self, port: BackupPort, nodes: &[Machine]) -> Vec<String> {
        let address = if port == BackupPort::Peers { Machine::peers } else { Machine::clients };
        let addresses = Vec::from_iter(nodes.iter().map(|node| address(node).to_string()));
        let mut flags = vec!["--endpoints".into(), addresses.join(",")];
        if port == BackupPort::Peers {
            flags.extend(self.peer_flags());
        }
        if let Some(flag) = self.profile.secret_flag {
            flags.extend(self.value_of(flag).map(|file| format!("{flag}={file}")));
        }
        flags
    }

    /// Completes `backup` or `restore` with the address of a node, and with the credentials.
    fn addressed(&self, command: &str, file: &str, node: &Machine) -> Result<Vec<String>, String> {
        let flags = self.endpoints(self.backup_port()?, std::slice::from_ref(node));
        Ok([vec![command.into(), file.into()], flags].concat())
    }

    fn node_flags(&self) -> impl Iterator<Item = &String> {
        self.arguments.iter().chain(&self.surroundings.flags)
    }

    /// Returns the flags that a caller of the peer port needs too.
    fn peer_flags(&self) -> impl Iterator<Item = String> {
        self.node_flags().filter(|flag| flag.starts_with("--peer-")).cloned()
    }

    fn value_of(&self, flag: &str) -> Option<&str> {
        self.node_flags().find_map(|it| it.strip_prefix(flag)?.strip_prefix('='))
    }
}
