//! `backup --repository`: takes one backup, or follows a schedule until it is stopped.
//!
//! The repository says when the next backup is due, so a restart takes none early, and several
//! agents share one schedule.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use archive::repository::{Backup, Catalog, Description, Increments, is_full};
use archive::{Moment, Origin};
use net::Backoff;
use node::request_queue::lock;

use super::flags::SaveFlags;
use super::list;
use super::probes::{self, Job, Status};
use super::scratch::Scratch;
use super::shipping::{Shipping, UPLOAD_INTERVAL};
use super::source::Source;
use super::vault::Vault;
use crate::backup::{Feed, Summary, check_interrupt};
use crate::cluster::top::bytes;
use crate::failure::{Failure, UNKNOWN};
use crate::print::{print_notice, print_or_continue};
use crate::program::asks_for_json;
use crate::service::lifetime::Lifetime;
use crate::watch::interrupt;

/// The interval at which a waiting thread looks for work, or for a request to stop.
const TICK: Duration = Duration::from_millis(100);

/// The longest time between two looks at the repository, which notice that it is unreachable.
const LOOK_INTERVAL: Duration = Duration::from_mins(5);

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), LOOK_INTERVAL);

/// The time in which a stop must end. Kubernetes kills a process after 30 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// The age at which a backup that is not good is replaced, whatever the schedule says.
const RETAKE_INTERVAL: Duration = Duration::from_hours(1);

const OTHER_CLUSTER: &str = "Give each cluster its own repository. If this one has replaced that \
    of the earlier backups, and has its data, take one backup with --new-cluster";

const UNNAMED_CLUSTER: &str = "Try again, or finish the upgrade of its nodes. To store a backup \
    of --data, add --new-cluster";

/// The state that the threads of a backup share.
pub struct Agent<'a> {
    vault: &'a Vault,
    source: &'a Source,
    flags: &'a SaveFlags,
    shipping: Shipping,
    /// The cluster of the source, as of the last check that it has passed.
    cluster: Mutex<Option<String>>,
    status: Arc<Mutex<Status>>,
}

impl Agent<'_> {
    pub fn run(
        system: &'static str,
        open: &dyn Fn() -> io::Result<Vault>,
        source: &Source,
        flags: &SaveFlags,
    ) -> Result<(), Failure> {
        let status = Status::new(flags.interval().unwrap_or_default(), flags.continuous);
        let status = Arc::new(Mutex::new(status));
        match (flags.admin, flags.interval()) {
            (Some(_), None) => return Err(Failure::new("--admin needs --every or --continuous")),
            (Some(address), _) => probes::listen(address, system, &status)?,
            (None, _) => {}
        }
        let lifetime = Lifetime::begin(false)?;
        lifetime.report_ready();
        let stopping = status.clone();
        thread::spawn(move || stop_in_time(lifetime, &stopping));
        let vault = &loop {
            match open() {
                Err(why) if why.kind() == ErrorKind::NotConnected && flags.interval().is_some() => {
                    lock(&status).note(Job::Open, Some(why.to_string()));
                    pause(UPLOAD_INTERVAL, || false);
                    check_interrupt().map_err(|_| Failure::new(why.to_string()))?;
                }
                opened => break opened.map_err(|why| Failure::new(why.to_string()))?,
            }
        };
        lock(&status).note(Job::Open, None);
        let shipping = Shipping::default();
        let agent = Agent { vault, source, flags, shipping, cluster: Mutex::default(), status };
        let result = match flags.interval() {
            Some(interval) => agent.follow_schedule(interval),
            None => agent.take().and_then(|backup| agent.accept(&backup)),
        };
        result.map_err(|why| Failure::new(format!("cannot save to {}: {why}", vault.name())))
    }

    fn follow_schedule(&self, interval: Duration) -> io::Result<()> {
        let Source::Feed(feed) = self.source else {
            self.repeat_backups(interval);
            return Ok(());
        };
        let repository = &self.vault.repository;
        let backups = repository.catalog()?.usable;
        let last_base = backups.iter().rfind(|backup| backup.description.mark.is_some());
        let windows =
            repository.windows(last_base.map(std::slice::from_ref).unwrap_or_default())?;
        windows.iter().filter_map(|window| window.end).for_each(|end| self.shipping.resume(end));
        thread::scope(|scope| {
            scope.spawn(|| self.repeat_reads(&**feed));
            scope.spawn(|| self.repeat_uploads());
            self.repeat_backups(interval);
        });
        // The cluster may be stopping too, but what was read must not be lost.
        if let Err(why) = self.shipping.read(&**feed) {
            print_notice(format_args!("the last changes cannot be read: {why}"));
        }
        while self.shipping.upload(repository)? {}
        Ok(())
    }

    fn repeat_reads(&self, feed: &dyn Feed) {
        while !is_stopping() {
            let began = Instant::now();
            self.note(Job::ReadChanges, self.shipping.read(feed));
            pause(feed.interval().saturating_sub(began.elapsed()), || false);
        }
    }

    fn repeat_uploads(&self) {
        while !is_stopping() {
            let began = Instant::now();
            let uploaded = self.shipping.upload(&self.vault.repository);
            if let Some(time) = self.shipping.restorable() {
                lock(&self.status).last_change = Some(time);
            }
            if matches!(uploaded, Ok(false)) {
                thread::park_timeout(TICK);
                continue;
            }
            self.note(Job::StoreChanges, uploaded.map(drop));
            pause(UPLOAD_INTERVAL.saturating_sub(began.elapsed()), || false);
        }
    }

    fn repeat_backups(&self, interval: Duration) {
        let mut backoff = BACKOFF;
        let mut accepted = None;
        while !is_stopping() {
            let began = Instant::now();
            let mut next = Duration::ZERO;
            let result = self.take_if_due(interval).and_then(|last| {
                next = interval.saturating_sub(Moment::now().since(last.description.time));
                if accepted.as_ref() != Some(&last.name) {
                    self.accept(&last)?;
                    accepted = Some(last.name);
                }
                Ok(())
            });
            let has_failed = result.is_err();
            self.note(Job::BackUp, result);
            if has_failed {
                pause(backoff.pause().min(interval), || false);
                continue;
            }
            backoff = BACKOFF;
            // If changes are lost again and again, the cluster sends bases for half of its time.
            let took = began.elapsed();
            let rested = Instant::now() + took;
            pause(next.min(LOOK_INTERVAL), || self.needs_base() && Instant::now() >= rested);
        }
    }

    fn needs_base(&self) -> bool {
        self.flags.continuous && self.shipping.needs_base()
    }

    /// Returns the last backup, after taking one if that is due.
    fn take_if_due(&self, interval: Duration) -> io::Result<Backup> {
        let now = Moment::now();
        let catalog = self.vault.repository.catalog()?;
        let counts = |it: &&Backup| it.description.mark.is_some() || !self.flags.continuous;
        let is_fresh = |last: &Backup| {
            let age = now.since(last.description.time);
            age < interval && (last.is_good() || age < RETAKE_INTERVAL)
        };
        let fresh =
            catalog.usable.iter().rfind(counts).filter(|it| is_fresh(it) && !self.needs_base());
        let is_owner =
            || catalog.owner().is_none_or(|it| lock(&self.cluster).as_ref() == Some(&it));
        // The backups of another cluster must not pass for ours. A base is checked before it
        // begins, because its changes are uploaded from then on.
        let must_ask = if fresh.is_some() { !is_owner() } else { self.flags.continuous };
        if must_ask {
            self.admit(&catalog, &self.source.identify()?)?;
        }
        if let Some(good) = catalog.usable.iter().rfind(|backup| backup.is_good()) {
            lock(&self.status).last_backup = good.description.time;
        }
        fresh.cloned().map_or_else(|| self.take(), Ok)
    }

    /// Refuses a cluster to which the repository does not belong.
    fn admit(&self, catalog: &Catalog, origin: &Origin) -> io::Result<()> {
        if !self.flags.new_cluster
            && let Err(why) = catalog.check_origin(origin)
        {
            *lock(&self.cluster) = None;
            self.shipping.stop_reading();
            let is_unnamed = origin.cluster.is_none() && catalog.owner().is_some();
            let advice = if is_unnamed { UNNAMED_CLUSTER } else { OTHER_CLUSTER };
            return Err(io::Error::other(format!("{why}. {advice}")));
        }
        lock(&self.cluster).clone_from(&origin.cluster);
        Ok(())
    }

    /// Takes a backup, stores it, and prints it.
    fn take(&self) -> io::Result<Backup> {
        let scratch = Scratch::new()?;
        let (description, summary) =
            self.source.save(&scratch, &|mark| self.shipping.begin_base(mark))?;
        summary.omission.iter().for_each(print_notice);
        self.admit(&self.vault.repository.catalog()?, &description.origin)?;
        let backup = self.store(&scratch.open()?, &description)?;
        backup.description.mark.into_iter().for_each(|mark| self.shipping.finish_base(mark));
        self.print(&backup, summary);
        Ok(backup)
    }

    /// Stores a backup. If it does not fit, the backups that have expired go first.
    fn store(&self, file: &File, description: &Description) -> io::Result<Backup> {
        let increments = match self.flags.keep {
            _ if self.flags.full => Increments::Never,
            keep => Increments::Within(keep.unwrap_or(Duration::MAX)),
        };
        let warn = |why| print_notice(format_args!("WARNING: {why}"));
        let store = || self.vault.watched().store(file, description.clone(), increments, warn);
        let mut stored = store();
        if let Some(keep) = self.flags.keep
            && stored.as_ref().is_err_and(is_full)
        {
            let count = self.vault.watched().make_room(keep, Moment::now())?;
            print_notice(format_args!("old backups were removed to make room: {count}"));
            stored = store();
        }
        stored.map_err(|why| match is_full(&why) {
            true => {
                io::Error::other(format!("{why}. A shorter --keep makes room in the repository"))
            }
            false => why,
        })
    }

    /// Counts a backup as good if it is, and then removes old ones.
    fn accept(&self, backup: &Backup) -> io::Result<()> {
        let time = backup.description.time;
        let mut warnings = backup.description.warnings.clone();
        if self.flags.verify {
            // The last moment has the changes after a base too.
            let at = self.shipping.restorable().unwrap_or(time).max(time);
            print_notice(self.vault.verify(Some(at), &self.flags.node_flags)?.text);
            let backups = self.vault.repository.catalog()?.usable;
            let verified = backups.into_iter().find(|it| it.name == backup.name);
            warnings = verified.map_or(warnings, |it| it.description.warnings);
        }
        if let Some(why) = warnings.first() {
            return Err(io::Error::other(format!(
                "the backup of {time} is stored, but not good: {why}"
            )));
        }
        lock(&self.status).last_backup = time;
        if let Some(keep) = self.flags.keep {
            match self.vault.watched().prune(keep, Moment::now())? {
                0 => {}
                count => print_notice(format_args!("old backups were removed: {count}")),
            }
        }
        Ok(())
    }

    fn print(&self, backup: &Backup, summary: Summary) {
        let Backup { description: Description { time, contents, .. }, .. } = backup;
        if !asks_for_json() {
            let (kind, stored) = (list::kind(backup), bytes(backup.stored_bytes));
            let place = self.vault.name();
            print_or_continue(format_args!(
                "{place} has a backup of {time} ({contents}; {kind}, {stored})."
            ));
            return;
        }
        let mut fields = summary.into_fields(self.vault.traits.system, &self.vault.name());
        fields.insert("backup".into(), list::describe(backup));
        print_or_continue(serde_json::Value::from(fields));
    }

    fn note(&self, job: Job, result: io::Result<()>) {
        if !is_stopping() {
            lock(&self.status).note(job, result.err().map(|why| why.to_string()));
        }
    }
}

/// Passes a request to stop on to all threads, and ends the process if they hang.
fn stop_in_time(lifetime: Lifetime, status: &Mutex<Status>) {
    lifetime.block_until_stop();
    interrupt().store(true, Ordering::Relaxed);
    thread::park_timeout(STOP_TIMEOUT);
    let last = lock(status).last_change;
    let loss = last.map(|time| format!(". It may have no moment after {time}")).unwrap_or_default();
    print_notice(format_args!("the repository or the cluster does not answer{loss}"));
    std::process::exit(UNKNOWN.into());
}

fn is_stopping() -> bool {
    interrupt().load(Ordering::Relaxed)
}

/// Waits for a time, or until there is work or a request to stop.
fn pause(time: Duration, has_work: impl Fn() -> bool) {
    let began = Instant::now();
    while began.elapsed() < time && !is_stopping() && !has_work() {
        thread::park_timeout(TICK.min(time.saturating_sub(began.elapsed())));
    }
}
