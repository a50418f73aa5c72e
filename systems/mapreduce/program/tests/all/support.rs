//! A folder in which tests run jobs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use model::Random;
use rustix::process::{Pid, test_kill_process};
use serde_json::Value;
use tempfile::TempDir;
use testkit::Cluster;
pub use testkit::wait_for;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-mapreduce");

/// A working folder, with a folder `tmp` for temporary files.
pub struct Folder(TempDir);

impl Folder {
    pub fn new() -> Folder {
        let folder = Folder(tempfile::tempdir().unwrap());
        fs::create_dir(folder.path("tmp")).unwrap();
        folder
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    pub fn list(&self, name: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(name)).unwrap();
        let mut names =
            Vec::from_iter(entries.map(|it| it.unwrap().file_name().into_string().unwrap()));
        names.sort();
        names
    }

    /// Returns the files of an output, one after the other.
    pub fn read(&self, output: &str) -> String {
        let read = |name| fs::read_to_string(self.path(output).join(name)).unwrap();
        self.list(output).into_iter().map(read).collect()
    }

    /// Returns the program with words that `|` separates. Programs find this folder in HERE.
    pub fn command(&self, words: &str) -> Command {
        self.start(PROGRAM, words)
    }

    /// Returns an example with these words.
    pub fn example(&self, name: &str, words: &str) -> Command {
        let mut command = self.start(source(&format!("../examples/{name}.sh")), words);
        let (folder, path) = (Path::new(PROGRAM).parent().unwrap(), std::env::var("PATH").unwrap());
        command.env("PATH", format!("{}:{path}", folder.display()));
        command
    }

    fn start(&self, program: impl AsRef<Path>, words: &str) -> Command {
        let mut command = Command::new(program.as_ref());
        command.args(words.split('|')).current_dir(self.path("")).env("TMPDIR", self.path("tmp"));
        command.env_remove("SYNOD_MAPREDUCE_CLUSTER").env("HERE", self.path(""));
        command
    }

    /// Runs a job that must succeed, and returns its result.
    pub fn run(&self, words: &str) -> Value {
        result(&mut self.command(&format!("run|{words}")))
    }

    /// Runs a job that must succeed, and returns its output, which it then removes.
    pub fn output(&self, words: &str) -> String {
        self.run(&format!("{words}|-output|taken"));
        let text = self.read("taken");
        fs::remove_dir_all(self.path("taken")).unwrap();
        text
    }

    /// Runs a job that must end with this exit code and leave nothing behind. Returns its error.
    pub fn fail(&self, code: i32, words: &str) -> String {
        let before = self.list("");
        let Output { status, stderr, .. } = self.command(&format!("run|{words}")).output().unwrap();
        let error = String::from_utf8(stderr).unwrap();
        assert_eq!(status.code(), Some(code), "{words}: {error}");
        assert_eq!((self.list(""), self.list("tmp")), (before, Vec::new()));
        error
    }

    /// Waits until a program has written its process number into a file, and returns that.
    pub fn pid(&self, file: &str) -> u32 {
        wait_for(file, || {
            fs::read_to_string(self.path(file)).ok()?.strip_suffix('\n')?.parse().ok()
        })
    }
}

/// Starts one node of GFS whose superuser is `root`.
pub fn start_gfs(more: &[&str]) -> Cluster {
    let beside = Path::new(PROGRAM).with_file_name("synod-gfs");
    let program = if beside.exists() { beside } else { "synod-gfs".into() };
    let flags = [&["--trust-user-name", "--superuser=root", "--replication=1"], more].concat();
    Cluster::prepared(program, 1, &flags, |_| {})
}

pub fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Runs a command with `--json`, which must succeed.
pub fn result(command: &mut Command) -> Value {
    let output = command.arg("--json").output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Waits until a process has ended. It may stay a zombie, where nothing collects orphans.
pub fn wait_for_end(pid: u32) {
    let process = Pid::from_raw(pid as i32).unwrap();
    wait_for("the end of a process", || {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        (status.contains("State:\tZ") || test_kill_process(process).is_err()).then_some(())
    });
}

/// Returns lines of three random words, and the sorted lines of their word count.
pub fn words(lines: usize, seed: u64) -> (String, Vec<String>) {
    let (mut random, mut text, mut counts) = (Random::new(seed), String::new(), BTreeMap::new());
    for index in 0..3 * lines {
        let word = format!("é{}", random.below(500) * random.below(4));
        text += &format!("{word}{}", if index % 3 == 2 { '\n' } else { ' ' });
        *counts.entry(word).or_insert(0) += 1;
    }
    (text, counts.iter().map(|(word, count)| format!("{word}\t{count}")).collect())
}

pub fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::from_iter(text.lines());
    lines.sort_unstable();
    lines
}
