//! The monitor of the order of responses.

use model::NodeId;
use monitors::Monitor;
use served::{Input, Output};
use zookeeper::acl::Identity;
use zookeeper::database::Handshake;
use zookeeper::lab::ResponseOrder;
use zookeeper::request::Request;
use zookeeper::response::{Error, Zxid};
use zookeeper::server::{Call, Greeting, Reply, Welcome};

const SESSION: i64 = 7;

/// Resumes the session at a node as a client that has seen a zxid, and gets a response at another.
fn resume(monitor: &mut ResponseOrder, node: u16, seen: Zxid, zxid: Zxid) -> Result<(), String> {
    let node = NodeId(node);
    let handshake = Handshake { session: SESSION, password: [0; 16], timeout: 900, seen };
    let identity = Identity { address: None, logins: Vec::new() };
    let greeting = Greeting { handshake, identity, can_be_read_only: true };
    let welcome = Welcome { session: SESSION, timeout: 900, is_read_only: true };
    monitor.requested(node, &Input::Call { id: 1, call: Call::Connect(1, greeting.into()) });
    monitor.indicated(node, &Output::Reply { id: 1, reply: Reply::Connected(welcome) })?;
    monitor.requested(node, &Input::Call { id: 2, call: Call::Request(1, 0, Request::Ping) });
    let reply = Reply::Response(zxid, Err(Error::NotReadOnly));
    monitor.indicated(node, &Output::Reply { id: 2, reply })
}

#[test]
fn a_response_counts_as_seen_only_if_the_client_has_read_it() {
    for (seen, is_violated) in [(15, false), (20, true)] {
        let mut monitor = ResponseOrder::new(false);
        resume(&mut monitor, 1, 15, 20).unwrap();
        assert_eq!(resume(&mut monitor, 0, seen, 15).is_err(), is_violated, "seen {seen}");
    }
}
