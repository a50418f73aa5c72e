//! A realm on loopback, served by Synod or by MIT's KDC, and MIT's clients for it.
//!
//! Debian's `/etc/krb5.conf` names hosts on the internet, so every command gets a file of its own.

use std::fs::{self, File};
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::install;
use crate::process::{Background, Run, command};
use crate::workspace::find_program;

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The principal with random keys that every realm here has. The file `keytab` has them.
pub const SERVICE: &str = "host/localhost";

/// A running KDC. Dropping it stops it.
pub struct Realm {
    pub server: Background,
    pub ports: Vec<u16>,
    program: PathBuf,
    pub folder: TempDir,
}

/// Returns a program of MIT's server. No chore installs it, because Debian would start it.
pub fn mit_server(name: &str) -> Result<PathBuf> {
    let found = find_program(name).or_else(|_| find_program(&format!("/usr/sbin/{name}")));
    found.context("on Debian, run: apt-get install krb5-kdc krb5-admin-server")
}

impl Realm {
    /// Runs `up`. `adapt` adds to its command.
    pub fn of_synod(program: &Path, nodes: u16, adapt: impl Fn(&mut Command)) -> Result<Realm> {
        let (port, folder, program) =
            (ports::reserve(10 * nodes), tempfile::tempdir()?, absolute(program)?);
        let mut up = command(&program, &format!("up --data . --nodes {nodes} --base-port {port}"));
        adapt(up.current_dir(folder.path()).stdout(Stdio::null()));
        let ports = Vec::from_iter((0..nodes).map(|node| port + 10 * node));
        let mut realm = Realm { server: up.start()?, ports, program, folder };
        for port in realm.ports.clone() {
            let mut list = command(&realm.program, &format!("list --endpoint 127.0.0.1:{port}"));
            realm.server.wait_for(START_TIMEOUT, || list.read())?;
        }
        realm.administer(&format!("add {SERVICE}"))?;
        realm.administer(&format!("keytab {SERVICE} keytab"))?;
        Ok(realm)
    }

    /// Runs MIT's KDC with our usual limits, without a log, and with these flags.
    pub fn of_mit(flags: &str) -> Result<Realm> {
        let (port, folder) = (ports::reserve(1), tempfile::tempdir()?);
        let (address, path) = (format!("127.0.0.1:{port}"), folder.path().display());
        let configuration = format!(
            "[libdefaults]\ndefault_realm = SYNOD.TEST\ndns_lookup_kdc = false\n\
             dns_lookup_realm = false\ndns_uri_lookup = false\ndns_canonicalize_hostname = false\n\
             qualify_shortname = \"\"\nrdns = false\n[logging]\ndefault = FILE:/dev/null\n\
             [realms]\nSYNOD.TEST = {{\nkdc = {address}\nkdc_listen = {address}\n\
             kdc_tcp_listen = {address}\ndatabase_name = {path}/principals\n\
             key_stash_file = {path}/stash\nmax_life = 1d\nmax_renewable_life = 7d\n\
             default_principal_flags = +preauth\ndisable_pac = true\n}}\n"
        );
        fs::write(folder.path().join("krb5.conf"), configuration)?;
        let within = |name, words: &str| {
            Ok::<_, anyhow::Error>(confine(&mit_server(name)?, words, folder.path()))
        };
        within("kdb5_util", "create -s -P master")?.read()?;
        within("kadmin.local", &format!("addprinc -randkey {SERVICE}"))?.read()?;
        within("kadmin.local", &format!("ktadd -k keytab {SERVICE}"))?.read()?;
        let server = within("krb5kdc", &format!("-n {flags}"))?.stderr(Stdio::null()).start()?;
        let mut realm =
            Realm { server, ports: vec![port], program: mit_server("kadmin.local")?, folder };
        let mut login = realm.client(&format!("kinit -k {SERVICE}"))?;
        realm.server.wait_for(START_TIMEOUT, || login.read())?;
        Ok(realm)
    }

    /// Runs a command of Synod's administrators.
    pub fn administer(&self, words: &str) -> Result<String> {
        let words = format!("{words} --endpoint 127.0.0.1:{}", self.ports[0]);
        self.confined(&self.program, &words).read()
    }

    /// Returns a command that knows only this realm.
    pub fn confined(&self, program: &Path, words: &str) -> Command {
        confine(program, words, self.folder.path())
    }

    /// Returns a command of one of MIT's clients.
    pub fn client(&self, line: &str) -> Result<Command> {
        let (name, words) = line.split_once(' ').unwrap_or((line, ""));
        let package = if name.starts_with("gss-") { "krb5-gss-samples" } else { "krb5-user" };
        Ok(self.confined(&install::debian(name, package)?, words))
    }

    /// Returns such a command, which reads these lines.
    pub fn typing(&self, line: &str, input: &[&str]) -> Result<Command> {
        let (path, mut client) = (self.folder.path().join("input"), self.client(line)?);
        fs::write(&path, input.join("\n") + "\n")?;
        client.stdin(File::open(path)?);
        Ok(client)
    }

    /// Replaces the settings of clients that come before those of `krb5.conf`.
    pub fn set_defaults(&self, lines: &str) -> Result<()> {
        Ok(fs::write(self.folder.path().join("first.conf"), format!("[libdefaults]\n{lines}\n"))?)
    }
}

fn confine(program: &Path, words: &str, folder: &Path) -> Command {
    let mut confined = command(program, words);
    confined.current_dir(folder).env("KRB5RCACHEDIR", folder).env("LC_ALL", "C").env("TZ", "UTC");
    confined.env("KRB5_CONFIG", "first.conf:krb5.conf").env("KRB5_KDC_PROFILE", "krb5.conf");
    confined.env("KRB5CCNAME", "FILE:cache").env("KRB5_KTNAME", "FILE:keytab");
    confined
}
