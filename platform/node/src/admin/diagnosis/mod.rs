//! Finds what is wrong with a cluster, and what helps. Nothing here does I/O.
//!
//! The thresholds are those of `deploy/alerts.yaml`, where that has one.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use super::cluster::{Cluster, Contact, Member};
use super::finding::Severity::{Critical, Notice, Warning};
use super::finding::{Finding, quote};
use super::profile::{Alert, Measure};
use super::report::NodeReport;
use super::snapshot::{DATA_BYTES, DATA_FULL, NO_LEADER};

/// A disk is low on space below a tenth of its size, and below this many bytes.
const LOW_SPACE: u64 = 10 << 30;

/// The share of its quota from which a state is almost full.
const QUOTA_PERCENT: u64 = 90;

/// The 99th percentile of syncs from which a disk is slow.
const SLOW_SYNC: Duration = Duration::from_millis(500);

/// The share of requests that may fail.
const FAILED_PERCENT: u64 = 1;

/// The most leaders in 15 minutes. A rolling restart of three nodes stays below it.
const MAX_RECENT_LEADERS: usize = 5;

/// The letters of a commit that name a release.
const SHORT_COMMIT: usize = 8;

/// The alert of a cluster whose workers were not all asked.
const STOPPED_WORKERS: Alert = Alert::new(
    Measure::Replicated("expired_workers"),
    Warning,
    "Workers that have stopped: {count}.",
    "Start them again, or remove them. This command lists them:",
    "{program} members {peers}",
);

/// Returns the problems of a cluster, the worst first.
pub fn diagnose(cluster: &Cluster) -> Vec<Finding> {
    let leadership = leadership(cluster);
    let has_leader = leadership.is_none();
    let mut findings = Vec::from_iter(leadership);
    findings.extend(obstacles(cluster, has_leader));
    findings.extend(impairments(cluster));
    findings.extend(disks(cluster));
    for (member, report) in cluster.reports() {
        findings.extend(partition(cluster, member, report));
        findings.extend(lag(cluster, member));
        findings.extend(damage(member, report));
        for finding in &report.findings {
            if !findings.contains(finding) {
                findings.push(finding.clone());
            }
        }
    }
    findings.extend(cluster.profile.alerts.iter().filter_map(|it| alert(cluster, it)));
    if cluster.unasked_workers() > 0 {
        findings.extend(alert(cluster, &STOPPED_WORKERS));
    }
    findings.extend([quota, failures, elections, versions].iter().filter_map(|it| it(cluster)));
    findings.extend(cluster.members.iter().filter_map(unknown));
    // A removal needs a majority, and the absent member may have the last copy of some data.
    let may_remove = findings.iter().all(|finding| finding.severity != Critical);
    let absent = cluster.members.iter().filter(|member| !member.is_up());
    findings.splice(..0, absent.map(|member| absence(cluster, member, may_remove)));
    findings.sort_by_key(|finding| finding.severity);
    findings
}

fn leadership(cluster: &Cluster) -> Option<Finding> {
    if !cluster.description.needs_leader {
        return None;
    }
    let is_voter = |it: &&Member| ["leader", "follower"].contains(&it.state.role.as_str());
    let voters = Vec::from_iter(cluster.members.iter().filter(is_voter));
    // A leader shows that members which are only slow to report still vote.
    let has_leader = cluster.leader().is_some();
    let votes = |it: &Member| it.is_up() || has_leader && matches!(it.contact, Contact::Silent);
    let up = voters.iter().filter(|it| votes(it)).count();
    let majority = voters.len() / 2 + 1;
    if voters.is_empty() {
        // This node does not know the members, and its obstacle says why.
        return None;
    }
    if up < majority {
        let summary = format!(
            "No quorum: this node reaches {up} of {} voters, and needs {majority}.",
            voters.len()
        );
        let finding = Finding::new(Critical, summary)
            .advise("Writes fail. Start the missing nodes, or repair the network: nothing is lost.")
            .advise(
                "Only if their data is gone, start one survivor with --force-new-cluster. That \
                 can lose acknowledged writes, so read docs/operations/recovery.md first.",
            );
        return Some(finding);
    }
    if has_leader {
        return None;
    }
    let advice = "Writes wait. An election takes seconds. If this lasts, read the logs:";
    Some(Finding::new(Critical, "The cluster has no leader.").suggest(advice, read_log(cluster)))
}

fn absence(cluster: &Cluster, member: &Member, may_remove: bool) -> Finding {
    let name = member.name();
    if member.is_worker() {
        return absent_worker(cluster, member, may_remove);
    }
    if matches!(member.contact, Contact::Silent) {
        let advice = "It is connected, so its process may hang or wait for the disk. Read its log:";
        return Finding::new(Warning, format!("{name} does not respond."))
            .suggest(advice, read_log(cluster));
    }
    let state = if member.state.role == "unstarted" { "has not started" } else { "is down" };
    let start = format!("systemctl start {}", cluster.unit);
    let finding = Finding::new(Warning, format!("{name} {state}."))
        .suggest("Start it with its directory, and stop no further node. On its machine:", start);
    match &member.removal {
        Some(removal) if may_remove => finding.suggest(
            "If its data is lost for good, remove it, and let an empty node join:",
            removal,
        ),
        _ => finding,
    }
}

/// Reports a worker. No member keeps a connection to it, so a dead one looks like one that hangs.
fn absent_worker(cluster: &Cluster, worker: &Member, may_remove: bool) -> Finding {
    let address = worker.state.clients.join(" ");
    let summary = format!("The worker {} at {address} does not answer.", worker.name());
    let restart = format!("systemctl restart {}", cluster.unit);
    let finding =
        Finding::new(Warning, summary).suggest("On its machine, start it again:", restart);
    match &worker.removal {
        Some(removal) if may_remove => finding.suggest("If it is gone for good:", removal),
        _ => finding,
    }
}

/// Reports a member that is up and has sent no report. Some problems show only at a leader.
fn unknown(member: &Member) -> Option<Finding> {
    let leads = ["leader", "master"].contains(&member.state.role.as_str());
    let severity = match member.contact {
        Contact::Unasked | Contact::OtherRelease if leads => Warning,
        Contact::Unasked => Notice,
        _ => return None,
    };
    let finding = Finding::new(severity, format!("The state of {} is unknown.", member.name()))
        .advise("It sends no report, so its problems are missing here. Look at its own /health.");
    Some(finding)
}

fn obstacles(cluster: &Cluster, has_leader: bool) -> Vec<Finding> {
    let is_total = cluster.members.iter().all(|member| match member.report() {
        Some(report) => report.obstacle.is_some(),
        None => !member.is_up(),
    });
    let mut reasons = group(cluster, |report| Vec::from_iter(report.obstacle.clone()));
    if !has_leader {
        reasons.remove(NO_LEADER);
    }
    let advice = if cluster.members.iter().all(Member::is_up) {
        "If this lasts, the log has the cause:"
    } else {
        "The nodes that are missing may be the cause. Otherwise the log has it:"
    };
    let describe = |(why, names): (String, Vec<&str>)| {
        let summary = format!("{} cannot serve clients: {why}.", names.join(", "));
        Finding::new(if is_total { Critical } else { Warning }, summary)
            .suggest(advice, read_log(cluster))
    };
    reasons.into_iter().map(describe).collect()
}

fn impairments(cluster: &Cluster) -> Vec<Finding> {
    let lacks_gfs =
        cluster.reports().all(|(_, it)| it.impairments.iter().any(|(subject, _)| subject == "gfs"));
    let describe = |((subject, why), names): ((String, String), Vec<&str>)| {
        let finding = Finding::new(Warning, format!("{}: {why}.", names.join(", ")));
        match subject.as_str() {
            "clock" => finding.suggest("Check whether the clock is synchronised:", "timedatectl"),
            "ranges" => Finding::new(Critical, finding.summary)
                .advise("Requests for their data fail. Start the missing nodes, and remove none."),
            "gfs" => Finding::new(if lacks_gfs { Critical } else { Warning }, finding.summary)
                .advise("Files cannot be written there. Start GFS, or open its console."),
            "slow-disk" => {
                finding.suggest("Leaders move away from it. See its load:", "iostat -x 1")
            }
            "chunks" => finding.suggest("Look at the disks:", "df -h"),
            _ => finding.suggest("Some requests may fail. Read the log:", read_log(cluster)),
        }
    };
    group(cluster, |report| report.impairments.clone()).into_iter().map(describe).collect()
}

fn disks(cluster: &Cluster) -> Vec<Finding> {
    let is_low = |it: &NodeReport| {
        !it.is_disk_full && it.disk.is_some_and(|(free, total)| free < LOW_SPACE.min(total / 10))
    };
    let is_slow =
        |it: &NodeReport| it.last_minute.syncs.percentile(99).is_some_and(|time| time > SLOW_SYNC);
    let full = names(cluster, |it| it.is_disk_full).map(|names| {
        Finding::new(Critical, format!("The disk of {names} is full.")).suggest(
            "Reads and deletes go on, and writes resume once there is room. Delete data, or \
             enlarge the disk:",
            "df -h",
        )
    });
    let low = names(cluster, is_low).map(|names| {
        Finding::new(Warning, format!("The disk of {names} is more than 90 % full."))
            .suggest("A full disk stops writes. Delete data, or enlarge the disk:", "df -h")
    });
    let slow = names(cluster, is_slow).map(|names| {
        Finding::new(Warning, format!("The disk of {names} takes more than 0.5 s to sync."))
            .suggest("Give the log a faster disk, or one of its own. See its load:", "iostat -x 1")
    });
    [full, low, slow].into_iter().flatten().collect()
}

/// Reports the missing connections between two members that both run.
fn partition(cluster: &Cluster, member: &Member, report: &NodeReport) -> Option<Finding> {
    let others = report.unreachable.iter().filter_map(|number| cluster.member(*number));
    let others =
        Vec::from_iter(others.filter(|it| it.is_up() && !it.is_worker()).map(Member::name));
    // A worker connects only on demand.
    if others.is_empty() || member.is_worker() {
        return None;
    }
    let summary = format!("{} cannot connect to {}.", member.name(), others.join(", "));
    let advice = "Check the firewall, the peer token and the certificates. The log has the reason:";
    Some(Finding::new(Warning, summary).suggest(advice, read_log(cluster)))
}

fn lag(cluster: &Cluster, member: &Member) -> Option<Finding> {
    let entries = cluster.lag(member).filter(|entries| *entries > 0)?;
    let summary = format!("{} lags by more than 5 s. Missing entries: {entries}.", member.name());
    let advice = "Stop no other node until it has caught up. If it does not, look at its disk:";
    Some(Finding::new(Warning, summary).suggest(advice, "iostat -x 1"))
}

fn damage(member: &Member, report: &NodeReport) -> Option<Finding> {
    let kept = report.damaged.as_ref()?;
    let finding = Finding::new(Warning, format!("{} has found its log damaged.", member.name()))
        .suggest("It repairs the log from the others. Check its disk:", "dmesg --level=err")
        .advise(format!("Then delete {kept} in its data directory, which ends this warning."));
    Some(finding)
}

fn alert(cluster: &Cluster, alert: &Alert) -> Option<Finding> {
    let count = cluster.measure(alert.measure)?;
    let gauge = |it: &NodeReport| it.gauges.get(alert.measure.gauge()).copied();
    let applies = if alert.is_about_zero {
        cluster.reports().all(|(_, report)| gauge(report) == Some(0))
    } else {
        count > 0
    };
    if !applies {
        return None;
    }
    let nodes = names(cluster, |it| gauge(it).is_some_and(|value| value > 0)).unwrap_or_default();
    let here = &cluster.member(cluster.description.me)?.state;
    let address = |urls: &[String]| {
        let url = urls.first().map_or("", String::as_str);
        quote(url.split_once("://").map_or(url, |(_, address)| address))
    };
    let fill = |text: &str| text.replace("{count}", &count.to_string()).replace("{nodes}", &nodes);
    let command = (alert.command.replace("{program}", crate::program::name()))
        .replace("{clients}", &address(&here.clients))
        .replace("{peers}", &address(&here.peers));
    Some(Finding::new(alert.severity, fill(alert.summary)).suggest(fill(alert.advice), command))
}

fn quota(cluster: &Cluster) -> Option<Finding> {
    let percent = |it: &NodeReport| {
        let size = it.gauges.get(DATA_BYTES).map_or(it.size, |bytes| bytes.unsigned_abs());
        size.saturating_mul(100).checked_div(it.quota?)
    };
    let highest = cluster.reports().filter_map(|(_, report)| percent(report)).max()?;
    if highest < QUOTA_PERCENT {
        return None;
    }
    let is_full = |it: &NodeReport| it.gauges.get(DATA_FULL).is_some_and(|value| *value > 0);
    let refuses = highest >= 100 || cluster.reports().any(|(_, report)| is_full(report));
    let severity = if refuses { Critical } else { Warning };
    let finding = Finding::new(severity, format!("The data takes {highest} % of its limit."))
        .advise("Writes that add data fail at the limit. Delete data, or raise the limit.");
    Some(finding)
}

fn failures(cluster: &Cluster) -> Option<Finding> {
    let fails = |it: &NodeReport| {
        let served = it.last_minute.answered();
        it.last_minute.failed.saturating_mul(100) > served.saturating_mul(FAILED_PERCENT)
    };
    let summary = format!("Requests have failed at {} in the last minute.", names(cluster, fails)?);
    let advice =
        "Their writes may still take effect. If no other problem explains it, read the log:";
    Some(Finding::new(Warning, summary).suggest(advice, read_log(cluster)))
}

fn elections(cluster: &Cluster) -> Option<Finding> {
    let leaders = cluster.reports().map(|(_, report)| report.recent_leaders).max()?;
    if leaders <= MAX_RECENT_LEADERS {
        return None;
    }
    let finding =
        Finding::new(Warning, format!("The cluster has had {leaders} leaders in 15 min."))
            .advise("Check the disks and the network, or raise --election-timeout.");
    Some(finding)
}

fn versions(cluster: &Cluster) -> Option<Finding> {
    let mut releases = group(cluster, |it| vec![it.version.chars().take(SHORT_COMMIT).collect()]);
    for member in cluster.members.iter().filter(|it| matches!(it.contact, Contact::OtherRelease)) {
        releases.entry(String::from("an unknown release")).or_default().push(member.name());
    }
    if releases.len() < 2 {
        return None;
    }
    let parts =
        releases.iter().map(|(release, names)| format!("{release} on {}", names.join(", ")));
    let summary =
        format!("The nodes run different releases: {}.", Vec::from_iter(parts).join("; "));
    let advice = "Finish the upgrade, one node at a time. Some features wait for the last one:";
    Some(
        Finding::new(Notice, summary)
            .suggest(advice, format!("systemctl restart {}", cluster.unit)),
    )
}

/// Returns the names of the members that report each key.
fn group<K: Ord>(
    cluster: &Cluster,
    keys: impl Fn(&NodeReport) -> Vec<K>,
) -> BTreeMap<K, Vec<&str>> {
    let mut groups: BTreeMap<K, Vec<&str>> = BTreeMap::new();
    for (member, report) in cluster.reports() {
        for key in keys(report) {
            groups.entry(key).or_default().push(member.name());
        }
    }
    groups
}

/// Returns the names of the members whose reports meet a condition, if there are any.
fn names(cluster: &Cluster, condition: impl Fn(&NodeReport) -> bool) -> Option<String> {
    let found = cluster.reports().filter(|(_, report)| condition(report));
    let names = Vec::from_iter(found.map(|(member, _)| member.name()));
    if names.is_empty() { None } else { Some(names.join(", ")) }
}

fn read_log(cluster: &Cluster) -> String {
    format!("journalctl -u {} -e", cluster.unit)
}
