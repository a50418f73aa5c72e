//! Inverted indexes, and the limits and stored formats of text search.

use std::sync::Arc;

use spanner_keys::{Read, Request, Response, Scan, Span, Timestamp, View};
use spanner_sql::{CATALOG_END, Database, Limits, Map, Session, Sizes};

use crate::client::{TestMap, connect, node, run, wait, with_sample};

const COLUMNS: &str = "k int primary key, n int, s text, a text[], j jsonb,
    v tsvector generated always as (to_tsvector('simple', s)) stored";
const INDEXES: [&str; 6] = [
    "gin (v, n)",
    "gin (s gin_trgm_ops)",
    "gin (a)",
    "gin (j)",
    "gin ((j -> 'a') jsonb_path_ops)",
    "gist (to_tsvector('english', s)) where n > 1",
];

/// The keys and values that release 5 has stored for these statements, in hexadecimal:
///
/// ```sql
/// create extension pg_trgm; create extension btree_gin; create domain words as tsvector;
/// create table t (k int primary key, v tsvector, q tsquery, s text, a int[], j jsonb);
/// create index on t using gin (k, v, s gin_trgm_ops, a, j);
/// insert into t values (1, 'cat:1A,2 dog', 'cat:*A & !x <2> y', 'né', '{7}',
///     jsonb_build_object(repeat('k', 100), 1.5));
/// ```
const SAMPLE: &str = include_str!("../../tables/search.sample");

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % bound
    }

    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices[self.below(choices.len())]
    }

    fn word(&mut self) -> String {
        let word =
            self.pick(&["a", "cat", "Cats", "catalog", "dog", "Été", "été", "x1", "L", "Ls"]);
        word.replace('L', &"long".repeat(30))
    }

    fn list(&mut self, separator: &str, mut item: impl FnMut(&mut Random) -> String) -> String {
        Vec::from_iter((0..self.below(4)).map(|_| item(self))).join(separator)
    }

    fn array(&mut self) -> String {
        let item = |it: &mut Random| if it.below(9) == 0 { "NULL".into() } else { it.word() };
        format!("'{{{}}}'", self.list(",", item))
    }

    fn json(&mut self, depth: usize) -> String {
        let key = |it: &mut Random| if it.below(2) == 0 { "a".into() } else { it.word() };
        match self.below(if depth == 0 { 2 } else { 6 }) {
            0 => self.pick(&["1", "1.0", "2", "null", "true"]).into(),
            1 => format!("\"{}\"", self.word()),
            2 => format!("[{}]", self.list(",", |it| it.json(depth - 1))),
            _ => format!(
                "{{{}}}",
                self.list(",", |it| format!("\"{}\":{}", key(it), it.json(depth - 1)))
            ),
        }
    }

    fn query(&mut self, depth: usize) -> String {
        match self.below(if depth == 0 { 1 } else { 5 }) {
            0 => self.word() + self.pick(&["", "", ":*"]),
            1 => format!("!{}", self.query(depth - 1)),
            _ => {
                let operator = self.pick(&["&", "|", "<->"]);
                format!("({} {operator} {})", self.query(depth - 1), self.query(depth - 1))
            }
        }
    }

    fn predicate(&mut self) -> String {
        let part = |it: &mut Random| it.word() + it.pick(&["%", "_", " ", "\\%", "% "]);
        match self.below(12) {
            0 => format!("v @@ to_tsquery('simple', '{}')", self.query(2)),
            1 => format!("to_tsquery('{}') @@ to_tsvector('english', s) and n > 1", self.query(1)),
            2 => format!("s {} '%{}%'", self.pick(&["like", "ilike"]), self.list("", part)),
            3 => format!(
                "s {} '{}'",
                self.pick(&["%", "%>", "%>>", "="]),
                self.list(" ", Self::word)
            ),
            4 => format!("a {} {}", self.pick(&["@>", "<@", "&&", "="]), self.array()),
            5 => format!("{} {} a", self.array(), self.pick(&["@>", "<@", "&&"])),
            6 => format!("{} @> '{}'", self.pick(&["j", "j -> 'a'"]), self.json(2)),
            7 => format!("j {} {}", self.pick(&["?|", "?&"]), self.array()),
            8 => format!("j ? '{}'", self.word()),
            9 => format!("n in ({}, {})", self.below(4), self.below(9)),
            _ => {
                format!("({} {} {})", self.predicate(), self.pick(&["and", "or"]), self.predicate())
            }
        }
    }

    /// Returns a statement for the table `TABLE`.
    fn change(&mut self) -> String {
        let key = self.below(120);
        let text = self.list(" ", Self::word);
        let values = format!("{}, '{text}', {}, '{}'", self.below(4), self.array(), self.json(2));
        match self.below(12) {
            0 => format!("delete from TABLE where k % 5 = {} and {}", key % 5, self.predicate()),
            1 => format!("update TABLE set s = '{text}' where k % 5 = 0 and {}", self.predicate()),
            2 => format!("update TABLE set k = k # 1 where k / 8 = {key} / 8"),
            3 => format!("update TABLE set n = 3 - n, a = null, j = null where k = {key}"),
            _ => format!(
                "insert into TABLE values ({key}, {values}) on conflict (k) do update
                 set (n, s, a, j) = ({values})"
            ),
        }
    }
}

/// Runs a statement on a table with indexes and on one without, and compares the answers.
#[track_caller]
fn compare(session: &mut Session, statement: &str) -> String {
    let wanted = run(session, &statement.replace("TABLE", "plain"));
    assert!(!wanted.contains("ERROR"), "{statement}: {wanted}");
    assert_eq!(run(session, &statement.replace("TABLE", "t")), wanted, "{statement}");
    wanted
}

/// Returns all keys from one on, with their values.
fn stored_from(map: &TestMap, start: &'static [u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut rest = Some(Span { start: start.into(), end: None });
    let mut all = Vec::new();
    while let Some(span) = rest {
        let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: 1000, filter: None })];
        let request = Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads };
        let Ok(Response::Read { mut pages, .. }) = wait(map.call(request)) else { panic!() };
        let page = pages.remove(0);
        all.extend(page.rows.iter().map(|(key, value)| (key.to_vec(), value.to_vec())));
        rest = page.rest;
    }
    all
}

#[test]
fn an_inverted_index_gives_the_answers_of_a_plain_scan() {
    let levels = ["serializable", "read committed", "repeatable read", "serializable"];
    for (seed, level) in (1..).zip(levels) {
        let random = &mut Random(seed);
        let mut sizes = Sizes::default();
        if seed > 1 {
            sizes.page_rows = 7;
            sizes.staged_bytes = Some(1000);
        }
        let map = Arc::<TestMap>::default();
        let session = &mut connect(&Database::with_sizes(map.clone(), Limits::default(), sizes));
        let is_partitioned = seed == 4;
        let parts =
            "partition by range (k); create table low partition of t for values from (0) to (81);
            create table high partition of t default";
        run(session, "create extension pg_trgm; create extension btree_gin");
        run(session, &format!("create table plain ({COLUMNS})"));
        run(
            session,
            &format!("create table t ({COLUMNS}) {}", if is_partitioned { parts } else { "" }),
        );
        for _ in 0..80 {
            compare(session, &random.change());
        }
        let manner = if seed == 3 { "concurrently" } else { "" };
        for index in INDEXES {
            let text = format!("create index {manner} on t using {index}");
            assert_eq!(run(session, &text), "CREATE INDEX");
        }
        let mut searches = 0;
        for _ in 0..14 {
            run(session, &format!("begin isolation level {level}"));
            for _ in 0..5 {
                compare(session, &random.change());
                let query = format!("select k from TABLE where {} order by k", random.predicate());
                let plan = run(session, &format!("explain {}", query.replace("TABLE", "t")));
                let has_rows = !compare(session, &query).is_empty();
                searches += usize::from(has_rows && plan.contains("Inverted Index Scan"));
            }
            run(session, random.pick(&["commit", "commit", "rollback"]));
        }
        assert!(searches > 25, "Only {searches} searches have found rows.");
        compare(
            session,
            "select a.k, count(b.k) from TABLE a left join TABLE b on b.a @> a.a
             group by 1 order by 1",
        );
        compare(session, "delete from TABLE");
        let tables = Vec::from_iter(stored_from(&map, CATALOG_END));
        assert!(tables.iter().all(|(key, _)| key.len() <= 5), "An entry has outlived its row.");
    }
}

#[test]
fn only_a_serializable_search_conflicts_with_a_new_match() {
    for (level, new, outcome) in [
        ("serializable", "fat & cat", "ERROR:  40001"),
        ("serializable", "dog", "COMMIT"),
        ("repeatable read", "fat & cat", "COMMIT"),
    ] {
        for lock in ["", "for update", "for update skip locked"] {
            let map = Arc::default();
            let (mut a, mut b) = (node(&map), node(&map));
            run(
                &mut a,
                "create table t (v tsvector); create index on t using gin (v); create table log ()",
            );
            run(&mut a, "insert into t values ('fat'), ('cat')");
            assert_eq!(run(&mut b, "select count(*) from t"), "2");
            let search = format!("select 1 from t where v @@ 'fat & ca:*' {lock}");
            assert_eq!(run(&mut b, &format!("begin isolation level {level}; {search}")), "BEGIN");
            assert_eq!(run(&mut a, &format!("insert into t values ('{new}')")), "INSERT 0 1");
            let end = run(&mut b, "insert into log default values; commit");
            assert!(end.ends_with(outcome), "{level}, {new}, {lock}: {end}");
        }
    }
}

#[test]
fn a_concurrent_build_has_the_changes_of_other_clients() {
    let mut sizes = Sizes::default();
    sizes.page_rows = 10;
    sizes.staged_bytes = Some(1000);
    let map = Arc::<TestMap>::default();
    let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
    let [mut builder, mut other] = [connect(&database), connect(&database)];
    run(&mut builder, "create table t as select k, array[k, 0] a from generate_series(1, 200) k");
    let changes = "update t set a = '{0,500}' where k in (1, 200); delete from t where k = 2;
        insert into t values (201, '{1}')";
    let action = move || assert!(run(&mut other, changes).ends_with("INSERT 0 1"));
    *map.before_commit.lock().unwrap() = Some((3, Box::new(action)));
    assert_eq!(run(&mut builder, "create index concurrently on t using gin (a)"), "CREATE INDEX");
    for (array, found) in [("{500}", "2|201"), ("{1,2,200}", "1|201"), ("{0}", "199|20098")] {
        let query = format!("select count(*), sum(k) from t where a && '{array}'");
        assert_eq!(run(&mut builder, &query), found);
    }
}

#[test]
fn a_search_with_too_many_entries_scans_the_table() {
    let session = &mut node(&Arc::default());
    run(session, "create table t (a int[]); create index on t using gin (a)");
    for _ in 0..12 {
        run(session, "insert into t select '{1}' from generate_series(1, 1000)");
    }
    assert_eq!(run(session, "select count(*) from t where a @> '{1}'"), "12000");
}

#[test]
fn the_kept_sample_of_text_search_opens() {
    let map = with_sample(SAMPLE);
    let search = "select v, q, 'a'::words from t where k + 0 = 1 and v @@ 'cat' and s like 'né'
        and a @> '{7}' and j ? repeat('k', 100)
        and j @> jsonb_build_object(repeat('k', 100), 1.50)";
    let session = &mut node(&map);
    assert_eq!(run(session, search), "'cat':1A,2 'dog'|'cat':*A & !'x' <2> 'y'|'a'");
    assert_eq!(run(session, "delete from t"), "DELETE 1");
    assert!(stored_from(&map, CATALOG_END).iter().all(|(key, _)| key.len() <= 5));
}

#[test]
fn input_past_a_limit_of_text_search_is_refused() {
    let session = &mut connect(&Database::new(Arc::new(TestMap::default()), Limits::default()));
    run(session, "create extension pgcrypto");
    for (text, answer) in [
        ("numnode(plainto_tsquery(repeat('cat ', 1000)))", "1999"),
        ("'cat' @@ phraseto_tsquery(repeat('cat ', 1000))", "f"),
        ("plainto_tsquery(repeat('cat ', 100000))", "ERROR:  54001"),
        ("websearch_to_tsquery(repeat('-', 100000) || 'cat')", "ERROR:  54001"),
        ("(repeat('(', 100000) || 'a')::tsquery", "ERROR:  54001"),
        (
            "to_tsvector(string_agg(repeat('x', 999) || g, ' ')) from generate_series(1, 1100) g",
            "ERROR:  54000",
        ),
        ("gen_salt('bf', 15)", "ERROR:  54000"),
        ("crypt('word', '$2a$31$abcdefghijklmnopqrstuu')", "ERROR:  54000"),
    ] {
        assert_eq!(run(session, &format!("select {text}")), answer, "{text}");
    }
}

#[test]
fn crypt_is_refused_where_no_session_could_run_it() {
    let session = &mut node(&Arc::default());
    run(session, "create extension pgcrypto; create table t (a text, b text)");
    for text in [
        "create index on t (crypt(a, b))",
        "alter table t add c text generated always as (crypt(a, b)) stored",
    ] {
        assert_eq!(run(session, text), "ERROR:  42P17", "{text}");
    }
}

#[test]
fn a_row_with_too_many_bytes_of_entries_is_refused() {
    let session = &mut connect(&Database::new(Arc::new(TestMap::default()), Limits::default()));
    run(session, "create table t (k text primary key, a int[]); create index on t using gin (a)");
    let row = "select repeat('k', 2600), array_agg(g) from generate_series(1, 60000) g";
    assert_eq!(run(session, &format!("insert into t {row}")), "ERROR:  54000");
}

/// The answers are those of PostgreSQL 15.
#[test]
fn a_headline_needs_each_occurrence_of_a_repeated_word() {
    let mut session = node(&Arc::default());
    let text = "one cat saw two dogs and another cat near the old barn cat cat door";
    let options = "MaxWords=5, MinWords=2, StartSel=[, StopSel=]";
    let query = format!("select ts_headline('simple', '{text}', 'cat & barn & cat', '{options}')");
    assert_eq!(run(&mut session, &query), "[barn] [cat] [cat]");
}

#[test]
fn answers_that_depend_on_the_internals_of_postgresql_are_refused() {
    let mut session = node(&Arc::default());
    for query in [
        "select 'a'::tsquery < 'b'",
        "select q from unnest('{a,b}'::tsquery[]) q order by q",
        "select ts_rank('ab:1 abc:2'::tsvector, 'c | ab:* | d | e | ab | g | h | i')",
    ] {
        assert_eq!(run(&mut session, query), "ERROR:  0A000", "{query}");
    }
    assert_eq!(
        run(&mut session, "select ts_rank('ab:1 abc:2'::tsvector, 'ab:* | ab')"),
        "0.06079271"
    );
}
