//! A cluster as a continuous backup reads it. A position is a timestamp, and a base is an ordinary
//! backup. The nodes keep nothing for a feed but versions, so any of them can continue it.
//!
//! A moment is a time of day. Timestamps can be far ahead, so each poll asks for their lead.

use std::fs::File;
use std::io::{self, Seek};
use std::time::Duration;

use archive::{Change, Mark, Moment, Writer};
use commands::backup::{Feed, FeedError, Summary};
use spanner_keys::changes::Cursor;
use spanner_keys::{Span, Timestamp};
use spanner_sql::RESTORE_KEY;

use super::calls::{Call, Reply};
use super::facts::Facts;
use super::format::FORMAT;
use super::members::Members;
use super::steps::unexpected;
use super::{Contents, repeat_while};

/// The pause between two polls. Each commits a landmark, and renews the lease of every range.
const INTERVAL: Duration = Duration::from_secs(2);

/// The microseconds by which the lead may change between two polls. Nothing tells which of their
/// changes had which lead, so their moments can be wrong by this much.
const MAX_LEAD_CHANGE: u64 = 1_000_000;

/// The feed of the cluster with some members.
pub struct ClusterFeed(pub Members);

impl Feed for ClusterFeed {
    fn save_base(&self, mut file: &File, began: &mut dyn FnMut(Mark)) -> io::Result<Summary> {
        let Reply::Present { history, at } = self.0.call(&Call::Present.into())? else {
            return Err(unexpected().into());
        };
        let facts = self.0.facts()?;
        let time = facts.time_of_day(at);
        began(Mark::new(history, at.0, Moment::from_micros(time)));
        file.rewind()?;
        let mut output = Writer::new(file, &FORMAT)?;
        // A replay writes its moment here too, and keeps the facts. So those have no lead.
        output.append(&time.to_le_bytes())?;
        let mut keys = 0;
        let mut rest = Some(Span::default());
        while let Some(span) = rest {
            let page = match self.0.insist(Call::Rows { history, at, span })? {
                Reply::Rows(page) => page,
                Reply::Gap(why) => return Err(io::Error::other(why)),
                _ => return Err(unexpected().into()),
            };
            output.append(&postcard::to_vec(&page.rows).map_err(io::Error::other)?)?;
            keys += page.rows.len();
            rest = page.rest;
        }
        let last = vec![Facts { lead: 0, ..facts }.row()];
        output.append(&postcard::to_vec(&last).map_err(io::Error::other)?)?;
        output.finish(&[])?;
        Ok(Contents { time, keys }.describe())
    }

    fn read_changes(
        &self,
        after: Mark,
        take: &mut dyn FnMut(Change) -> io::Result<()>,
    ) -> Result<Mark, FeedError> {
        let history = after.history;
        let since = Timestamp(after.position);
        let advanced = self.0.call(&Call::Advance { history, after: since }.into());
        let at = match advanced.map_err(io::Error::from)? {
            Reply::Present { at, .. } => at,
            other => return Err(setback(other)),
        };
        let facts = self.0.facts().map_err(io::Error::from)?;
        if facts.time_of_day(since).abs_diff(after.time.micros()) > MAX_LEAD_CHANGE {
            return Err(FeedError::Gap("the clocks of the cluster have jumped".into()));
        }
        let moment = |at| Moment::from_micros(facts.time_of_day(at).max(after.time.micros() + 1));
        let all = Span { end: Some(RESTORE_KEY.into()), ..Span::default() };
        let mut cursors = vec![Cursor::new(all, since)];
        while !cursors.is_empty() {
            // The last poll of a backup that stops must not end at Ctrl-C.
            let call = Call::Changes { history, at, cursors }.into();
            let changes = match repeat_while(|| Ok(()), || self.0.call(&call))? {
                Reply::Changes { changes, rest } => {
                    cursors = rest;
                    changes
                }
                other => return Err(setback(other)),
            };
            for change in changes {
                let bytes = postcard::to_vec(&change.edit).map_err(io::Error::other)?;
                take(Change::new(change.at.0, moment(change.at), bytes))?;
            }
        }
        Ok(Mark::new(history, at.0, moment(at)))
    }

    fn history(&self) -> io::Result<u64> {
        match self.0.insist(Call::Present)? {
            Reply::Present { history, .. } => Ok(history),
            _ => Err(unexpected().into()),
        }
    }

    fn interval(&self) -> Duration {
        INTERVAL
    }
}

fn setback(reply: Reply) -> FeedError {
    match reply {
        Reply::Gap(why) => FeedError::Gap(why),
        _ => io::Error::from(unexpected()).into(),
    }
}
