//! The servers of `up` and their mounts, in a temporary directory.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::install::debian;
use crate::process::{Background, Run, command};
use crate::workspace::find_or_build;

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Writes a C project of `$1` files that share twenty headers.
pub const PROJECT: &str = r#"project() {
    mkdir -p include src
    for h in $(seq 20); do
        echo "static inline int h$h(int x) { return x + $h; }" > include/h$h.h
    done
    for n in $(seq $1); do
        { echo '#include <stdio.h>'; seq -f '#include "h%g.h"' 20; } > src/f$n.c
        echo "int f$n(void) { return h1($n); }" >> src/f$n.c
    done
    printf '#include <stdio.h>\nint f2(void);\nint main(void) { printf("%%d", f2()); }\n' \
        > src/main.c
    printf 'program: $(patsubst %%.c,%%.o,$(wildcard src/*.c))\n' > Makefile
    printf '\t$(CC) -o $@ $^\nCFLAGS = -Iinclude -MMD\n-include src/*.d\n' >> Makefile
}"#;

/// A cluster. Dropping it takes its mounts away.
pub struct Site {
    mounts: BTreeMap<String, Background>,
    servers: Option<Background>,
    program: PathBuf,
    port: u16,
    pub folder: TempDir,
}

/// Builds GFS if the program would not find it.
pub fn provide_gfs(program: &Path) -> Result<()> {
    find_or_build(program, "synod-gfs").map(drop)
}

impl Site {
    /// Runs `up`.
    pub fn start(program: &Path) -> Result<Site> {
        debian("fusermount3", "fuse3")?;
        provide_gfs(program)?;
        let (folder, port) = (tempfile::tempdir()?, ports::reserve(30));
        fs::set_permissions(&folder, Permissions::from_mode(0o755))?;
        let mut site = Site {
            mounts: BTreeMap::new(),
            servers: None,
            program: absolute(program)?,
            port,
            folder,
        };
        site.start_servers().map(|()| site)
    }

    pub fn start_servers(&mut self) -> Result<()> {
        let mut up = self.command(&format!("up --base-port {}", self.port));
        let mut servers = up.stdout(Stdio::null()).start()?;
        servers.wait_for(START_TIMEOUT, || {
            command(&self.program, &format!("members 127.0.0.1:{}", self.port + 1)).read()
        })?;
        self.servers = Some(servers);
        Ok(())
    }

    pub fn stop_servers(&mut self) -> Result<()> {
        self.servers.take().context("the servers do not run")?.stop()
    }

    /// Mounts a directory. If it is mounted already, its process is killed first.
    pub fn mount(&mut self, name: &str, flags: &str) -> Result<()> {
        self.mounts.remove(name).iter_mut().for_each(Background::kill);
        let mut process =
            self.command(&format!("mount {name} {flags}")).stdout(Stdio::null()).start()?;
        process.wait_for(START_TIMEOUT, || {
            self.shell(&format!("stat -f {name}; coda status {name}"))
        })?;
        self.mounts.insert(name.into(), process);
        Ok(())
    }

    /// Returns a command of the program that uses these servers.
    pub fn command(&self, words: &str) -> Command {
        self.in_folder(command(&self.program, words))
    }

    /// Runs a script in which `coda` is the program, and returns its output.
    pub fn shell(&self, script: &str) -> Result<String> {
        let mut shell = self.in_folder(command("timeout", "600 sh -ec"));
        shell.arg(format!("coda() {{ \"$CODA\" \"$@\"; }}\n{script}")).env("CODA", &self.program);
        Ok(shell.read()?.trim_end().into())
    }

    /// Syncs mounts in turn.
    pub fn sync(&self, names: &str) -> Result<()> {
        self.shell(&format!("for it in {names}; do coda reconnect $it --patience 60; done"))
            .map(drop)
    }

    fn in_folder(&self, mut command: Command) -> Command {
        let servers = [0, 10, 20].map(|offset| format!("127.0.0.1:{}", self.port + offset));
        command.current_dir(&self.folder).env("SYNOD_CODA_SERVERS", servers.join(","));
        command.env_remove("SYNOD_CODA_TOKEN_FILE");
        command
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for (name, mut process) in std::mem::take(&mut self.mounts) {
            process.kill();
            _ = command("fusermount3", "-uz").arg(self.folder.path().join(name)).capture();
        }
    }
}
