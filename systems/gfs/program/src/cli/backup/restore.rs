//! `restore`: creates the tree of a backup.

use std::io::{self, Read};

use commands::backup::{Input, MeteredFile, RestoreFlags};
use commands::failure::Failure;
use gfs_client::{Client, CreateOptions, Method, Request};
use gfs_names::path::{STAGING, child};

use super::file::{Entry, FORMAT, Loader, summarise};
use super::sparse::upload_sparse;
use crate::cli::flags::{Login, refuse, remote_path};
use crate::cli::progress::{Progress, in_parallel};
use crate::cli::staging::{SMALL_FILE_BYTES, Staging};
use crate::cli::tree::{find, parent_and_name};
use crate::units::permissions;

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = "\
The whole file is checked first. The tree then grows in a private directory, and gets its path when
it is complete. A restore replaces nothing: the path must be missing, or an empty directory.

  synod gfs restore monday.backup --endpoints 10.0.0.1:9870     into a new cluster
  synod gfs restore monday.backup --path /monday                beside today's files")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    /// The path of the restored tree [default: the path that was saved]
    #[arg(long, value_parser = remote_path)]
    path: Option<String>,
    /// Make everything yours, without set-ID bits. Only the superuser can restore owners
    #[arg(long)]
    no_owners: bool,
}

/// The regular files of a backup.
#[derive(Default)]
struct Contents {
    files: u64,
    bytes: u64,
}

impl Restore {
    pub fn run(self, login: &Login) -> Result<(), Failure> {
        let describe = |contents: &Contents| summarise(contents.files, contents.bytes);
        self.flags.restore(&FORMAT, check, describe, |input, contents| {
            let restored = login.client().and_then(|it| self.restore(&it, input, contents.bytes));
            let target = restored.or_else(|error| refuse(login.explain(&error)))?;
            Ok(describe(&contents).worded(|contents| format!("{target} has {contents}.")))
        })
    }

    /// Restores the tree, and returns its path.
    fn restore(&self, client: &Client, input: &mut Input, bytes: u64) -> io::Result<String> {
        input.get_mut().hide_progress();
        let backup = Loader::new(input)?;
        let target = self.path.clone().unwrap_or_else(|| backup.tree.clone());
        let exists = find(client, &target)?.is_some();
        if exists && client.list(&target)?.iter().any(|it| !it.name.starts_with(STAGING)) {
            return refuse(format!("{target} exists and is not empty. --path names another path"));
        }
        let progress = Progress::new(Some(bytes));
        let staging = Staging::new(client, parent_and_name(&target).0)?;
        // The entries have their own ACLs, and must inherit none.
        client.call(&Request::new(Method::PUT, &staging.folder, "REMOVEDEFAULTACL"))?;
        if !self.no_owners {
            // This changes nothing, but only the superuser may do it.
            client.allow_snapshots(&staging.folder, false).map_err(|why| {
                match why.is_denied() {
                    true => {
                        io::Error::other("only the superuser can restore owners: add --no-owners")
                    }
                    false => why.into(),
                }
            })?;
        }
        let folders = self.load(client, backup, &staging.path, &progress)?;
        // A new entry changes the time of its folder, so folders come last, and the deepest first.
        for entry in folders.iter().rev() {
            self.set_attributes(client, &format!("{}{}", staging.path, entry.path), entry)?;
            progress.advance(0)?;
        }
        match folders.first().filter(|_| target == "/") {
            Some(top) => {
                for below in client.list(&staging.path)?.iter().map(|it| child("", &it.name)) {
                    staging.publish(&below, &below, false)?;
                }
                drop(staging);
                self.set_attributes(client, "/", top)?;
            }
            None => staging.publish("", &target, exists)?,
        }
        Ok(target)
    }

    /// Creates all files and folders below `top`, and returns the folders.
    fn load(
        &self,
        client: &Client,
        mut backup: Loader<'_, MeteredFile>,
        top: &str,
        progress: &Progress,
    ) -> io::Result<Vec<Entry>> {
        let create = |entry: &Entry, content: &mut dyn Read| {
            let (path, (replication, chunk_size)) =
                (top.to_owned() + &entry.path, entry.layout.unzip());
            let options = CreateOptions { replication, chunk_size, ..CreateOptions::default() };
            upload_sparse(client, content, &path, options, progress)?;
            self.set_attributes(client, &path, entry)
        };
        let (mut folders, mut links) = (Vec::new(), Vec::new());
        // Folders and large files are created in the order of the backup, small files in parallel.
        let mut next_small = || {
            while let Some(entry) = backup.next_entry()? {
                let path = format!("{top}{}", entry.path);
                if let Some(first) = &entry.same_as {
                    links.push((format!("{top}{first}"), path));
                } else if let Some(special) = &entry.special {
                    client.make_special(&path, special)?;
                    self.set_attributes(client, &path, &entry)?;
                } else if entry.layout.is_none() {
                    client.mkdirs(&path)?;
                    folders.push(entry);
                } else if entry.length > SMALL_FILE_BYTES {
                    create(&entry, &mut backup)?;
                } else {
                    let mut content = Vec::new();
                    return backup.read_to_end(&mut content).map(|_| Some((entry, content)));
                }
            }
            Ok(None)
        };
        let small_files = std::iter::from_fn(|| next_small().transpose()).fuse();
        in_parallel(small_files, |it| {
            it.and_then(|(entry, bytes)| create(&entry, &mut &bytes[..]))
        })?;
        in_parallel(links.iter(), |(first, path)| Ok(client.link(first, path)?))?;
        Ok(folders)
    }

    fn set_attributes(&self, client: &Client, path: &str, entry: &Entry) -> io::Result<()> {
        for (name, value) in &entry.attributes {
            let request = Request::new(Method::PUT, path, "SETXATTR").with("xattr.name", name);
            let request = request.with_some("xattr.value", Some(value).filter(|it| it.len() > 2));
            client.call(&request.with("flag", "CREATE,REPLACE"))?;
        }
        client.set_times(path, entry.modified, entry.accessed)?;
        if !entry.acl.is_empty() {
            client.set_acl(path, &whole_acl(entry))?;
        }
        client.set_permission(path, entry.permission)?;
        if !self.no_owners {
            client.set_owner(path, &entry.owner, &entry.group)?;
            // A new owner clears these bits, so they come last.
            if entry.set_id != 0 {
                let request = Request::new(Method::PUT, path, "SETPERMISSION");
                let mode = format!("{:o}", entry.permission);
                client.call(&request.with("permission", mode).with("setid", entry.set_id))?;
            }
        }
        Ok(())
    }
}

fn check(input: &mut Input) -> io::Result<Contents> {
    let mut backup = Loader::new(input)?;
    let mut contents = Contents::default();
    while let Some(entry) = backup.next_entry()? {
        contents.files += u64::from(entry.layout.is_some());
        contents.bytes = contents.bytes.saturating_add(entry.length);
    }
    Ok(contents)
}

/// Returns the ACL with the three entries that the permission holds. The middle one is the mask,
/// unless the ACL has only default entries.
fn whole_acl(entry: &Entry) -> String {
    let letters = permissions(false, entry.permission & 0o777, false);
    let has_mask = entry.acl.iter().any(|it| !it.starts_with("default:"));
    let (user, middle, other) = (&letters[1..4], &letters[4..7], &letters[7..]);
    let class = if has_mask { "mask" } else { "group" };
    format!("user::{user},{class}::{middle},other::{other},{}", entry.acl.join(","))
}
