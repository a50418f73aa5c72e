//! Stores and fetches changes.
//!
//! A segment is named `TIME-HISTORY-AFTER-POSITION-KIND-SALT-TAG`. The tag is a MAC of the rest, so
//! a list of names is as trustworthy as their content. Each change in it has its position, its time
//! and its length as little-endian `u64`, and then its bytes.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::time::Duration;

use tempfile::tempfile;

use super::backups::{Backup, CLOCK_ERROR, Catalog, began, stamp};
use super::key::random;
use super::objects::Repository;
use super::parallel::{self, SMALL_REQUESTS};
use super::timeline::{Plan, Segment, Timeline, Window, describe_gap};
use crate::change::{Change, Mark, Moment};
use crate::source::damaged;

/// The directory of all segments. It has one for each hour, which has those that end in it.
pub const CHANGES: &str = "changes";

/// The kinds of segments.
const EMPTY: &str = "idle";
const FULL: &str = "data";

/// Consecutive changes in a temporary file, on their way to the repository.
pub struct Batch {
    after: Mark,
    end: Mark,
    file: BufWriter<File>,
    bytes: u64,
}

/// The changes of a plan.
struct Changes<'a> {
    repository: &'a Repository,
    /// The segments that are not fetched yet, some at a time.
    segments: std::slice::Chunks<'a, Segment>,
    /// The position at the end of each fetched segment, and its changes unless it is empty.
    fetched: VecDeque<(u64, io::Result<Option<File>>)>,
    until: Moment,
    /// The open segment, and the position up to which earlier ones have its changes.
    open: Option<(BufReader<File>, u64)>,
    /// The position at the end of the open segment.
    reached: u64,
}

impl Batch {
    /// Returns a batch without changes.
    ///
    /// # Errors
    /// Fails if the temporary directory does.
    pub fn new(after: Mark) -> io::Result<Batch> {
        Ok(Batch { after, end: after, file: BufWriter::new(tempfile()?), bytes: 0 })
    }

    /// Adds a change.
    ///
    /// # Errors
    /// Fails if the temporary directory does.
    pub fn push(&mut self, change: &Change) -> io::Result<()> {
        assert!(change.position > self.after.position, "A feed passes only later changes.");
        let head = [change.position, change.time.micros(), change.bytes.len() as u64];
        let head = head.map(u64::to_le_bytes);
        self.file.write_all(head.as_flattened())?;
        self.file.write_all(&change.bytes)?;
        self.bytes += (size_of_val(&head) + change.bytes.len()) as u64;
        Ok(())
    }

    /// Says that it has all changes up to a mark.
    ///
    /// # Errors
    /// Fails if the temporary directory does.
    pub fn end_at(&mut self, end: Mark) -> io::Result<()> {
        assert!(end.history == self.end.history && end.position >= self.end.position);
        self.file.flush()?;
        self.end = end;
        Ok(())
    }

    /// Adds the batch that begins at its end.
    ///
    /// # Errors
    /// Fails if the temporary directory does, and then has not changed.
    pub fn append(&mut self, next: &Batch) -> io::Result<()> {
        assert!(next.after == self.end, "Batches are joined without a gap.");
        let mut file = self.file.get_ref();
        file.seek(io::SeekFrom::Start(self.bytes))?;
        io::copy(&mut next.content()?, &mut file)?;
        self.bytes += next.bytes;
        self.end = next.end;
        Ok(())
    }

    /// Returns the mark before its first change.
    pub fn after(&self) -> Mark {
        self.after
    }

    /// Returns the mark after its last change.
    pub fn end(&self) -> Mark {
        self.end
    }

    /// Returns the size of its file.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    fn content(&self) -> io::Result<impl Read> {
        let mut file = self.file.get_ref();
        file.rewind()?;
        Ok(file.take(self.bytes))
    }
}

impl Repository {
    /// Stores a batch. If it is empty and continues an empty segment, it replaces that one, so
    /// that an idle cluster adds no objects.
    ///
    /// # Errors
    /// Fails if the repository does.
    pub fn store_changes(&self, batch: &Batch, previous: Option<Segment>) -> io::Result<Segment> {
        let mut segment = Segment {
            after: batch.after.position,
            end: batch.end,
            is_empty: batch.bytes == 0,
            salt: u32::from_ne_bytes(random()),
        };
        let mut replaced = None;
        if let Some(previous) = previous
            && segment.is_empty
            && previous.is_empty
            && previous.end == batch.after
        {
            segment.after = previous.after;
            replaced = Some(previous);
        }
        self.write(&self.name_of(&segment), batch.content()?)?;
        if let Some(replaced) = replaced {
            // It does no harm if it stays.
            _ = self.store.delete(&self.name_of(&replaced));
        }
        Ok(segment)
    }

    /// Returns the segments that end at a moment or later, and perhaps some earlier ones.
    ///
    /// # Errors
    /// Fails if the repository cannot be reached.
    pub fn segments(&self, since: Moment) -> io::Result<Vec<Segment>> {
        let mut segments = Vec::new();
        let mut hours = self.hours()?;
        hours.retain(|hour| *hour >= hour_of(since));
        let lists = parallel::try_map(&hours, |it| self.store.list(&format!("{CHANGES}/{it}")))?;
        for (hour, names) in hours.iter().zip(lists) {
            for name in names {
                if let Some(segment) = parse(&name)
                    && self.name_of(&segment) == format!("{CHANGES}/{hour}/{name}")
                {
                    segments.push(segment);
                }
            }
        }
        Ok(segments)
    }

    /// Returns the windows that begin at these backups, which are in the order of their times.
    ///
    /// # Errors
    /// Fails if the repository cannot be reached.
    pub fn windows(&self, backups: &[Backup]) -> io::Result<Vec<Window>> {
        Ok(self.timeline(backups)?.windows())
    }

    /// Returns the plan for a moment, or else for the last one.
    ///
    /// # Errors
    /// Names the gap, if the moment is in one. Without a moment, it fails if later data is lost.
    pub fn plan(&self, catalog: &Catalog, at: Option<Moment>) -> io::Result<Plan> {
        let backups = &catalog.usable;
        // The last base usually suffices, and spares the list of all older segments.
        let is_base = |it: &Backup| {
            it.description.mark.is_some() && at.is_none_or(|at| it.description.time <= at)
        };
        let recent = self.timeline(&backups[backups.iter().rposition(is_base).unwrap_or(0)..])?;
        let at = at.map_or_else(|| last_moment(catalog, &recent), Ok)?;
        if let Some(plan) = recent.plan(at) {
            return Ok(plan);
        }
        let timeline = self.timeline(backups)?;
        let gap = || describe_gap(&timeline.windows(), timeline.last_change(Moment::now()), at);
        timeline.plan(at).ok_or_else(|| io::Error::other(gap()))
    }

    /// Checks that the last base continues the one before it. Otherwise it may be that of the empty
    /// cluster which waits for a restore.
    ///
    /// # Errors
    /// Names the last moments of both.
    pub fn check_history(&self, catalog: &Catalog) -> io::Result<()> {
        let history = |backup: &Backup| backup.description.mark.map(|mark| mark.history);
        let mut bases = catalog.usable.iter().rev().filter(|it| history(it).is_some());
        let (Some(last), Some(earlier)) = (bases.next(), bases.next()) else { return Ok(()) };
        if history(last) == history(earlier) {
            return Ok(());
        }
        let windows = self.windows(&[earlier.clone(), last.clone()])?;
        Err(io::Error::other(format!(
            "its cluster has been replaced, restored or forced. Choose --at {} for the earlier \
             one, or --at {} for the present one",
            windows[0].to, windows[1].to
        )))
    }

    /// Returns the changes from the base of a plan up to its moment, each once.
    pub fn changes<'a>(&'a self, plan: &'a Plan) -> impl Iterator<Item = io::Result<Change>> {
        let mut changes = Changes {
            repository: self,
            segments: plan.segments.chunks(SMALL_REQUESTS),
            fetched: VecDeque::new(),
            until: plan.at,
            open: None,
            reached: plan.backup.description.mark.map_or(0, |mark| mark.position),
        };
        std::iter::from_fn(move || changes.next().transpose())
    }

    /// Reads the objects of some segments.
    ///
    /// # Errors
    /// Names the first that is missing or damaged.
    pub fn check_segments(&self, segments: &[Segment]) -> io::Result<()> {
        let full = Vec::from_iter(segments.iter().filter(|segment| !segment.is_empty));
        parallel::try_map(&full, |it| self.read(&self.name_of(it), 1, io::sink())).map(drop)
    }

    /// Returns the names of the directories with segments.
    pub(super) fn hours(&self) -> io::Result<Vec<String>> {
        let mut names = self.store.list(CHANGES)?;
        names.retain(|name| format!("{name}0000Z").parse::<Moment>().is_ok());
        Ok(names)
    }

    /// Returns a temporary file with the changes of a segment, unless it has none.
    fn fetch_segment(&self, segment: &Segment) -> io::Result<Option<File>> {
        if segment.is_empty {
            return Ok(None);
        }
        let mut file = tempfile()?;
        self.read(&self.name_of(segment), 1, &file).map_err(advise)?;
        file.rewind()?;
        Ok(Some(file))
    }

    fn timeline<'a>(&self, backups: &'a [Backup]) -> io::Result<Timeline<'a>> {
        let first = backups.iter().find_map(|backup| backup.description.mark);
        let segments = first.map(|mark| self.segments(earliest_use(mark))).transpose()?;
        Ok(Timeline::new(backups, segments.unwrap_or_default()))
    }

    fn name_of(&self, segment: &Segment) -> String {
        let Segment { after, end: Mark { history, position, time }, is_empty, salt } = *segment;
        let kind = if is_empty { EMPTY } else { FULL };
        let name = format!("{}-{history}-{after}-{position}-{kind}-{salt}", time.micros());
        format!("{CHANGES}/{}/{name}-{}", hour_of(time), self.key.tag(&name))
    }
}

impl Changes<'_> {
    fn next(&mut self) -> io::Result<Option<Change>> {
        loop {
            if let Some((file, known)) = &mut self.open
                && !file.fill_buf()?.is_empty()
            {
                let change = read_change(file)?;
                if change.position > *known && change.time <= self.until {
                    return Ok(Some(change));
                }
                continue;
            }
            if self.fetched.is_empty()
                && let Some(segments) = self.segments.next()
            {
                let fetch = |it: &Segment| (it.end.position, self.repository.fetch_segment(it));
                self.fetched = parallel::all(segments, fetch).into();
            }
            let Some((end, file)) = self.fetched.pop_front() else { return Ok(None) };
            self.open = file?.map(|file| (BufReader::new(file), self.reached));
            self.reached = end;
        }
    }
}

/// Returns the name of the directory of a time's hour.
pub fn hour_of(time: Moment) -> String {
    stamp(time)[.."YYYYMMDDThh".len()].into()
}

/// Returns the earliest end of a segment that may continue a base. The two may have their times
/// from different clocks.
pub fn earliest_use(base: Mark) -> Moment {
    base.time.before(CLOCK_ERROR)
}

fn advise(why: io::Error) -> io::Error {
    if why.kind() != io::ErrorKind::InvalidData {
        return why;
    }
    let advice = "Move it away: another copy of its changes then counts, or the gap is named";
    io::Error::new(why.kind(), format!("{why}. {advice}"))
}

fn last_moment(catalog: &Catalog, timeline: &Timeline) -> io::Result<Moment> {
    let Some(last) = timeline.windows().iter().map(|window| window.to).max() else {
        let why = catalog.broken.values().next().map_or("it has no backup", String::as_str);
        return Err(io::Error::other(why));
    };
    // A name has whole seconds.
    let is_later = |name: &str| began(name) >= Some(last.before(Duration::from_secs(1)));
    let lost = match (
        catalog.broken.iter().rfind(|(it, _)| is_later(it)),
        timeline.last_change(Moment::now()),
    ) {
        (Some((_, why)), _) => why.clone(),
        (None, Some(end)) if end > last => format!("its changes up to {end} follow a gap"),
        _ => return Ok(last),
    };
    Err(io::Error::other(format!("{lost}. Its last whole moment needs --at {last}")))
}

fn parse(name: &str) -> Option<Segment> {
    let [time, history, after, position, kind, salt, _tag] =
        Vec::from_iter(name.split('-')).try_into().ok()?;
    let time = Moment::from_micros(time.parse().ok()?);
    Some(Segment {
        after: after.parse().ok()?,
        end: Mark::new(history.parse().ok()?, position.parse().ok()?, time),
        is_empty: kind == EMPTY,
        salt: salt.parse().ok()?,
    })
}

fn read_change(file: &mut impl Read) -> io::Result<Change> {
    let mut head = [[0; 8]; 3];
    file.read_exact(head.as_flattened_mut())?;
    let [position, time, length] = head.map(u64::from_le_bytes);
    let mut bytes = Vec::new();
    if file.take(length).read_to_end(&mut bytes)? as u64 != length {
        return Err(damaged());
    }
    Ok(Change::new(position, Moment::from_micros(time), bytes))
}
