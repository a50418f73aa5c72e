//! The sidecar proxy, with example services behind it.

pub mod bench;
pub mod checks;
pub mod differential;

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;

use crate::install;
use crate::process::{Background, Run, command};

/// The time that a server gets to open its port on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts servers on loopback. Their directory has certificates for `front`, `shop` and `stranger`.
struct Servers {
    program: PathBuf,
    folder: TempDir,
}

impl Servers {
    fn new(program: &Path) -> Result<Servers> {
        let (program, folder) = (std::path::absolute(program)?, tempfile::tempdir()?);
        command(&program, "certify front shop stranger --authority").arg(folder.path()).read()?;
        Ok(Servers { program, folder })
    }

    /// Starts an example service. `words` begin with its name.
    fn example(&self, port: u16, words: &str) -> Result<Background> {
        self.start(&self.program, &format!("example {words} --listen 127.0.0.1:{port}"), port)
    }

    /// Starts a build of our proxy with a file that opens this port.
    fn proxy(&self, program: &Path, port: u16, config: &str) -> Result<Background> {
        fs::write(self.folder.path().join(format!("{port}.toml")), config)?;
        self.start(program, &format!("proxy --config {port}.toml"), port)
    }

    /// Starts HAProxy with the options of its `bind` and its `server` lines. It chooses its own
    /// threads and limits: under a low `maxconn`, it would close connections that it could reuse.
    fn haproxy(&self, program: &Path, hop: &Hop, bind: &str, server: &str) -> Result<Background> {
        let (port, mode) = (hop.port, hop.protocol);
        let mut config = format!(
            "global\n fd-hard-limit 65536\n h1-accept-payload-with-any-method\n\
             listen hop\n mode {mode}\n balance roundrobin\n \
             timeout connect 1m\n timeout client 1m\n timeout server 1m\n \
             bind 127.0.0.1:{port} {bind}\n"
        );
        config += if mode == "http" { " http-reuse always\n" } else { "" };
        config.extend(hop.to.iter().map(|to| format!(" server s{to} 127.0.0.1:{to} {server}\n")));
        fs::write(self.folder.path().join(format!("{port}.cfg")), config)?;
        self.start(program, &format!("-db -f {port}.cfg"), port)
    }

    /// Returns a `curl` that ignores its user's settings.
    fn curl(&self, words: &str) -> Result<Command> {
        let mut curl =
            command(install::debian("curl", "curl")?, "-q --no-progress-meter --noproxy * -m 60");
        curl.args(words.split_whitespace()).current_dir(&self.folder);
        Ok(curl)
    }

    fn start(&self, program: &Path, words: &str, port: u16) -> Result<Background> {
        let mut server = command(std::path::absolute(program)?, words);
        let mut server = server.current_dir(&self.folder).stdout(Stdio::null()).start()?;
        server.wait_for(START_TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", port))?))?;
        Ok(server)
    }
}

/// A port of a proxy, and the ports of the instances of `shop` to which it leads.
struct Hop<'a> {
    port: u16,
    to: &'a [u16],
    /// `http` or `tcp`.
    protocol: &'a str,
}

impl Hop<'_> {
    /// Returns our settings for it, as a table with this head.
    fn table(&self, head: &str) -> String {
        let Hop { port, to, protocol } = self;
        let to = Vec::from_iter(to.iter().map(|port| format!("127.0.0.1:{port}")));
        format!(
            "{head}\nservice = 'shop'\nlisten = '127.0.0.1:{port}'\nto = {to:?}\n\
             protocol = '{protocol}'\nconnect_timeout = '1m'\n"
        )
    }
}

/// The beginnings of the files of the two proxies of a call with mutual TLS.
const CALLER: &str = "certificates = 'front'\n[[upstream]]";
const CALLEE: &str = "certificates = 'shop'\n[inbound]\nallow = ['front']";
