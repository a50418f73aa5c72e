//! A namespace whose files are texts in memory.

use std::collections::BTreeMap;

use gfs_names::{
    Caller, Change, Command, Contents, Exception, FileId, Layout, Lengths, Mode, Namespace, Query,
    Read, Reply, Status,
};

pub const LAYOUT: Layout = Layout { replication: 3, chunk_size: 16 };
pub const DELETE: Change = Change::Delete { is_recursive: true, purges: false };

pub const VOLUME: u64 = 7;

/// The name of the superuser.
pub const ROOT: &str = "";

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Texts(pub BTreeMap<FileId, String>);

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Example {
    pub names: Namespace,
    pub texts: Texts,
    /// The time of the log, and of day.
    pub time: u64,
}

impl Example {
    /// Returns a namespace in whose root everybody may write.
    pub fn new() -> Example {
        let mut example = Example::default();
        example.ok(ROOT, "/", Change::SetPermission(0o777));
        example
    }

    /// Executes a command. A refusal must change nothing.
    pub fn change(&mut self, user: &str, path: &str, change: Change) -> Reply {
        let command = Command { caller: caller(user), now: self.time, path: path.into(), change };
        let before = self.names.clone();
        let reply = self.names.apply(command.clone(), self.time, &mut self.texts);
        assert!(!reply.is_refusal() || self.names == before, "{command}: {reply}");
        reply
    }

    #[track_caller]
    pub fn ok(&mut self, user: &str, path: &str, change: Change) -> Reply {
        let reply = self.change(user, path, change);
        assert!(!reply.is_refusal(), "{reply}");
        reply
    }

    #[track_caller]
    pub fn refusal(&mut self, user: &str, path: &str, change: Change) -> Exception {
        match self.change(user, path, change) {
            Reply::Refused(refusal) => refusal.exception,
            reply => panic!("{path} is not refused: {reply}"),
        }
    }

    pub fn read(&self, user: &str, path: &str, read: Read) -> Reply {
        self.names.query(&Query { caller: caller(user), path: path.into(), read }, &self.texts)
    }

    /// Creates or overwrites a file.
    #[track_caller]
    pub fn put(&mut self, user: &str, path: &str, text: &str) -> FileId {
        let file = self.ok(user, path, create()).file().unwrap();
        self.texts.0.insert(file, text.into());
        file
    }

    pub fn status(&self, path: &str) -> Option<Status> {
        if let Reply::Status(it) = self.read(ROOT, path, Read::Status) { Some(it) } else { None }
    }

    pub fn text(&self, path: &str) -> Option<&str> {
        Some(&self.texts.0[&self.status(path)?.file])
    }

    /// Executes the commands that are due, and returns their number.
    pub fn sweep(&mut self) -> usize {
        let mut count = 0;
        while let Some((_, command)) = self.names.due().filter(|(time, _)| *time <= self.time) {
            self.names.apply(command, self.time, &mut self.texts);
            count += 1;
        }
        count
    }
}

pub fn create() -> Change {
    let mode = Mode::exactly(0o644);
    Change::Create { mode, layout: LAYOUT, overwrites: true, creates_parents: true }
}

pub fn mkdirs() -> Change {
    Change::MakeDirectories(Mode::exactly(0o777))
}

pub fn caller(user: &str) -> Caller {
    Caller { user: user.into(), groups: Vec::new(), is_superuser: user == ROOT }
}

impl Contents for Texts {
    fn share(&mut self, from: FileId, to: FileId) {
        let text = self.0.get(&from).cloned().unwrap_or_default();
        self.0.entry(to).or_default().push_str(&text);
    }

    fn truncate(&mut self, file: FileId, length: u64) {
        self.0.entry(file).or_default().truncate(length as usize);
    }

    fn extend(&mut self, file: FileId, _: Layout, length: u64) -> bool {
        let zeros = (length - self.length(file)) as usize;
        (zeros <= 100)
            .then(|| self.0.entry(file).or_default().push_str(&"0".repeat(zeros)))
            .is_some()
    }

    fn remove(&mut self, file: FileId) {
        self.0.remove(&file);
    }

    fn set_replication(&mut self, _: FileId, _: u8) {}
}

impl Lengths for Texts {
    fn length(&self, file: FileId) -> u64 {
        self.0.get(&file).map_or(0, |text| text.len() as u64)
    }

    fn volume(&self) -> u64 {
        VOLUME
    }

    fn has_writer(&self, file: FileId) -> bool {
        self.0.get(&file).is_some_and(|text| text.ends_with("..."))
    }
}
