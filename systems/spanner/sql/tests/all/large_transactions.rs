//! Transactions whose writes move to temporary files.

use spanner_sql::{Limits, MemoryFiles};

use crate::client::{run, spilling};

/// Returns the statement for some random numbers.
fn statement([kind, a, b]: [u64; 3]) -> String {
    let (key, name) = (a % 40, b % 3);
    let keys = format!("k between {key} and {key} + {}", b % 12);
    match kind % 24 {
        0..4 => format!(
            "insert into t select i, i + {b} % 50 from generate_series({key}, {key} + 7) i
             on conflict do nothing"
        ),
        4 => format!("insert into t values ({key}, {})", b % 50),
        5 | 6 => format!("update t set v = v + 100 where {keys}"),
        7 => format!("update t set k = k + 1, n = nextval('s') where k >= {key}"),
        8 | 9 => format!("delete from t where {keys}"),
        10 => format!("select k, v from t where {keys} order by k desc"),
        11 => format!("select k from t where v > {key} order by v limit 9"),
        12 => format!("select v from t where k in ({key}, {}) for update", b % 40),
        13..16 => format!("savepoint s{name}"),
        16 | 17 => format!("rollback to s{name}"),
        18 => format!("declare c{name} cursor for select k, v from t order by k"),
        19 => format!("fetch 3 from c{name}"),
        20 if name == 0 => "truncate t".into(),
        20 => format!("alter sequence s restart {}", key + 1),
        21 => format!("select sum(touch(k)) from t where {keys}"),
        22 => "table t".into(),
        _ if name == 0 => "rollback; begin; savepoint s0; savepoint s1; savepoint s2".into(),
        _ => "commit; begin; savepoint s0; savepoint s1; savepoint s2".into(),
    }
}

#[test]
fn random_transactions_give_the_same_answers_with_any_memory() {
    let schema = "create table t (k int primary key, v int unique, n int); create sequence s;
        create function touch(key int) returns int language plpgsql as $$ begin
            update t set n = key where k = key + 1;
            begin delete from t where k > key; perform 1 / 0; exception when others then null; end;
            return (select count(*) from t); end $$;
        commit; begin; savepoint s0; savepoint s1; savepoint s2";
    let files = MemoryFiles::new(u64::MAX);
    let mut sessions =
        [usize::MAX, 0, 2500].map(|bytes| spilling(files.clone(), Limits::default(), Some(bytes)));
    let mut state = 1u64;
    let mut draw = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        state >> 40
    };
    let mut text = schema.to_string();
    for _ in 0..400 {
        let [expected, others @ ..] = sessions.each_mut().map(|session| run(session, &text));
        assert_eq!(others, [expected.as_str(); 2], "{text}");
        text = match expected.contains("ERROR") {
            true => format!("rollback to s{}", draw() % 3),
            false => statement([draw(), draw(), draw()]),
        };
        // A rollback removes the later savepoints.
        if text.starts_with("rollback to") {
            text += "; savepoint s1; savepoint s2";
        }
    }
    assert!(files.written_bytes() > 0);
    drop(sessions);
    assert_eq!(files.used_bytes(), 0);
}

#[test]
fn a_transaction_of_many_times_its_memory_is_atomic_and_obeys_its_limit() {
    let limits =
        Limits { statement_bytes: 400_000, transaction_bytes: 300_000, node_bytes: 1 << 20 };
    let files = MemoryFiles::new(u64::MAX);
    let session = &mut spilling(files.clone(), limits, None);
    run(session, "create table t (k int primary key, v int unique); insert into t values (0, 0)");
    let mut insert = |value: &str, rows: usize| {
        run(session, &format!("insert into t select i, {value} from generate_series(1, {rows}) i"))
    };
    // The duplicate is in an earlier file, and then in the map.
    assert_eq!(insert("i % 2999 + 1", 3000), "ERROR:  23505");
    assert_eq!(insert("3000 - i", 3000), "ERROR:  23505");
    assert_eq!(insert("i", 6000), "ERROR:  53200");
    assert_eq!(insert("i", 3000), "INSERT 0 3000");
    assert_eq!(run(session, "select count(*), sum(v) from t where v >= 0"), "3001|4501500");
    assert_eq!(run(session, "delete from t"), "DELETE 3001");
    assert_eq!(files.used_bytes(), 0);
}

#[test]
fn a_transaction_goes_on_after_a_file_has_failed() {
    let session = &mut spilling(MemoryFiles::new(u64::MAX), Limits::default(), Some(2000));
    let insert = |first| format!("insert into t select generate_series({first}, {first} + 99)");
    run(session, &format!("create table t (k int primary key); commit; begin; {}", insert(0)));
    let limited = format!("savepoint s; set local temp_file_limit = '4kB'; {}", insert(100));
    assert_eq!(run(session, &limited), "SAVEPOINT\nSET\nERROR:  53400");
    run(session, &format!("rollback to s; {}; commit", insert(150)));
    assert_eq!(run(session, "select count(*), sum(k) from t"), "200|24900");
}
