//! Clients that send too much, never read, take long, cancel or leave.

use std::io::Read;
use std::net::Shutdown;
use std::time::{Duration, Instant};

use synod_spanner::protocol::CancelKey;
use synod_spanner::protocol::backend::VERSION;
use testkit::wait_for;

use crate::client::{Client, cancel, gauge};
use crate::cluster;

const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0)";

#[test]
fn a_limit_refuses_the_message_or_the_client_that_exceeds_it() {
    let cluster = cluster(1, &["--max-message-bytes=2000", "--max-clients=1"]);
    let mut client = Client::new(&cluster.endpoint(0));
    assert_eq!(client.rows("SHOW max_connections"), "1");
    let padded = |length: usize| format!("SELECT 1{}", " ".repeat(length - 9));
    assert_eq!(client.rows(&padded(2000)), "1");
    assert_eq!(client.query(&padded(2001)).responses(), "E:54000 Z:I");
    assert_eq!(client.extended(&padded(200_000)).sync(), "E:54000 Z:I");
    client.rows("CREATE TABLE t (v int)");
    client.query("COPY t FROM STDIN").send(b'd', "12\n".repeat(3000)).send(b'c', "");
    assert_eq!(client.responses(), "G C:COPY_3000 Z:I");
    assert_eq!(client.rows("SELECT sum(v) FROM t"), "36000");
    assert_eq!(client.send(b'F', "").responses(), "E:0A000 Z:I");
    let mut second = Client::open(&cluster.endpoint(0));
    let mut answer = [0];
    second.raw(&[0, 0, 0, 8, 4, 210, 22, 47]).flush().stream.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"N", "The request for TLS is answered before the refusal.");
    assert_eq!(second.start(VERSION, &["user", "postgres"]).responses(), "E:53300 closed");
    assert_eq!(client.raw(b"Q\0\0\0\x03").responses(), "E:08P01 closed");
}

#[test]
fn named_statements_and_portals_count_as_memory_until_they_are_closed() {
    let cluster = cluster(1, &["--max-work-bytes=300000"]);
    let mut client = Client::new(&cluster.endpoint(0));
    let long = format!("SELECT 1{}", " ".repeat(10_000));
    assert_eq!(client.parse("a", &long).parse("b", &long).sync(), "1 E:53200 Z:I");
    assert_eq!(client.send(b'C', "Sa\0").parse("b", &long).sync(), "3 1 Z:I");
    let value = [b'x'; 60_000];
    client.parse("", "SELECT $1").bind("p", "", 0, &[&value]).bind("q", "", 0, &[&value]);
    assert_eq!(client.sync(), "1 2 E:53200 Z:I");
    assert_eq!(client.bind("q", "", 0, &[&value]).sync(), "2 Z:I");
}

#[test]
fn clients_that_never_read_or_compute_for_long_delay_nobody() {
    let cluster = cluster(1, &[]);
    let [mut deaf, mut busy, mut other] = [(); 3].map(|()| Client::new(&cluster.endpoint(0)));
    other.rows(TABLE);
    // These responses have 1 GB. The last statement runs only if the node buffers them.
    (0..1000).for_each(|_| _ = deaf.query("SELECT repeat('x', 1000000)"));
    deaf.query("DELETE FROM t").flush();
    // These have 120 MB, in results that are each too small to be written at once.
    let mut batch = Client::new(&cluster.endpoint(0));
    let small = "SELECT repeat('x', 60000);".repeat(2000);
    batch.query(&format!("{small} DELETE FROM t")).flush().stream.peek(&mut [0]).unwrap();
    let endless = "SELECT count(*) FROM generate_series(1, 30000) a, generate_series(1, 30000) b \
                   WHERE a + b < 0";
    assert_eq!(busy.query("SELECT").query(endless).responses(), "T: D: C:SELECT_1 Z:I");
    for _ in 0..20 {
        assert_eq!(other.rows("SELECT count(*) FROM t"), "2");
    }
    cancel(&cluster.endpoint(0), busy.key.unwrap());
    assert!(busy.responses().ends_with("E:57014 Z:I"));
}

#[test]
fn only_the_right_key_cancels_a_statement_through_any_node() {
    let cluster = cluster(3, &[]);
    let [mut holder, mut waiter] = [0, 1].map(|node| Client::new(&cluster.endpoint(node)));
    let wait_until_blocked = || {
        let mut ports = (0..3).map(|node| cluster.base_port() + 10 * node).cycle();
        wait_for("a wait", || ports.next().filter(|port| gauge(*port, "lock_waits") > 0));
    };
    let key = waiter.key.unwrap();
    holder.rows(TABLE);
    holder.rows("BEGIN; SELECT * FROM t FOR UPDATE");
    waiter.query("UPDATE t SET v = 1").flush();
    wait_until_blocked();
    cancel(&cluster.endpoint(2), CancelKey { secret: !key.secret, ..key });
    holder.rows("COMMIT");
    assert_eq!(waiter.responses(), "C:UPDATE_2 Z:I");
    holder.rows("BEGIN; SELECT * FROM t FOR UPDATE");
    waiter.query("UPDATE t SET v = 2").flush();
    wait_until_blocked();
    cancel(&cluster.endpoint(2), key);
    assert_eq!(waiter.responses(), "E:57014 Z:I");
}

#[test]
fn the_locks_of_a_client_that_leaves_or_idles_are_released() {
    let cluster = cluster(1, &[]);
    let [mut idle, mut running, mut late, mut other] =
        [(); 4].map(|()| Client::new(&cluster.endpoint(0)));
    other.rows(TABLE);
    idle.rows("BEGIN; UPDATE t SET v = 100 WHERE id = 1");
    running.rows("BEGIN; UPDATE t SET v = 100 WHERE id = 2");
    running.query("SELECT pg_sleep(1000)").flush();
    drop((idle, running));
    assert_eq!(other.rows("UPDATE t SET v = v + 1 RETURNING v"), "1 1");
    late.rows("SET idle_in_transaction_session_timeout = 50; BEGIN; DELETE FROM t");
    assert_eq!(late.responses(), "E:25P03 closed");
    let mut unused = Client::new(&cluster.endpoint(0));
    unused.rows("SET idle_session_timeout = 50");
    assert_eq!(unused.responses(), "E:57P05 closed");
    let began = Instant::now();
    other.query("UPDATE t SET v = v + 1").flush().stream.shutdown(Shutdown::Write).unwrap();
    // A client that closes only its own direction has a second for its result.
    match other.responses().as_str() {
        " closed" => assert!(began.elapsed() >= Duration::from_secs(1)),
        responses => assert_eq!(responses, "C:UPDATE_2 Z:I"),
    }
}
