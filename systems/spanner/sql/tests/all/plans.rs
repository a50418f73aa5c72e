//! The work of plans, in the calls that they make and the rows that those return.

mod catalog;
mod scripts;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Read, Refusal, Request, Response, Timestamp};
use spanner_sql::{Database, Limits, Map, MemoryMap, Session, Sizes, Task};

use crate::client::{connect, exchanges, run, wait};

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPTS: &[&str] =
    &[include_str!("../plans.txt"), include_str!("../orders.txt"), include_str!("../views.txt")];

/// A map that counts its reads, and the rows that they return.
#[derive(Default)]
struct CountingMap {
    inner: MemoryMap,
    calls: AtomicUsize,
    rows: AtomicUsize,
    /// The calls that take a lock or write.
    intrusions: AtomicUsize,
    is_full: AtomicBool,
    /// The number of the call that fails, counted like `calls` from 1.
    failing_call: AtomicUsize,
    /// The first key of each scan.
    scan_starts: Mutex<Vec<Bytes>>,
}

struct Shop {
    map: Arc<CountingMap>,
    database: Database,
    session: Session,
}

impl Map for CountingMap {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        if !matches!(&request, Request::Read { view, .. } if view.locker().is_none()) {
            self.intrusions.fetch_add(1, SeqCst);
        }
        if let Request::Read { reads, .. } = &request {
            if self.failing_call.load(SeqCst) == self.calls.load(SeqCst) + 1 {
                self.failing_call.store(0, SeqCst);
                return Box::pin(async { Err(Refusal::Unavailable("no range answers".into())) });
            } else if let [Read::Scan(scan)] = &reads[..] {
                self.scan_starts.lock().unwrap().push(scan.span.start.clone());
            }
        }
        let response = wait(self.inner.call(request));
        if let Ok(Response::Read { pages, .. }) = &response {
            self.calls.fetch_add(1, SeqCst);
            self.rows.fetch_add(pages.iter().map(|page| page.rows.len()).sum(), SeqCst);
        }
        Box::pin(std::future::ready(response))
    }

    fn abort(&self, number: u64) {
        self.inner.abort(number);
    }

    fn lack_of_room(&self) -> Option<String> {
        self.is_full.load(SeqCst).then(|| "the disk is full".into())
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

impl Shop {
    /// Opens a shop with 1,000 customers, of whom the first 500 have 4 sales each. A page of the
    /// map has 100 keys, so a scan of the sales takes 20 calls.
    fn open(limits: Limits) -> Shop {
        let map = Arc::new(CountingMap::default());
        let database = Database::new(map.clone(), limits);
        let mut session = connect(&database);
        let output = run(
            &mut session,
            "create table customer (id int primary key, town int, code int unique);
             create table sale (id int primary key, customer int, price int);
             insert into customer select g, g % 5, nullif(g, 7) from generate_series(1, 1000) g;
             insert into sale select g, 1 + g % 500, g * 7 % 2003 from generate_series(1, 2000) g",
        );
        assert!(!output.contains("ERROR"), "{output}");
        Shop { map, database, session }
    }

    /// Checks a statement's output, and the most calls and rows that it may need.
    #[track_caller]
    fn check(&mut self, text: &str, output: &str, most_calls: usize, most_rows: usize) {
        self.map.calls.store(0, SeqCst);
        self.map.rows.store(0, SeqCst);
        assert_eq!(self.run(text), output, "{text}");
        let (calls, rows) = (self.map.calls.load(SeqCst), self.map.rows.load(SeqCst));
        assert!(calls <= most_calls && rows <= most_rows, "{calls} calls, {rows} rows: {text}");
    }

    fn run(&mut self, text: &str) -> String {
        run(&mut self.session, text)
    }
}

/// Small pages and statistics make every hash table pay at once.
#[test]
fn answers_are_those_of_postgresql_with_and_without_statistics() {
    for is_analyzed in [false, true] {
        let mut sizes = Sizes::default();
        if is_analyzed {
            sizes.page_rows = 2;
        }
        let map = Arc::new(MemoryMap::default());
        let mut session = connect(&Database::with_sizes(map, Limits::default(), sizes));
        for (statement, answer) in TRANSCRIPTS.iter().flat_map(|it| exchanges(it)) {
            assert_eq!(run(&mut session, statement), answer, "{statement}");
            if is_analyzed {
                assert_eq!(run(&mut session, "analyze"), "ANALYZE");
            }
        }
    }
}

#[test]
fn presorted_rows_need_only_the_memory_of_their_chunk() {
    let mut shop = Shop::open(Limits::default());
    let small = Limits { statement_bytes: 150_000, ..Limits::default() };
    let mut sizes = Sizes::default();
    sizes.page_rows = 100;
    let mut session = connect(&Database::with_sizes(shop.map.clone(), small, sizes));
    for text in [
        "select id from sale order by id, price limit 1 offset 1998",
        "select id from sale group by id order by id limit 1 offset 1998",
    ] {
        assert_eq!(run(&mut session, text), "1999", "{text}");
        let whole = text.replace("order by id", "order by id + 0");
        assert_eq!(shop.run(&whole), "1999");
        assert_eq!(run(&mut session, &whole), "ERROR:  53200", "{whole}");
    }
}

#[test]
fn subqueries_without_an_index_are_not_quadratic() {
    let mut shop = Shop::open(Limits::default());
    let own = "from sale s where s.customer = c.id";
    let joined = "from sale s join sale t using (price) where s.customer = c.id";
    for (condition, count) in [
        (format!("not exists (select {own})"), "500"),
        (format!("exists (select 1 {own} limit 1)"), "500"),
        (format!("town = 9 or exists (select {own})"), "500"),
        (format!("(select count(*) {own}) = 0"), "500"),
        (format!("(select max(id) {own}) > 1900"), "100"),
        (format!("id not in (select customer {own})"), "500"),
        (format!("id in (select customer {own})"), "500"),
        (format!("exists (select {joined})"), "500"),
        (format!("exists (select {joined} and t.id + 1 >= c.id)"), "500"),
        ("id > (select avg(id) from customer d where d.town = c.town)".into(), "500"),
    ] {
        shop.check(&format!("select count(*) from customer c where {condition}"), count, 250, 6000);
    }
    let text = format!("update customer c set town = 0 where not exists (select {own})");
    shop.check(&text, "UPDATE 500", 250, 6000);
}

#[test]
fn subqueries_use_an_index_in_batches_and_stop_early() {
    let mut shop = Shop::open(Limits::default());
    shop.run("create index on sale (customer)");
    let exists = "exists (select from sale s where s.customer = c.id)";
    shop.check(&format!("select id from customer c where id = 3 and {exists}"), "3", 4, 4);
    shop.check(&format!("select id from customer c where {exists} limit 1"), "1", 4, 4);
    shop.check(&format!("select count(*) from customer c where not {exists}"), "500", 25, 2010);
    shop.check("select id from customer where id = 3 and code in (select id from sale)", "3", 3, 3);
    shop.check(
        "select id from customer where id = 3 and code not in (select id from sale)",
        "",
        3,
        3,
    );
    let few = "exists (select from sale s where s.price = c.id and s.customer = 2)";
    shop.check(&format!("select id from customer c where {few}"), "7\n492\n998", 8, 40);
}

#[test]
fn consecutive_probes_of_one_index_key_share_a_read() {
    let mut shop = Shop::open(Limits::default());
    shop.run("create index on sale (customer)");
    // Five rows ask for customer 2, whose sales are 1, 501, 1001 and 1501, and four for customer 3.
    let counts = "select string_agg((select count(*) from sale s \
        where s.customer = 2 + c.id / 6 and s.id % 2000 > 400 * c.town)::text, '' order by c.id) \
        from customer c where id < 10";
    shop.check(counts, "321043210", 14, 40);
}

#[test]
fn no_hash_table_replaces_a_narrower_index_or_an_endless_source() {
    let mut shop = Shop::open(Limits::default());
    shop.run("create index on customer (town, code); analyze");
    let near = "customer a join customer b on b.town = a.town and b.code between a.code and a.code";
    assert!(!shop.run(&format!("explain analyze select from {near}")).contains("Hash"));
    let endless = "with recursive r (n) as (select 1 union all select n + 1 from r) \
        select count(*) from sale where id < 30 and exists (select from r where n = id)";
    assert_eq!(shop.run(endless), "29");
}

#[test]
fn a_hash_table_that_does_not_fit_is_given_up() {
    let mut shop = Shop::open(Limits::default());
    let small =
        Database::new(shop.map.clone(), Limits { statement_bytes: 20_000, ..Limits::default() });
    shop.session = connect(&small);
    let exists = "exists (select from sale s where s.customer = c.id)";
    assert_eq!(
        shop.run(&format!("select count(*) from customer c where id < 30 and {exists}")),
        "29"
    );
    assert_eq!(small.held_bytes(), 0);
}

#[test]
fn indexes_serve_or_and_is_null() {
    let mut shop = Shop::open(Limits::default());
    for (condition, ids, calls, rows) in [
        ("id = 5 or id = 900", "5\n900", 1, 2),
        ("id = 5 or code = 900 or code = 5", "5\n900", 3, 5),
        ("id < 2 or id > 999", "1\n1000", 2, 2),
        ("code is null", "7", 2, 2),
        ("(id = 5 and town = 0) or (id = 5 and town = 1)", "5", 1, 1),
    ] {
        shop.check(&format!("select id from customer where {condition}"), ids, calls, rows);
    }
}

#[test]
fn replicas_drop_the_rows_after_the_top_ones() {
    let mut shop = Shop::open(Limits::default());
    shop.check("select price from sale order by price limit 2", "1\n2", 21, 120);
    shop.check("select id from customer order by code desc limit 2", "7\n1000", 4, 4);
    shop.check("select id from customer order by nullif(id, 900) desc limit 1", "900", 11, 1000);
    shop.run("update sale set price = null where id = 1999");
    shop.check("select id from sale order by price nulls first limit 1", "1999", 21, 120);
}

#[test]
fn statistics_come_by_themselves_take_no_lock_and_renew_a_plan() {
    let mut shop = Shop::open(Limits::default());
    shop.run("create table few (id int primary key); insert into few values (1), (2)");
    shop.run("prepare q as select count(*) from sale join few on few.id = sale.id");
    shop.check("execute q", "2", 50, 2010);
    shop.map.intrusions.store(0, SeqCst);
    wait(shop.database.refresh_statistics());
    shop.check("execute q", "2", 3, 5);
    shop.map.calls.store(0, SeqCst);
    wait(shop.database.refresh_statistics());
    assert_eq!(shop.map.calls.load(SeqCst), 0, "The statistics are still fresh.");
    assert_eq!(shop.run("analyze; vacuum analyze few"), "ANALYZE\nVACUUM");
    assert_eq!(shop.map.intrusions.load(SeqCst), 0);
}

#[test]
fn a_styled_cast_is_computed_in_the_styles_of_the_session() {
    let mut session = connect(&Database::new(Arc::new(MemoryMap::default()), Limits::default()));
    run(
        &mut session,
        "create table t (f float8); insert into t values (0.1::float8 + 0.2::float8)",
    );
    let query = "select count(*) from t where f::text = '0.3'";
    for change in ["select 1", "create index on t ((f::text))"] {
        assert!(!run(&mut session, &format!("reset all; {change}")).contains("ERROR"));
        assert_eq!(run(&mut session, query), "0");
        run(&mut session, "set extra_float_digits = 0");
        assert_eq!(run(&mut session, query), "1");
    }
}

#[test]
fn explain_analyze_runs_the_statement_and_counts_its_rows() {
    let mut shop = Shop::open(Limits::default());
    let explain = "explain (analyze, timing off, summary off)";
    let text =
        "delete from customer c where id < 4 and exists (select from sale where id = c.town)";
    let expected = "\
Delete on customer
  ->  LockRows (actual rows=3 loops=1)
        ->  Semi Join (actual rows=3 loops=1)
              ->  Index Scan using customer_pkey on customer (actual rows=3 loops=1)
                    Replica Filter: (id < 4)
              ->  Probe (actual rows=1 loops=3)
                    ->  Index Lookup using sale_pkey on sale (actual rows=1 loops=3)
                          Filter: (id = outer0)";
    assert_eq!(shop.run(&format!("{explain} {text}")), expected);
    assert_eq!(shop.run("select min(id) from customer"), "4");
    let timed = shop.run("explain (analyze, format json) select pg_sleep(2)");
    assert!(timed.contains("\"Execution Time\":2000."), "{timed}");
    assert_eq!(shop.run("explain (analyze, buffers) select 1"), "ERROR:  0A000");
}

#[test]
fn equal_outputs_in_grouping_sets_are_refused() {
    let mut session = connect(&Database::new(Arc::new(MemoryMap::default()), Limits::default()));
    let text = "select g a, g b from generate_series(1, 3) g group by a, rollup (b)";
    assert_eq!(run(&mut session, text), "ERROR:  0A000");
}

#[test]
fn a_read_that_would_see_a_change_of_its_own_statement_is_refused() {
    let mut shop = Shop::open(Limits::default());
    let text = "with d as (delete from sale where id = 1 returning id), \
        i as (insert into sale table d on conflict do nothing returning id) \
        select price from sale join i using (id)";
    assert_eq!(shop.run(text), "ERROR:  0A000");
    assert_eq!(shop.run("select price from sale where id = 1"), "7");
}

#[test]
fn no_hash_table_widens_the_reads_of_a_serializable_transaction() {
    let mut shop = Shop::open(Limits::default());
    let mut other = connect(&shop.database);
    shop.run("create table town (id int primary key, size int)");
    shop.run("insert into town select g, 0 from generate_series(0, 7) g; analyze");
    let query = "select count((select size from town t where t.id = c.town)) from customer c";
    assert!(shop.run(&format!("explain analyze {query}")).contains("Hash"));
    shop.run("begin");
    assert_eq!(shop.run(query), "1000");
    assert_eq!(run(&mut other, "update town set size = 1 where id = 7"), "UPDATE 1");
    assert_eq!(shop.run("update sale set price = 0 where id = 1; commit"), "UPDATE 1\nCOMMIT");
}

/// Statements that add rows although they begin like queries or deletions.
const HIDDEN_WRITES: [&str; 6] = [
    "explain analyze insert into sale values (0)",
    "explain (analyze, format json) update sale set price = 0 where id = 1",
    "with i as (insert into sale values (0)) select 1",
    "with i as (insert into sale values (0)) delete from sale where id = 1",
    "explain analyze with i as (insert into sale values (0)) select 1",
    "explain analyze with i as (insert into sale values (0)) delete from sale where id = 1",
];

#[test]
fn a_full_disk_stops_the_writes_inside_explain_and_with() {
    let mut shop = Shop::open(Limits::default());
    shop.map.is_full.store(true, SeqCst);
    for text in HIDDEN_WRITES {
        assert_eq!(shop.run(text), "ERROR:  53100", "{text}");
    }
    for text in [
        "explain insert into sale values (0)",
        "explain (analyze off) insert into sale values (0)",
        "explain analyze delete from sale where id = 1",
        "with d as (delete from sale where id = 2) select 1",
    ] {
        assert!(!shop.run(text).contains("ERROR"), "{text}");
    }
    assert_eq!(shop.run("select min(id) from sale"), "3");
}

#[test]
fn a_read_only_transaction_stops_the_writes_inside_explain_and_with() {
    let mut shop = Shop::open(Limits::default());
    shop.run("set default_transaction_read_only = on");
    for text in HIDDEN_WRITES {
        assert_eq!(shop.run(text), "ERROR:  25006", "{text}");
        shop.run("begin read only");
        assert_eq!(shop.run(text), "ERROR:  25006", "{text}");
        shop.run("rollback");
    }
    assert!(shop.run("explain insert into sale values (0)").starts_with("Insert on sale"));
}

/// PostgreSQL fails here, unless it can leave the join out.
#[test]
fn a_lookup_needs_no_key_for_a_row_that_its_left_join_rejects() {
    let mut shop = Shop::open(Limits::default());
    let text = "select c.id, s.id from customer c \
        left join sale s on c.town > 0 and s.id = 8 / c.town where c.id in (4, 5) order by 1";
    assert_eq!(shop.run(text), "4|2\n5|NULL");
}

#[test]
fn replicas_summarize_groups_with_the_results_that_their_rows_give() {
    let mut shop = Shop::open(Limits::default());
    shop.run(
        "create table item (id int primary key, kind text, size int8, cost numeric, weight float8);
         insert into item select g, nullif('k' || g % 3, 'k0'),
             case when g % 7 > 0 then (g % 2 * 2 - 1) * 9000000000000000000 - g end,
             case g when 900 then 1e400 when 1500 then 0.001 else g / 8.0 end, 1.0 / g
         from generate_series(1, 2000) g",
    );
    for (outputs, clauses, most_rows) in [
        ("count(*)", "", 140),
        ("kind, count(size), sum(size), avg(size), min(size), max(kind)", "group by 1", 180),
        ("id % 2, sum(cost), avg(cost), max(cost), bool_and(size > 0)", "group by 1", 160),
        ("sum(id) filter (where kind = 'k1'), count(*) filter (where false)", "where id > 9", 140),
        ("min(size), sum(id)", "where size is null or id % 100 = 0 having count(*) > 1", 70),
        ("count(*), max(cost)", "where kind = 'none'", 0),
        ("sum(100 / (id - 1700))", "", 140),
        ("id % 1500, count(*)", "group by 1 having count(*) > 1", 2000),
        ("sum(weight), count(distinct kind)", "", 2000),
        ("kind, count(*)", "group by rollup (kind)", 2000),
    ] {
        let query = |source| format!("select {outputs} from {source} {clauses} order by 1, 1");
        let expected = shop.run(&query("(select * from item offset 0) item"));
        shop.check(&query("item"), &expected, 21, most_rows);
    }
}

#[test]
fn a_summary_misses_neither_own_writes_nor_a_conflict() {
    let mut shop = Shop::open(Limits::default());
    for level in ["serializable", "repeatable read", "read committed"] {
        shop.run(&format!("begin isolation level {level}; delete from sale where id > 1990"));
        assert_eq!(shop.run("select count(*), max(id) from sale"), "1990|1990");
        shop.run("rollback");
    }
    assert_eq!(shop.run("begin; select count(*) from sale"), "BEGIN\n2000");
    run(&mut connect(&shop.database), "delete from sale where id = 1500");
    assert_eq!(shop.run("update customer set town = 0 where id = 1"), "ERROR:  40001");
}

#[test]
fn one_scan_that_finds_nothing_pays_for_a_hash_table() {
    let mut shop = Shop::open(Limits::default());
    // As on real nodes, a filtered page passes many more rows than a plain one returns.
    let mut sizes = Sizes::default();
    sizes.page_rows = 10;
    shop.session = connect(&Database::with_sizes(shop.map.clone(), Limits::default(), sizes));
    let absent = "not exists (select from sale s where s.customer = c.id + 499)";
    shop.check(&format!("select count(*) from customer c where {absent}"), "999", 335, 3100);
}

#[test]
fn a_read_of_an_own_write_makes_no_call_and_hides_no_change_of_the_table() {
    let mut shop = Shop::open(Limits::default());
    for level in ["serializable", "read committed"] {
        shop.run(&format!("begin isolation level {level}; update sale set price = 3 where id = 1"));
        shop.check("select price from sale where id = 1", "3", 0, 0);
        shop.run("rollback");
    }
    shop.run("begin; update sale set price = 3 where id = 1");
    run(&mut connect(&shop.database), "alter table sale drop price");
    assert_eq!(shop.run("select price from sale where id = 1; commit"), "3\nERROR:  40001");
}

#[test]
fn a_long_scan_reads_several_ranges_at_once_and_returns_their_rows_in_order() {
    let mut shop = Shop::open(Limits::default());
    let ids = Vec::from_iter((1..=2000).map(|id| id.to_string())).join("\n");
    shop.map.scan_starts.lock().unwrap().clear();
    shop.check("select id from sale", &ids, 20, 2000);
    assert!(!shop.map.scan_starts.lock().unwrap().is_sorted());
    for call in 3..20 {
        shop.map.failing_call.store(call, SeqCst);
        shop.check("select id from sale", &ids, 40, 4000);
        assert_eq!(shop.map.failing_call.load(SeqCst), 0, "The call has failed.");
    }
    assert_eq!(shop.database.held_bytes(), 0);
    shop.run("begin isolation level read committed; delete from sale where id = 1500");
    assert_eq!(shop.run("select count(*) from (select id from sale offset 0) s"), "1999");
}

#[test]
fn a_reused_row_keeps_no_value_of_a_column_that_the_next_one_lacks() {
    let mut shop = Shop::open(Limits::default());
    shop.run("alter table sale add tax numeric; update sale set tax = 0.5 where id % 250 < 100");
    let sums = "select count(tax), count(distinct id), sum(tax) from sale";
    assert_eq!(shop.run(sums), "800|2000|400.0");
    assert_eq!(shop.run("select count(tax), sum(tax) from sale where id > 0"), "800|400.0");
    assert_eq!(shop.run("select count(*) from sale where tax is null and price >= 0"), "1200");
}

#[test]
fn replicas_compare_dates_with_timestamps() {
    let mut shop = Shop::open(Limits::default());
    shop.run(
        "create table day (d date);
         insert into day select date '1999-12-22' + g from generate_series(0, 19) g;
         insert into day values ('infinity'), ('-infinity'), ('500000-01-01'), (null)",
    );
    for time in ["1999-12-25", "1999-12-25 12:00", "2000-01-05 00:00:01", "infinity", "-infinity"] {
        for symbol in ["<", "<=", ">", ">=", "=", "<>"] {
            let query = |source| {
                format!("select count(*) from {source} where d {symbol} timestamp '{time}'")
            };
            let count = shop.run(&query("(select * from day offset 0) day"));
            let is_sent = time.len() <= 10 || !["=", "<>"].contains(&symbol);
            let most_rows = if is_sent { count.parse().unwrap() } else { 24 };
            shop.check(&query("day"), &count, 1, most_rows);
        }
    }
}

#[test]
fn a_hash_join_gets_only_the_rows_with_the_keys_of_a_few_left_ones() {
    let mut shop = Shop::open(Limits::default());
    shop.run("analyze");
    let on = "join sale s on s.customer = c.code where c.id in (6, 7, 8, 900)";
    shop.check(&format!("select count(*), count(s.id) from customer c {on}"), "8|8", 22, 12);
    shop.check(&format!("select count(*), count(s.id) from customer c left {on}"), "10|8", 22, 12);
    let each = "select count(*) from customer c left join sale s on s.customer = c.code \
        where c.id = g and s.price >= 0 is not false";
    let sum = format!("select sum(({each})) from generate_series(1, 20) g");
    shop.check(&sum, "77", 100, 3100);
}

#[test]
fn an_or_over_two_tables_narrows_each() {
    let mut shop = Shop::open(Limits::default());
    let join = "select s.id from sale s join customer c on c.id = s.customer where";
    let arms = "(s.price = 7 and c.town = 2) or (s.price = 14 and c.town = 1)";
    shop.check(&format!("{join} {arms}"), "1", 22, 5);
    let left = "select count(*) from customer c left join sale s on s.id = c.id * 4 where";
    let arms = "(c.town = 1 and s.id is null) or (c.town = 2 and s.id < 100)";
    assert_eq!(shop.run(&format!("{left} {arms}")), "105");
}

#[test]
fn a_hash_table_for_exists_keeps_the_rows_that_a_further_term_needs() {
    let mut shop = Shop::open(Limits::default());
    let exists = "select count(*) from customer c where exists \
        (select * from sale s where s.customer = c.id";
    assert_eq!(shop.run(&format!("{exists} and s.id > c.id + 1000)")), "500");
    assert_eq!(shop.run(&format!("{exists} offset 3)")), "500");
    assert_eq!(shop.run(&format!("{exists} offset 4)")), "0");
}

#[test]
fn an_expensive_join_begins_with_an_equality_that_others_imply() {
    let mut shop = Shop::open(Limits::default());
    shop.run("create table t (k int); insert into t select 1 from generate_series(1, 10)");
    let query = "select count(*) from customer a, t x, t y, t z, customer b \
        where a.town = x.k and x.k = y.k and y.k = z.k and z.k = b.town and a.id = 1 and b.id =";
    shop.check(&format!("{query} 2"), "0", 3, 3);
    assert_eq!(shop.run(&format!("{query} 6")), "1000");
}

#[test]
fn a_join_passes_few_conditions_on_to_a_subquery() {
    let mut shop = Shop::open(Limits::default());
    let pairs = (2..50).map(|it| format!("c.id = q.customer and c.id in (1, {it})"));
    let query = format!(
        "select count(*) from customer c, (select customer from sale group by customer) q where {}",
        Vec::from_iter(pairs).join(" and ")
    );
    assert_eq!(shop.run(&query), "1");
    let plan = shop.run(&format!("explain (verbose) {query}"));
    let conditions = plan.matches("(customer = ANY").count();
    assert!((1..=16).contains(&conditions), "{conditions} conditions: {plan}");
}
