//! Servers and mounts in a temporary folder.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use testkit::{Cluster, Running};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-coda");

/// Servers with one node of GFS, and a folder with their token.
pub struct Site {
    pub servers: Cluster,
    pub gfs: Cluster,
    pub folder: TempDir,
}

/// A mount. Dropping it kills its process, and takes the mount away.
pub struct Mount {
    pub process: Option<Running>,
    folder: PathBuf,
}

/// Returns whether a test can mount, and run the programs that use a mount.
pub fn has_fuse() -> bool {
    let can_open = File::options().read(true).write(true).open("/dev/fuse").is_ok();
    let is_installed = |program: &str| Command::new(program).arg("--version").output().is_ok();
    let has_fuse = can_open && ["fusermount3", "python3", "git"].into_iter().all(is_installed);
    if !has_fuse {
        eprintln!("SKIPPED: tests of mounts need /dev/fuse, fuse3, python3 and git");
    }
    has_fuse
}

pub fn gfs_program() -> PathBuf {
    let beside = Path::new(PROGRAM).with_file_name("synod-gfs");
    if beside.exists() { beside } else { "synod-gfs".into() }
}

impl Site {
    pub fn new(nodes: u16) -> Site {
        Site::prepared(nodes, &[], |_| {})
    }

    pub fn prepared(nodes: u16, flags: &[&str], prepare: impl FnOnce(&Path)) -> Site {
        let (folder, gfs) = (
            tempfile::tempdir().unwrap(),
            Cluster::prepared(gfs_program(), 1, &["--trust-user-name"], |_| {}),
        );
        fs::write(folder.path().join("token"), "the secret of this test").unwrap();
        let own = [
            format!("--token-file={}/token", folder.path().display()),
            format!("--gfs={}", gfs.endpoint(0)),
        ];
        let flags = [&own.each_ref().map(String::as_str), flags].concat();
        Site { servers: Cluster::prepared(PROGRAM, nodes, &flags, prepare), gfs, folder }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn mount(&self, name: &str, flags: &[&str]) -> Mount {
        let mut mount = self.begin_mount(name, flags);
        mount.process.as_mut().unwrap().wait_for("mounted");
        mount
    }

    /// Mounts with a shared library of the folder preloaded.
    pub fn mount_with_library(&self, name: &str, library: &str) -> Mount {
        let preload = format!("LD_PRELOAD={}", self.path(library).display());
        let arguments = [vec![preload, PROGRAM.into()], self.mount_arguments(name, &[])].concat();
        let mut process = Running::spawn("env", &arguments);
        process.wait_for("mounted");
        Mount { process: Some(process), folder: self.path(name) }
    }

    /// Mounts in a namespace of process ids, from which no other program is visible. Returns `None`
    /// if this user may not create one.
    pub fn mount_in_container(&self, name: &str) -> Option<Mount> {
        let flags = ["--pid", "--kill-child"];
        let attempt = Command::new("unshare").args(flags).arg("true").output();
        if !attempt.is_ok_and(|it| it.status.success()) {
            eprintln!("SKIPPED: a mount in a container needs `unshare --pid`");
            return None;
        }
        let mut arguments = Vec::from_iter(flags.into_iter().chain([PROGRAM]).map(String::from));
        arguments.extend(self.mount_arguments(name, &[]));
        let mut process = Running::spawn("unshare", &arguments);
        process.wait_for("mounted");
        Some(Mount { process: Some(process), folder: self.path(name) })
    }

    pub fn begin_mount(&self, name: &str, flags: &[&str]) -> Mount {
        let process = Running::spawn(PROGRAM, &self.mount_arguments(name, flags));
        Mount { process: Some(process), folder: self.path(name) }
    }

    fn mount_arguments(&self, name: &str, flags: &[&str]) -> Vec<String> {
        let mut own =
            vec!["mount".into(), self.path(name).display().to_string(), "--with-parent".into()];
        if !flags.contains(&"--endpoints") {
            own.push(format!("--endpoints={}", self.endpoints()));
        }
        if !flags.contains(&"--token-file") {
            own.push(format!("--token-file={}", self.path("token").display()));
        }
        Vec::from_iter(own.into_iter().chain(flags.iter().map(ToString::to_string)))
    }

    /// Runs a script in the folder, where `coda` and `gfs` are the programs. Returns whether it has
    /// succeeded, and all that it has printed.
    pub fn try_shell(&self, script: &str) -> (bool, String) {
        let prelude =
            r#"exec 2>&1; coda() { "$CODA" "$@"; }; gfs() { "$GFS" "$@" --endpoints $NODE; }"#;
        let mut shell = Command::new("timeout");
        shell.args(["60", "sh", "-ec", &format!("{prelude}\n{script}")]).current_dir(&self.folder);
        shell.env("CODA", PROGRAM).env("GFS", gfs_program()).env("NODE", self.gfs.endpoint(0));
        shell.env("SYNOD_CODA_SERVERS", self.endpoints()).env("LC_ALL", "C");
        let output = shell.env("SYNOD_CODA_TOKEN_FILE", self.path("token")).output().unwrap();
        (output.status.success(), String::from_utf8_lossy(&output.stdout).trim_end().into())
    }

    #[track_caller]
    pub fn shell(&self, script: &str) -> String {
        let (has_succeeded, output) = self.try_shell(script);
        assert!(has_succeeded, "{script}\n{output}");
        output
    }

    #[track_caller]
    pub fn fails(&self, script: &str, expected: &str) {
        let (has_succeeded, output) = self.try_shell(script);
        assert!(!has_succeeded && output.contains(expected), "{script}\n{output}");
    }

    /// Syncs mounts in turn. A busy machine may need several elections meanwhile.
    #[track_caller]
    pub fn sync(&self, names: &str) {
        self.shell(&format!("for it in {names}; do coda reconnect $it --patience 50; done"));
    }

    pub fn status(&self, name: &str) -> Value {
        serde_json::from_str(&self.shell(&format!("coda status {name} --json"))).unwrap()
    }

    fn endpoints(&self) -> String {
        Vec::from_iter(self.servers.nodes().map(|it| self.servers.endpoint(it))).join(",")
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        self.process = None;
        _ = Command::new("fusermount3").arg("-uz").arg(&self.folder).output();
    }
}
