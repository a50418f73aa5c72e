//! Waits for a job, and shows its progress and its result.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use commands::failure::{Failure, VIOLATION};
use commands::print::{print_json, print_line, visible};
use commands::watch::{ProgressLine, interrupt};
use mapreduce::interface::{Query, Reply};
use mapreduce::names::{JobId, Stage};
use mapreduce::status::{JobState, Status, Summary, Verdict};
use serde_json::{Value, json};

use super::local::Local;
use crate::net::remote::Remote;
use crate::net::wire::Request;
use crate::storage::{Location, Storage};

/// The shortest and the longest time between two questions. It grows with the time that has passed.
const POLL: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(100));

/// The width of a progress bar in characters.
const BAR: usize = 16;

/// Where a job runs.
pub enum Target {
    Local(Local),
    Cluster(Box<Remote>),
}

impl Target {
    pub fn call(&mut self, request: Request) -> Result<Reply, Failure> {
        let reply = match self {
            Target::Local(it) => (it.master)(request.into_operation().expect("It is no fetch.")),
            Target::Cluster(it) => it.call(&request, is_interrupted),
        };
        reply.map_err(Failure::new)
    }

    /// Returns whether its workers are known to have the same user in GFS. The user of a token or
    /// a certificate is not known.
    pub fn has_user_of(&self, storage: &Storage) -> bool {
        let Target::Cluster(remote) = self else { return true };
        let user = storage.gfs.as_ref().and_then(|client| client.config().user.as_ref());
        user.is_some() && user == remote.gfs.user.as_ref()
    }
}

pub fn is_interrupted() -> bool {
    interrupt().load(Ordering::Relaxed)
}

pub fn unexpected(reply: Reply) -> Failure {
    match reply {
        Reply::Refused(why) => Failure::new(why),
        other => Failure::new(format!("the master's reply is invalid: {other}")),
    }
}

/// Waits until a job has ended, with a progress bar.
pub fn wait(target: &mut Target, job: JobId, owns: bool) -> Result<Status, Failure> {
    let mut line = ProgressLine::new();
    let result = watch(target, job, owns, |status| line.show(format_args!("{}", progress(status))));
    line.clear();
    result
}

/// Shows a job until it has ended. Ctrl-C kills it if the command `owns` it, and else ends this.
pub fn watch(
    target: &mut Target,
    job: JobId,
    owns: bool,
    mut show: impl FnMut(&Status),
) -> Result<Status, Failure> {
    let (start, mut has_killed) = (Instant::now(), false);
    let may_go_on = |failure| Failure::new(format!("{failure}; {job} may still be running"));
    let mut ask = || -> Result<Status, Failure> {
        if is_interrupted() && !owns {
            return Err(Failure::new(format!("{job} goes on")));
        }
        if is_interrupted() && !std::mem::replace(&mut has_killed, true) {
            // A refusal means that the job is ending anyway.
            target.call(Request::Kill(job)).map_err(may_go_on)?;
        }
        match target.call(Request::Read(Query::Status(job))).map_err(may_go_on)? {
            Reply::Status(status) => Ok(status),
            other => Err(unexpected(other)),
        }
    };
    loop {
        match ask() {
            Ok(status) if matches!(status.summary.state, JobState::Running(_)) => {
                show(&status);
                thread::park_timeout((start.elapsed() / 100).clamp(POLL.0, POLL.1));
            }
            result => return result,
        }
    }
}

fn progress(status: &Status) -> String {
    let bar = |stage: Stage, (done, all): (u32, u32)| {
        let mut running = BTreeMap::new();
        for (id, attempt) in status.attempts.iter().filter(|(id, _)| id.task.stage == stage) {
            let best = running.entry(id.task).or_default();
            // A program that has read all its input is not done yet.
            *best = (usize::from(attempt.progress.permille) * 9 / 10).max(*best);
        }
        let permille =
            (1000 * done as usize + running.values().sum::<usize>()) / all.max(1) as usize;
        let filled = "#".repeat(permille.min(1000) * BAR / 1000);
        if all == 0 { String::new() } else { format!("{stage} [{filled:.<BAR$}] {done}/{all}  ") }
    };
    let Summary { maps, reduces, .. } = status.summary;
    let mut texts = status.attempts.iter().map(|(_, attempt)| &*attempt.progress.status);
    let text = texts.find(|it| !it.is_empty()).map(|it| format!("  {it}")).unwrap_or_default();
    let seconds = status.elapsed / 1000;
    format!("{}{}{seconds} s{text}", bar(Stage::Map, maps), bar(Stage::Reduce, reduces))
}

/// Prints the result of a job that has ended. Fails unless it has succeeded.
pub fn conclude(status: &Status, output: Option<&Location>, as_json: bool) -> Result<(), Failure> {
    let Status { summary, counters, elapsed, .. } = status;
    let mut groups = BTreeMap::<&str, BTreeMap<&str, i64>>::new();
    for ((group, name), sum) in &counters.0 {
        groups.entry(group).or_default().insert(name, *sum);
    }
    let has_succeeded = summary.state == JobState::Ended(Verdict::Succeeded);
    let has_no_result = matches!(summary.state, JobState::Ended(Verdict::Unknown(_)));
    if as_json {
        let mut json = summary_json(summary);
        (json["milliseconds"], json["counters"]) = (json!(elapsed), json!(groups));
        print_json(&json)?;
        if !has_no_result {
            return if has_succeeded { Ok(()) } else { Err(Failure::verdict(VIOLATION)) };
        }
    }
    check_success(summary)?;
    for (group, counters) in groups {
        print_line(visible(group));
        for (name, sum) in counters {
            print_line(visible(format_args!("  {name:<30} {sum:>14}")));
        }
    }
    let (seconds, place) = (*elapsed as f64 / 1e3, output.map(|it| format!(": {it}")));
    let place = visible(place.unwrap_or_default());
    print_line(format_args!("{} has succeeded in {seconds:.1} s{place}", summary.job));
    Ok(())
}

/// Returns the failure of a job that has ended without success.
pub fn check_success(summary: &Summary) -> Result<(), Failure> {
    if let JobState::Ended(Verdict::Unknown(why)) = &summary.state {
        let job = summary.job;
        return Err(Failure::new(format!(
            "the result of {job} is unknown, so look whether its output exists: {why}"
        )));
    }
    if summary.state != JobState::Ended(Verdict::Succeeded) {
        let mut failure = Failure::new(match &summary.state {
            JobState::Ended(Verdict::Failed(why)) => format!("{} has failed: {why}", summary.job),
            _ => format!("{} was killed", summary.job),
        });
        failure.code = VIOLATION;
        return Err(failure);
    }
    Ok(())
}

pub fn summary_json(Summary { job, name, state, maps, reduces }: &Summary) -> Value {
    let tasks = |(done, all): &(u32, u32)| json!({ "done": done, "total": all });
    let reason = match state {
        JobState::Ended(Verdict::Failed(why) | Verdict::Unknown(why)) => Some(why),
        _ => None,
    };
    json!({
        "job": job.0, "name": name, "state": state.to_string(), "reason": reason,
        "maps": tasks(maps), "reduces": tasks(reduces),
    })
}
