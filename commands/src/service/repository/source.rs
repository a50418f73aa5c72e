//! The cluster that an agent saves.

use std::fs::File;
use std::io;

use archive::repository::Description;
use archive::{Mark, Moment, Origin};

use super::child::Child;
use super::scratch::Scratch;
use crate::backup::{Feed, Summary};
use crate::print::print_notice;

/// The source of backups.
pub enum Source {
    /// The system's own `backup`. A feed names its cluster, so that bases get the same name.
    Command { child: Child, feed: Option<Box<dyn Feed>> },
    /// The feed of a continuous backup.
    Feed(Box<dyn Feed>),
}

impl Source {
    /// Writes a backup. It passes the mark of a base to `began`, as [`Feed::save_base`] does.
    pub fn save(
        &self,
        scratch: &Scratch,
        began: &dyn Fn(Mark),
    ) -> io::Result<(Description, Summary)> {
        let mut description = Description::new(Moment::now(), String::new());
        let summary = match self {
            Source::Command { child, feed } => {
                let summary = child.back_up(scratch)?;
                description.scope = child.scope();
                description.time = summary.time().unwrap_or(description.time);
                description.origin = summary.origin().unwrap_or_default();
                if description.origin.cluster.is_none()
                    && let Some(feed) = feed
                {
                    description.origin.cluster = ask_or_warn(&**feed).cluster;
                }
                summary
            }
            Source::Feed(feed) => {
                feed.save_base(&File::create_new(scratch.backup())?, &mut |mark| {
                    began(mark);
                    description.mark = Some(mark);
                    description.time = mark.time;
                    description.origin = Origin::numbered(mark.history);
                })?
            }
        };
        description.contents.clone_from(&summary.text);
        description.warnings = [summary.omission.as_slice(), &summary.warnings].concat();
        Ok((description, summary))
    }

    /// Returns the origin that a backup would have. Without a feed, only a backup tells.
    pub fn identify(&self) -> io::Result<Origin> {
        match self {
            Source::Feed(feed) => feed.history().map(Origin::numbered),
            Source::Command { feed: Some(feed), .. } if let Ok(history) = feed.history() => {
                Ok(Origin::numbered(history))
            }
            Source::Command { .. } => Ok(self.save(&Scratch::new()?, &|_| {})?.0.origin),
        }
    }
}

/// Returns the origin of a feed. The server of another product has none.
fn ask_or_warn(feed: &dyn Feed) -> Origin {
    feed.history().map(Origin::numbered).unwrap_or_else(|why| {
        print_notice(format_args!("WARNING: the cluster does not say which one it is: {why}"));
        Origin::default()
    })
}
