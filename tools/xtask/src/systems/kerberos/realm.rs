//! A realm on loopback, served by Synod or by MIT's KDC, and MIT's clients for it.
//!
//! Debian's `/etc/krb5.conf` names hosts on the internet, so every command gets a file of its own.

use std::fs::{self, File};
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use crate::install;
use crate::process::{Background, Run, command};
use crate::workspace::kept_folder;

pub const START_TIMEOUT: Duration = Duration::from_secs(60);

pub const ENCTYPES: [&str; 4] = [
    "aes256-cts-hmac-sha1-96",
    "aes128-cts-hmac-sha1-96",
    "aes256-cts-hmac-sha384-192",
    "aes128-cts-hmac-sha256-128",
];

/// The principal with random keys that every realm here has. The file `keytab` has them.
pub const SERVICE: &str = "host/localhost";

/// A running KDC. Dropping it stops it.
pub struct Realm {
    pub server: Background,
    pub ports: Vec<u16>,
    program: PathBuf,
    pub folder: TempDir,
}

/// Returns a program of MIT's server. Debian would start an installed one, so it is only unpacked.
pub fn mit_server(name: &str) -> Result<PathBuf> {
    Ok(mit_servers()?.join("usr/sbin").join(name))
}

fn mit_servers() -> Result<PathBuf> {
    // This package brings the libraries of MIT.
    install::debian("kadmin", "krb5-user")?;
    unpack("mit-servers", "krb5-kdc krb5-admin-server libverto1 libverto-libev1 libev4")
}

/// Unpacks packages of Debian into a kept directory, and returns that. It has a link `libraries`.
pub fn unpack(name: &str, packages: &str) -> Result<PathBuf> {
    let folder = kept_folder(name)?;
    if !folder.join("libraries").exists() {
        let unpack = r#"set -e
            apt-get -qq download $0 || { apt-get -qq update; apt-get -qq download $0; }
            for package in *.deb; do dpkg -x "$package" .; done
            ln -s usr/lib/*-linux-gnu* libraries"#;
        let unpacked = command("sh", "-c").args([unpack, packages]).current_dir(&folder).read();
        unpacked.with_context(|| format!("cannot unpack {packages}, which needs Debian"))?;
    }
    Ok(folder)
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
            let mut list = command(&realm.program, &format!("list --endpoints 127.0.0.1:{port}"));
            realm.server.wait_for(START_TIMEOUT, || list.read())?;
        }
        realm.administer(&format!("add {SERVICE}"))?;
        realm.administer(&format!("keytab {SERVICE} keytab"))?;
        Ok(realm)
    }

    /// Runs MIT's KDC with our usual limits, without a log, and with these flags.
    pub fn of_mit(flags: &str) -> Result<Realm> {
        Realm::of_mit_named("SYNOD.TEST", flags)
    }

    /// Runs such a KDC for a realm with any name.
    pub fn of_mit_named(name: &str, flags: &str) -> Result<Realm> {
        let plugins = mit_servers()?.join("libraries/krb5/plugins/kdb");
        let plugins = plugins.display();
        let (port, folder) = (ports::reserve(1), tempfile::tempdir()?);
        let (address, path) = (format!("127.0.0.1:{port}"), folder.path().display());
        let configuration = format!(
            "[libdefaults]\ndefault_realm = {name}\ndns_lookup_kdc = false\n\
             dns_lookup_realm = false\ndns_uri_lookup = false\ndns_canonicalize_hostname = false\n\
             qualify_shortname = \"\"\nrdns = false\n[logging]\ndefault = FILE:/dev/null\n\
             [dbmodules]\ndb_module_dir = {plugins}\n\
             [realms]\n{name} = {{\nkdc = {address}\nkdc_listen = {address}\n\
             kdc_tcp_listen = {address}\ndatabase_name = {path}/principals\n\
             key_stash_file = {path}/stash\nmax_life = 1d\nmax_renewable_life = 7d\n\
             default_principal_flags = +preauth\ndisable_pac = true\n}}\n"
        );
        fs::write(folder.path().join("krb5.conf"), configuration)?;
        let within = |name, words: &str| tool(name, words, folder.path());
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
        let words = format!("{words} --endpoints 127.0.0.1:{}", self.ports[0]);
        self.confined(&self.program, &words).read()
    }

    /// Returns a command of one of MIT's tools for its database.
    pub fn tool(&self, name: &str, words: &str) -> Result<Command> {
        tool(name, words, self.folder.path())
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

fn tool(name: &str, words: &str, folder: &Path) -> Result<Command> {
    let mut tool = confine(&mit_server(name)?, words, folder);
    tool.env("LD_LIBRARY_PATH", mit_servers()?.join("libraries"));
    Ok(tool)
}

fn confine(program: &Path, words: &str, folder: &Path) -> Command {
    let mut confined = command(program, words);
    confined.current_dir(folder).env("KRB5RCACHEDIR", folder).env("LC_ALL", "C").env("TZ", "UTC");
    confined.env("KRB5_CONFIG", "first.conf:krb5.conf").env("KRB5_KDC_PROFILE", "krb5.conf");
    confined.env("KRB5CCNAME", "FILE:cache").env("KRB5_KTNAME", "FILE:keytab");
    confined
}

/// Checks that a command succeeds, and prints a text.
pub fn shows(mut client: Command, text: &str) -> Result<()> {
    let out = client.read()?;
    ensure!(out.contains(text), "{client:?} does not show {text:?}:\n{out}");
    Ok(())
}

/// Checks that a command fails with a text.
pub fn refuses(mut client: Command, text: &str) -> Result<()> {
    let ended = client.capture()?;
    let is_refused = !ended.status.success() && ended.err.contains(text);
    ensure!(is_refused, "{client:?} does not fail with {text:?}:\n{}", ended.err);
    Ok(())
}
