//! New indexes, whose entries stay packed until the commit.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use spanner_keys::{Refusal, Request, Response, Timestamp, Write};
use spanner_sql::{Database, Limits, Map, MemoryFiles, MemoryMap, Session, Task};

use crate::client::{connect, run, spilling};

/// A map that keeps the writes of the last commit.
#[derive(Default)]
struct RecordingMap {
    inner: MemoryMap,
    writes: Mutex<Vec<Write>>,
}

impl Map for RecordingMap {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        if let Request::Commit { writes, .. } = &request {
            self.writes.lock().unwrap().clone_from(writes);
        }
        self.inner.call(request)
    }

    fn abort(&self, number: u64) {
        self.inner.abort(number);
    }

    fn now(&self) -> Timestamp {
        self.inner.now()
    }

    fn random(&self) -> u64 {
        self.inner.random()
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        self.inner.sleep(time)
    }
}

/// Returns a session whose table `t` has 8,000 rows.
fn with_rows() -> (Arc<RecordingMap>, Session) {
    let map = Arc::<RecordingMap>::default();
    let mut session = connect(&Database::new(map.clone(), Limits::default()));
    run(&mut session, "create table t (k int primary key, v int)");
    for first in (0..8_000).step_by(1_000) {
        let rows = format!("select i, i % 400 from generate_series({first}, {first} + 999) i");
        assert_eq!(run(&mut session, &format!("insert into t {rows}")), "INSERT 0 1000");
    }
    (map, session)
}

#[test]
fn a_rollback_drops_the_entries_that_a_write_has_unpacked() {
    let (map, mut session) = with_rows();
    run(&mut session, "begin; insert into t values (-1, 0); savepoint s; create index on t (v)");
    let rest = "insert into t values (-2, 0); rollback to s; commit";
    assert_eq!(run(&mut session, rest), "INSERT 0 1\nROLLBACK\nCOMMIT");
    assert_eq!(map.writes.lock().unwrap().len(), 1);
}

#[test]
fn the_commit_gets_the_entries_in_blocks_with_nine_bytes_for_each() {
    let (map, mut session) = with_rows();
    let task = "begin; create index on t (v); select count(*) from t where v = 7; commit";
    assert_eq!(run(&mut session, task), "BEGIN\nCREATE INDEX\n20\nCOMMIT");
    let mut blocks = Vec::new();
    let mut others = 0;
    for write in map.writes.lock().unwrap().drain(..) {
        match write {
            Write::Packed(block) => blocks.push(block),
            _ => others += 1,
        }
    }
    assert!(blocks.len() == 2 && others < 10, "{} blocks, {others} others", blocks.len());
    assert_eq!(blocks.iter().map(|block| block.summary().count).sum::<usize>(), 8_000);
    let bytes: usize = blocks.into_iter().map(|block| bytes::Bytes::from(block).len()).sum();
    assert!(bytes <= 9 * 8_000, "{bytes}");
}

/// Returns the statement for some random numbers.
fn statement([kind, key, name]: [u64; 3]) -> String {
    let key = key % 12;
    let name = name % 2;
    match kind % 16 {
        0..3 => format!("reindex index i{name}"),
        3 => format!("drop index i{name}; create index i{name} on t (v{name})"),
        4 => format!("insert into t values ({key}, {key}, -{key}) on conflict do nothing"),
        5 => format!("update t set v{name} = v{name} + 20 where k = {key}"),
        6 => format!("delete from t where k = {key}"),
        7 | 8 => format!("savepoint s{name}"),
        9 | 10 => format!("rollback to s{name}"),
        11 => format!("select k from t where v{name} = {key}"),
        12 => format!("select v{name} from t order by v{name} desc"),
        13 => "insert into other select generate_series(1, 20)".into(),
        _ => "commit; select v0 from t order by v0; select v1 from t order by v1;
            begin; savepoint s0; savepoint s1"
            .into(),
    }
}

/// Without memory, a session packs nothing. With some, it moves packed entries to files.
#[test]
fn packed_entries_behave_like_single_ones() {
    let schema = "create table t (k int primary key, v0 int, v1 int); create table other (k int);
        create unique index i0 on t (v0); create index i1 on t (v1); set enable_seqscan = off;
        insert into t select i, i, -i from generate_series(0, 9) i;
        commit; begin; savepoint s0; savepoint s1";
    let files = MemoryFiles::new(u64::MAX);
    let mut sessions =
        [0, 6_000, usize::MAX].map(|bytes| spilling(files.clone(), Limits::default(), Some(bytes)));
    for session in &mut sessions {
        assert!(!run(session, schema).contains("ERROR"));
        assert!(run(session, "explain select v0 from t order by v0").contains("i0"));
    }
    let mut state = 1u64;
    let mut draw = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        state >> 40
    };
    for _ in 0..600 {
        let text = statement([draw(), draw(), draw()]);
        let [single, spilled, packed] = sessions.each_mut().map(|session| {
            let answer = run(session, &text);
            if answer.contains("ERROR") {
                run(session, "rollback; begin; savepoint s0; savepoint s1");
            }
            answer
        });
        assert_eq!([&spilled, &packed], [&single; 2], "{text}");
    }
}
