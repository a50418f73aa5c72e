//! A Bigtable for the program: ours, or Google's emulator.

use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;

use crate::process::{Background, Run, command};
use crate::systems::bigtable::servers::go_program;
use crate::workspace::find_or_build;

const START_TIMEOUT: Duration = Duration::from_secs(120);

/// A running Bigtable with the tables of `up`.
pub struct Servers {
    _process: Background,
    pub folder: TempDir,
    program: PathBuf,
    port: u16,
}

impl Servers {
    /// Runs `up`. It builds the programs that `up` needs and would not find.
    pub fn of_synod(program: &Path) -> Result<Servers> {
        for package in ["synod-etcd", "synod-gfs", "synod-bigtable"] {
            find_or_build(program, package)?;
        }
        let port = ports::reserve(30);
        Servers::start(
            program,
            port,
            command(absolute(program)?, &format!("up --base-port {port}")),
        )
    }

    pub fn of_google(program: &Path) -> Result<Servers> {
        let port = ports::reserve(1);
        let emulator = command(go_program()?, &format!("emulator 127.0.0.1:{port}"));
        Servers::start(program, port, emulator)
    }

    /// Returns a command of the program that uses these servers.
    pub fn client(&self, words: &str) -> Command {
        let mut client = command(&self.program, words);
        client.env("BIGTABLE_EMULATOR_HOST", format!("127.0.0.1:{}", self.port));
        client
    }

    fn start(program: &Path, port: u16, mut server: Command) -> Result<Servers> {
        let (folder, program) = (tempfile::tempdir()?, absolute(program)?);
        let mut process = server.current_dir(folder.path()).stdout(Stdio::null()).start()?;
        let words = format!("create accounts documents duplicates --bigtable 127.0.0.1:{port}");
        process.wait_for(START_TIMEOUT, || command(&program, &words).read())?;
        Ok(Servers { _process: process, folder, program, port })
    }
}
