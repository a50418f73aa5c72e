//! The programs of PostgreSQL 15, and its server in a temporary directory.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use rustix::process::getuid;
use tempfile::TempDir;

use super::clients::query;
use super::cluster::TIMEOUT;
use crate::process::{Background, Run, command};
use crate::workspace::is_ci;

/// The directory in which Debian keeps the programs.
const PROGRAMS: &str = "/usr/lib/postgresql/15/bin";

/// The user and the group `nobody`. The server refuses to run as root.
const NOBODY: u32 = 65_534;

/// The settings of every server.
const SETTINGS: &str = "-c listen_addresses=127.0.0.1 -c unix_socket_directories= -c timezone=UTC";

/// The cache that holds the data of pgbench, as Synod's memory does.
pub const USUAL_CACHE_MIB: u64 = 512;

/// Returns a program of PostgreSQL. Only CI installs it.
pub fn program(name: &str) -> Result<PathBuf> {
    let program = Path::new(PROGRAMS).join(name);
    if !program.exists() {
        ensure!(is_ci(), "{name} is missing. On Debian 12, run: apt-get install postgresql-15");
        // The package would otherwise create a cluster, and start it at the usual port.
        let settings = Path::new("/etc/postgresql-common/createcluster.d");
        fs::create_dir_all(settings)?;
        fs::write(settings.join("synod.conf"), "create_main_cluster = false\n")?;
        command("apt-get", "-qq update").run()?;
        let mut install =
            command("apt-get", "-qq install -y --no-install-recommends postgresql-15");
        install.env("DEBIAN_FRONTEND", "noninteractive").read()?;
    }
    Ok(program)
}

/// A primary, and perhaps its standby. Dropping it stops them.
pub struct Postgres {
    /// The port of the primary.
    pub port: u16,
    servers: Vec<Background>,
    cache_mib: u64,
    folder: TempDir,
}

impl Postgres {
    /// Starts a server with an empty database, whose strings sort by their bytes.
    pub fn start(server: &Path) -> Result<Postgres> {
        Postgres::start_primary(server, USUAL_CACHE_MIB)
    }

    /// Starts a primary at READ COMMITTED, and a synchronous standby.
    pub fn start_pair(server: &Path, cache_mib: u64) -> Result<Postgres> {
        let mut postgres = Postgres::start_primary(server, cache_mib)?;
        let level = "default_transaction_isolation = 'read committed'";
        query(postgres.port, &format!("ALTER DATABASE postgres SET {level}"))?;
        postgres.add_standby(server)?;
        Ok(postgres)
    }

    fn start_primary(server: &Path, cache_mib: u64) -> Result<Postgres> {
        let folder = tempfile::tempdir()?;
        if getuid().is_root() {
            std::os::unix::fs::chown(folder.path(), Some(NOBODY), Some(NOBODY))?;
        }
        let mut postgres =
            Postgres { port: ports::reserve(2), servers: Vec::new(), cache_mib, folder };
        let words = "-D primary -U postgres -A trust -E UTF8 --locale=C.UTF-8 --no-sync";
        postgres.command(&server.with_file_name("initdb"), words).read()?;
        let words = "-D primary -c default_transaction_isolation=serializable";
        postgres.serve(server, words, postgres.port)?;
        Ok(postgres)
    }

    /// Adds a standby. From then on, a commit waits until both servers have synced it.
    fn add_standby(&mut self, server: &Path) -> Result<()> {
        let port = self.port;
        let words = format!("-D standby -R -c fast -h 127.0.0.1 -p {port} -U postgres");
        self.command(&server.with_file_name("pg_basebackup"), &words).read()?;
        self.serve(server, "-D standby", port + 1)?;
        query(port, "ALTER SYSTEM SET synchronous_standby_names = '*'")?;
        query(port, "SELECT pg_reload_conf()")?;
        self.servers[1].wait_for(TIMEOUT, || {
            let state = query(port, "SELECT sync_state FROM pg_stat_replication")?;
            ensure!(state == "sync", "the standby is not synchronous");
            Ok(())
        })
    }

    fn serve(&mut self, server: &Path, words: &str, port: u16) -> Result<()> {
        let cache = format!("-c shared_buffers={}MB", self.cache_mib);
        let mut server = self.command(server, &format!("{words} -p {port} {SETTINGS} {cache}"));
        let mut server = server.stdout(Stdio::null()).stderr(Stdio::null()).start()?;
        server.wait_for(TIMEOUT, || query(port, "SELECT 1"))?;
        self.servers.push(server);
        Ok(())
    }

    fn command(&self, program: &Path, words: &str) -> Command {
        let mut command = command(program, words);
        command.env_clear().env("PGGSSENCMODE", "disable").current_dir(self.folder.path());
        if getuid().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }
}
