//! Logins to the servers of other projects with the tickets of this KDC.
//!
//! The servers and their clients read only the settings of one directory. They never run as root:
//! PostgreSQL refuses that, and `sshd` would need a user and a directory of its own.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use rustix::process::getuid;
use tempfile::TempDir;

use super::realm::{Realm, SERVICE, START_TIMEOUT, refuses, shows, unpack};
use crate::install;
use crate::process::{Run, command};
use crate::systems::spanner;

/// The user and the group `daemon`. `sshd` refuses `nobody`, whose account systemd reports locked.
const DAEMON: u32 = 1;

/// The client's settings. It starts `sshd` as inetd would, so that no port is open.
const SSH_CONFIG: &str = "\
ProxyCommand ./sshd -i -e -f sshd_config
BatchMode yes
GSSAPIAuthentication yes
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
GlobalKnownHostsFile /dev/null
";

/// The server's settings. The shell of `daemon` runs no command, so the session is one of SFTP.
const SSHD_CONFIG: &str = "\
GSSAPIAuthentication yes
GSSAPIKeyExchange yes
GSSAPIStrictAcceptorCheck no
PubkeyAuthentication no
PasswordAuthentication no
KbdInteractiveAuthentication no
Subsystem sftp internal-sftp
";

const PG_HBA: &str = "\
host all all 127.0.0.1/32 gss include_realm=0 krb_realm=SYNOD.TEST
";

/// A directory with the settings and the keys of a server and its clients.
struct Machine {
    folder: TempDir,
}

/// Logs in with a ticket, once after the key exchange and once as a part of it.
pub fn openssh(program: &Path) -> Result<()> {
    let ssh = install::debian("ssh", "openssh-client")?;
    let packages = unpack("openssh-server", "openssh-server libwrap0")?;
    let realm = &Realm::of_synod(program, 1, |_| {})?;
    let machine = Machine::new()?;
    let folder = machine.folder.path();
    let user = machine.command(Path::new("id"), "-un").read()?;
    let user = user.trim();
    machine.enrol(realm, SERVICE, &[user, "stranger"])?;
    // The kept directory may be closed to `daemon`.
    fs::copy(packages.join("usr/sbin/sshd"), folder.join("sshd"))?;
    fs::copy(packages.join("libraries/libwrap.so.0"), folder.join("libwrap.so.0"))?;
    fs::write(folder.join("ssh_config"), SSH_CONFIG)?;
    let host_key = format!("HostKey {}/host_key\n", folder.display());
    fs::write(folder.join("sshd_config"), host_key + SSHD_CONFIG)?;
    let mut keygen =
        machine.command(&ssh.with_file_name("ssh-keygen"), "-t ed25519 -f host_key -N");
    keygen.arg("").read()?;
    for (method, exchange) in [("gssapi-with-mic", "no"), ("gssapi-keyex", "yes")] {
        let log_in = |principal: &str| {
            machine.kinit(principal)?;
            let flags =
                format!("-oPreferredAuthentications={method} -oGSSAPIKeyExchange={exchange}");
            let words = format!("-v -F ssh_config {flags} -s {user}@localhost sftp");
            anyhow::Ok(machine.command(&ssh, &words))
        };
        let ended = log_in(user)?.capture()?;
        let is_in = ended.status.success() && ended.err.contains(&format!("using \"{method}\""));
        ensure!(is_in, "ssh does not log in with {method}:\n{}", ended.err);
        refuses(log_in("stranger")?, "Permission denied")?;
    }
    Ok(())
}

/// Logs in with a ticket, with and without the encryption of GSS-API.
pub fn postgres(program: &Path) -> Result<()> {
    let server = (spanner::SYSTEM.peer)()?;
    let realm = &Realm::of_synod(program, 1, |_| {})?;
    let machine = Machine::new()?;
    realm.administer("add postgres/localhost")?;
    machine.enrol(realm, "postgres/localhost", &["alice", "stranger"])?;
    let words = "-D data -U alice -A reject --locale=C --no-sync";
    machine.command(&server.with_file_name("initdb"), words).read()?;
    fs::write(machine.folder.path().join("data/pg_hba.conf"), PG_HBA)?;
    let port = ports::reserve(1);
    let words = format!("-D data -h 127.0.0.1 -p {port} -c unix_socket_directories= -c");
    let mut start = machine.command(&server, &words);
    start.arg(format!("krb_server_keyfile={}/keytab", machine.folder.path().display()));
    let mut running = start.stderr(Stdio::null()).start()?;
    let query = |encryption: &str| {
        let mut psql = machine.command(&server.with_file_name("psql"), "-XqAtw -c");
        psql.arg("SELECT principal, encrypted FROM pg_stat_gssapi WHERE pid = pg_backend_pid()");
        let address = format!("host=localhost hostaddr=127.0.0.1 port={port} dbname=postgres");
        psql.arg(format!("{address} user=alice sslmode=disable gssencmode={encryption}"));
        psql
    };
    machine.kinit("alice")?;
    running.wait_for(START_TIMEOUT, || query("disable").read())?;
    shows(query("disable"), "alice@SYNOD.TEST|f")?;
    shows(query("require"), "alice@SYNOD.TEST|t")?;
    machine.kinit("stranger")?;
    refuses(query("require"), "GSSAPI authentication failed")
}

impl Machine {
    fn new() -> Result<Machine> {
        let folder = tempfile::tempdir()?;
        hand_over(folder.path())?;
        Ok(Machine { folder })
    }

    /// Adds users to a realm, and fetches its settings, their keys and those of a service.
    fn enrol(&self, realm: &Realm, service: &str, users: &[&str]) -> Result<()> {
        realm.administer(&format!("keytab {service} keytab"))?;
        for user in users {
            realm.administer(&format!("add {user}"))?;
            realm.administer(&format!("keytab {user} users"))?;
        }
        // The `.k5login` of the person who runs this must not count.
        realm.set_defaults(&format!("k5login_directory = {}", self.folder.path().display()))?;
        for file in ["first.conf", "krb5.conf", "keytab", "users"] {
            fs::copy(realm.folder.path().join(file), self.folder.path().join(file))?;
            hand_over(&self.folder.path().join(file))?;
        }
        Ok(())
    }

    fn kinit(&self, user: &str) -> Result<()> {
        let kinit = install::debian("kinit", "krb5-user")?;
        self.command(&kinit, &format!("-k -t users {user}")).read().map(drop)
    }

    /// Returns a command that knows only this directory. Servers leave it, so paths are absolute.
    fn command(&self, program: &Path, words: &str) -> Command {
        let folder = self.folder.path();
        let path = folder.display();
        let mut command = command(program, words);
        command.env_clear().current_dir(folder).env("HOME", folder).env("KRB5RCACHEDIR", folder);
        command.env("KRB5_CONFIG", format!("{path}/first.conf:{path}/krb5.conf"));
        command.env("KRB5CCNAME", format!("FILE:{path}/cache"));
        command.env("KRB5_KTNAME", format!("FILE:{path}/keytab")).env("LD_LIBRARY_PATH", folder);
        if getuid().is_root() {
            command.uid(DAEMON).gid(DAEMON);
        }
        command
    }
}

/// Gives a file to the user of [`Machine::command`].
fn hand_over(path: &Path) -> Result<()> {
    if getuid().is_root() {
        std::os::unix::fs::chown(path, Some(DAEMON), Some(DAEMON))?;
    }
    Ok(())
}
