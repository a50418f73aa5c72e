//! Reads of system tables by their keys.

use spanner_sql::Limits;

use super::Shop;

const KEYS: [(&str, &str); 16] = [
    ("pg_class", "oid"),
    ("pg_class", "relname"),
    ("pg_attribute", "attrelid"),
    ("pg_attrdef", "adrelid"),
    ("pg_index", "indexrelid"),
    ("pg_index", "indrelid"),
    ("pg_constraint", "conrelid"),
    ("pg_type", "oid"),
    ("pg_proc", "oid"),
    ("pg_proc", "proname"),
    ("pg_proc", "pronamespace"),
    ("pg_indexes", "tablename"),
    ("information_schema.tables", "table_name"),
    ("information_schema.columns", "table_name"),
    ("information_schema.table_constraints", "table_name"),
    ("information_schema.key_column_usage", "table_name"),
];

fn shop_with_objects() -> Shop {
    let mut shop = Shop::open(Limits::default());
    let output = shop.run(
        "create domain price as int check (value > 0); create type pair as (a int, b text);
         create function one() returns int return 1;
         create type mood as enum ('calm'); create schema old; create view v as table sale;
         create table old.sale (id serial primary key, p price, c int references customer);
         create index on old.sale ((p + 1))",
    );
    assert!(!output.contains("ERROR"), "{output}");
    shop
}

/// Returns the rows that each system table has computed for a query.
fn computed_rows(shop: &mut Shop, query: &str) -> Vec<String> {
    let plan = shop.run(&format!("explain (analyze, timing off) {query}"));
    let scans = plan.lines().filter_map(|line| Some(line.split_once("Catalog Scan on ")?.1));
    scans.map(|it| it.replace("(actual rows=", "").replace(" loops=1)", "")).collect()
}

#[test]
fn a_key_finds_the_same_rows_as_a_scan() {
    let mut shop = shop_with_objects();
    for (table, key) in KEYS {
        // Each half of the values is sought once.
        for remainder in [0, 1] {
            let values = format!(
                "select k from (select k, row_number() over (order by k) n
                 from (select distinct {key} k from {table}) d) r where n % 2 = {remainder}"
            );
            let query = |test: String| format!("select t::text from {table} t {test} order by 1");
            let all = shop.run(&query(format!("where coalesce({key}) in ({values})")));
            assert!(!all.is_empty() || table == "pg_attrdef", "{table} has no rows");
            assert!(!all.starts_with("ERROR"), "{table}: {all}");
            for test in [
                format!("where {key} = any (array({values}))"),
                format!("join ({values} limit 400) v on v.k = t.{key}"),
            ] {
                assert_eq!(shop.run(&query(test.clone())), all, "{table} {test}");
            }
        }
    }
}

#[test]
fn questions_about_one_table_compute_only_its_rows() {
    let mut shop = shop_with_objects();
    let mut check = |query: &str, rows: &[&str]| {
        assert_eq!(computed_rows(&mut shop, query), rows, "{query}");
    };
    check("select from pg_attribute where attrelid = 'sale'::regclass", &["pg_attribute 3"]);
    check("select from pg_constraint where conrelid = 'customer'::regclass", &["pg_constraint 2"]);
    check("select from information_schema.columns where table_name in ('v', 'w')", &["columns 3"]);
    check(
        "select from pg_attribute a join pg_class c on c.oid = a.attrelid where relname = 'v'",
        &["pg_class 1", "pg_attribute 3"],
    );
    check(
        "select from pg_index i join pg_class c on c.oid = i.indexrelid
         where indrelid = (select oid from pg_class where relname = 'customer')",
        &["pg_index 2", "pg_class 2", "pg_class 1"],
    );
    check(
        "select from pg_attribute a left join pg_type t on t.oid = atttypid
         left join pg_attrdef d on adnum = attnum and adrelid = attrelid
         where attrelid = 'old.sale'::regclass",
        &["pg_attribute 3", "pg_type 2", "pg_attrdef 1"],
    );
    check(
        "select from information_schema.table_constraints c
         join information_schema.key_column_usage k using (constraint_name, table_name)
         where c.table_name = 'customer'",
        &["table_constraints 3", "key_column_usage 2"],
    );
}

#[test]
fn a_key_that_a_condition_guards_raises_no_error() {
    let mut shop = shop_with_objects();
    let output = shop.run(
        "prepare q (text) as select count(*) from pg_attribute
         where to_regclass($1) is not null and attrelid = $1::regclass;
         execute q ('sale'); execute q ('absent')",
    );
    assert_eq!(output, "PREPARE\n3\n0");
}
