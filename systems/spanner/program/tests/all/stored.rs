//! The files that this repository keeps: a node's folder and a backup of each format.
//! `samples/v1.sql` has the statements that made them.

use std::fs;
use std::path::Path;

use synod_spanner::protocol::backend::VERSION;
use testkit::{Running, free_ports};

use crate::client::Client;
use crate::{PROGRAM, cluster, expect_output};

pub const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/samples");

/// Each directory has a checkpoint, and a log with the last statements after it.
#[test]
fn the_folder_of_format_1_is_served() {
    serve_copy("v1");
}

#[test]
fn the_directory_of_format_2_is_served() {
    serve_copy("v2");
}

/// Its checkpoint names files that a flush in its log has replaced.
#[test]
fn the_directory_of_format_3_is_served() {
    serve_copy("v3");
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().flatten() {
        let target = to.join(entry.file_name());
        match entry.path().is_dir() {
            true => copy(&entry.path(), &target),
            false => _ = fs::copy(entry.path(), target).unwrap(),
        }
    }
}

fn serve_copy(sample: &str) {
    let (data, port) = (tempfile::tempdir().unwrap(), free_ports(1));
    copy(&Path::new(SAMPLES).join(sample), data.path());
    let (clients, data) = (format!("127.0.0.1:{port}"), data.path().display());
    let words =
        format!("serve --with-parent --data={data} --listen={clients}/127.0.0.1:{}", port + 1);
    let mut node = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    node.wait_for("ready to serve");
    check(Client::new(&clients));
}

#[test]
fn the_backup_of_format_1_is_restored() {
    let cluster = cluster(1, &[]);
    let (file, into) = (format!("{SAMPLES}/v1.backup"), cluster.peer_endpoint(0));
    expect_output(&["restore", &file, "--endpoints", &into], true, "The cluster has");
    check(Client::new(&cluster.endpoint(0)));
}

/// These views have the literals as their author typed them: see `samples/v1-views.sql`.
#[test]
fn a_view_whose_literals_were_not_fixed_gives_one_answer_or_none() {
    let cluster = cluster(1, &[]);
    let file = format!("{SAMPLES}/v1-views.backup");
    expect_output(
        &["restore", &file, "--endpoints", &cluster.peer_endpoint(0)],
        true,
        "The cluster has",
    );
    let mut client = Client::new(&cluster.endpoint(0));
    assert_eq!(client.rows("SELECT n FROM total"), "1");
    assert_eq!(client.query("SELECT * FROM created").responses(), "E:55000 Z:I");
    client.rows("SET timezone = 'America/New_York'; ALTER TABLE source RENAME TO origin");
    assert_eq!(client.query("SELECT n FROM total").responses(), "E:55000 Z:I");
    client.rows("CREATE OR REPLACE VIEW recent AS SELECT * FROM sale WHERE at >= '2024-01-01'");
    assert_eq!(
        client.rows("SELECT * FROM total; RESET timezone; SELECT n FROM total"),
        "0|origin 0"
    );
}

/// `samples/catalog-3.sql` has made these definitions, whose formats have the versions 2 and 3.
#[test]
fn the_catalog_of_format_3_is_restored() {
    let cluster = cluster(1, &[]);
    let (file, into) = (format!("{SAMPLES}/catalog-3.backup"), cluster.peer_endpoint(0));
    expect_output(&["restore", &file, "--endpoints", &into], true, "The cluster has");
    let mut client = Client::new(&cluster.endpoint(0));
    let insert = "INSERT INTO shop.items (size) VALUES ('small') RETURNING id > 1, doubled";
    assert_eq!(client.rows(insert), "t|10");
    assert!(client.query(insert).responses().ends_with("E:23505 Z:I"));
    assert_eq!(client.query("UPDATE shop.items SET price = 0").responses(), "E:23514 Z:I");
    let facts = "SELECT obj_description('shop.items'::regclass) = 'for sale', \
        uuid_generate_v4() IS NULL";
    assert_eq!(client.rows(facts), "t|f");

    let log_in = |user, database| {
        let mut client = Client::open(&cluster.endpoint(0));
        (client.start(VERSION, &["user", user, "database", database]).responses(), client)
    };
    let (_, mut clerk) = log_in("clerk", "postgres");
    assert_eq!(clerk.rows("TABLE shop.large"), "1|large|7|14");
    assert_eq!(clerk.query("TABLE shop.items").responses(), "E:42501 Z:I");
    let is_weaker = "SELECT current_setting('transaction_isolation') = 'read committed'";
    assert_eq!(log_in("clerk", "other").1.rows(is_weaker), "t");
    assert_eq!(log_in("former", "postgres").0, "R:0 E:28000 closed");
}

/// `samples/row-3.sql` has made these rows of version 3 and tables of version 4, with routines,
/// triggers and partitions.
#[test]
fn the_rows_of_format_3_and_their_definitions_are_restored() {
    let cluster = cluster(1, &[]);
    let (file, into) = (format!("{SAMPLES}/row-3.backup"), cluster.peer_endpoint(0));
    expect_output(&["restore", &file, "--endpoints", &into], true, "The cluster has");
    let mut client = Client::new(&cluster.endpoint(0));
    let found = "SELECT tableoid::regclass, * FROM guests WHERE floor = 1 AND name = 'ADA'";
    assert_eq!(client.rows(found), "low|1|Ada|{X}|101|[1,5)|2");
    assert_eq!(client.rows("INSERT INTO guests VALUES (12, 'Bo') RETURNING beds"), "24");
    let duplicate = client.query("INSERT INTO guests VALUES (1, 'aDa')").responses();
    assert!(duplicate.ends_with("E:23505 Z:I"), "{duplicate}");
    assert_eq!(client.rows("TABLE total; REFRESH MATERIALIZED VIEW total; TABLE total"), "1 2");
}

fn check(mut client: Client) {
    let joined = "SELECT name, balance, opened FROM owners JOIN accounts ON owner = owners.id";
    assert_eq!(
        client.rows(&format!("{joined} ORDER BY 2")),
        "south|37.00|NULL north|70.50|2012-10-08"
    );
    assert_eq!(client.rows("SELECT id FROM accounts WHERE owner = 2"), "3");
    assert_eq!(
        client.rows("SELECT a, b, c, d, e, extract(year FROM f), g FROM kinds"),
        r"t|-2|1.5|\\x00ff|xy|2012|00000000-0000-0000-0000-000000000007"
    );
    assert_eq!(client.rows("INSERT INTO owners (name) VALUES ('west') RETURNING id > 2"), "t");
    for (statement, code) in [
        ("INSERT INTO owners (name) VALUES ('north')", "23505"),
        ("INSERT INTO accounts VALUES (9, -1)", "23503"),
        ("UPDATE accounts SET balance = -1", "23514"),
    ] {
        assert!(client.query(statement).responses().ends_with(&format!("E:{code} Z:I")));
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(PROGRAM, &["v1.backup", "v2.backup"], ("keys", 15));
}

#[test]
fn a_repository_refuses_another_cluster() {
    let clusters = [(); 2].map(|()| crate::cluster(1, &[]));
    let [own, other] = clusters.each_ref().map(|it| format!("--endpoints {}", it.peer_endpoint(0)));
    testkit::check_repository_refuses(crate::PROGRAM, &own, &other);
}
