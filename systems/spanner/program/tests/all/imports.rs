//! `restore --as`: a database or a table of a backup, into a running cluster.

use tempfile::TempDir;
use testkit::Cluster;

use crate::client::Client;
use crate::{cluster, expect_output, run};

const SHOP: &str = "
    CREATE EXTENSION citext; CREATE SCHEMA other;
    CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TYPE pair AS (a int, b mood);
    CREATE DOMAIN amount int CHECK (VALUE >= 0);
    CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2 * n';
    CREATE TABLE owners (name citext PRIMARY KEY); INSERT INTO owners VALUES ('ann'), ('bob');
    CREATE TABLE accounts (
        id serial PRIMARY KEY, number int GENERATED ALWAYS AS IDENTITY,
        owner citext REFERENCES owners,
        balance amount DEFAULT 5 CHECK (balance < 1000), moods mood[] DEFAULT '{glad}', note text);
    CREATE UNIQUE INDEX doubled ON accounts (twice(number));
    CREATE INDEX ON accounts USING gin (moods);
    INSERT INTO accounts (owner, balance, note)
        VALUES ('ann', 10, repeat('x', 1200000)), ('bob', 20, '');
    CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN NEW.note := 'stamped'; RETURN NEW; END $$;
    CREATE TRIGGER stamps BEFORE INSERT ON accounts FOR EACH ROW EXECUTE FUNCTION stamp();
    CREATE FUNCTION paired(a accounts) RETURNS pair LANGUAGE sql AS 'SELECT a.id, a.moods[1]';
    CREATE VIEW other.rich AS SELECT * FROM accounts WHERE balance > 15;
    CREATE MATERIALIZED VIEW total AS SELECT sum(balance) FROM accounts;
    CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
    CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (10);
    INSERT INTO events VALUES (1);
    GRANT SELECT ON accounts TO ann; ALTER TABLE accounts ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON accounts TO ann USING (accounts.owner::text = current_user::text);
    ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO ann;
    CREATE TEMPORARY TABLE scratch (id int)";

/// A cluster with the database `shop`, and its backup.
struct Shop {
    cluster: Cluster,
    client: Client,
    directory: TempDir,
}

impl Shop {
    fn new() -> Shop {
        let cluster = cluster(1, &[]);
        let mut client = Client::new(&cluster.endpoint(0));
        client.rows("CREATE ROLE ann");
        client.rows("CREATE DATABASE shop");
        let mut client = connect(&cluster, "shop");
        client.rows(SHOP);
        let shop = Shop { cluster, client, directory: tempfile::tempdir().unwrap() };
        let peer = shop.cluster.peer_endpoint(0);
        expect_output(&["backup", &shop.file(), "--endpoints", &peer], true, "keys");
        shop
    }

    fn file(&self) -> String {
        self.directory.path().join("backup").display().to_string()
    }

    /// Restores a part of `shop`, and returns the output, which must have this text.
    #[track_caller]
    fn restore(&self, into: &Cluster, flags: &str, succeeds: bool, expected: &str) -> String {
        let (file, peer) = (self.file(), into.peer_endpoint(0));
        let mut arguments = vec!["restore", &file, "--endpoints", &peer, "--database=shop"];
        arguments.extend(flags.split(' '));
        let (has_succeeded, text) = run(&arguments, "");
        assert!(has_succeeded == succeeds && text.contains(expected), "{flags}: {text}");
        text
    }
}

fn connect(cluster: &Cluster, database: &str) -> Client {
    let mut client = Client::open(&cluster.endpoint(0));
    client.start(3 << 16, &["user", "postgres", "database", database]).responses();
    client
}

#[track_caller]
fn expect_error(client: &mut Client, statement: &str, code: &str) {
    let responses = client.query(statement).responses();
    assert!(responses.contains(&format!("E:{code}")), "{statement}: {responses}");
}

/// Checks that a database is `shop` as it was saved, and changes it.
fn assert_is_shop(client: &mut Client) {
    assert_eq!(client.rows("SELECT length(note) FROM accounts ORDER BY id"), "1200000 0");
    assert_eq!(client.rows("SELECT id FROM other.rich; TABLE total; TABLE events"), "2 30 1");
    assert_eq!(client.rows("SELECT paired(a) FROM accounts a WHERE twice(number) = 4"), "(2,glad)");
    assert_eq!(client.rows("SELECT sum(id) FROM accounts WHERE moods @> '{glad}'"), "3");
    assert_eq!(client.rows("SET ROLE ann; SELECT id FROM accounts; RESET ROLE"), "1");
    let insert = "INSERT INTO accounts (owner) VALUES ('ANN') RETURNING (id > 2) || note";
    assert_eq!(client.rows(insert), "truestamped");
    assert_eq!(client.rows("REFRESH MATERIALIZED VIEW total; TABLE total"), "35");
    expect_error(client, "INSERT INTO accounts (owner) VALUES ('eve')", "23503");
    expect_error(client, "DELETE FROM owners", "23503");
    expect_error(client, "UPDATE accounts SET balance = -1", "23514");
    expect_error(client, "INSERT INTO events VALUES (1)", "23505");
    expect_error(client, "DROP TYPE mood", "2BP01");
    client.rows("CREATE TABLE later (id int); SET ROLE ann; TABLE later; RESET ROLE");
    assert_eq!(client.rows("SELECT count(*) FROM pg_class WHERE relname = 'scratch'"), "0");
}

#[test]
fn a_database_returns_under_another_name_and_shares_nothing_with_the_present_one() {
    let mut shop = Shop::new();
    shop.client.rows("UPDATE accounts SET balance = 0");
    shop.restore(&shop.cluster, "--as=shop", false, "already exists");
    shop.restore(&shop.cluster, "--as=before", true, "The new database before has");
    shop.restore(&shop.cluster, "--as=again", true, "The new database again has");
    assert_is_shop(&mut connect(&shop.cluster, "before"));
    assert_eq!(shop.client.rows("SELECT sum(balance) + count(*) FROM accounts"), "2");
    shop.client = connect(&shop.cluster, "postgres");
    shop.client.rows("DROP DATABASE shop WITH (FORCE)");
    shop.client.rows("DROP DATABASE before WITH (FORCE)");
    assert_is_shop(&mut connect(&shop.cluster, "again"));
    assert_eq!(shop.client.rows("SELECT count(*) FROM pg_class WHERE relname ~ 'restoring'"), "0");

    let other = cluster(1, &[]);
    shop.restore(&other, "--as=shop", false, "Create them: ann");
    Client::new(&other.endpoint(0)).rows("CREATE ROLE eve; CREATE ROLE ann; CREATE TABLE t ()");
    shop.restore(&other, "--as=shop", true, "The new database");
    assert_is_shop(&mut connect(&other, "shop"));
}

#[test]
fn a_table_returns_with_its_rules_and_only_its_owner_has_rights() {
    let mut shop = Shop::new();
    shop.client.rows("DELETE FROM accounts; ALTER TYPE mood ADD VALUE 'calm' BEFORE 'glad'");
    shop.restore(&shop.cluster, "--table=accounts --as=owners", false, "already exists");
    let text = shop.restore(&shop.cluster, "--table=public.accounts --as=before", true, "table");
    for lack in ["foreign key accounts_owner_fkey", "trigger stamps", "policy own", "grants"] {
        assert!(text.contains(&format!("lacks the {lack}")), "{text}");
    }
    shop.restore(&shop.cluster, "--table=accounts --as=other.accounts", true, "table");
    shop.client.rows("DROP TABLE accounts CASCADE");
    for table in ["before", "other.accounts"] {
        let client = &mut shop.client;
        let query =
            format!("SELECT length(note) || moods::text FROM {table} WHERE twice(number) = 2");
        assert_eq!(client.rows(&query), "1200000{glad}");
        let insert = format!("INSERT INTO {table} DEFAULT VALUES RETURNING least(id, number) > 2");
        assert_eq!(client.rows(&insert), "t");
        expect_error(client, &format!("UPDATE {table} SET balance = 1000"), "23514");
        expect_error(client, &format!("UPDATE {table} SET balance = -1"), "23514");
        expect_error(client, &format!("UPDATE {table} SET id = 1"), "23505");
        expect_error(client, &format!("SET ROLE ann; TABLE {table}"), "42501");
    }
    let granted = "GRANT SELECT ON before TO ann; SET ROLE ann; SELECT count(*) FROM before";
    assert_eq!(shop.client.rows(granted), "0");
    let names = "SELECT relname FROM pg_class WHERE relname ~ '^before_' ORDER BY 1";
    assert_eq!(
        shop.client.rows(names),
        "before_doubled before_id_seq before_moods_idx before_number_seq before_pkey"
    );
}

#[test]
fn a_table_is_refused_unless_the_target_has_what_its_rows_depend_on() {
    let mut shop = Shop::new();
    let refuses =
        |shop: &Shop, flags: &str, why: &str| shop.restore(&shop.cluster, flags, false, why);
    refuses(&shop, "--table=missing --as=t", "the backup has no table");
    refuses(&shop, "--table=total --as=t", "not a table");
    refuses(&shop, "--table=events --as=t", "restore one partition");
    refuses(&shop, "--table=owners --as=nowhere.t", "schema \"nowhere\" does not exist");
    refuses(&shop, "--table=owners --as=pg_catalog.t", "does not exist");
    refuses(&shop, &format!("--table=owners --as={}", "t".repeat(64)), "63 bytes");
    refuses(&shop, "--table=owners --as=t --into-database=postgres", "extension citext");
    shop.restore(&shop.cluster, "--table=early --as=t --into-database=postgres", true, "partition");
    let mut client = connect(&shop.cluster, "postgres");
    assert_eq!(client.rows("INSERT INTO t VALUES (77); TABLE t"), "1 77");

    let accounts = "--table=accounts --as=before";
    shop.client.rows("ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'");
    refuses(&shop, accounts, "type mood");
    shop.client.rows("ALTER TYPE mood RENAME VALUE 'blue' TO 'sad'");
    shop.client.rows("ALTER DOMAIN amount ADD CONSTRAINT small CHECK (VALUE < 50)");
    refuses(&shop, accounts, "type amount");
    shop.client.rows("ALTER DOMAIN amount DROP CONSTRAINT small; DROP INDEX doubled");
    shop.client.rows(
        "CREATE OR REPLACE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT n'",
    );
    refuses(&shop, accounts, "function twice");
}
