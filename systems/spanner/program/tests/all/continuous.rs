//! The feed of a continuous backup and its replay, on real nodes.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use archive::{Change, Format, Mark, Moment, Reader};
use bytes::Bytes;
use commands::backup::{Feed, FeedError, Recording};
use node::Gate;
use synod_spanner::{feed_of, replay};
use testkit::{Cluster, wait_for};

use crate::client::{Client, wait_until_ready};
use crate::{cluster, expect_output};

/// A base and its changes, as a repository keeps them.
struct Repository {
    feed: Box<dyn Feed>,
    base: File,
    changes: Vec<Change>,
    mark: Mark,
}

/// The timestamp and the rows of a backup.
type State = (Moment, Vec<(Bytes, Bytes)>);

impl Repository {
    fn new(cluster: &Cluster) -> Repository {
        let feed = feed_of(&["unused", "--endpoints", &endpoints(cluster)]).unwrap();
        let (base, mark) = wait_for("a base", || {
            let base = tempfile::tempfile().unwrap();
            let mut mark = None;
            feed.save_base(&base, &mut |it| mark = Some(it)).ok()?;
            Some((base, mark.unwrap()))
        });
        Repository { feed, base, changes: Vec::new(), mark }
    }

    /// Reads the next changes. Returns their number, or the reason for a gap.
    fn poll(&mut self) -> Result<usize, String> {
        wait_for("the changes", || {
            let mut changes = Vec::new();
            let mut take = |change| {
                changes.push(change);
                Ok(())
            };
            match self.feed.read_changes(self.mark, &mut take) {
                Ok(mark) => {
                    assert!(
                        changes.iter().all(|it| self.mark.time < it.time && it.time <= mark.time)
                    );
                    self.mark = mark;
                    let count = changes.len();
                    self.changes.append(&mut changes);
                    Some(Ok(count))
                }
                Err(FeedError::Gap(why)) => Some(Err(why)),
                Err(_) => None,
            }
        })
    }

    fn replay(&self, at: Moment, path: &Path) {
        assert!(at <= self.mark.time);
        self.replay_where(|it| it.time <= at, at, path);
    }

    fn replay_where(&self, is_wanted: impl Fn(&Change) -> bool, at: Moment, path: &Path) {
        let mut changes = self.changes.iter().filter(|it| is_wanted(it)).cloned().map(Ok);
        replay(Recording::new(&self.base, &mut changes, at), path).unwrap();
    }
}

fn endpoints(cluster: &Cluster) -> String {
    Vec::from_iter(cluster.nodes().map(|node| cluster.peer_endpoint(node))).join(",")
}

fn state_of(path: &Path) -> State {
    let format = Format::new("spanner", 2, 257 << 20);
    let mut input = Reader::new(File::open(path).unwrap(), &format).unwrap();
    let at = u64::from_le_bytes(input.expect_record().unwrap().try_into().unwrap());
    let mut rows = Vec::new();
    while let Some(block) = input.next_record().unwrap() {
        rows.extend(postcard::from_bytes::<Vec<(Bytes, Bytes)>>(&block).unwrap());
    }
    assert!(rows.pop().unwrap().0.ends_with(b"facts"));
    (Moment::from_micros(at), rows)
}

/// Moves money between the accounts until it is stopped. A transfer may fail.
fn transfer(address: &str, is_stopped: &AtomicBool) {
    let mut client = Client::new(address);
    for turn in (0..100_000).take_while(|_| !is_stopped.load(Ordering::Relaxed)) {
        let [from, to] = [turn * 7 % 90, turn * 13 % 90];
        let take = format!("UPDATE accounts SET balance = balance - 1 WHERE id = {from}");
        let give = format!("UPDATE accounts SET balance = balance + 1 WHERE id = {to}");
        client.query(&format!("{take}; {give}")).responses();
    }
}

#[test]
fn a_replay_equals_the_ordinary_backup_of_its_moment_although_a_node_is_killed() {
    let mut cluster = cluster(3, &["--data-memory-bytes=8388608"]);
    let directory = tempfile::tempdir().unwrap();
    let address = cluster.endpoint(2);
    let mut client = Client::new(&address);
    client.rows(
        "CREATE TABLE accounts (id int PRIMARY KEY, balance int);
         INSERT INTO accounts SELECT generate_series(0, 89), 100",
    );
    client.rows("ALTER TABLE accounts SPLIT AT SELECT generate_series(4, 88, 4)");
    let mut repository = Repository::new(&cluster);
    let mut states = Vec::new();
    let is_stopped = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| transfer(&address, &is_stopped));
        for (number, statement) in [
            "CREATE TABLE notes (id serial PRIMARY KEY, text text)",
            "INSERT INTO notes (text) SELECT repeat(n::text, 500) FROM generate_series(1, 2000) n",
            "CREATE INDEX ON notes (md5(text)); DELETE FROM notes WHERE id % 3 = 0",
            "TRUNCATE notes; INSERT INTO notes (text) VALUES ('again')",
            "DROP TABLE notes",
        ]
        .into_iter()
        .enumerate()
        {
            if number == 2 {
                cluster.kill(0);
            }
            // The backup is of some moment before, during or after the statement.
            client.query(statement).flush();
            let path = directory.path().join(format!("ordinary{number}"));
            let peer = cluster.peer_endpoint(1);
            expect_output(&["backup", path.to_str().unwrap(), "--endpoints", &peer], true, "keys");
            states.push(state_of(&path));
            repository.poll().unwrap();
            if client.responses().contains("E:") {
                wait_for(statement, || {
                    (!client.query(statement).responses().contains("E:")).then_some(())
                });
            }
            let path = directory.path().join(format!("after{number}"));
            expect_output(&["backup", path.to_str().unwrap(), "--endpoints", &peer], true, "keys");
            states.push(state_of(&path));
        }
        is_stopped.store(true, Ordering::Relaxed);
    });
    repository.poll().unwrap();
    assert_eq!(repository.poll(), Ok(0), "An idle cluster has no changes.");
    for (number, state) in states.iter().enumerate() {
        let path = directory.path().join(format!("replayed{number}"));
        repository.replay_where(|it| it.position <= state.0.micros(), state.0, &path);
        assert!(state_of(&path) == *state, "The backup {number} differs.");
    }

    let path = directory.path().join("middle");
    let mut times = Vec::from_iter(repository.changes.iter().map(|it| it.time));
    times.dedup();
    repository.replay(times[times.len() / 2], &path);
    let (path, peer) = (path.to_str().unwrap(), cluster.peer_endpoint(1));
    let part = ["--database=postgres", "--table=accounts", "--as=before"];
    expect_output(&[&["restore", path, "--endpoints", &peer], &part[..]].concat(), true, "90 keys");
    assert_eq!(client.rows("SELECT sum(balance) FROM before"), "9000");
}

#[test]
fn another_cluster_a_restore_and_a_forced_cluster_each_have_another_history() {
    let directory = tempfile::tempdir().unwrap();
    let mut first = cluster(2, &[]);
    Client::new(&first.endpoint(0)).rows("CREATE TABLE t AS SELECT 1 id");
    let mut repository = Repository::new(&first);
    assert_eq!(repository.poll(), Ok(0));
    assert_eq!(Repository::new(&first).mark.history, repository.mark.history);

    let second = cluster(1, &[]);
    let mut other = Repository::new(&second);
    let own = std::mem::replace(&mut other.mark, repository.mark);
    assert!(other.poll().unwrap_err().contains("another one"));
    other.mark = own;
    assert_eq!(other.poll(), Ok(0));
    let path = directory.path().join("backup");
    repository.replay(repository.mark.time, &path);
    let arguments = ["restore", path.to_str().unwrap(), "--endpoints", &second.peer_endpoint(0)];
    expect_output(&arguments, true, "The cluster has");
    assert!(other.poll().unwrap_err().contains("restored"));

    first.kill_all();
    first.restart_with(0, &["--force-new-cluster".into()]).unwrap();
    wait_until_ready(first.base_port());
    assert!(repository.poll().unwrap_err().contains("forced"));
    assert_ne!(Repository::new(&first).mark.history, repository.mark.history);
}

#[test]
fn a_cluster_that_has_returned_to_older_directories_cannot_continue_the_changes() {
    let mut cluster = cluster(1, &[]);
    Client::new(&cluster.endpoint(0)).rows("CREATE TABLE t AS SELECT 1 id");
    let mut repository = Repository::new(&cluster);
    let data = cluster.node_data(0);
    let mut restart_after = |line: &str| {
        cluster.kill_all();
        assert!(Command::new("sh").args(["-c", line]).arg(&data).status().unwrap().success());
        cluster.restart(0).unwrap();
        wait_until_ready(cluster.base_port());
        Client::new(&cluster.endpoint(0)).rows("UPDATE t SET id = id + 1");
    };
    restart_after(r#"cp -a "$0" "$0.copy""#);
    assert_eq!(repository.poll(), Ok(1));
    restart_after(r#"rm -r "$0" && mv "$0.copy" "$0""#);
    assert!(repository.poll().unwrap_err().contains("older directories"));
}

#[test]
fn a_directory_has_no_feed() {
    let failure = feed_of(&["unused", "--data", "directory"]).err().unwrap();
    assert!(failure.to_string().contains("not --data"));
}

#[test]
fn a_moment_is_the_time_of_day_after_a_clock_has_been_ahead() {
    const HOUR_IN_NANOS: i64 = 3_600_000_000_000;
    let directory = tempfile::tempdir().unwrap();
    let gate = directory.path().join("gate");
    Gate::open(&gate).unwrap().move_clock(HOUR_IN_NANOS).unwrap();
    let mut cluster = cluster(1, &[]);
    cluster.kill_all();
    cluster.restart_with(0, &[format!("--disk-gate={}", gate.display())]).unwrap();
    wait_until_ready(cluster.base_port());
    Client::new(&cluster.endpoint(0)).rows("CREATE TABLE t (v text)");
    cluster.kill_all();
    cluster.restart_with(0, &[]).unwrap();
    wait_until_ready(cluster.base_port());

    let mut client = Client::new(&cluster.endpoint(0));
    let mut repository = Repository::new(&cluster);
    assert!(repository.mark.time <= Moment::now());
    client.rows("INSERT INTO t VALUES ('paid')");
    client.rows("SELECT pg_sleep(0.2)");
    let between = Moment::now();
    client.rows("SELECT pg_sleep(0.2)");
    client.rows("INSERT INTO t VALUES ('later')");
    repository.poll().unwrap();
    let (path, peer) = (directory.path().join("between"), cluster.peer_endpoint(0));
    repository.replay(between, &path);
    let arguments = ["restore", path.to_str().unwrap(), "--endpoints", &peer];
    let part = ["--database=postgres", "--table=t", "--as=before"];
    expect_output(&[&arguments[..], &part].concat(), true, &format!("as of {between}")[..25]);
    assert_eq!(client.rows("TABLE before"), "paid");
    client.rows("SET spanner.read_staleness = '10ms'");
    assert_eq!(client.rows("SELECT count(*) FROM t"), "2");

    // The changes after a mark from before the error could have either lead, or a lead between.
    repository.mark.time = Moment::from_micros(repository.mark.time.micros() - 5_000_000);
    assert!(repository.poll().unwrap_err().contains("have jumped"));
}
