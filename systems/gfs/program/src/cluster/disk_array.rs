//! The threads of a chunkserver with several disks. [`DiskArray`] makes the decisions.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use gfs::disk::{DiskArray, Done, Fault, Health, Job, JobId, probe};
use gfs::node::Call;
use node::health::Problem;
use node::{Config, DiskFiles, Handle};

use super::disk::{Disk, replica_files};
use super::journal::{FORMAT, SharedJournal};
use super::sync_times::SyncTimes;
use super::{Process, lock, report};

/// The time after which a disk that does not answer a probe counts as failed. The kernel gives a
/// command as long.
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);

/// The retries of a listing, and the pause before each. A failed disk delays the start by 5 s.
const LIST_RETRIES: u32 = 5;
const LIST_PAUSE: Duration = Duration::from_secs(1);

/// ENOMEM, ENFILE and EMFILE, which have these numbers on every Unix.
const SHORTAGES: [i32; 3] = [12, 23, 24];

/// The disks of a node. The first is that of its data directory, which takes new replicas only
/// if it is named as a disk too.
pub struct Disks {
    array: Arc<Mutex<DiskArray>>,
    threads: Vec<Disk>,
    inspector: mpsc::Sender<Chore>,
}

enum Chore {
    List(JobId),
    Measure(JobId),
    /// Reports the result of a job that no disk can run.
    Refuse(JobId, Fault),
}

/// The thread that runs the jobs which concern all disks.
struct Inspector {
    node: Handle<Process>,
    array: Arc<Mutex<DiskArray>>,
    files: Vec<DiskFiles>,
    journals: Vec<Arc<SharedJournal>>,
    /// The reasons of all failures so far.
    failures: Vec<String>,
}

impl Disks {
    pub fn start(
        node: &Handle<Process>,
        config: &Config,
        directories: &[PathBuf],
        reserve: u64,
        sync_times: &mut SyncTimes,
    ) -> Disks {
        let data = config.data.canonicalize().ok();
        let is_data =
            |directory: &&PathBuf| data.is_some() && directory.canonicalize().ok() == data;
        let (named, directories): (Vec<_>, Vec<_>) = directories.iter().partition(is_data);
        let others = directories.iter().map(|_| true);
        let takes_replicas = [!named.is_empty()].into_iter().chain(others);
        let array = Arc::new(Mutex::new(DiskArray::new(takes_replicas, reserve)));
        let all = [&config.data].into_iter().chain(directories);
        let files = Vec::from_iter(all.map(|it| sync_times.add(replica_files(it, config))));
        let journals = Vec::from_iter(files.iter().map(SharedJournal::start));
        let start = |(files, journal)| {
            let array = array.clone();
            Disk::start(node, files, journal, move |id, result| lock(&array).finish(id, result))
        };
        let threads = files.iter().zip(&journals).map(start).collect();
        let (inspector, chores) = mpsc::channel();
        let own = Inspector {
            node: node.clone(),
            array: array.clone(),
            files,
            journals,
            failures: vec![],
        };
        thread::spawn(move || own.run(&chores));
        Disks { array, threads, inspector }
    }

    pub fn run(&self, id: JobId, job: Job) {
        let chore = match job {
            Job::List => Chore::List(id),
            Job::Measure => Chore::Measure(id),
            job => match lock(&self.array).begin(id, &job) {
                Ok(disk) => return self.threads[disk].run(id, job),
                Err(fault) => Chore::Refuse(id, fault),
            },
        };
        _ = self.inspector.send(chore); // The thread ends only with a panic, which has said why.
    }

    pub fn array(&self) -> Arc<Mutex<DiskArray>> {
        self.array.clone()
    }
}

impl Inspector {
    fn run(mut self, chores: &mpsc::Receiver<Chore>) {
        let mut locks = Vec::new();
        for disk in 0..self.files.len() {
            match claim(self.files[disk].root()) {
                Ok(file) => locks.push(file),
                Err(why) => self.fail(disk, &why),
            }
        }
        for chore in chores {
            let (id, result) = match chore {
                Chore::List(id) => (id, self.list()),
                Chore::Measure(id) => (id, Ok(self.measure())),
                Chore::Refuse(id, fault) => (id, Err(fault)),
            };
            report(&self.node, &Call::Finished(id, result));
        }
    }

    fn list(&mut self) -> Result<Done, Fault> {
        let mut listed = vec![Vec::new(); self.files.len()];
        for (disk, _) in self.working() {
            let list = || self.journals[disk].run(Job::List, &mut self.files[disk]);
            match retry(LIST_PAUSE, list) {
                Ok(Done::Listed(names)) => listed[disk] = names,
                // The chunkserver warns, and asks again.
                Err(fault) if is_shortage(&fault) => return Err(fault),
                other => self.fail(disk, &describe(other.err())),
            }
        }
        Ok(lock(&self.array).merge(listed, &mut self.files, FORMAT))
    }

    fn measure(&mut self) -> Done {
        for (disk, health) in self.working() {
            let mut files = self.files[disk].clone();
            let (sender, result) = mpsc::channel();
            // A probe of a disk that hangs never returns.
            let work = move || _ = sender.send(probe(&mut files, health));
            if thread::Builder::new().spawn(work).is_err() {
                continue;
            }
            match result.recv_timeout(PROBE_TIMEOUT) {
                Ok(Ok(probed)) => lock(&self.array).note_probe(disk, health, probed),
                Ok(Err(fault)) if is_shortage(&fault) => {}
                Ok(Err(fault)) => self.fail(disk, &describe(Some(fault))),
                Err(_) => self.fail(disk, "it does not answer"),
            }
        }
        lock(&self.array).measure()
    }

    fn working(&self) -> Vec<(usize, Health)> {
        let array = lock(&self.array);
        let all = (0..self.files.len()).map(|disk| (disk, array.health(disk)));
        all.filter(|(_, health)| *health != Health::Failed).collect()
    }

    fn fail(&mut self, disk: usize, why: &str) {
        let jobs = lock(&self.array).fail(disk);
        for id in jobs {
            report(&self.node, &Call::Finished(id, Err(Fault::lost_disk())));
        }
        let root = self.files[disk].root().display();
        self.failures.push(format!("{root} is out of use until this node restarts: {why}"));
        // A problem is logged when it begins.
        if self.failures.len() > 1 {
            tracing::warn!(event = "disk", "{root} is out of use too: {why}");
        }
        let problem = Problem::Impaired(self.failures.join("; "));
        self.node.status().health().set("disk", Some(problem));
    }
}

/// Locks the directory of the replicas on a disk. It creates no parent, which may be a mount point.
fn claim(root: &Path) -> Result<File, String> {
    if !root.is_dir() {
        node::private::create_dir(root).map_err(|error| error.to_string())?;
    }
    let directory = File::open(root).map_err(|error| error.to_string())?;
    directory.try_lock().map_err(|_| "another node or another --disk has it")?;
    Ok(directory)
}

/// Runs a listing until its I/O errors have passed, or have outlasted all retries.
fn retry(pause: Duration, mut list: impl FnMut() -> Result<Done, Fault>) -> Result<Done, Fault> {
    for _ in 0..LIST_RETRIES {
        match list() {
            Err(Fault::Io(_)) => thread::park_timeout(pause),
            result => return result,
        }
    }
    list()
}

fn describe(fault: Option<Fault>) -> String {
    match fault {
        Some(Fault::Io(why)) => why,
        Some(Fault::Full) => "it has no room for its directories".into(),
        Some(Fault::Damaged(_)) | None => "its files are gone".into(),
    }
}

/// Returns whether the process lacked memory or open files. That says nothing about a disk, and
/// would cost all disks at once.
fn is_shortage(fault: &Fault) -> bool {
    let Fault::Io(why) = fault else { return false };
    SHORTAGES.iter().any(|code| why.ends_with(&io::Error::from_raw_os_error(*code).to_string()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use gfs::Version;

    use super::*;

    const EIO: i32 = 5;
    const EMFILE: i32 = 24;

    fn failing<const CODE: i32>(files: &DiskFiles) -> DiskFiles {
        let read = |_: &File, _, _| Err(io::Error::from_raw_os_error(CODE));
        files.clone().with_transfers(read, File::write_all_at)
    }

    #[test]
    fn only_a_write_error_of_the_disk_counts_against_it() {
        let root = tempfile::tempdir().unwrap();
        let mut files = failing::<EIO>(&DiskFiles::new(root.path(), None));
        let (_, health) = probe(&mut files, Health::Suspect).unwrap();
        assert_eq!(probe(&mut files, health).unwrap().1, Health::Sound);
        let probed = |write: fn(&File, &[u8], u64) -> io::Result<()>| {
            let read = |_: &File, _, _| Err(io::Error::from_raw_os_error(EIO));
            probe(&mut files.clone().with_transfers(read, write), health).unwrap_err()
        };
        assert!(is_shortage(&probed(|_, _, _| Err(io::Error::from_raw_os_error(EMFILE)))));
        assert!(!is_shortage(&probed(|_, _, _| Err(io::Error::from_raw_os_error(EIO)))));
    }

    #[test]
    fn a_listing_outlasts_a_few_errors() {
        for (count, succeeds) in [(LIST_RETRIES, true), (LIST_RETRIES + 1, false)] {
            let mut errors = (0..count).map(|_| Err(Fault::Io("EIO".into())));
            let list = || errors.next().unwrap_or(Ok(Done::Listed(Vec::new())));
            assert_eq!(retry(Duration::ZERO, list).is_ok(), succeeds);
        }
    }

    #[test]
    fn a_read_error_at_the_start_removes_neither_replica_of_a_chunk() {
        for counts in [[1, 1], [2, 1]] {
            let roots = [(); 2].map(|()| tempfile::tempdir().unwrap());
            let open = |root| DiskFiles::new(root, None).with_subdirectories(["01".to_string()]);
            let mut disks = roots.each_ref().map(|root| open(root.path()));
            let mut listed = Vec::new();
            for (disk, count) in disks.iter_mut().zip(counts) {
                let version = Version { epoch: 1, count };
                let job = Job::Create { chunk: 1, version, replaces: None, original: None };
                job.run(disk, FORMAT).unwrap();
                listed.push(vec![(1, version)]);
            }
            disks[0] = failing::<EIO>(&disks[0]);
            DiskArray::new([true; 2], 0).merge(listed.clone(), &mut disks, FORMAT);
            for (disk, names) in disks.iter_mut().zip(listed) {
                assert_eq!(Job::List.run(disk, FORMAT), Ok(Done::Listed(names)));
            }
        }
    }
}
