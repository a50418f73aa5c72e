//! Carries changes from a cluster to a repository. One thread reads them into temporary files, and
//! another uploads those, so a slow repository makes no gap at once. The cluster never waits for
//! either.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;
use std::{env, io};

use archive::repository::{Batch, Repository, Segment};
use archive::{Mark, Moment};
use node::request_queue::lock;

use crate::backup::{Feed, FeedError};
use crate::print::print_notice;

/// The least time between two uploads: about 29,000 objects on a busy day.
pub const UPLOAD_INTERVAL: Duration = Duration::from_secs(3);

/// The most changes in temporary files. Reads pause from half of it on, and further changes then
/// stay in the cluster while it has them.
const MAX_WAITING_BYTES: u64 = 1 << 30;

/// The changes that were read, and how far the repository has them.
#[derive(Default)]
pub struct Shipping(Mutex<State>);

#[derive(Default)]
struct State {
    /// The mark after which the next changes are read. After a gap, the next base gives one.
    cursor: Option<Mark>,
    /// Whether the repository has a base that leads to the cursor.
    has_base: bool,
    /// The base that has begun last, and whether the repository has it.
    last_base: Option<Mark>,
    is_last_base_stored: bool,
    /// The batches that wait, without the one that is being uploaded.
    waiting: VecDeque<Batch>,
    uploading_bytes: u64,
    last_segment: Option<Segment>,
    /// The last moment that is known to be restorable.
    restorable: Option<Moment>,
}

impl Shipping {
    /// Goes on where an earlier run has ended.
    pub fn resume(&self, end: Mark) {
        let mut state = lock(&self.0);
        state.cursor = Some(end);
        state.has_base = true;
        state.restorable = Some(end.time);
    }

    pub fn needs_base(&self) -> bool {
        !lock(&self.0).has_base
    }

    pub fn restorable(&self) -> Option<Moment> {
        lock(&self.0).restorable
    }

    /// Reads the changes after a base from now on, unless it reads those of its history already.
    pub fn begin_base(&self, mark: Mark) {
        let mut state = lock(&self.0);
        state.last_base = Some(mark);
        state.is_last_base_stored = false;
        if state.cursor.is_none_or(|cursor| cursor.history != mark.history) {
            state.cursor = Some(mark);
            state.has_base = false;
        }
    }

    /// Notes that the repository has the base that has begun last.
    pub fn finish_base(&self, mark: Mark) {
        let mut state = lock(&self.0);
        state.is_last_base_stored = true;
        state.has_base = state.cursor.is_some();
        state.reach(mark.time);
    }

    /// Reads no further changes until the next base. Those that wait are still uploaded.
    pub fn stop_reading(&self) {
        let mut state = lock(&self.0);
        state.cursor = None;
        state.has_base = false;
        state.last_base = None;
    }

    /// Reads the next changes.
    pub fn read(&self, feed: &dyn Feed) -> io::Result<()> {
        let (cursor, waiting) = {
            let state = lock(&self.0);
            (
                state.cursor,
                state.uploading_bytes + state.waiting.iter().map(Batch::bytes).sum::<u64>(),
            )
        };
        let Some(after) = cursor else { return Ok(()) };
        // Appending copies a batch, so the changes take at most half of the free space.
        let disk = rustix::fs::statvfs(env::temp_dir())?;
        let room = (disk.f_bavail.saturating_mul(disk.f_frsize) + waiting) / 4;
        let room = room.min(MAX_WAITING_BYTES);
        if waiting > 0 && waiting >= room / 2 {
            return Err(io::Error::other(format!("{waiting} bytes wait for the repository")));
        }
        let mut batch = Batch::new(after)?;
        let read = feed.read_changes(after, &mut |change| {
            batch.push(&change)?;
            if waiting + batch.bytes() > room {
                return Err(io::Error::other("TMPDIR has no room for them"));
            }
            Ok(())
        });
        let mut state = lock(&self.0);
        match read {
            // A base of another history has begun meanwhile.
            _ if state.cursor != cursor => {}
            Ok(end) if end == after => {}
            Ok(end) => {
                batch.end_at(end)?;
                state.enqueue(batch)?;
                state.cursor = Some(end);
            }
            Err(FeedError::Gap(why)) => state.give_up(after, &why),
            Err(FeedError::Failed(why)) if batch.bytes() > room => {
                state.give_up(after, &why.to_string());
            }
            Err(FeedError::Failed(why)) => return Err(why),
        }
        Ok(())
    }

    /// Uploads the oldest batch, and returns whether there was one.
    pub fn upload(&self, repository: &Repository) -> io::Result<bool> {
        let mut state = lock(&self.0);
        let Some(batch) = state.waiting.pop_front() else { return Ok(false) };
        state.uploading_bytes = batch.bytes();
        let previous = state.last_segment;
        drop(state);

        let stored = repository.store_changes(&batch, previous);
        let mut state = lock(&self.0);
        state.uploading_bytes = 0;
        match stored {
            Ok(segment) => state.last_segment = Some(segment),
            Err(why) => {
                state.waiting.push_front(batch);
                return Err(why);
            }
        }
        if state.has_base {
            state.reach(batch.end().time);
        }
        Ok(true)
    }
}

impl State {
    fn reach(&mut self, time: Moment) {
        // A time from a wrong clock must not hide that later changes are late.
        self.restorable.take_if(|earlier| *earlier > Moment::now());
        self.restorable = self.restorable.max(Some(time));
    }

    fn enqueue(&mut self, batch: Batch) -> io::Result<()> {
        match self.waiting.back_mut() {
            Some(last) if last.end() == batch.after() => last.append(&batch)?,
            _ => self.waiting.push_back(batch),
        }
        Ok(())
    }

    fn give_up(&mut self, after: Mark, why: &str) {
        let time = after.time;
        print_notice(format_args!("WARNING: a gap begins at {time}, up to a new backup: {why}"));
        self.cursor = self.last_base.filter(|base| base.position > after.position);
        self.has_base = self.cursor.is_some() && self.is_last_base_stored;
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use archive::Change;
    use archive::repository::{Key, Location};

    use super::*;
    use crate::backup::Summary;

    /// A cluster that has the changes after one position up to another.
    struct Window(u64, u64);

    fn mark(position: u64) -> Mark {
        Mark::new(1, position, Moment::from_micros(position))
    }

    impl Feed for Window {
        fn history(&self) -> io::Result<u64> {
            Ok(1)
        }

        fn save_base(&self, _: &File, _: &mut dyn FnMut(Mark)) -> io::Result<Summary> {
            unreachable!("The test plays the thread of the bases.")
        }

        fn read_changes(
            &self,
            after: Mark,
            take: &mut dyn FnMut(Change) -> io::Result<()>,
        ) -> Result<Mark, FeedError> {
            if after.position < self.0 {
                return Err(FeedError::Gap("discarded".into()));
            }
            for position in after.position + 1..=self.1 {
                take(Change::new(position, mark(position).time, vec![0; 10]))?;
            }
            Ok(mark(self.1))
        }

        fn interval(&self) -> Duration {
            Duration::ZERO
        }
    }

    #[test]
    fn changes_outlast_an_outage_and_count_only_once_a_base_leads_to_them() {
        let top = tempfile::tempdir().unwrap();
        let [place, away] = ["place", "away"].map(|name| top.path().join(name));
        let location = Location::Directory(place.clone());
        let repository = &Repository::init(&location, "queue", Key::NONE).unwrap();
        let shipping = Shipping::default();
        let restorable = || shipping.restorable().map(Moment::micros);
        shipping.resume(mark(1));

        fs::rename(&place, &away).unwrap();
        for last in 2..=4 {
            shipping.read(&Window(last - 1, last)).unwrap();
            assert!(shipping.upload(repository).is_err());
        }
        fs::rename(&away, &place).unwrap();
        assert!(shipping.upload(repository).unwrap() && !shipping.upload(repository).unwrap());
        assert_eq!((restorable(), shipping.needs_base()), (Some(4), false));

        shipping.read(&Window(6, 7)).unwrap();
        shipping.begin_base(mark(7));
        shipping.read(&Window(7, 8)).unwrap();
        assert!(shipping.upload(repository).unwrap());
        assert_eq!((restorable(), shipping.needs_base()), (Some(4), true));

        // This base is behind a further gap when it arrives.
        shipping.read(&Window(9, 10)).unwrap();
        shipping.finish_base(mark(7));
        assert_eq!((restorable(), shipping.needs_base()), (Some(7), true));
        let segments = repository.segments(Moment::default()).unwrap();
        let spans = Vec::from_iter(segments.iter().map(|it| (it.after, it.end.position)));
        assert_eq!(spans, [(1, 4), (7, 8)]);

        // A base that has begun behind a gap ends it.
        shipping.resume(mark(8));
        shipping.begin_base(mark(11));
        (0..2).for_each(|_| shipping.read(&Window(11, 12)).unwrap());
        shipping.finish_base(mark(11));
        assert!(shipping.upload(repository).unwrap());
        assert_eq!((restorable(), shipping.needs_base()), (Some(12), false));
    }
}
