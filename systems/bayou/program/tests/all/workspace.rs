//! A folder in which a test runs commands.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use testkit::Running;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-bayou");

pub struct Workspace(TempDir);

/// Returns a path in `systems/bayou`.
pub fn source(path: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path).display().to_string()
}

impl Workspace {
    pub fn empty() -> Workspace {
        Workspace(TempDir::new().unwrap())
    }

    /// Creates the primary `p` with the example's tables, and further replicas.
    pub fn new(others: &[&str]) -> Workspace {
        let it = Workspace::empty();
        it.ok("p", &["create", "--max-steps=100000"]);
        it.ok("p", &["write", "--file", &source("example/rooms.sql")]);
        for name in others {
            it.ok("p", &["invite", "invitation"]);
            it.ok(name, &["create", "--from=invitation"]);
        }
        it
    }

    /// Returns the replicas `p` and `a`, which have both executed these writes.
    pub fn with_writes(writes: &[&str]) -> Workspace {
        let it = Workspace::empty();
        it.ok("p", &["create"]);
        writes.iter().for_each(|sql| _ = it.ok("p", &["write", sql]));
        it.ok("p", &["invite", "invitation"]);
        it.ok("a", &["create", "--from=invitation"]);
        it
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Returns the exit code, and both outputs.
    pub fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = Command::new(PROGRAM).args(arguments).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code(), text.trim_end().into())
    }

    #[track_caller]
    pub fn ok(&self, replica: &str, arguments: &[&str]) -> String {
        let (code, text) = self.run(&[arguments, &["--data", replica]].concat());
        assert_eq!(code, Some(0), "{arguments:?}: {text}");
        text
    }

    #[track_caller]
    pub fn refuses(&self, replica: &str, arguments: &[&str], why: &str) {
        let (code, text) = self.run(&[arguments, &["--data", replica]].concat());
        assert!(code == Some(2) && text.contains(why), "{arguments:?}: {code:?} {text}");
    }

    /// Makes the example's reservation, and returns the name of the write.
    pub fn reserve(&self, replica: &str, title: &str) -> String {
        let (file, title) = (source("example/reserve.json"), format!("title={title}"));
        let text = self.ok(replica, &["write", "--file", &file, "--param", &title]);
        text.split(' ').next().unwrap().into()
    }

    /// Returns the rows of a query, separated by spaces.
    #[track_caller]
    pub fn rows(&self, replica: &str, arguments: &[&str]) -> String {
        let text = self.ok(replica, &[&["read"], arguments].concat());
        Vec::from_iter(text.lines().skip(1)).join(" ").replace('\t', ":")
    }

    /// Carries what one replica lacks from another, through files.
    #[track_caller]
    pub fn carry(&self, from: &str, to: &str) -> String {
        self.ok(to, &["export", "summary", "--summary"]);
        self.ok(from, &["export", "transfer", "--for=summary"]);
        self.ok(to, &["import", "transfer"])
    }

    pub fn copy(&self, from: impl AsRef<Path>, to: &str) {
        std::fs::create_dir(self.path(to)).unwrap();
        for file in self.0.path().join(from).read_dir().unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), self.path(to).join(file.file_name())).unwrap();
        }
    }

    /// Serves a replica, and returns the process and its URL.
    pub fn serve(&self, replica: &str, flags: &[String]) -> (Running, String) {
        let data = format!("--data={}", self.path(replica).display());
        let fixed = ["serve", "--listen=127.0.0.1:0", "--with-parent", &data].map(String::from);
        let mut server = Running::spawn(PROGRAM, &[&fixed, flags].concat());
        server.wait_for("serves at");
        let log = server.log();
        let url = log.split_once("serves at ").unwrap().1.lines().next().unwrap().to_string();
        (server, url)
    }
}
