//! Reports on a job in the lines of Hadoop's log, which job libraries parse.

use std::fmt::Display;
use std::io::{self, Write};

use commands::print::visible;
use mapreduce::names::JobId;
use mapreduce::status::Status;
use time::OffsetDateTime;
use time::macros::format_description;

/// The start of the name of a job on a cluster. Programs find the same in `mapreduce_job_id`.
const PREFIX: &str = "job_synod_";

/// Writes a record on standard error. Its message may have several lines.
pub fn record(level: &str, message: impl Display) {
    let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");
    let now = OffsetDateTime::now_utc();
    let (time, millis) = (now.format(format).unwrap_or_default(), now.millisecond());
    _ = writeln!(io::stderr(), "{time},{millis:03} {level} mapreduce.Job: {}", visible(message));
}

/// Returns the name of a job. That of a job without a cluster names none on any cluster.
pub fn job_name(job: JobId, is_local: bool) -> String {
    format!("{}{:04}", if is_local { "job_local_" } else { PREFIX }, job.0)
}

pub fn parse_job_name(name: &str) -> Option<JobId> {
    name.strip_prefix(PREFIX)?.parse().ok().map(JobId)
}

pub fn progress(status: &Status) -> String {
    let percent = |(done, all): (u32, u32)| 100 * done / all.max(1);
    format!(" map {}% reduce {}%", percent(status.summary.maps), percent(status.summary.reduces))
}

pub fn counters(status: &Status) -> String {
    let mut text = format!("Counters: {}", status.counters.0.len());
    let mut last_group = None;
    for ((group, name), sum) in &status.counters.0 {
        if last_group != Some(group) {
            text += &format!("\n\t{group}");
            last_group = Some(group);
        }
        text += &format!("\n\t\t{name}={sum}");
    }
    text
}
