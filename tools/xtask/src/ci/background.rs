//! Runs steps of CI in a second process, whose output is printed when it ends.

use std::fs::File;
use std::io::{self, Seek};

use anyhow::{Result, ensure};

use crate::process::{Background, Run};
use crate::workspace::in_root;

/// With this niceness, a compiler gets a third of the time of a node that competes with it. With
/// the highest, it would never finish on a busy machine.
const NICENESS: &str = "5";

/// Steps that are running in the background.
pub struct BackgroundSteps {
    process: Background,
    output: File,
}

impl BackgroundSteps {
    /// Starts the steps. They run one after the other, also after a failure.
    pub fn start(names: &[&str]) -> Result<BackgroundSteps> {
        println!("== in the background: {}\n", names.join(", "));
        let output = tempfile::tempfile()?;
        let process = in_root("nice", &format!("-n {NICENESS} cargo xtask ci --keep-going"))
            .args(names)
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?)
            .start()?;
        Ok(BackgroundSteps { process, output })
    }

    /// Waits for the steps, and prints their output. Fails if one of them has failed.
    pub fn finish(mut self) -> Result<()> {
        let status = self.process.child.wait()?;
        self.output.rewind()?;
        io::copy(&mut self.output, &mut io::stdout())?;
        ensure!(status.success(), "a step in the background failed ({status})");
        Ok(())
    }
}
