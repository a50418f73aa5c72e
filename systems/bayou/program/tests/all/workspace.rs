//! A folder in which a test runs commands.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock};

use synod_bayou::testing::Directory;
use tempfile::TempDir;
use testkit::Running;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-bayou");

/// The result of each set-up that a test has asked for.
static SET_UPS: Mutex<BTreeMap<String, Arc<OnceLock<Vec<Entry>>>>> = Mutex::new(BTreeMap::new());

pub struct Workspace(TempDir);

/// A file, or a directory, which has no content.
struct Entry {
    path: PathBuf,
    permissions: Permissions,
    content: Option<Vec<u8>>,
}

/// Returns all that is below `root/directory`, each directory before its files.
fn read_tree(root: &Path, directory: &Path) -> Vec<Entry> {
    let mut entries = Vec::new();
    for file in root.join(directory).read_dir().unwrap().map(Result::unwrap) {
        let path = directory.join(file.file_name());
        let metadata = file.metadata().unwrap();
        let content = metadata.is_file().then(|| fs::read(file.path()).unwrap());
        entries.push(Entry { path: path.clone(), permissions: metadata.permissions(), content });
        if metadata.is_dir() {
            entries.extend(read_tree(root, &path));
        }
    }
    entries
}

/// Returns a path in `systems/bayou`.
pub fn source(path: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path).display().to_string()
}

/// Separates rows by spaces, and their values by colons.
pub fn join(rows: Vec<Vec<String>>) -> String {
    Vec::from_iter(rows.iter().map(|row| row.join(":"))).join(" ")
}

impl Workspace {
    pub fn empty() -> Workspace {
        Workspace(TempDir::new().unwrap())
    }

    /// Creates the primary `p` with the example's tables, and further replicas.
    pub fn new(others: &[&str]) -> Workspace {
        Workspace::shared(format!("new {others:?}"), |it| {
            it.ok("p", &["create", "--max-steps=100000", "--keys=sequential"]);
            it.ok("p", &["write", "--file", &source("example/rooms.sql")]);
            for name in others {
                it.ok("p", &["invite", "invitation"]);
                it.ok(name, &["create", "--from=invitation"]);
            }
        })
    }

    /// Returns the replicas `p` and `a`, which have both executed these writes.
    pub fn with_writes(writes: &[&str]) -> Workspace {
        Workspace::shared(format!("with {writes:?}"), |it| {
            let primary = Directory::create(&it.path("p")).unwrap();
            primary.write(writes).unwrap();
            primary.invite(&it.path("a")).unwrap();
        })
    }

    /// Returns a workspace with the files that a set-up leaves. The set-up of each name runs once.
    fn shared(name: String, set_up: impl FnOnce(&Workspace)) -> Workspace {
        let cell = SET_UPS.lock().unwrap().entry(name).or_default().clone();
        let entries = cell.get_or_init(|| {
            let original = Workspace::empty();
            set_up(&original);
            read_tree(original.0.path(), Path::new(""))
        });
        let it = Workspace::empty();
        for Entry { path, permissions, content } in entries {
            let path = it.0.path().join(path);
            match content {
                Some(bytes) => fs::write(&path, bytes).unwrap(),
                None => fs::create_dir(&path).unwrap(),
            }
            fs::set_permissions(path, permissions.clone()).unwrap();
        }
        it
    }

    /// Opens a replica in this process, which costs far less than a command.
    #[track_caller]
    pub fn open(&self, replica: &str) -> Directory {
        Directory::open(&self.path(replica)).unwrap()
    }

    #[track_caller]
    pub fn write(&self, replica: &str, writes: &[&str]) {
        self.open(replica).write(writes).unwrap();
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
        if let [query] = arguments {
            return join(self.open(replica).read(query).unwrap());
        }
        let text = self.ok(replica, &[&["read"], arguments].concat());
        Vec::from_iter(text.lines().skip(1)).join(" ").replace('\t', ":")
    }

    /// Sends one replica what it lacks from another, in this process.
    #[track_caller]
    pub fn send(&self, from: &str, to: &str) {
        let receiver = self.open(to);
        receiver.import(&self.open(from).export(Some(&receiver)).unwrap()).unwrap();
    }

    /// Does the same through the file `transfer`, and returns what the command `import` prints.
    #[track_caller]
    pub fn carry(&self, from: &str, to: &str) -> String {
        let transfer = self.open(from).export(Some(&self.open(to))).unwrap();
        fs::write(self.path("transfer"), transfer).unwrap();
        self.ok(to, &["import", "transfer"])
    }

    /// Lets `a` and `p` exchange all writes, and checks that all their databases are then equal.
    #[track_caller]
    pub fn settle(&self) {
        self.send("a", "p");
        self.send("p", "a");
        let expected = self.dump("p/committed.db");
        for file in ["p/tentative.db", "a/committed.db", "a/tentative.db"] {
            assert_eq!(self.dump(file), expected, "{file}");
        }
    }

    /// Returns all stored rows of an SQLite file.
    pub fn dump(&self, file: &str) -> Vec<String> {
        let database = rusqlite::Connection::open(self.path(file)).unwrap();
        let tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage ORDER BY 1";
        let mut tables = database.prepare(tables).unwrap();
        let mut all = Vec::new();
        for table in tables.query_map([], |row| row.get::<_, String>(0)).unwrap() {
            let table = table.unwrap();
            let mut query = database.prepare(&format!("SELECT * FROM \"{table}\"")).unwrap();
            let width = query.column_count();
            let mut rows = query.query([]).unwrap();
            while let Some(row) = rows.next().unwrap() {
                let values = Vec::from_iter((0..width).map(|at| row.get_ref_unwrap(at)));
                all.push(format!("{table} {values:?}"));
            }
        }
        all
    }

    pub fn copy(&self, from: impl AsRef<Path>, to: &str) {
        fs::create_dir(self.path(to)).unwrap();
        for file in self.0.path().join(from).read_dir().unwrap().map(Result::unwrap) {
            fs::copy(file.path(), self.path(to).join(file.file_name())).unwrap();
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
