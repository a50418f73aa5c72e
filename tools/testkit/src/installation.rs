//! A program in a folder of its own, which finds only the programs that a test puts there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

/// A folder with `bin`, which has the program, and `path`, which is the whole `PATH`.
pub struct Installation {
    folder: TempDir,
    program: PathBuf,
}

impl Installation {
    /// Installs a program under a name.
    pub fn new(original: impl AsRef<Path>, name: &str) -> Installation {
        // A hard link needs the same file system. A program would see through a symbolic one.
        let original = original.as_ref();
        let build = original.parent().expect("A program is in a folder.");
        let folder = tempfile::tempdir_in(build).expect("A temporary folder can be created.");
        for name in ["bin", "path"] {
            fs::create_dir(folder.path().join(name)).expect("A folder can be created.");
        }
        let program = folder.path().join("bin").join(name);
        fs::hard_link(original, &program).expect("The program can be linked.");
        Installation { folder, program }
    }

    /// Adds a shell script, such as `bin/synod-x`.
    pub fn add_script(&self, file: &str, script: &str) {
        // A file that this process writes could be inherited by another test's child, and be busy.
        let write = r#"mkdir -p "${0%/*}" && printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
        let mut shell = Command::new("sh");
        let status = shell.args(["-c", write, file, script]).current_dir(&self.folder).status();
        assert!(status.is_ok_and(|status| status.success()), "cannot write {file}");
    }

    /// Returns the command that runs the program in the folder.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments).current_dir(&self.folder);
        command.env_clear().env("PATH", self.folder.path().join("path"));
        command
    }

    /// Runs the program. Returns its exit code, and its standard output and error as one text.
    pub fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.command(arguments).output().expect("The program starts.");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.code(), text)
    }
}
