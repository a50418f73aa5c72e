//! A node that gets SIGTERM while its clients write.

use std::thread;

use synod_zookeeper::wire::opcode as op;
use testkit::wait_for;

use crate::client::Client;
use crate::cluster;

/// Writes with four requests in flight until the connection ends. Returns the number of responses.
fn write(mut client: Client) -> i32 {
    let send =
        |client: &mut Client| client.send(op::SET_DATA, |it| it.text("/n").buffer(None).int(-1));
    (0..4).for_each(|_| send(&mut client));
    let mut acknowledged = 0;
    while let Some(response) = client.frame() {
        assert_eq!(response[12..16], [0; 4], "It has no error.");
        acknowledged += 1;
        send(&mut client);
    }
    acknowledged
}

#[test]
fn every_write_gets_a_response_or_has_no_effect() {
    for distance in [0, 1] {
        let mut cluster = cluster(3, &[]);
        let node = (cluster.leader_after(0).node + distance) % 3;
        let other = cluster.endpoint((node + 1) % 3);
        let mut observer = Client::new(&other);
        observer.create("/n", b"", 0).unwrap();
        let clients = [(); 4].map(|()| Client::new(&cluster.endpoint(node)));
        let writers = clients.map(|client| thread::spawn(|| write(client)));
        wait_for("some writes", || observer.get("/n", false).ok().filter(|it| it.1.version > 100));
        cluster.terminate(node);
        let acknowledged: i32 = writers.into_iter().map(|it| it.join().unwrap()).sum();
        // A new session has seen all earlier writes.
        assert_eq!(Client::new(&other).get("/n", false).unwrap().1.version, acknowledged);
    }
}
