//! Connections on several threads. Each new one goes to the first thread with the fewest.

use std::thread;

use testkit::Cluster;

use crate::connection::Connection;
use crate::{PROGRAM, cluster};

const THREADS: usize = 4;
const FLAG: &str = "--client-threads=4";

/// A script that keeps the thread of its connection from all others for 100 ms.
const SPIN: &str = "eval \"while true do end\" 0";

fn both_modes() -> impl Iterator<Item = Cluster> {
    let consistent = || Cluster::prepared(PROGRAM, 1, &[FLAG, "--consistent"], |_| {});
    [cluster(1, &[FLAG])].into_iter().chain(std::iter::once_with(consistent))
}

/// Connects clients one after the other.
fn connect<const N: usize>(cluster: &Cluster) -> [Connection; N] {
    [(); N].map(|()| {
        let mut client = Connection::new(cluster, 0);
        client.wait_for("dbsize", "0");
        client
    })
}

#[test]
fn a_write_on_a_slow_thread_does_not_overtake_the_next_one_of_a_client_that_has_left() {
    let cluster = cluster(1, &["--client-threads=2"]);
    let [mut next, mut neighbour, _other, mut impatient] = connect(&cluster);
    neighbour.send(SPIN);
    next.expect(&[("ping", "PONG")]);
    impatient.send("set k old");
    drop(impatient);
    next.expect(&[("set k new", "OK")]);
    next.wait_for("info clients", "connected_clients:3");
    next.expect(&[("get k", "new")]);
}

#[test]
fn a_blocked_client_on_a_slow_thread_takes_no_element_after_it_has_left() {
    let cluster = Cluster::prepared(PROGRAM, 1, &["--client-threads=2"], |_| {});
    let [mut pusher, mut neighbour, _other, mut worker] = connect(&cluster);
    worker.send("blpop jobs 0");
    pusher.wait_for("info clients", "blocked_clients:1");
    // A script would run at the leader. This keeps the thread busy, because nothing is replicated.
    neighbour.send(&["command docs"; 20].join("\r\n"));
    pusher.expect(&[("ping", "PONG")]);
    drop(worker);
    pusher.expect(&[("rpush jobs a", "1")]);
    pusher.wait_for("info clients", "connected_clients:3");
    pusher.expect(&[("lrange jobs 0 -1", "[a]")]);
}

#[test]
fn blocked_clients_of_all_threads_are_served_in_order_before_the_pusher_goes_on() {
    let cluster = Cluster::prepared(PROGRAM, 1, &[FLAG], |_| {});
    let [mut pusher, mut workers @ ..] = connect::<6>(&cluster);
    for (index, worker) in workers.iter_mut().enumerate() {
        worker.send("blpop jobs 0");
        pusher.wait_for("info clients", &format!("blocked_clients:{}", index + 1));
    }
    pusher.send("rpush jobs 0 1 2 3 4 5\r\nlrange jobs 0 -1");
    assert_eq!([pusher.receive(), pusher.receive()], ["6", "[5]"]);
    for (index, worker) in workers.iter_mut().enumerate() {
        assert_eq!(worker.receive(), format!("[jobs {index}]"));
    }
}

#[test]
fn pipelines_transactions_and_scripts_of_all_threads_keep_their_order_and_are_all_counted() {
    const ROUNDS: usize = 20;
    let lasts = ["incr n", "eval \"return redis.call('incr', KEYS[1])\" 1 n"];
    for (cluster, last) in both_modes().zip(lasts) {
        let round = &*format!("incr n\r\nmulti\r\nincr n\r\nincr n\r\nexec\r\n{last}");
        thread::scope(|scope| {
            for mut client in connect::<THREADS>(&cluster) {
                scope.spawn(move || {
                    client.send(&[round; ROUNDS].join("\r\n"));
                    let mut last = 0;
                    for _ in 0..ROUNDS {
                        let replies = [(); 6].map(|()| client.receive()).join(" ");
                        let words = replies.split([' ', '[', ']']);
                        let counts = Vec::from_iter(words.filter_map(|it| it.parse::<u32>().ok()));
                        assert!(counts.len() == 4 && counts.is_sorted(), "{replies}");
                        assert!(last < counts[0] && counts[1] + 1 == counts[2], "{replies}");
                        last = counts[3];
                    }
                });
            }
        });
        let mut client = Connection::new(&cluster, 0);
        assert_eq!(client.ask("get n"), (4 * THREADS * ROUNDS).to_string());
        let calls = format!("cmdstat_exec:calls={},", THREADS * ROUNDS);
        assert!(client.ask("info commandstats").contains(&calls));
    }
}

#[test]
fn a_subscriber_gets_its_message_while_those_of_other_threads_come_and_go() {
    for cluster in both_modes() {
        thread::scope(|scope| {
            for number in 0..THREADS {
                let [mut subscriber] = connect(&cluster);
                let [mut publisher] = connect(&cluster);
                scope.spawn(move || {
                    for round in 0..20 {
                        let message = format!("[message c {number}-{round}]");
                        subscriber.expect(&[("subscribe c", "[subscribe c 1]")]);
                        assert_ne!(publisher.ask(&format!("publish c {number}-{round}")), "0");
                        subscriber.send("unsubscribe");
                        let replies = std::iter::repeat_with(|| subscriber.receive());
                        let messages = replies.take_while(|it| it.starts_with("[message"));
                        assert_eq!(messages.filter(|it| *it == message).count(), 1);
                    }
                });
            }
        });
        Connection::new(&cluster, 0).expect(&[("pubsub numsub c", "[c 0]")]);
    }
}
