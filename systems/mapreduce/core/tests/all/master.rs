//! The decisions of the master that the simulation does not judge: which worker gets which task,
//! and the limits.

use bytes::Bytes;
use mapreduce::Master;
use mapreduce::interface::{
    Command, Heartbeat, Policy, Profile, Query, Reply, Report, Split, Submission,
};
use mapreduce::master::{KEPT_JOBS, MAX_ACTIVE_JOBS, MAX_MAPS};
use mapreduce::names::{AttemptId, JobId, Stage, WorkerId};
use mapreduce::status::{Counters, JobState, Progress, Verdict};
use replica::Machine;

/// Returns a job with one map for each host.
fn job(nonce: u64, hosts: &[&str]) -> Command {
    let split = |host: &&str| Split { place: Bytes::new(), hosts: vec![host.to_string()] };
    let (splits, policy) = (hosts.iter().map(split).collect(), Policy::default());
    let (name, plan) = Default::default();
    Command::Submit(Submission { nonce, name, plan, splits, reduces: 1, policy })
}

/// Sends a heartbeat of the worker with one slot on the host `hN`, and returns what it starts.
fn beat(master: &mut Master, n: u64, time: u64, reports: &[(AttemptId, Report)]) -> Vec<AttemptId> {
    let (address, host) = (format!("h{n}:1"), format!("h{n}"));
    let worker = Profile { id: WorkerId(n), address, host, slots: 1, timeout: 100_000 };
    match master.apply(Command::Heartbeat(Heartbeat { worker, attempts: reports.into() }), time) {
        Reply::Orders(orders) => orders.start.iter().map(|it| it.attempt).collect(),
        other => panic!("{other}"),
    }
}

fn map(index: u32, number: u32) -> AttemptId {
    AttemptId::new(JobId(1), Stage::Map, index, number)
}

fn done() -> Report {
    Report::Done(Counters::default())
}

/// Lets one worker finish all that it gets, from these attempts on.
fn finish(master: &mut Master, worker: u64, mut attempts: Vec<AttemptId>) {
    while !attempts.is_empty() {
        let reports = Vec::from_iter(attempts.iter().map(|it| (*it, done())));
        attempts = beat(master, worker, master.time(), &reports);
    }
}

#[test]
fn a_worker_gets_the_maps_of_its_host_first() {
    let mut master = Master::default();
    master.apply(job(0, &["h1", "h2", "h1", "h2"]), 0);
    assert_eq!(beat(&mut master, 2, 0, &[]), [map(1, 0)]);
    assert_eq!(beat(&mut master, 2, 0, &[(map(1, 0), done())]), [map(3, 0)]);
    assert_eq!(beat(&mut master, 2, 0, &[(map(3, 0), done())]), [map(0, 0)]);
}

#[test]
fn only_a_straggler_gets_a_backup() {
    let mut master = Master::default();
    master.apply(job(0, &["h1", "h2"]), 0);
    _ = [1, 2].map(|worker| beat(&mut master, worker, 0, &[]));
    assert_eq!(beat(&mut master, 1, 2000, &[(map(0, 0), done())]), []);
    assert_eq!(beat(&mut master, 1, 2999, &[]), []);
    assert_eq!(beat(&mut master, 1, 3000, &[]), [map(1, 1)]);
    assert_eq!(beat(&mut master, 3, 9000, &[]), [], "One backup is enough.");
}

#[test]
fn a_failed_task_moves_to_another_worker() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"]), 0);
    _ = [1, 2].map(|worker| beat(&mut master, worker, 0, &[]));
    let failed = |number| [(map(0, number), Report::Failed("no".into()))];
    assert_eq!(beat(&mut master, 1, 0, &failed(0)), []);
    assert_eq!(beat(&mut master, 2, 0, &[]), [map(0, 1)]);
    assert_eq!(beat(&mut master, 2, 0, &failed(1)), [map(0, 2)], "It has failed everywhere.");
}

#[test]
fn a_missing_output_costs_a_reduce_one_attempt_for_its_whole_worker() {
    let mut master = Master::default();
    master.apply(job(0, &["h1", "h1", "h2"]), 0);
    _ = [1, 2].map(|worker| beat(&mut master, worker, 0, &[]));
    beat(&mut master, 1, 0, &[(map(0, 0), done())]);
    beat(&mut master, 1, 0, &[(map(1, 0), done())]);
    let reduce = beat(&mut master, 2, 0, &[(map(2, 0), done())])[0];
    beat(&mut master, 2, 0, &[(reduce, Report::LacksMaps(vec![map(1, 0)]))]);
    let Reply::Jobs(jobs) = master.query(&Query::Jobs) else { panic!() };
    assert_eq!(jobs[0].maps, (1, 3));
}

#[test]
fn a_small_job_does_not_wait_for_a_large_one() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"; 10]), 0);
    let running = [(beat(&mut master, 1, 0, &[])[0], Report::Running(Progress::default()))];
    master.apply(job(1, &["h1"]), 0);
    assert_eq!(beat(&mut master, 1, 0, &running), [], "It has one slot.");
    assert_eq!(beat(&mut master, 2, 0, &[])[0].job, JobId(2));
}

#[test]
fn a_task_that_takes_down_every_worker_fails_its_job() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"]), 0);
    for worker in 0..Policy::default().max_losses {
        assert_eq!(beat(&mut master, worker.into(), 0, &[]), [map(0, worker)]);
        let (time, expiry) = master.due().unwrap();
        master.apply(expiry, time);
    }
    let clean = beat(&mut master, 99, 0, &[]);
    finish(&mut master, 99, clean);
    let Reply::Jobs(jobs) = master.query(&Query::Jobs) else { panic!() };
    let why = "map0 was lost 32 times, last on h31:1: its worker was lost";
    assert_eq!(jobs[0].state, JobState::Ended(Verdict::Failed(why.into())));
}

#[test]
fn jobs_are_limited_and_old_ones_are_forgotten() {
    let mut master = Master::default();
    let is_refused = |reply| matches!(reply, Reply::Refused(_));
    assert!(is_refused(master.apply(job(0, &["h1"; MAX_MAPS + 1]), 0)));
    for nonce in 1..=KEPT_JOBS as u64 + 1 {
        assert_eq!(master.apply(job(nonce, &[]), 0), Reply::Submitted(JobId(nonce)));
        assert_eq!(master.apply(job(nonce, &[]), 0), Reply::Submitted(JobId(nonce)));
        let reduce = beat(&mut master, 1, 0, &[]);
        finish(&mut master, 1, reduce);
    }
    assert_eq!([1, 2].map(|id| is_refused(master.query(&Query::Status(JobId(id))))), [true, false]);
    let refused = (1000..2000).position(|nonce| is_refused(master.apply(job(nonce, &[]), 0)));
    assert_eq!(refused, Some(MAX_ACTIVE_JOBS));
}

#[test]
fn a_long_job_is_not_forgotten_when_the_next_one_ends() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"]), 0);
    let mut slow = beat(&mut master, 1, 0, &[]);
    let run_short_job = |master: &mut Master, nonce| {
        master.apply(job(nonce, &[]), master.time());
        let reduce = beat(master, 2, master.time(), &[]);
        finish(master, 2, reduce);
    };
    (1..=KEPT_JOBS as u64).for_each(|nonce| run_short_job(&mut master, nonce));
    slow = beat(&mut master, 1, 500, &[(slow[0], done())]);
    finish(&mut master, 1, slow);
    run_short_job(&mut master, 1000);
    let reply = master.query(&Query::Status(JobId(1)));
    assert!(matches!(reply, Reply::Status(_)), "Its client gets no result: {reply}");
}

#[test]
fn the_largest_job_passes_through_a_checkpoint_and_ends() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"; MAX_MAPS]), 0);
    let first = beat(&mut master, 1, 0, &[]);
    let (mut copy, mut next, mut parts) = (Master::default(), Some(Bytes::new()), 0);
    while let Some(place) = next {
        let (part, after) = master.part(&place);
        copy.add_part(part);
        (next, parts) = (after, parts + 1);
    }
    assert!(copy == master && parts > 50);
    finish(&mut copy, 1, first);
    let Reply::Jobs(jobs) = copy.query(&Query::Jobs) else { panic!() };
    assert_eq!(jobs[0].state, JobState::Ended(Verdict::Succeeded));
}

#[test]
fn workers_take_turns_at_an_interrupted_task() {
    let mut master = Master::default();
    master.apply(job(0, &["h1"]), 0);
    _ = [1, 2].map(|worker| beat(&mut master, worker, 0, &[]));
    let interrupted = |number| [(map(0, number), Report::Interrupted("no".into()))];
    assert_eq!(beat(&mut master, 1, 0, &interrupted(0)), []);
    assert_eq!(beat(&mut master, 2, 0, &[]), [map(0, 1)]);
    assert_eq!(beat(&mut master, 2, 0, &interrupted(1)), [map(0, 2)]);
    assert_eq!(beat(&mut master, 2, 0, &interrupted(2)), []);
}

#[test]
fn a_worker_that_cannot_fetch_discards_maps_only_once() {
    let (mut master, Command::Submit(job)) = (Master::default(), job(0, &["h1"])) else { panic!() };
    master.apply(Command::Submit(Submission { reduces: 3, ..job }), 0);
    let reduce = |index, number| AttemptId::new(JobId(1), Stage::Reduce, index, number);
    let lacks = |id, number| [(id, Report::LacksMaps(vec![map(0, number)]))];
    beat(&mut master, 1, 0, &[]);
    assert_eq!(beat(&mut master, 1, 0, &[(map(0, 0), done())]), [reduce(0, 0)]);
    assert_eq!(beat(&mut master, 2, 0, &[]), [reduce(1, 0)]);
    assert_eq!(beat(&mut master, 2, 0, &lacks(reduce(1, 0), 0)), [map(0, 1)]);
    assert_eq!(beat(&mut master, 2, 0, &[(map(0, 1), done())]), [reduce(2, 0)]);
    assert_eq!(beat(&mut master, 2, 0, &lacks(reduce(2, 0), 1)), []);
    assert_eq!(beat(&mut master, 1, 0, &[(reduce(0, 0), done())]), [reduce(1, 1)]);
    assert_eq!(beat(&mut master, 1, 0, &lacks(reduce(1, 1), 1)), [map(0, 2)]);
}

#[test]
fn only_an_obstacle_shows_that_there_is_no_output() {
    let why = || "publish failed 4 times, last on h1:1: no".to_string();
    for (report, verdict) in [
        (Report::Obstructed("no".into()), Verdict::Failed(why())),
        (Report::Failed("no".into()), Verdict::Unknown(why())),
    ] {
        let mut master = Master::default();
        master.apply(job(0, &[]), 0);
        let mut next = beat(&mut master, 1, 0, &[]);
        while let [id] = next[..] {
            let report = if id.task.stage == Stage::Publish { report.clone() } else { done() };
            next = beat(&mut master, 1, 0, &[(id, report)]);
        }
        let Reply::Jobs(jobs) = master.query(&Query::Jobs) else { panic!() };
        assert_eq!(jobs[0].state, JobState::Ended(verdict));
    }
}

#[test]
fn a_survivor_repeats_no_attempt_and_no_number_of_a_job() {
    let mut survivor = Master::default();
    survivor.apply(job(0, &["h1"]), 0);
    let mut lost = survivor.clone();
    assert_eq!(beat(&mut lost, 1, 0, &[]), [map(0, 0)]);
    survivor.skip_lost_history(0);
    assert!(!beat(&mut survivor, 2, 0, &[]).contains(&map(0, 0)));
    assert_ne!(survivor.apply(job(2, &["h1"]), 0), lost.apply(job(1, &["h1"]), 0));
}
