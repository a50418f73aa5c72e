//! A job on a worker, and the folder and the variables that the programs of an attempt get.

use std::collections::BTreeMap;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::{env, fs, io};

use mapreduce::names::{AttemptId, Stage};
use node::request_queue::lock;
use tempfile::TempDir;

use super::runs::MapOutput;
use super::shipped;
use super::tracker::Tracker;
use crate::plan::{FileSplit, Plan};
use crate::storage::{Location, NewFile, Storage};

/// The name of the folder for side files, in that of an attempt.
const SIDE_FOLDER: &str = "output";

/// What a worker has of one job. Its files are deleted with it.
pub struct LocalJob {
    pub plan: Plan,
    pub storage: Storage,
    pub outputs: Mutex<BTreeMap<AttemptId, Arc<MapOutput>>>,
    /// Whether the error output of programs is copied to that of this process.
    pub is_verbose: bool,
    folder: TempDir,
    has_shipped_files: Mutex<bool>,
}

/// An attempt that runs programs.
pub struct Context<'a> {
    pub job: &'a LocalJob,
    pub plan: &'a Plan,
    pub id: AttemptId,
    pub tracker: &'a Tracker,
    pub environment: Vec<(String, String)>,
    folder: TempDir,
}

impl LocalJob {
    pub fn new(plan: Plan, storage: Storage, scratch: &Path) -> io::Result<LocalJob> {
        let folder = private_folder("job-", scratch)?;
        Ok(LocalJob {
            storage: storage.with_umask(plan.umask),
            plan,
            outputs: Mutex::default(),
            is_verbose: false,
            folder,
            has_shipped_files: Mutex::default(),
        })
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Creates a file that will be a part of the output.
    pub fn create_output(&self, at: &Location) -> io::Result<NewFile> {
        let file = self.storage.create_replicated(at, self.plan.extras.output.replication)?;
        self.storage.hand_over(at, &self.plan.staging)?;
        Ok(file)
    }

    /// Returns the folder with the shipped files, which the first caller fetches.
    fn shipped_files(&self, tracker: &Tracker) -> io::Result<PathBuf> {
        let (folder, mut is_done) = (self.folder().join("files"), lock(&self.has_shipped_files));
        if !*is_done {
            shipped::fetch(&self.plan, &self.storage, &folder, tracker)?;
            *is_done = true;
        }
        Ok(folder)
    }
}

/// Creates a temporary folder that only this user can enter.
pub fn private_folder(prefix: &str, parent: &Path) -> io::Result<TempDir> {
    let mode = fs::Permissions::from_mode(node::private::FOLDER_MODE);
    tempfile::Builder::new().prefix(prefix).permissions(mode).tempdir_in(parent)
}

impl<'a> Context<'a> {
    /// Creates the attempt's folder, with links to the shipped files. A reduce has no splits.
    pub fn new(
        job: &'a LocalJob,
        id: AttemptId,
        splits: &[FileSplit],
        tracker: &'a Tracker,
    ) -> io::Result<Context<'a>> {
        tracker.set_input(match splits {
            [] => format!("partition {}", id.task.index),
            [split] => split.to_string(),
            [first, others @ ..] => format!("{first}, and {} further splits", others.len()),
        });
        let folder = private_folder("attempt-", job.folder())?;
        let (shipped, path) = (job.shipped_files(tracker)?, folder.path());
        ["work", "tmp", SIDE_FOLDER]
            .into_iter()
            .try_for_each(|name| fs::create_dir(path.join(name)))?;
        let mut names =
            Vec::from_iter(job.plan.files.iter().flat_map(|it| it.name.split('/').next()));
        names.dedup();
        for name in names {
            symlink(shipped.join(name), path.join("work").join(name))?;
        }
        let mut environment = vec![("TMPDIR".to_string(), path.join("tmp").display().to_string())];
        let mut all = variables(id, splits);
        let side_url = format!("file:{}", path.join(SIDE_FOLDER).display());
        all.push((["mapreduce_task_output_dir", "mapred_work_output_dir"], side_url));
        for (names, value) in all {
            environment.extend(names.map(|name| (name.to_string(), value.clone())));
        }
        let extras = &job.plan.extras;
        let is_map = id.task.stage == Stage::Map;
        for (name, value) in if is_map { &extras.map_variables } else { &extras.reduce_variables } {
            let value = expand(value, &path.join("work"), &environment);
            environment.push((name.clone(), value));
        }
        environment.extend(job.plan.environment.iter().cloned());
        Ok(Context { job, plan: &job.plan, id, tracker, environment, folder })
    }

    /// Returns the working folder of its programs.
    pub fn working_folder(&self) -> PathBuf {
        self.folder.path().join("work")
    }

    /// Returns the folder in which its programs leave side files.
    pub fn side_folder(&self) -> PathBuf {
        self.folder.path().join(SIDE_FOLDER)
    }
}

/// Replaces `$NAME` and `${NAME}` by an earlier variable, or else by one of the worker.
fn expand(text: &str, working_folder: &Path, earlier: &[(String, String)]) -> String {
    let mut pieces = text.split('$');
    let mut expanded = pieces.next().unwrap_or_default().to_string();
    for piece in pieces {
        let braced = piece.strip_prefix('{').and_then(|it| it.split_once('}'));
        let length = piece.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let (name, rest) = braced.unwrap_or(piece.split_at(length.unwrap_or(piece.len())));
        expanded += &match earlier.iter().rfind(|(known, _)| known == name) {
            Some((_, value)) => value.clone(),
            None if name.is_empty() => "$".into(),
            None if name == "PWD" => working_folder.display().to_string(),
            None => env::var(name).unwrap_or_default(),
        };
        expanded += rest;
    }
    expanded
}

/// Returns Hadoop's variables for a task, each with its present and its former name.
fn variables(id: AttemptId, splits: &[FileSplit]) -> Vec<([&'static str; 2], String)> {
    let is_map = id.task.stage == Stage::Map;
    let job = format!("synod_{:04}", id.job.0);
    let task = format!("{job}_{}_{:06}", if is_map { 'm' } else { 'r' }, id.task.index);
    let mut all = vec![
        (["mapreduce_job_id", "mapred_job_id"], format!("job_{job}")),
        (["mapreduce_task_id", "mapred_tip_id"], format!("task_{task}")),
        (["mapreduce_task_attempt_id", "mapred_task_id"], format!("attempt_{task}_{}", id.number)),
        (["mapreduce_task_ismap", "mapred_task_is_map"], is_map.to_string()),
        (["mapreduce_task_partition", "mapred_task_partition"], id.task.index.to_string()),
    ];
    if let [split] = splits {
        let bytes = split.bytes();
        all.extend([
            (["mapreduce_map_input_file", "map_input_file"], split.file.url()),
            (["mapreduce_map_input_start", "map_input_start"], bytes.start.to_string()),
            (
                ["mapreduce_map_input_length", "map_input_length"],
                (bytes.end - bytes.start).to_string(),
            ),
        ]);
    }
    all
}
