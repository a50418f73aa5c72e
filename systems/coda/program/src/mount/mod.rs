//! `mount`: a client, as a file system of FUSE.

mod caller;
mod calls;
mod client;
pub mod control;
mod descriptors;
mod disk;
mod filesystem;
mod handles;
mod lock_state;
mod locks;
mod nodes;
mod posix;
mod privileges;
mod probes;
pub mod repairs;
mod replies;
pub mod status;
pub mod table;
mod threads;
mod xattrs;

use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{fs, io, thread};

use coda::Venus;
use coda::venus::{Error, Settings};
use commands::failure::Failure;
use commands::file;
use commands::print::{print_notice, print_or_continue};
use commands::service::hold::HoldFlag;
use commands::service::lifetime::Lifetime;
use commands::service::preflight;
use fuser::{Config, MountOption, Session, SessionACL};
use rustix::io::Errno;

use crate::remote::ServerFlags;
use calls::{Mount, Reach};
use client::Client;

/// The smallest cache.
const MIN_CACHE_BYTES: u64 = 1 << 20;

/// The time for which a client with a cache waits for the servers before it mounts, and after it
/// has unmounted.
const START_TIMEOUT: Duration = Duration::from_secs(3);
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The time for which a new cache tries servers that fail. They may just be starting.
const FIRST_PATIENCE: Duration = Duration::from_secs(5);

/// The arguments of `mount`.
#[derive(clap::Args)]
pub struct MountCommand {
    /// An empty directory. It is created if it is missing
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The directory of the cache and the log. It has the only copy of offline changes
    /// [default: DIR.cache]
    #[arg(long, value_name = "DIR")]
    cache: Option<PathBuf>,
    /// The bytes of contents that the cache may hold, such as 500M or 20G
    #[arg(long, value_name = "SIZE", default_value = "10G", value_parser = parse_size)]
    cache_size: u64,
    /// Let other users in. The permissions of the files apply
    #[arg(long)]
    allow_other: bool,
    /// Make every close wait for the disk
    #[arg(long)]
    sync_on_close: bool,
    /// Make every close wait for the disk, and for the servers while they can be reached
    #[arg(long)]
    write_through: bool,
    /// Offline, refuse O_EXCL, mkdir, new links, mv and all locks, even after `disconnect`
    /// [default: they exclude only local programs then, and locks need `disconnect`]
    #[arg(long)]
    strict_locks: bool,
    /// Serve /metrics, /health, /livez and /readyz at this address, which has no login
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
    /// Unmount at the end of standard input
    #[arg(long, hide = true)]
    with_parent: bool,
    #[command(flatten)]
    hold: HoldFlag,
    #[command(flatten)]
    servers: ServerFlags,
}

impl MountCommand {
    /// Serves the folder until it is unmounted, or until a signal arrives.
    pub fn run(self) -> Result<(), Failure> {
        let remote = self.servers.remote()?;
        let folder = prepare(&self.folder).map_err(|error| file::fail(&self.folder, error))?;
        let cache = self.cache.clone().unwrap_or_else(|| folder.with_added_extension("cache"));
        // The process would wait for itself. A symbolic link may hide that.
        let real = |path: PathBuf| path.ancestors().find_map(|it| it.canonicalize().ok());
        if absolute(&cache).ok().and_then(real).is_some_and(|it| it.starts_with(&folder)) {
            return Err(file::fail(
                &cache,
                "the cache must be outside the mount: name another --cache",
            ));
        }
        self.hold.notice().into_iter().for_each(print_notice);
        let disk = disk::open(&cache).map_err(|error| file::fail(&cache, error))?;
        let explain = |error| match error {
            Error::NoSpace => file::fail(&cache, "its disk is full: make room there"),
            error => Failure::damaged(format!(
                "{}: {error}. Keep this directory, and mount with another --cache",
                cache.display()
            )),
        };
        let venus = Venus::recover(disk, Settings::new(self.cache_size)).map_err(explain)?;
        end_at_panic();
        let client = Arc::new(Client::new(venus, remote));
        client.lock().locks.is_strict = self.strict_locks;
        if let Some(address) = self.admin {
            probes::listen(address, &client)?;
        }
        threads::start(&client);
        match client.with(|venus| venus.version()) {
            0 => client.catch_up(FIRST_PATIENCE).map_err(|why| {
                let remedy = "Start them, or check --endpoints and --token-file";
                Failure::new(format!("a new cache needs the servers: {why}\n{remedy}"))
            })?,
            _ => within(&client, START_TIMEOUT, Client::catch_up),
        }
        control::listen(client.clone()).map_err(|error| file::fail(&cache, error))?;
        self.serve(&client, &folder)?;
        let stored = client.with(Venus::store_all);
        client.sync_disk().and(stored).map_err(|error| file::fail(&cache, error))?;
        within(&client, STOP_TIMEOUT, Client::send_log);
        locks::settle(&client);
        match client.with(|venus| venus.usage().changes) {
            0 => print_or_continue("unmounted. The servers have every change"),
            count => print_or_continue(format_args!(
                "unmounted. The next mount of {} sends {count} changes",
                cache.display()
            )),
        }
        Ok(())
    }

    /// Checks all flags and the files that they name. Returns what would be mounted.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        self.servers.remote()?;
        for directory in self.cache.iter().chain([&self.folder]) {
            warnings.extend(preflight::check_folder(directory)?);
        }
        Ok(format!("The volume is mounted at {}.", self.folder.display()))
    }

    fn serve(&self, client: &Arc<Client>, folder: &Path) -> Result<(), Failure> {
        let mut config = Config::default();
        config.acl = if self.allow_other { SessionACL::All } else { SessionACL::Owner };
        config.mount_options = vec![
            MountOption::FSName(table::source(client.disk.root())),
            MountOption::Subtype("synod-coda".into()),
            MountOption::DefaultPermissions,
            MountOption::NoAtime,
            MountOption::NoSuid,
            MountOption::NoDev,
        ];
        let lifetime = Lifetime::begin(self.with_parent)?;
        let on_close = match (self.write_through, self.sync_on_close) {
            (true, _) => Reach::Servers,
            (false, true) => Reach::Disk,
            (false, false) => Reach::Journal,
        };
        let mount = Mount::new(client.clone(), on_close);
        let session = Session::new(mount, folder, &config).map_err(|error| {
            file::fail(
                folder,
                format!(
                    "cannot mount: {error}. It needs Linux with /dev/fuse, and the package fuse3"
                ),
            )
        })?;
        _ = client.kernel.set(session.notifier());
        let (signalled, ended) = mpsc::channel();
        let unmounted = signalled.clone();
        thread::spawn(move || unmounted.send(Some(session.run())));
        lifetime.report_ready();
        thread::spawn(move || {
            lifetime.block_until_stop();
            signalled.send(None)
        });
        print_or_continue(format_args!(
            "mounted {} with the cache {}",
            folder.display(),
            client.disk.root().display()
        ));
        let served = ended.recv().ok().flatten().or_else(|| {
            if !table::detach(folder) {
                print_notice(format_args!(
                    "cannot unmount: run fusermount3 -uz {}",
                    folder.display()
                ));
            }
            // The kernel ends the session once programs have closed their files.
            ended.recv_timeout(START_TIMEOUT).ok().flatten()
        });
        served.transpose().map(drop).map_err(|error| file::fail(folder, error))
    }
}

/// Waits for the servers, but not beyond their first failure or a timeout.
fn within(
    client: &Arc<Client>,
    timeout: Duration,
    wait: fn(&Client, Duration) -> Result<(), String>,
) {
    let (client, (sender, result)) = (client.clone(), mpsc::channel());
    thread::spawn(move || sender.send(wait(&client, Duration::ZERO)));
    _ = result.recv_timeout(timeout);
}

/// Returns the real path of an empty folder. It takes away a mount whose process was killed.
fn prepare(folder: &Path) -> io::Result<PathBuf> {
    let folder = absolute(folder)?;
    let real = folder
        .parent()
        .zip(folder.file_name())
        .and_then(|(above, name)| Some(above.canonicalize().ok()?.join(name)));
    if let Some(old) = table::mounts().into_iter().find(|it| Some(&it.folder) == real.as_ref()) {
        // A request that is in flight while the process ends gets the second error.
        let error = rustix::fs::statvfs(&old.folder).err();
        let is_dead = matches!(error, Some(Errno::NOTCONN | Errno::CONNABORTED));
        if !is_dead || !table::detach(&old.folder) {
            return Err(io::Error::other("it is mounted already"));
        }
    }
    fs::create_dir_all(&folder)?;
    match fs::read_dir(&folder)?.next() {
        Some(_) => Err(io::Error::other("a mount would hide its files: name an empty directory")),
        None => folder.canonicalize(),
    }
}

/// Makes a panic of any thread end the process. Programs then get errors instead of waiting.
fn end_at_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::exit(101);
    }));
}

pub fn parse_size(text: &str) -> Result<u64, String> {
    let (digits, unit) =
        text.split_at(text.find(|it: char| !it.is_ascii_digit()).unwrap_or(text.len()));
    let unit = unit.to_ascii_uppercase();
    let unit = unit.strip_suffix("IB").or(unit.strip_suffix('B')).unwrap_or(&unit);
    let power = ["", "K", "M", "G", "T"].iter().position(|it| *it == unit);
    let bytes = digits
        .parse::<u64>()
        .ok()
        .zip(power)
        .and_then(|(count, power)| count.checked_mul(1 << (10 * power)));
    bytes
        .filter(|it| (MIN_CACHE_BYTES..=1 << 50).contains(it))
        .ok_or("write a size from 1M to 1024T".into())
}
