//! Publishing across nodes, in both modes.

use std::io::Write;

use crate::cluster;
use crate::connection::Connection;
use crate::gauges::{ports, wait_until_whole};

#[test]
fn messages_arrive_in_order_at_other_nodes_and_counts_cover_the_cluster() {
    for is_consistent in [false, true] {
        let mut cluster = match is_consistent {
            true => testkit::Cluster::prepared(crate::PROGRAM, 3, &["--consistent"], |_| {}),
            false => cluster(3, &[]),
        };
        let [mut publisher, mut one, mut other] = [0, 1, 2].map(|it| Connection::new(&cluster, it));
        one.expect(&[("subscribe news", "[subscribe news 1]"), ("get a", "ERR Can't execute")]);
        other.expect(&[("psubscribe n*", "[psubscribe n* 1]"), ("ssubscribe news", "[ssubscribe")]);
        publisher.expect(&[
            ("pubsub numsub news old", "[news 1 old 0]"),
            ("pubsub channels", "[news]"),
            ("pubsub numpat", "1"),
            ("spublish news shard", "1"),
        ]);
        assert_eq!(other.receive(), "[smessage news shard]");
        (0..20).for_each(|number| publisher.send(&format!("publish news {number}")));
        for number in 0..20 {
            assert_eq!(publisher.receive(), "2");
            assert_eq!(one.receive(), format!("[message news {number}]"));
            assert_eq!(other.receive(), format!("[pmessage n* news {number}]"));
        }
        one.expect(&[("ping", "[pong ]"), ("unsubscribe", "[unsubscribe news 0]")]);
        publisher.expect(&[("publish news last", "1")]);
        one.expect(&[("ping", "PONG"), ("subscribe more", "[subscribe more 1]")]);

        // The counts of a node go when it restarts.
        cluster.kill(2);
        cluster.restart(2).unwrap();
        publisher.wait_for("pubsub numpat", "0");
        if !is_consistent {
            wait_until_whole(&ports(&cluster));
            assert_eq!(one.receive(), "closed", "It may have missed a message of that node.");
        }
    }
}

#[test]
fn a_subscriber_that_does_not_read_is_closed() {
    let cluster = cluster(1, &[]);
    let [mut publisher, mut subscriber] = [0, 0].map(|it| Connection::new(&cluster, it));
    subscriber.expect(&[("subscribe c", "[subscribe c 1]")]);
    let payload = "x".repeat(4 << 20);
    let command = format!("*3\r\n$7\r\npublish\r\n$1\r\nc\r\n${}\r\n{payload}\r\n", payload.len());
    for count in 0.. {
        assert!(count < 20, "The limit is 32 MiB, besides the buffers of the sockets.");
        publisher.0.get_mut().write_all(command.as_bytes()).unwrap();
        if publisher.receive() == "0" {
            break;
        }
    }
    assert!(publisher.ask("info stats").contains("client_output_buffer_limit_disconnections:1"));
    std::io::copy(&mut subscriber.0, &mut std::io::sink()).expect("The connection ends.");
}

/// Celery subscribes to the result of each task, and does not wait for the acknowledgement. If each
/// command took a round trip of its own, the results would overtake the subscriptions.
#[test]
fn subscriptions_that_arrive_together_take_effect_together() {
    for flags in [crate::LEADERLESS, &[]] {
        let cluster = testkit::Cluster::prepared(crate::PROGRAM, 1, flags, |_| {});
        let [mut observer, mut subscriber] = [0, 0].map(|it| Connection::new(&cluster, it));
        let lines = String::from_iter((0..100).map(|number| format!("subscribe c{number}\r\n")));
        subscriber
            .send(&format!("{lines}unsubscribe c1\r\nsubscribe c0\r\nping\r\nunsubscribe c2"));
        observer.wait_for("pubsub numsub c0", "[c0 1]");
        observer.expect(&[("pubsub numsub c1 c99", "[c1 0 c99 1]")]);
        for number in 0..100 {
            assert_eq!(subscriber.receive(), format!("[subscribe c{number} {}]", number + 1));
        }
        for reply in ["[unsubscribe c1 99]", "[subscribe c0 99]", "[pong ]", "[unsubscribe c2 98]"]
        {
            assert_eq!(subscriber.receive(), reply);
        }
        observer.expect(&[("publish c1 lost", "0"), ("publish c99 found", "1")]);
        assert_eq!(subscriber.receive(), "[message c99 found]");
    }
}

#[test]
fn a_node_that_has_had_many_subscribers_takes_a_new_one_after_a_restart() {
    let mut cluster = testkit::Cluster::prepared(crate::PROGRAM, 1, &["--consistent"], |_| {});
    let mut subscriber = Connection::new(&cluster, 0);
    for number in 0..20 {
        subscriber.expect(&[(&format!("subscribe channel{number}"), "[subscribe")]);
    }
    cluster.kill(0);
    cluster.restart(0).unwrap();
    let mut subscriber = Connection::new(&cluster, 0);
    subscriber.wait_for("set a 1", "OK");
    subscriber.expect(&[("subscribe news", "[subscribe news 1]")]);
}
