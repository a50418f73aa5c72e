//! `--discovery-srv`, with a name server of the test's own.

use std::io::{Read, Write};
use std::net::{TcpListener, UdpSocket};
use std::thread;

use testkit::free_ports;

use super::node::{EXISTING, Node, has, members};

const DOMAIN: &str = "--discovery-srv=cluster.test";
const SUFFIX: &str = "--discovery-srv-name=blue";

/// The only name that the server knows, in the format of DNS.
const SERVICE: &[u8] = b"\x11_etcd-server-blue\x04_tcp\x07cluster\x04test\0";

/// The size of the header of a message, and the flag of a truncated one in its third byte.
const HEADER: usize = 12;
const TRUNCATED: u8 = 2;

/// Starts a name server with a record for each node, and returns the flag that names it. With
/// `truncates`, the records are available only over TCP.
fn name_server(nodes: &[&Node], truncates: bool) -> String {
    let address = format!("127.0.0.1:{}", free_ports(1));
    let (udp, tcp) = (UdpSocket::bind(&address).unwrap(), TcpListener::bind(&address).unwrap());
    let ports: Vec<u16> = nodes.iter().map(|node| node.port + 1).collect();
    let same = ports.clone();
    thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((length, client)) = udp.recv_from(&mut query) {
            let mut response = respond(&query[..length], &same);
            if truncates {
                response[2] |= TRUNCATED;
                response.truncate(length + 5);
            }
            udp.send_to(&response, client).unwrap();
        }
    });
    thread::spawn(move || {
        for mut client in tcp.incoming().flatten() {
            let mut length = [0; 2];
            client.read_exact(&mut length).unwrap();
            let mut query = vec![0; u16::from_be_bytes(length).into()];
            client.read_exact(&mut query).unwrap();
            let response = respond(&query, &ports);
            client.write_all(&(response.len() as u16).to_be_bytes()).unwrap();
            client.write_all(&response).unwrap();
        }
    });
    format!("--name-server={address}")
}

/// Returns the response to a query (RFC 1035, section 4.1).
fn respond(query: &[u8], ports: &[u16]) -> Vec<u8> {
    let mut response = query.to_vec();
    response[2] |= 0x80; // It is a response.
    if !query[HEADER..].starts_with(SERVICE) {
        response[3] = 3; // The name does not exist.
        return response;
    }
    response[7] = ports.len() as u8;
    for port in ports {
        // The name of the question, SRV, IN, no time to live, 17 bytes, no priority and no weight.
        response.extend([0xc0, HEADER as u8, 0, 33, 0, 1, 0, 0, 0, 0, 0, 17, 0, 0, 0, 0]);
        response.extend(port.to_be_bytes());
        response.extend(b"\x09localhost\0");
    }
    response
}

#[tokio::test]
async fn nodes_found_and_join_a_cluster_by_its_records() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Node::new);
    a.spawn(&[DOMAIN, SUFFIX, &name_server(&[&a, &b], false)]);
    b.start(&[DOMAIN, SUFFIX, &name_server(&[&b, &a], true)]);
    a.wait_until_ready();
    for node in [&a, &b] {
        node.client().await.put("key", "", None).await.unwrap();
    }
    c.add(&mut a.client().await, false).await;
    c.start(&[DOMAIN, SUFFIX, EXISTING, &name_server(&[&a, &b, &c], false)]);
    let mut client = c.client().await;
    assert!(has(&mut client, "key").await);
    let mut names: Vec<String> = members(&mut client).await.into_iter().map(|it| it.1).collect();
    names.sort();
    assert_eq!(names, ["a", "b", "c"]);
}

#[test]
fn a_node_that_finds_no_record_of_its_own_is_refused() {
    let mut node = Node::new("a");
    let server = name_server(&[&Node::new("b")], false);
    let list = super::node::list([&node]);
    let cases: [(&[&str], _); 3] = [
        (&[DOMAIN, SUFFIX, &server], "but not this node"),
        (&[DOMAIN, &server], "no SRV record _etcd-server._tcp.cluster.test"),
        (&[DOMAIN, &server, &list], "choose one of"),
    ];
    for (flags, reason) in cases {
        let (code, output) = node.run(flags);
        assert!(code == Some(2) && output.contains(reason), "{output}");
    }
}
