//! Row policies. The transcript is the output of PostgreSQL 15, as those of `schema.rs` are.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_sql::Session;

use crate::client::{TestMap, node, replay, run};
use crate::schema::stored_catalog;
use crate::transactions::two_nodes;

fn add_documents(session: &mut Session) {
    let statements = "create role ann; create role staff; \
        create table doc (id int primary key, owner text); grant all on doc to ann; \
        insert into doc values (1, 'ann'), (2, 'bob')";
    assert!(!run(session, statements).contains("ERROR"));
}

#[test]
fn policies_hide_the_rows_that_they_hide_in_postgresql() {
    replay(&mut node(&Arc::default()), include_str!("../schema/policies.txt"));
}

#[test]
fn a_prepared_statement_follows_the_changes_at_another_node() {
    let (_, mut a, mut b) = two_nodes();
    add_documents(&mut a);
    run(&mut b, "set role ann; prepare ids as select sum(id) from doc");
    assert_eq!(run(&mut b, "execute ids"), "3");
    for (change, sum) in [
        ("alter table doc enable row level security", "NULL"),
        ("create policy own on doc using (owner = current_user)", "1"),
        ("create policy every on doc to staff using (true)", "1"),
        ("grant staff to ann", "3"),
        ("alter policy every on doc using (false)", "1"),
        ("drop policy own on doc", "NULL"),
        ("alter role ann bypassrls", "3"),
    ] {
        assert!(!run(&mut a, change).contains("ERROR"), "{change}");
        assert_eq!(run(&mut b, "execute ids"), sum, "{change}");
    }
}

#[test]
fn copy_and_upserts_reach_no_hidden_row() {
    let mut session = node(&Arc::default());
    add_documents(&mut session);
    run(&mut session, "alter table doc enable row level security");
    run(&mut session, "create policy own on doc using (owner = current_user); set role ann");
    assert_eq!(run(&mut session, "copy doc to stdout"), "COPY 1");
    assert_eq!(run(&mut session, "copy doc from stdin"), "ERROR:  0A000");
    let upsert = "insert into doc values (2, 'ann') on conflict (id) do update set id = 3 \
        where doc.owner::int > 0";
    assert_eq!(run(&mut session, upsert), "ERROR:  42501");
}

#[test]
fn an_inverted_index_finds_only_visible_rows() {
    let mut session = node(&Arc::default());
    add_documents(&mut session);
    let statements = "alter table doc add tags int[] default '{1}'; \
        create index on doc using gin (tags); alter table doc enable row level security; \
        create policy own on doc using (owner = current_user); set role ann";
    run(&mut session, statements);
    let query = "select id from doc where 1 / (2 - id) = 1 and tags @> '{1}'";
    assert_eq!(run(&mut session, query), "1");
    let plan = run(&mut session, &format!("explain {query}"));
    assert!(plan.starts_with("Inverted Index Scan") && !plan.contains("true"), "{plan}");
}

#[test]
fn a_change_that_a_policy_cannot_follow_is_refused() {
    let mut session = node(&Arc::default());
    add_documents(&mut session);
    run(&mut session, "create table note (note varchar(9)); create temp table own (id int)");
    run(&mut session, "create function fits(text) returns boolean return false");
    run(&mut session, "create policy short on note using (fits(note))");
    run(&mut session, "create policy whole on doc using (doc is not null)");
    for text in [
        "create function fits(varchar) returns boolean return true",
        "alter table doc rename to paper",
        "create policy p on doc using (id in (table own))",
        "create policy p on doc using (ctid is null)",
    ] {
        assert_eq!(run(&mut session, text), "ERROR:  0A000", "{text}");
    }
}

#[test]
fn policies_and_grants_are_stored_for_other_nodes() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    add_documents(&mut session);
    run(&mut session, "create function f() returns int return 1");
    let new_fields =
        ["\"policies\"", "\"forces_", "\"grantor\"", "\"options\"", "\"default_grants", "\"mixes_"];
    let stored_fields = || {
        let values = stored_catalog(&map).into_iter().map(|it| it.1);
        let text = String::from_iter(values.map(|it| String::from_utf8_lossy(&it).into_owned()));
        new_fields.iter().filter(|it| text.contains(**it)).count()
    };
    let statements = [
        "create policy own on doc using (true)",
        "create table p (a text primary key, b char(2) references p)",
        "alter table doc force row level security",
        "grant select on doc to ann with grant option",
        "grant execute on function f to ann with grant option",
        "alter default privileges grant select on tables to ann",
    ];
    assert_eq!(stored_fields(), 0);
    for text in statements.into_iter().chain(["set role ann; grant select on doc to staff"]) {
        assert!(!run(&mut session, text).contains("ERROR"), "{text}");
    }
    assert_eq!(stored_fields(), new_fields.len());
    let read = "select relacl, relforcerowsecurity, polname, defaclacl \
        from pg_class, pg_policy, pg_default_acl where relname = 'doc'";
    assert_eq!(run(&mut node(&map), read), run(&mut session, read));
}

#[test]
fn a_read_of_the_past_shows_nothing_that_its_role_has_lost() {
    let setup = "create role boss superuser; grant staff to ann; create view titles as table doc;
        create table memo as select 1 as id; grant select on memo, titles to staff;
        create table own as select 1 as id; alter table own owner to ann;
        create function f() returns int security definer return 1";
    let denied = "ERROR:  42501";
    for (role, change, source, count) in [
        ("ann", "revoke all on doc from ann", "doc", denied),
        ("ann", "alter table doc enable row level security", "doc", denied),
        ("ann", "revoke staff from ann", "memo", denied),
        ("ann", "revoke all on titles from staff", "titles", denied),
        ("ann", "alter view titles owner to staff", "titles", denied),
        ("ann", "revoke usage on schema public from public", "public.doc", denied),
        ("ann", "revoke all on function f from public", "f()", denied),
        ("ann", "create or replace view titles as table doc limit 1", "titles", denied),
        ("ann", "revoke all on doc from ann", "titles, doc", denied),
        ("ann", "revoke all on doc from ann", "titles", "2"),
        ("ann", "drop table memo", "memo", denied),
        ("boss", "alter role boss nosuperuser", "pg_authid", denied),
        ("ann", "delete from doc; alter table doc add n int; revoke staff from ann", "doc", "2"),
        ("ann", "alter table own enable row level security", "own", "1"),
        ("ann", "drop table own", "own", "1"),
        ("boss", "drop table doc cascade", "doc", "2"),
    ] {
        let (_, mut a, mut b) = two_nodes();
        add_documents(&mut a);
        assert!(!run(&mut a, setup).contains("ERROR"));
        let time = run(&mut a, "select now()");
        assert_eq!(run(&mut b, &format!("set role {role}")), "SET");
        assert!(!run(&mut a, change).contains("ERROR"), "{change}");
        run(&mut b, &format!("begin read only; set transaction snapshot '{time}'"));
        assert_eq!(run(&mut b, &format!("select count(*) from {source}")), count, "{change}");
    }
}

#[test]
fn an_open_snapshot_obeys_a_revocation_that_its_node_knows() {
    let database = spanner_sql::Database::new(Arc::<TestMap>::default(), Default::default());
    let [mut a, mut b] = [(); 2].map(|()| crate::client::connect(&database));
    add_documents(&mut a);
    for modes in ["read only", "isolation level repeatable read"] {
        run(&mut a, "grant all on doc to ann; create table if not exists log (n int)");
        run(&mut b, &format!("rollback; begin {modes}; table log; set local role ann"));
        run(&mut a, "revoke all on doc from ann");
        assert_eq!(run(&mut b, "table doc"), "ERROR:  42501", "{modes}");
    }
}

#[test]
fn an_open_snapshot_fails_only_for_a_change_of_what_it_reads() {
    let setup = "alter table doc enable row level security;
        create policy own on doc using (owner = current_user);
        create view titles as table doc; grant select on titles to ann;
        create view mine as table doc; alter view mine owner to ann; create table log (n int)";
    let retry = "ERROR:  40001";
    for (change, source, count) in [
        ("create policy new on doc for insert with check (true)", "doc", "1"),
        ("create policy new on doc for delete using (true)", "doc", "1"),
        ("revoke all on doc from ann", "titles", "2"),
        ("revoke all on doc from ann", "mine", "ERROR:  42501"),
        ("create or replace view mine as table doc limit 0", "mine", "1"),
        ("create policy new on doc as restrictive for select using (false)", "doc", retry),
        ("alter table doc rename owner to author", "doc", retry),
        ("create or replace view titles as table doc limit 1", "titles", retry),
    ] {
        let database = spanner_sql::Database::new(Arc::<TestMap>::default(), Default::default());
        let [mut a, mut b] = [(); 2].map(|()| crate::client::connect(&database));
        add_documents(&mut a);
        assert!(!run(&mut a, setup).contains("ERROR"));
        run(&mut b, "begin isolation level repeatable read read only; table log; set role ann");
        assert!(!run(&mut a, change).contains("ERROR"), "{change}");
        assert_eq!(run(&mut b, &format!("select count(*) from {source}")), count, "{change}");
    }
}

#[test]
fn reads_of_the_past_seldom_ask_a_leader_for_the_rights() {
    let (map, mut a, mut b) = two_nodes();
    add_documents(&mut a);
    let pass = |session: &mut Session, seconds: f64| {
        run(session, &format!("select pg_sleep({seconds})"));
    };
    pass(&mut a, 20.0);
    let time = run(&mut a, "select now()");
    let read = "select count(*) from doc";
    run(&mut b, "set role ann");
    run(&mut b, &format!("begin read only; set transaction snapshot '{time}'"));
    assert_eq!(run(&mut b, read), "2");
    map.strong_reads.store(0, SeqCst);
    pass(&mut b, 2.0);
    assert_eq!(run(&mut b, read), "2");
    assert_eq!(map.strong_reads.load(SeqCst), 0, "A transaction asks once.");

    run(&mut b, "commit");
    run(&mut b, "set spanner.read_staleness = '10s'");
    assert_eq!(run(&mut b, read), "2");
    map.strong_reads.store(0, SeqCst);
    for _ in 0..5 {
        pass(&mut b, 0.1);
        assert_eq!(run(&mut b, read), "2");
    }
    assert_eq!(map.strong_reads.load(SeqCst), 0, "Follower reads ask once a second.");

    pass(&mut a, 1.0);
    map.is_cut_off.store(true, SeqCst);
    assert_eq!(run(&mut b, read), "2");
    map.is_cut_off.store(false, SeqCst);
    run(&mut a, "revoke all on doc from ann");
    pass(&mut a, 1.0);
    assert_eq!(run(&mut b, read), "ERROR:  42501");
}
