//! The moments that a repository can restore, and what it needs for one. This reads no object.

use super::backups::{Backup, CLOCK_ERROR};
use crate::change::{Mark, Moment};

/// The changes of one history after a position, up to a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The position before its first change.
    pub after: u64,
    /// The state after its last change.
    pub end: Mark,
    /// Whether it only says that nothing has changed.
    pub is_empty: bool,
    /// A random number, so that no two programs write one object.
    pub(super) salt: u32,
}

/// A stretch of time in which every moment can be restored. That of a backup alone is one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Its first moment.
    pub from: Moment,
    /// Its last moment.
    pub to: Moment,
    /// The mark at its end, if changes can continue it.
    pub end: Option<Mark>,
}

/// What the state of a moment is made of.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The moment.
    pub at: Moment,
    /// The last backup up to it.
    pub backup: Backup,
    /// The segments that lead from there to the moment. They may overlap.
    pub segments: Vec<Segment>,
}

/// Backups, oldest first, and segments, in the order of [`Timeline::new`].
pub struct Timeline<'a> {
    backups: &'a [Backup],
    segments: Vec<Segment>,
}

impl<'a> Timeline<'a> {
    pub fn new(backups: &'a [Backup], mut segments: Vec<Segment>) -> Timeline<'a> {
        segments.sort_by_key(|segment| order(segment.end));
        Timeline { backups, segments }
    }

    /// Returns the windows in the order of their beginnings.
    pub fn windows(&self) -> Vec<Window> {
        let mut windows: Vec<Window> = Vec::new();
        for backup in self.backups {
            let from = backup.description.time;
            let Some(mark) = backup.description.mark else {
                if windows.iter().all(|window| window.to < from) {
                    windows.push(Window { from, to: from, end: None });
                }
                continue;
            };
            let covers = |end: Mark| end.history == mark.history && order(mark) <= order(end);
            if !windows.iter().any(|window| window.end.is_some_and(covers) && from <= window.to) {
                let (end, _) = self.follow(mark, Moment::from_micros(u64::MAX));
                windows.push(Window { from, to: end.time, end: Some(end) });
            }
        }
        windows
    }

    /// Returns the plan for a moment, unless it is in no window.
    pub fn plan(&self, at: Moment) -> Option<Plan> {
        let mut candidates = self.backups.iter().rev().filter(|it| it.description.time <= at);
        candidates.find_map(|backup| {
            let mut segments = Vec::new();
            let mut reached = backup.description.time;
            if let Some(mark) = backup.description.mark {
                let end;
                (end, segments) = self.follow(mark, at);
                reached = end.time;
            }
            (reached >= at).then(|| Plan { at, backup: backup.clone(), segments })
        })
    }

    /// Returns the end of the last segment that is not in the future, even if no base leads to it.
    pub fn last_change(&self, now: Moment) -> Option<Moment> {
        let ends = self.segments.iter().map(|segment| segment.end.time);
        ends.filter(|end| end.since(now) <= CLOCK_ERROR).max()
    }

    /// Follows segments from a mark until it has passed a moment, or meets a gap.
    fn follow(&self, mut mark: Mark, until: Moment) -> (Mark, Vec<Segment>) {
        let mut followed = Vec::new();
        let later = self.segments.partition_point(|segment| order(segment.end) <= order(mark));
        for segment in &self.segments[later..] {
            if mark.time > until || segment.end.history != mark.history {
                break;
            }
            // A segment that is left out here ends before any later one that fits.
            if segment.after <= mark.position {
                followed.push(*segment);
                mark = Mark { time: mark.time.max(segment.end.time), ..segment.end };
            }
        }
        (mark, followed)
    }
}

/// Says which moments near one that is in no window can be restored.
pub fn describe_gap(windows: &[Window], last_change: Option<Moment>, at: Moment) -> String {
    let before = windows.iter().map(|window| window.to).filter(|to| *to < at).max();
    let after = windows.iter().map(|window| window.from).find(|from| *from > at);
    match (before, after) {
        (Some(before), Some(after)) => format!(
            "{at} is in a gap: it has no moment between {before} and {after}. Give one of these two"
        ),
        (Some(last), None) if last_change > Some(last) => {
            format!("{at} is in a gap that begins at {last}: later changes continue no backup")
        }
        (Some(last), None) => format!("{at} is after its last moment, {last}"),
        (None, Some(first)) => format!("{at} is before its first moment, {first}"),
        (None, None) => "it has no backup".into(),
    }
}

fn order(mark: Mark) -> (u64, u64, Moment) {
    (mark.history, mark.position, mark.time)
}
