//! `backup`: writes a tree to a file.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use commands::backup::{BackupFlags, DataCopy, DataFlag, Origin, Output, Summary};
use commands::failure::Failure;
use commands::system::{LoneNode, System};
use gfs_client::{Client, Config, FileStatus, Method, Request};
use gfs_names::path::{SNAPSHOTS, STAGING, split};

use super::file::{Entry, FORMAT, Saver, summarise};
use crate::cli::flags::{Login, refuse, remote_path};
use crate::cli::progress::Progress;
use crate::cli::staging::Staging;
use crate::cli::tree::{join, one_line, walk_whole};
use crate::flags::Gfs;
use crate::units::count;

/// The longest path in a URL, in bytes. A node takes 64 KiB, with the parameters.
const MAX_TARGET: usize = 60 << 10;

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile. The backup reads a temporary snapshot, which only the superuser can
take, so all files are from one moment. Other users can save a read-only snapshot. A backup has the
owners, permissions, ACLs, extended attributes, times, layouts, links and special files. It leaves
out snapshots, deleted files, and names that begin with .synod-partial-.

  synod gfs backup monday.backup
  synod gfs backup logs.backup --path /logs/.snapshot/monday
  synod gfs restore logs.backup --path /logs-of-monday")]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    /// The directory or the file to save
    #[arg(long, default_value = "/", value_parser = remote_path)]
    path: String,
    #[command(flatten)]
    directory: DataFlag,
    /// With --data, a further directory with replicas: a --disk, or the data directory of a
    /// chunkserver. Can be repeated
    #[arg(long, value_name = "DIR", requires = "data")]
    disk: Vec<PathBuf>,
}

impl Backup {
    pub fn run(self, login: &Login) -> Result<(), Failure> {
        self.flags.save(&FORMAT, |output| {
            if let Some(data) = &self.directory.data {
                return self.save_directory(data, output);
            }
            let saved = login.client().and_then(|client| self.save(&client, output));
            saved.or_else(|error| refuse(login.explain(&error)))
        })
    }

    fn save_directory(&self, data: &Path, output: &mut Output) -> io::Result<Summary> {
        let mut random = [0; 16];
        File::open("/dev/urandom")?.read_exact(&mut random)?;
        let token = format!("{:032x}", u128::from_ne_bytes(random));
        let copy = DataCopy::of_log(data, Gfs::NUMBER, &self.flags.file)?;
        // The node warns of missing chunks too, but a backup that needs one fails.
        let warning = copy.warning();
        let disks = self.disk.iter().map(|it| DataCopy::new(it, has_replicas, &self.flags.file));
        let disks = disks.collect::<io::Result<Vec<_>>>()?;
        let flags =
            Vec::from_iter(disks.iter().map(|it| format!("--disk={}", it.path().display())));
        let users = format!("backup:supergroup:{token}\n");
        let node = LoneNode::start_with::<Gfs>(copy, &users, &flags)?;
        let mut config = Config::new([&node.clients]);
        config.token = Some(token);
        Ok(self.save(&Client::new(config)?, output)?.warn([warning]))
    }

    fn save(&self, client: &Client, output: &mut Output) -> io::Result<Summary> {
        output.get_mut().hide_progress();
        let snapshot = self.freeze(client)?;
        let top = snapshot.as_ref().map_or(&self.path, |staging| &staging.path);
        let progress = Progress::new(Some(client.summary(top)?.length));
        let mut saver = Saver::new(output, &self.origin())?;
        let mut files = 0;
        let mut warnings = Vec::new();
        let (mut too_long, mut first_paths) = (0, HashMap::new());
        walk_whole(client, top, |below, status| {
            let path = join(top, below);
            let mut leave_out = |why: &str| {
                let original = one_line(&join(&self.path, below));
                warnings.push(format!("{original} is left out: {why}"));
                Ok(false)
            };
            if snapshot.as_ref().is_some_and(|staging| staging.folder == below) {
                return Ok(false);
            }
            if !below.is_empty() && status.name.starts_with(STAGING) {
                return leave_out("such a name holds the unfinished work of a command");
            }
            if !is_reachable(&path) {
                too_long += 1;
                return leave_out("its path is too long");
            }
            if status.other_names > 0 {
                let first = first_paths.entry(status.file_id).or_insert_with(|| below.to_string());
                if first != below {
                    let (path, same_as) = (below.into(), Some(first.clone()));
                    return saver.add(&Entry { path, same_as, ..Entry::default() }).map(|()| true);
                }
            }
            saver.add(&describe(client, &path, below, status)?)?;
            if status.is_directory() || status.special.is_some() {
                return progress.advance(0).map(|()| true);
            }
            files += 1;
            let mut reader = client.open(&path, ..status.length)?;
            if reader.remaining() != status.length {
                return refuse(format!("somebody has changed {path} during the backup"));
            }
            progress.copy(&mut reader, &mut saver).map(|()| true)
        })?;
        let origin = Origin { is_empty: files == 0, ..identify(client, snapshot.as_ref())? };
        let mut summary = summarise(files, progress.bytes()).with_origin(&origin).warn(warnings);
        if too_long > 0 {
            let paths = count(too_long, "long path");
            summary.omission =
                Some(format!("the backup lacks {paths}. Rename the directories above them"));
        }
        Ok(summary.saved_in(&self.flags.file))
    }

    /// Takes a snapshot of the tree, unless it is in one.
    fn freeze<'a>(&self, client: &'a Client) -> io::Result<Option<Staging<'a>>> {
        if self.origin() != self.path {
            return Ok(None);
        }
        // The clone of another user would lose its owners. This request changes nothing in a new
        // folder, but only the superuser may make it.
        let staging = Staging::new(client, "/").and_then(|staging| {
            client.allow_snapshots(&staging.folder, false)?;
            Ok(staging)
        });
        let staging = staging.or_else(|error| match error.to_string().contains("denied") {
            true => refuse("only the superuser can save this path. Save a read-only snapshot"),
            false => Err(error),
        })?;
        client.clone_to(&self.path, &staging.path)?;
        Ok(Some(staging))
    }

    /// Returns the path that the tree has outside a snapshot.
    fn origin(&self) -> String {
        let mut names = Vec::from_iter(self.path.split('/').skip(1));
        if let Some(index) = names.windows(2).position(|pair| pair[0] == SNAPSHOTS) {
            names.drain(index..index + 2);
        }
        gfs_names::path::join(&names)
    }
}

/// Returns the cluster. Its files get rising numbers, and the staging directory has a new one.
fn identify(client: &Client, staging: Option<&Staging<'_>>) -> io::Result<Origin> {
    let servers = client.call(&Request::new(Method::GET, "/", "GETSERVERS"))?;
    let newest = staging.map(|it| client.status(&it.folder)).transpose()?;
    let cluster = servers["Cluster"].as_str().map(String::from);
    Ok(Origin { cluster, progress: newest.map(|status| status.file_id), is_empty: false })
}

/// Returns whether a directory has the replicas of some cluster.
fn has_replicas(directory: &Path) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with("chunks-"))
}

/// Returns whether a request can name a path. The rename of a folder can push those below it past
/// the limit. That is about 16,000 characters in a clone, and 8,000 in a read-only snapshot.
fn is_reachable(path: &str) -> bool {
    split(path).is_ok() && Request::new(Method::GET, path, "").target().len() <= MAX_TARGET
}

fn describe(client: &Client, path: &str, below: &str, status: &FileStatus) -> io::Result<Entry> {
    let found =
        client.call(&Request::new(Method::GET, path, "GETXATTRS").with("encoding", "hex"))?;
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_string();
    let attributes = found["XAttrs"].as_array().into_iter().flatten();
    Ok(Entry {
        path: below.into(),
        owner: status.owner.clone(),
        group: status.group.clone(),
        permission: status.permission,
        acl: if status.has_acl { client.acl(path)?.entries } else { Vec::new() },
        attributes: attributes.map(|it| (text(&it["name"]), text(&it["value"]))).collect(),
        modified: status.modification_time,
        accessed: status.access_time,
        layout: (status.replication > 0).then_some((status.replication, status.chunk_size)),
        length: status.length,
        special: status.special.clone(),
        same_as: None,
        set_id: status.set_id,
    })
}
