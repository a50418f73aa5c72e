//! The commands that only Coda has.

mod backup;
mod pieces;
pub mod records;

use std::io::IsTerminal;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf, absolute};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use commands::failure::Failure;
use commands::file;
use commands::print::{print_report, visible};
use commands::report::Format;
use commands::system::OwnCommand;
use commands::watch::ProgressLine;
use serde_json::json;

use crate::mount::MountCommand;
use crate::mount::control::{self, Answer, Order};
use crate::mount::repairs::Choice;
use crate::mount::status::size;
use crate::mount::table::{self, Mounted};

/// The time between two updates of a progress line.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(clap::Subcommand)]
pub enum Command {
    /// Mount the volume as a file system, until Ctrl-C
    Mount(MountCommand),
    /// Show the state of a mount, its log and all conflicts
    Status {
        #[command(flatten)]
        mount: Which,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Download trees, and keep them in the cache and current
    Hoard {
        /// Files or directories in a mount
        #[arg(required = true)]
        paths: Vec<PathBuf>,
        /// Let the cache evict them again
        #[arg(long)]
        remove: bool,
        #[command(flatten)]
        format: Format,
    },
    /// Resolve a conflict, or all those in a tree
    Repair {
        /// The path that `status` lists, inside the mount. A directory without a conflict of its
        /// own stands for its tree
        path: PathBuf,
        /// The side that stays. The other one is undone, and its files are removed
        #[arg(long, value_name = "SIDE")]
        keep: Choice,
        /// Resolve all conflicts at and below the path. No directory with entries is removed
        #[arg(short, long)]
        recursive: bool,
        #[command(flatten)]
        format: Format,
    },
    /// Bring back a file or a tree that was removed in the last week
    Undelete(Undelete),
    /// Wait until the servers have all changes of a mount, and it has all of theirs
    Sync(Exchange),
    /// Work offline, also after the next mount
    Disconnect {
        #[command(flatten)]
        mount: Which,
        #[command(flatten)]
        format: Format,
    },
    /// End a disconnection, and sync
    Reconnect(Exchange),
    /// Write all files, as they are at one moment, into one file
    Backup(backup::Backup),
    /// Fill an empty volume from a backup, in one transaction
    Restore(backup::Restore),
}

#[derive(clap::Args)]
pub struct Which {
    /// Any path in the mount [default: the current directory, or the only mount]
    #[arg(value_name = "DIR")]
    path: Option<PathBuf>,
}

#[derive(clap::Args)]
pub struct Exchange {
    #[command(flatten)]
    mount: Which,
    /// Seconds after which a failure of the servers ends the wait
    #[arg(long, value_name = "SECONDS", default_value_t = 15)]
    patience: u32,
    #[command(flatten)]
    format: Format,
}

#[derive(clap::Args)]
pub struct Undelete {
    /// The path that it had, inside the mount. For a directory, all that was removed below it
    /// returns, as far as the names are free
    path: PathBuf,
    /// Restore it under this path, for example if a save has given its name to another file
    #[arg(long, value_name = "PATH")]
    to: Option<PathBuf>,
    /// Only list what was removed there, the latest last
    #[arg(long, conflicts_with = "to")]
    list: bool,
    #[command(flatten)]
    format: Format,
}

impl OwnCommand for Command {
    const SERVERS: &'static [&'static str] = &["mount"];

    fn check_server(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let Command::Mount(mount) = self else { unreachable!("Only servers have settings.") };
        mount.check(warnings)
    }

    fn run(self) -> Result<(), Failure> {
        let sync = |it: &Exchange| Order::Sync(Duration::from_secs(it.patience.into()));
        match self {
            Command::Mount(mount) => mount.run(),
            Command::Status { mount, json } => match ask(&mount.find()?, &Order::Status)? {
                Answer::Status(status) => print_report(&status, json),
                _ => Err(Failure::new(crate::remote::unexpected())),
            },
            Command::Hoard { paths, remove, format } => {
                let mut by_mount = std::collections::BTreeMap::new();
                for path in paths {
                    let real = path
                        .canonicalize()
                        .or_else(|error| if remove { Ok(path.clone()) } else { Err(error) });
                    let (mount, inside) = locate(&real.map_err(|error| file::fail(&path, error))?)?;
                    by_mount
                        .entry(mount.folder.clone())
                        .or_insert((mount, Vec::new()))
                        .1
                        .push(inside);
                }
                let order = if remove { Order::Unhoard } else { Order::Hoard };
                by_mount
                    .into_values()
                    .try_for_each(|(mount, paths)| tell(&mount, order(paths), format))
            }
            Command::Repair { path, keep, recursive, format } => {
                let (mount, inside) = locate(&path)?;
                let order = if recursive { Order::RepairTree } else { Order::Repair };
                tell(&mount, order(inside, keep), format)
            }
            Command::Undelete(it) => it.run(),
            Command::Sync(exchange) => {
                tell(&exchange.mount.find()?, sync(&exchange), exchange.format)
            }
            Command::Disconnect { mount, format } => {
                tell(&mount.find()?, Order::SetDisconnected(true), format)
            }
            Command::Reconnect(exchange) => {
                let mount = exchange.mount.find()?;
                ask(&mount, &Order::SetDisconnected(false))?;
                tell(&mount, sync(&exchange), exchange.format)
            }
            Command::Backup(it) => it.run(),
            Command::Restore(it) => it.run(),
        }
    }
}

impl Undelete {
    fn run(self) -> Result<(), Failure> {
        let (mount, path) = locate(&self.path)?;
        if !self.list {
            let to = self.to.as_ref().unwrap_or(&self.path);
            let (other, target) = locate(to)?;
            if other.cache != mount.cache {
                return Err(file::fail(to, "it is in another mount"));
            }
            return tell(&mount, Order::Undelete { path, target }, self.format);
        }
        let Answer::Removed(all) = ask(&mount, &Order::ListRemoved(path))? else {
            return Err(Failure::new(crate::remote::unexpected()));
        };
        for it in all {
            let path = String::from_utf8_lossy(&it.place.path);
            let kind = if it.is_folder { "directory".into() } else { size(it.size) };
            let json = json!({ "path": path, "is_directory": it.is_folder, "bytes": it.size });
            self.format.print(json, format_args!("{kind:>10}  {}", visible(&path)));
        }
        Ok(())
    }
}

impl Which {
    fn find(&self) -> Result<Mounted, Failure> {
        let path = self.path.as_deref().unwrap_or(Path::new("."));
        let found = locate(&path.canonicalize().unwrap_or(path.into())).map(|(mount, _)| mount);
        match (&self.path, &table::mounts()[..]) {
            (None, [only]) if found.is_err() => Ok(only.clone()),
            (None, _) => found.map_err(|_| Failure::new("name the directory of a mount")),
            _ => found,
        }
    }
}

/// Returns the mount of a path, and the path from the root of its volume. The last name need not
/// exist, and is not followed if it is a symbolic link.
fn locate(path: &Path) -> Result<(Mounted, Bytes), Failure> {
    let resolve = |path: PathBuf| match path.parent().zip(path.file_name()) {
        Some((above, name)) => Ok(above.canonicalize().unwrap_or(above.into()).join(name)),
        None => path.canonicalize(),
    };
    let real = absolute(path).and_then(resolve).map_err(|error| file::fail(path, error))?;
    let inside = |mount: Mounted| {
        let inside = PathBuf::from_iter(
            mount.top.iter().skip(1).chain(real.strip_prefix(&mount.folder).ok()?),
        );
        Some((mount, Bytes::copy_from_slice(inside.as_os_str().as_bytes())))
    };
    let deepest =
        table::mounts().into_iter().filter_map(inside).max_by_key(|it| it.0.folder.iter().count());
    deepest.ok_or_else(|| file::fail(path, "it is in no mount of synod-coda"))
}

fn ask(mount: &Mounted, order: &Order) -> Result<Answer, Failure> {
    // The kernel reports the last close of a file late. This request queues up after that report.
    _ = rustix::fs::statvfs(&mount.folder);
    let answer = control::send(&mount.cache, order).map_err(|error| {
        file::fail(
            &mount.folder,
            format!(
                "its process does not answer this user ({error}). If it has ended, mount again"
            ),
        )
    })?;
    answer.map_err(|why| Failure::new(visible(why)))
}

/// Gives an order, shows its progress on a terminal, and prints its result.
fn tell(mount: &Mounted, order: Order, format: Format) -> Result<(), Failure> {
    let (mut line, (sender, answers), own) = (ProgressLine::new(), mpsc::channel(), mount.clone());
    thread::spawn(move || sender.send(ask(&own, &order)));
    let answer = loop {
        match answers.recv_timeout(PROGRESS_INTERVAL) {
            Ok(answer) => break answer,
            Err(RecvTimeoutError::Disconnected) => {
                break Err(Failure::new(crate::remote::unexpected()));
            }
            Err(RecvTimeoutError::Timeout) if !std::io::stderr().is_terminal() => {}
            Err(RecvTimeoutError::Timeout) => {
                let Ok(Answer::Status(it)) = ask(mount, &Order::Status) else { continue };
                let (changes, bytes, files) =
                    (it.changes, size(it.bytes_to_upload), it.hoard_missing);
                line.show(format_args!(
                    "{changes} changes and {bytes} to send, {files} files to download"
                ));
            }
        }
    };
    line.clear();
    if let Answer::Done(text) = answer? {
        format.print(json!({ "mount": mount.folder.to_string_lossy(), "text": text }), &text);
    }
    Ok(())
}
