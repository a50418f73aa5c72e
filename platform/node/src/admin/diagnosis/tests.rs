//! The findings and the charts for made-up reports.

use model::NodeId;

use super::*;
use crate::Histogram;
use crate::admin::load::{Sample, Window};
use crate::admin::profile::Profile;
use crate::admin::snapshot::{Description, MemberState};
use crate::histogram::Distribution;

const ALERTS: &[Alert] =
    &[Alert::new(Measure::Sum("lost"), Critical, "{count} on {nodes}", "", "fsck {clients}")];

/// Returns three healthy members, of which n0 leads.
fn healthy() -> Cluster {
    let description = Description { system: "test", cluster: 7, me: NodeId(0), needs_leader: true };
    let mut cluster = Cluster::new(description, Profile::new(&[], ALERTS));
    for number in (0..3).map(NodeId) {
        let state = MemberState {
            number,
            name: number.to_string(),
            role: if number.0 == 0 { "leader" } else { "follower" }.into(),
            clients: vec!["a';b:1".into()],
            is_connected: true,
            ..MemberState::default()
        };
        let report = NodeReport {
            cluster: 7,
            node: number,
            version: "abc".into(),
            leader: Some(NodeId(0)),
            applied: 1000 - u64::from(number.0),
            applied_earlier: 900,
            ..NodeReport::default()
        };
        let mut member = Member::new(state, Contact::Reported(Box::new(report)));
        member.removal = Some(format!("remove {number}"));
        cluster.members.push(member);
    }
    cluster
}

fn report(cluster: &mut Cluster, member: usize) -> &mut NodeReport {
    let Contact::Reported(report) = &mut cluster.members[member].contact else { unreachable!() };
    report
}

fn summaries(cluster: &Cluster) -> Vec<String> {
    diagnose(cluster).into_iter().map(|finding| finding.summary).collect()
}

fn commands(cluster: &Cluster) -> Vec<String> {
    diagnose(cluster).into_iter().flat_map(|it| it.advice).filter_map(|it| it.command).collect()
}

fn durations(count: usize, millis: u64) -> Distribution {
    let histogram = Histogram::default();
    (0..count).for_each(|_| histogram.add(Duration::from_millis(millis)));
    histogram.distribution()
}

#[test]
fn each_trouble_of_a_member_is_one_finding() {
    assert_eq!(diagnose(&healthy()), []);
    type Change = fn(&mut NodeReport);
    let cases: [(Change, &str); 13] = [
        (|it| it.applied = 890, "n1 lags by more than 5 s. Missing entries: 10."),
        (|it| it.is_disk_full = true, "The disk of n1 is full."),
        (|it| it.disk = Some((9, 100)), "The disk of n1 is more than 90 % full."),
        (|it| it.last_minute.syncs = durations(9, 900), "The disk of n1 takes more"),
        (|it| it.damaged = Some("damaged-1".into()), "n1 has found its log damaged."),
        (|it| it.version = "def".into(), "The nodes run different releases: abc on n0, n2; def"),
        (|it| it.obstacle = Some(NO_LEADER.into()), "n1 cannot serve clients: no leader is known."),
        (|it| it.impairments.push(("clock".into(), "it is late".into())), "n1: it is late."),
        (|it| it.unreachable.push(NodeId(2)), "n1 cannot connect to n2."),
        (|it| it.last_minute.failed = 1, "Requests have failed at n1"),
        (|it| it.recent_leaders = 6, "The cluster has had 6 leaders"),
        (|it| *it = NodeReport { size: 95, quota: Some(100), ..it.clone() }, "The data takes 95 %"),
        (|it| _ = it.gauges.insert("lost".into(), 4), "4 on n1"),
    ];
    for (change, expected) in cases {
        let mut cluster = healthy();
        change(report(&mut cluster, 1));
        let found = summaries(&cluster);
        assert!(found.len() == 1 && found[0].starts_with(expected), "{found:?}");
    }
}

#[test]
fn a_removal_is_suggested_only_while_it_can_succeed() {
    let mut cluster = healthy();
    cluster.members[2].contact = Contact::Down;
    report(&mut cluster, 0).unreachable.push(NodeId(2));
    assert_eq!(summaries(&cluster), ["n2 is down."]);
    assert_eq!(commands(&cluster), ["systemctl start synod-test", "remove n2"]);

    cluster.members[1].contact = Contact::Silent;
    assert_eq!(summaries(&cluster), ["n1 does not respond.", "n2 is down."]);
    report(&mut cluster, 0).leader = None;
    report(&mut cluster, 0).obstacle = Some(NO_LEADER.into());
    let no_quorum = "No quorum: this node reaches 1 of 3 voters, and needs 2.";
    assert_eq!(summaries(&cluster), [no_quorum, "n1 does not respond.", "n2 is down."]);
    assert!(!commands(&cluster).concat().contains("remove"));

    cluster.members[1].contact = Contact::OtherRelease;
    assert_eq!(summaries(&cluster)[0], "The cluster has no leader.");
}

#[test]
fn no_removal_is_suggested_while_data_is_unavailable() {
    let mut cluster = healthy();
    cluster.members[2].contact = Contact::Down;
    report(&mut cluster, 0).impairments.push(("ranges".into(), "no majority".into()));
    assert_eq!(diagnose(&cluster)[0].severity, Critical);
    assert_eq!(commands(&cluster), ["systemctl start synod-test"]);
}

#[test]
fn a_cluster_that_has_lost_its_gfs_is_critical() {
    let mut cluster = healthy();
    for (member, severity) in [Warning, Warning, Critical].into_iter().enumerate() {
        report(&mut cluster, member).impairments.push(("gfs".into(), "GFS fails".into()));
        assert_eq!(diagnose(&cluster)[0].severity, severity);
    }
}

#[test]
fn a_leader_without_a_report_is_not_taken_for_healthy() {
    let mut cluster = healthy();
    cluster.members[0].contact = Contact::OtherRelease;
    let worst = diagnose(&cluster).remove(0);
    assert_eq!((worst.severity, worst.summary.as_str()), (Warning, "The state of n0 is unknown."));
}

#[test]
fn a_stopped_worker_is_named_and_has_no_vote() {
    let mut cluster = healthy();
    let gauges = [("registered_workers".into(), 1), ("expired_workers".into(), 1)];
    report(&mut cluster, 0).gauges.extend(gauges);
    assert_eq!(summaries(&cluster), ["Workers that have stopped: 1."]);

    let state = MemberState {
        number: served::FIRST_WORKER,
        name: "w".into(),
        role: "worker".into(),
        clients: vec!["h:1".into()],
        ..MemberState::default()
    };
    cluster.members.push(Member::new(state, Contact::Down));
    cluster.members[2].contact = Contact::Down;
    assert_eq!(summaries(&cluster), ["n2 is down.", "The worker w at h:1 does not answer."]);
}

#[test]
fn a_lack_is_reported_only_if_every_member_confirms_it() {
    const LACK: &[Alert] =
        &[Alert::new(Measure::Sum("slots"), Warning, "None.", "", "").when_zero()];
    let mut cluster = Cluster { profile: Profile::new(&[], LACK), ..healthy() };
    for member in 0..3 {
        assert_eq!(diagnose(&cluster), []);
        report(&mut cluster, member).gauges.insert("slots".into(), 0);
    }
    assert_eq!(summaries(&cluster), ["None."]);
    report(&mut cluster, 2).gauges.insert("slots".into(), 1);
    assert_eq!(diagnose(&cluster), []);
}

#[test]
fn an_address_stays_one_word_of_a_command() {
    let mut cluster = healthy();
    report(&mut cluster, 1).gauges.insert("lost".into(), 1);
    assert_eq!(commands(&cluster), [r"fsck 'a'\'';b:1'"]);
}

#[test]
fn only_the_member_itself_can_report() {
    let mut cluster = healthy();
    let answer = report(&mut cluster, 1).clone().encode(usize::MAX);
    let read = |answer: &[u8], id, member: usize| {
        Contact::from_answer(Some(answer), id, &cluster.members[member].state)
    };
    assert!(matches!(read(&answer, 7, 1), Contact::Reported(_)));
    assert!(matches!(
        [read(&answer, 8, 1), read(&answer, 7, 2)],
        [Contact::Silent, Contact::Silent]
    ));
    assert!(matches!(read(br#"{"Failed":"unknown"}"#, 7, 1), Contact::OtherRelease));
    for end in 0..answer.len() {
        assert!(matches!(read(&answer[..end], 7, 1), Contact::OtherRelease));
    }
}

#[test]
fn percentiles_are_those_of_all_requests_of_all_members() {
    let mut cluster = healthy();
    for (member, requests) in [durations(980, 1), durations(20, 100)].into_iter().enumerate() {
        report(&mut cluster, member).load.push(Sample {
            millis: 5000,
            requests,
            ..Sample::default()
        });
    }
    let json = cluster.to_json(&[], Window::from_query(""), 10_000);
    let point = &json["load"]["points"][0];
    assert_eq!(point["rate"], 200.0);
    let micros = |name: &str| point["latency"][name].as_u64().unwrap();
    assert!(micros("p90") <= 1000 && (75_000..125_000).contains(&micros("p99")), "{point}");
}

#[test]
fn a_long_report_loses_its_oldest_samples() {
    let load = (0..60).map(|at| Sample { at, requests: durations(1, 9000), ..Sample::default() });
    let bytes = NodeReport { load: load.collect(), ..NodeReport::default() }.encode(4000);
    let decoded: NodeReport = serde_json::from_slice(&bytes).unwrap();
    assert!(bytes.len() <= 4000 && decoded.load.last().unwrap().at == 59);
}
