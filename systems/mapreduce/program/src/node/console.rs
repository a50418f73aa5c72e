//! The page of the console with the jobs, and the timeline of one.
//!
//! The page shows no command, path or error output. The names of jobs need the console's password.

use std::collections::BTreeMap;
use std::fmt::Write;

use mapreduce::interface::{Query, Reply};
use mapreduce::master::TIMELINE_ATTEMPTS;
use mapreduce::names::{AttemptId, JobId};
use mapreduce::status::{Attempt, Fate, Status, Summary};
use node::Handle;
use node::admin::Measure::{Replicated, Sum};
use node::admin::console::{self, escape};
use node::admin::{Alert, Page, Profile, Severity};
use replica::{Operation, ReplicatedQuery, ReplicatedReply};

use super::replication::Process;

const LEGEND: &str = "<div class='path'><ul class='note'><li><i class='map'></i>map\
    <li><i class='reduce'></i>reduce<li><i class='publish'></i>publish, clean\
    <li><i class='stopped'></i>no longer needed<li><i class='lost'></i>lost\
    <li><i class='failed'></i>failed<li>* backup</ul></div>";

/// The figures and the troubles of MapReduce. The master knows a worker only during a job, so each
/// node counts its own slots.
pub const PROFILE: Profile = Profile::new(
    &[
        ("Active jobs", Replicated("mapreduce_active_jobs")),
        ("All jobs", Replicated("mapreduce_submitted_jobs")),
        ("Running attempts", Replicated("mapreduce_running_attempts")),
        ("Slots", Sum("slots")),
        ("Nodes with slots", Sum("has_slots")),
    ],
    &[
        Alert::new(
            Sum("cannot_run_tasks"),
            Severity::Warning,
            "{nodes} cannot run tasks.",
            "The log has the reason at the node's start:",
            "journalctl -u synod-mapreduce -g 'runs no tasks'",
        ),
        Alert::new(
            Sum("slots"),
            Severity::Critical,
            "No node that answers has a slot, so jobs wait.",
            "Start a node with --slots above 0, or add a worker with:",
            "{program} serve --role worker --join {peers} ...",
        )
        .when_zero(),
    ],
);

/// Returns the numbers of a node with these slots, or of one whose worker has failed to start.
pub fn constants(slots: Option<i64>) -> Vec<(&'static str, i64)> {
    vec![
        ("slots", slots.unwrap_or(0)),
        ("has_slots", slots.is_some_and(|slots| slots > 0).into()),
        ("cannot_run_tasks", slots.is_none().into()),
    ]
}

/// Whether the page shows the names that clients have given their jobs.
#[derive(Clone, Copy)]
pub enum Names {
    Hidden,
    Shown,
}

impl Names {
    fn html(self, name: &str) -> String {
        match self {
            Names::Hidden => "hidden".into(),
            Names::Shown => escape(name),
        }
    }
}

/// Returns the page. Its query names a `job`; without one, it shows the latest.
pub fn page(node: Handle<Process>, names: Names) -> Page {
    let render = move |query: &str| {
        let named = query.strip_prefix("job=").and_then(|it| it.parse().ok()).map(JobId);
        let node = node.clone();
        Box::pin(async move { html(&node, named, names).await }) as _
    };
    Page { name: "jobs", render: Box::new(render) }
}

async fn ask(node: &Handle<Process>, query: Query) -> Option<Reply> {
    match node.call(Operation::LocalRead(ReplicatedQuery::Machine(query)), 0).await {
        Ok(ReplicatedReply::Machine(reply)) => Some(reply),
        _ => None,
    }
}

async fn html(node: &Handle<Process>, named: Option<JobId>, names: Names) -> String {
    let problem = |text: &str| format!("<p class='error'>{}</p>", escape(text));
    let mut timeline = String::new();
    let jobs = match ask(node, Query::Jobs).await {
        Some(Reply::Jobs(jobs)) => {
            if let Some(job) = named.or(jobs.last().map(|it| it.job)) {
                timeline = match ask(node, Query::Timeline(job)).await {
                    Some(Reply::Status(status)) => draw(&status, names),
                    _ => problem(&format!("This node does not know {job}.")),
                };
            }
            list(&jobs, names)
        }
        _ => problem("The node does not answer."),
    };
    console::styled(include_str!("console.css"), &(timeline + &jobs))
}

fn list(jobs: &[Summary], names: Names) -> String {
    if jobs.is_empty() {
        return "<h2>Jobs</h2><p class='note'>There is none yet.</p>".into();
    }
    let mut html =
        "<h2>Jobs</h2><table><tr><th>job<th>state<th>maps<th>reduces<th>name".to_string();
    for Summary { job: JobId(job), name, state, maps, reduces } in jobs.iter().rev() {
        _ = write!(html, "<tr><td><a href='?job={job}'>{job}</a><td>{state}");
        _ = write!(html, "<td>{}/{}<td>{}/{}", maps.0, maps.1, reduces.0, reduces.1);
        _ = write!(html, "<td>{}", names.html(name));
    }
    html + "</table>"
}

/// Draws each attempt as a bar, in the first lane of its worker that is free.
fn draw(Status { summary, elapsed, attempts, .. }: &Status, names: Names) -> String {
    let mut attempts = Vec::from_iter(attempts);
    attempts.sort_by_key(|(id, attempt)| (attempt.started, *id));
    let mut workers = BTreeMap::<&str, Vec<(u64, String)>>::new();
    for (id, attempt) in &attempts {
        let lanes = workers.entry(&attempt.address).or_default();
        let free = lanes.iter().position(|(end, _)| *end <= attempt.started).unwrap_or(lanes.len());
        lanes.resize(lanes.len().max(free + 1), Default::default());
        lanes[free].0 = attempt.ended.map_or(u64::MAX, |(end, _)| end);
        lanes[free].1 += &bar(*id, attempt, *elapsed);
    }
    let Summary { job, name, state, .. } = summary;
    let mut html = format!("<h2>Timeline of {job}: {} ({state})</h2>{LEGEND}", names.html(name));
    for (address, lanes) in workers {
        _ = write!(html, "<div class='worker'><span>{}</span><div>", escape(address));
        lanes.iter().for_each(|(_, bars)| _ = write!(html, "<div class='lane'>{bars}</div>"));
        html += "</div></div>";
    }
    let digits = if *elapsed < 2000 { 2 } else { 1 };
    let ticks = [0, 1, 2, 3, 4]
        .map(|it| format!("<span>{:.digits$} s</span>", (elapsed * it) as f64 / 4e3));
    _ = write!(html, "<div class='axis note'>{}</div>", ticks.concat());
    if attempts.len() == TIMELINE_ATTEMPTS {
        _ = write!(html, "<p class='note'>Only the last {TIMELINE_ATTEMPTS} attempts show.</p>");
    }
    html
}

fn bar(id: AttemptId, attempt: &Attempt, elapsed: u64) -> String {
    let (end, fate) = attempt.ended.map_or((elapsed, None), |(end, fate)| (end, Some(fate)));
    let millis = end.saturating_sub(attempt.started);
    let [left, width] =
        [attempt.started, millis].map(|it| 100.0 * it as f64 / elapsed.max(1) as f64);
    let state = fate.map_or("running".into(), |fate| fate.to_string());
    let color = match fate {
        None | Some(Fate::Committed) => id.task.stage.to_string(),
        Some(_) => String::new(),
    };
    let (task, mark) = (id.task, if attempt.is_backup { "*" } else { "" });
    // A label that does not fit would be cut.
    let label = if width > 5.0 { format!("{task}{mark}") } else { mark.into() };
    format!(
        "<b class='{color} {state}' style='left:{left:.2}%;width:{width:.2}%' \
         title='{task}, attempt {}: {state}, {millis} ms'>{label}</b>",
        id.number
    )
}
