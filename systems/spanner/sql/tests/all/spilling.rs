//! Statements whose rows move to temporary files.

use std::io;

use spanner_sql::{Limits, MemoryFiles, Session, Task, TemporaryFile, TemporaryFiles};

use crate::client::{replay, run, run_with_input, spilling};

/// Keys repeat, are skewed, are NULL, and are equal without being identical.
const TABLES: &str = "
    create table t (id int primary key, k int, s text, n numeric, f float8);
    insert into t select i, nullif(case when i % 3 = 0 then 5 else i * 37 % 41 end, 7),
        nullif(left(md5((i % 29)::text), 3), '6f4'), round(i % 4, i % 3), 1.0 / i
    from generate_series(1, 120) i;
    create table u (k int, s text, j jsonb);
    insert into u select nullif(i * 11 % 53, 9), left(md5((i % 31)::text), 3),
        jsonb_build_object('a', i % 5) from generate_series(1, 90) i";

/// None has an ORDER BY that hides the order of a step.
const QUERIES: &[&str] = &[
    "select id, n from t order by n desc, k nulls first",
    "select id from t order by s, k offset 50 limit 40",
    "select t, array[row(k, s)] from t order by row(k, s)",
    "select distinct k, n from t",
    "select distinct on (k) k, id from t order by k, f",
    "select distinct j, s from u",
    "select k, count(*), sum(f), min(n), array_agg(id) filter (where id > 9) from t group by k",
    "select n, count(distinct k), string_agg(s, '' order by k desc) from t group by n",
    "select count(distinct s), sum(distinct n), array_agg(distinct k order by k desc) from t",
    "select s, mode() within group (order by k), jsonb_agg(distinct k) from t group by s",
    "select k, s, grouping(k, s), avg(f), count(distinct n) from t group by cube (k, s)",
    "select a.id, u.j from t a join u on a.k = u.k and a.s <> u.s",
    "select a.id, u.k from t a left join u on a.k + 1 = u.k and a.s = u.s",
    "select a.id, u.k, u.s from t a full join u on a.k = u.k and a.id % 2 = 0",
    "select a.id, u.k from t a full join (select * from u where k > 48) u on a.id = u.k",
    "select a.id, u.k from t a left join u on a.k > u.k + 36",
    "select a.id, b.id from t a join t b on a.n = b.n and a.k = b.k order by a.id limit 70",
    "select id from t where exists (select from u where u.k = t.k and u.s > t.s)",
    "select id from t where not exists (select from u where u.s = t.s and u.k = t.k)",
    "select id, (select max(u.k) from u where u.s = t.s) from t",
    "select id, k in (select k from u), k not in (select k + 20 from u where k > 0) from t",
    "select id, k > all (select k from u where k < 30), k <> any (select k from u) from t",
    "select id, (k, s) in (select k, s from u) from t",
    "select s from t where id in (select k from u)",
    "select k from t intersect all select k from u",
    "select k, s from t except select k, s from u",
    "select k from t except all select k from u union select 1",
    "select id, row_number() over w, rank() over w, cume_dist() over w, ntile(4) over w,
        lag(s, 2) over w, nth_value(f, 3) over w from t window w as (partition by n order by k)",
    "select id, sum(f) over (order by k range between 3 preceding and 2 following),
        count(*) over (order by k desc range between 2 following and unbounded following),
        max(id) over (order by k groups 1 preceding exclude ties), sum(n) over () from t",
    "with w as materialized (select k, s from u) select * from w union all select * from w",
    "with recursive r (k, d) as (select k, 0 from u union select t.id, d + 1 from r
        join t on t.k = r.k where d < 2) select * from r",
    "begin; declare c scroll cursor with hold for select * from t order by s; fetch 2 from c;
        commit; fetch last from c; fetch backward 30 from c; fetch absolute 9 from c; close c",
    "update t set id = id + 1, f = (select max(f) from t b where b.k = t.k) returning id, f",
    "update t set s = u.s from u where u.k = t.k returning t.id, t.s",
    "insert into u select k, s from u where k < 9 returning *",
    "delete from t where k = 5 returning id",
    "create table v as select * from t; alter table v alter k type text; table v",
];

fn with_tables(files: impl TemporaryFiles + 'static, bytes: usize) -> Session {
    let mut session = spilling(files, Limits::default(), Some(bytes));
    assert!(!run(&mut session, TABLES).contains("ERROR"));
    session
}

#[test]
fn every_step_returns_the_same_rows_in_the_same_order() {
    let unused = MemoryFiles::new(0);
    let mut roomy = with_tables(unused, usize::MAX);
    let expected = Vec::from_iter(QUERIES.iter().map(|query| run(&mut roomy, query)));
    for bytes in [0, 3000] {
        let files = MemoryFiles::new(u64::MAX);
        let mut session = with_tables(files.clone(), bytes);
        for (query, expected) in QUERIES.iter().zip(&expected) {
            let written = files.written_bytes();
            assert!(!expected.contains("ERROR"), "{query}: {expected}");
            assert_eq!(run(&mut session, query), *expected, "{query}");
            assert!(files.written_bytes() > written || bytes > 0, "{query} needs no file");
            assert_eq!(files.used_bytes(), 0, "{query} leaves a file");
        }
    }
}

#[test]
fn answers_without_any_memory_are_those_of_postgresql() {
    for transcript in [
        include_str!("../transcript.txt"),
        include_str!("../orders.txt"),
        include_str!("../values/records.txt"),
        include_str!("../tables/changes.txt"),
        include_str!("../tables/unique.txt"),
        include_str!("../tables/queue.txt"),
        include_str!("../tables/firing.txt"),
        include_str!("../tables/partitions.txt"),
        include_str!("../routines/triggers.txt"),
    ] {
        let mut session = spilling(MemoryFiles::new(u64::MAX), Limits::default(), Some(0));
        replay(&mut session, transcript);
    }
}

#[test]
fn statements_on_many_times_their_memory_succeed() {
    let limits = Limits { statement_bytes: 1_500_000, ..Limits::default() };
    let session = &mut spilling(MemoryFiles::new(u64::MAX), limits, None);
    let rows = "select i, i * 7 % 4000, repeat(' ', 500) || i from generate_series(0, 3999) i";
    run(session, "create table t (id int primary key, k int, s text)");
    assert_eq!(run(session, &format!("insert into t {rows}")), "INSERT 0 4000");
    for query in [
        "select s from t order by k",
        "select distinct s from t",
        "select s, count(*) from t group by s",
        "select b.k from t a join t b on a.s = b.s",
        "select from t a where exists (select from t b where b.s = a.s)",
        "select s from t intersect select s from t",
        "select s, sum(k) over (order by k) from t",
    ] {
        assert_eq!(run(session, &format!("select count(*) from ({query}) q")), "4000", "{query}");
    }
    assert_eq!(run(session, "select count(distinct s) from t"), "4000");
    assert_eq!(run(session, "update t set id = id + 1"), "UPDATE 4000");
    assert_eq!(run(session, "alter table t alter k type bigint"), "ALTER TABLE");
    assert_eq!(run(session, "delete from t"), "DELETE 4000");
}

#[test]
fn upserts_merges_cascades_and_triggers_on_many_times_their_memory_succeed() {
    let limits = Limits { statement_bytes: 400_000, ..Limits::default() };
    let session = &mut spilling(MemoryFiles::new(u64::MAX), limits, Some(50_000));
    let rows = "select i, repeat(' ', 500) || i s from generate_series(1, 1000) i";
    let schema = "create table t (id int primary key, s text); create table log (s text);
        create table c (id int primary key references t on update cascade on delete cascade,
            s text);
        create function note() returns trigger language plpgsql as $$ begin
            insert into log values (tg_when); return new; end $$";
    run(session, schema);
    let upsert = format!("insert into t {rows} on conflict (id) do update set s = excluded.s");
    let merge = format!(
        "merge into c using ({rows}) r on id = i when matched then update set s = r.s
         when not matched then insert values (i, r.s)"
    );
    let before = "create trigger a before update on t for each row execute function note()";
    let after = "create trigger b after insert or update on c for each row execute function note()";
    for (statement, expected) in [
        (&*upsert, "INSERT 0 1000"),
        (&upsert, "INSERT 0 1000"),
        (&merge, "MERGE 1000"),
        (&merge, "MERGE 1000"),
        ("update t set id = id + 1", "UPDATE 1000"),
        (before, "CREATE TRIGGER"),
        ("update t set s = s || '.'", "UPDATE 1000"),
        (after, "CREATE TRIGGER"),
        ("update c set s = s || '.'", "UPDATE 1000"),
        ("select min(id), count(*) from c", "2|1000"),
        ("delete from t", "DELETE 1000"),
        ("select count(*) from c", "0"),
        ("insert into t select generate_series(1, 1000)", "INSERT 0 1000"),
    ] {
        assert_eq!(run(session, statement), expected, "{statement}");
    }
    let lines = Vec::from_iter((1..=1000).map(|id| format!("{id}\t{id:500}\n")));
    assert_eq!(run_with_input(session, "copy c from stdin", lines), "COPY 1000");
    let log = "select s, count(*) from log group by s order by s";
    assert_eq!(run(session, log), "AFTER|2000\nBEFORE|1000");
}

#[test]
fn upserts_merges_cascades_and_triggers_give_the_same_answers_in_parts() {
    let schema = "create table log (n serial primary key, what text);
        create function note() returns trigger language plpgsql as $$ begin
            insert into log (what) select concat(tg_name, tg_op, old, new, max(k)) from t;
            return coalesce(new, old); end $$;
        create table c (id int primary key,
            t int references t on update cascade on delete cascade, up int references t);
        create table g (c int references c on delete set null, n int);
        insert into c select id, id, 121 - id from t;
        insert into g select 1 + i % 120, i from generate_series(1, 200) i";
    let upsert = "insert into t (id, k) select";
    let merge = "merge into t using";
    let set = "do update set k = excluded.k + 1";
    let statements = [
        format!("{upsert} 100 + i % 40, i from generate_series(1, 90) i on conflict do nothing"),
        format!("{upsert} 100 + i % 40, i from generate_series(1, 41) i on conflict (id) {set}"),
        format!("{upsert} id + 20, k from t on conflict (id) {set} returning id, k"),
        // Each key is free again when its second row comes.
        format!(
            "{upsert} 130 + i % 20, i from generate_series(0, 39) i
             on conflict (id) do update set id = t.id + 1000 returning id"
        ),
        format!("{merge} generate_series(1, 31) i on id = 1 + i % 30 when matched then delete"),
        format!(
            "{merge} generate_series(100, 180) i on id = i when matched and i > 125 then delete
             when matched then update set k = i when not matched then insert (id) values (i)"
        ),
        "update t set id = id + 1".into(),
        "update t set id = 121 - id where id < 121".into(),
        "delete from t where id < 60".into(),
        // The rows of `c` that refer to these are gone only after all cascades.
        "update c set up = 121 - t; delete from t where id < 40 or id > 81".into(),
        "create trigger a after insert or update or delete on t for each row
            execute function note();
        create trigger b after update on t for each row when (new.id % 3 = 0)
            execute function note();
        create trigger c after update on t execute function note()"
            .into(),
        "update t set k = id returning id".into(),
        format!("{upsert} id + 30, 1 from t on conflict (id) {set}"),
        "create trigger d before update on t for each row execute function note()".into(),
        "update t set k = k + 1 returning k".into(),
        "update c set up = null; delete from t where id < 70".into(),
    ];
    let mut sessions = [usize::MAX, 0, 1500].map(|it| with_tables(MemoryFiles::new(u64::MAX), it));
    let mut errors = Vec::new();
    for statement in [schema].into_iter().chain(statements.iter().map(String::as_str)) {
        let [expected, others @ ..] = sessions.each_mut().map(|session| {
            [run(session, statement), run(session, "table t; table c; table g; table log")]
        });
        assert!(others.iter().all(|it| *it == expected), "{statement}");
        errors.extend(expected[0].split_once("ERROR:  ").map(|it| it.1.to_string()));
    }
    assert_eq!(errors, ["21000", "21000", "23503", "23503"]);
}

#[test]
fn a_change_in_parts_obeys_its_constraints_as_a_whole() {
    let session = &mut with_tables(MemoryFiles::new(u64::MAX), 500);
    run(session, "create table c (id int primary key, up int references c, t int references t)");
    let forward = "insert into c select id, least(id + 50, 120), id from t";
    assert_eq!(run(session, forward), "INSERT 0 120");
    assert_eq!(run(session, "update c set id = least(id, 119)"), "ERROR:  23505");
    assert_eq!(run(session, "update c set t = t + 1"), "ERROR:  23503");
    assert_eq!(run(session, "update t set id = 121 - id"), "UPDATE 120");
    assert_eq!(run(session, "update t set id = id + 1"), "ERROR:  23503");
    assert_eq!(run(session, "delete from c where id > 1"), "ERROR:  23503");
    assert_eq!(run(session, "delete from c"), "DELETE 120");
    let lines = |last| Vec::from_iter((1..=99).map(|id| format!("{id}\t{last}\t{id}\n")));
    assert_eq!(run_with_input(session, "copy c from stdin", lines(99)), "COPY 99");
    run(session, "delete from c");
    let orphan = [vec!["0\t0\t999\n".to_string()], lines(99)].concat();
    assert_eq!(run_with_input(session, "copy c from stdin", orphan), "ERROR:  23503");
    run(session, "create table d (t int references t on update cascade on delete cascade)");
    run(session, "insert into d select id from t; update t set id = id + 1");
    assert_eq!(run(session, "select min(t), count(distinct t) from d"), "2|120");
    assert_eq!(run(session, "delete from t; select count(*) from d"), "DELETE 120\n0");
}

#[test]
fn limits_of_the_disk_fail_the_statement_and_leave_nothing() {
    let files = MemoryFiles::new(40_000);
    let session = &mut spilling(files.clone(), Limits::default(), None);
    let sorted =
        |rows| format!("select i from generate_series(1, {rows}) i order by -i offset {rows}");
    assert_eq!(run(session, &sorted(9000)), "");
    assert_eq!(files.written_bytes(), 0);
    run(session, "set work_mem = '64kB'");
    assert_eq!(run(session, &sorted(9000)), "ERROR:  53100");
    assert_eq!(run(session, &sorted(2000)), "");
    run(session, "set temp_file_limit = '10kB'");
    assert_eq!(run(session, &sorted(2000)), "ERROR:  53400");
    assert_eq!(run(session, &sorted(1000)), "");
    assert_eq!(files.used_bytes(), 0);
    run(session, "reset work_mem");
    assert_eq!(run(session, &sorted(9000)), "");
    run(session, "create role plain; set role plain");
    assert_eq!(run(session, "set temp_file_limit = -1"), "ERROR:  42501");
}

#[test]
fn explain_names_the_steps_that_have_used_the_disk() {
    let session = &mut with_tables(MemoryFiles::new(u64::MAX), 3000);
    let query = "explain (analyze, timing off, summary off) select count(*)
        from (select * from t order by s) s";
    let plan = [
        "Aggregate (actual rows=1 loops=1)",
        "  ->  Sort (actual rows=120 loops=1)",
        "        Disk Usage: 2kB",
        "        ->  Seq Scan on t (actual rows=120 loops=1)",
    ];
    assert_eq!(run(session, query), plan.join("\n"));
}

#[test]
fn explain_counts_the_left_rows_of_a_spilled_join_once() {
    let session = &mut with_tables(MemoryFiles::new(u64::MAX), 3000);
    let query = "explain (analyze, timing off, summary off)
        select a.s, b.s from t a full join t b on a.k = b.k";
    let plan = run(session, query);
    assert!(plan.contains("Disk Usage"), "{plan}");
    assert_eq!(plan.matches("(actual rows=120 loops=1)").count(), 2, "{plan}");
}

/// Files whose reads have a wrong last bit.
struct Damaged<T>(T);

impl TemporaryFiles for Damaged<MemoryFiles> {
    fn create(&self) -> Task<'_, io::Result<Box<dyn TemporaryFile>>> {
        Box::pin(async { Ok(Box::new(Damaged(self.0.create().await?)) as Box<dyn TemporaryFile>) })
    }
}

impl TemporaryFile for Damaged<Box<dyn TemporaryFile>> {
    fn write(&self, offset: u64, bytes: Vec<u8>) -> Task<'_, io::Result<()>> {
        self.0.write(offset, bytes)
    }

    fn read(&self, offset: u64, length: usize) -> Task<'_, io::Result<Vec<u8>>> {
        Box::pin(async move {
            let mut bytes = self.0.read(offset, length).await?;
            bytes[length - 1] ^= 2;
            Ok(bytes)
        })
    }
}

#[test]
fn a_damaged_file_gives_no_rows() {
    let session = &mut spilling(Damaged(MemoryFiles::new(u64::MAX)), Limits::default(), Some(0));
    assert_eq!(run(session, "select i from generate_series(1, 9) i order by -i"), "ERROR:  XX001");
}
