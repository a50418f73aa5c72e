//! Lists of URLs, both families of addresses, and the forms in which commands take an address.

use std::net::TcpListener;

use super::machine::Machine;

fn has_ipv6() -> bool {
    TcpListener::bind("[::1]:0").is_ok()
}

#[test]
fn the_address_of_all_interfaces_includes_both_families() {
    if !has_ipv6() {
        eprintln!("SKIPPED: this machine has no IPv6, so only IPv4 is tested");
    }
    let machine = Machine::new();
    let own = if has_ipv6() { ",http://[::1]:@2" } else { "" };
    let _node = machine.serve(&format!(
        "--listen-client-urls=http://0.0.0.0:@0,http://[::]:@1,http://0.0.0.0:@2{own}"
    ));
    for port in ["@0", "@1", "@2"] {
        assert!(machine.answers(&format!("http://127.0.0.1:{port}"), None), "{port}");
        assert_eq!(machine.answers(&format!("http://[::1]:{port}"), None), has_ipv6(), "{port}");
    }
    assert_eq!(machine.listed("http://127.0.0.1:@0", "clientURLs"), "http://localhost:@0");
}

/// The system resolves the name `127.2` to 127.0.0.2 without a name server.
#[test]
fn a_name_in_a_listen_url_stands_for_its_own_addresses() {
    let machine = Machine::new();
    let _node = machine.serve("--listen-client-urls=http://127.2:@0");
    assert!(machine.answers("http://127.0.0.2:@0", None));
    assert!(!machine.answers("http://127.0.0.1:@0", None));
}

/// Nobody listens at the first URL of `b`, and at only the last address of `localhost`.
#[test]
fn every_url_and_every_address_of_a_member_is_tried() {
    if !has_ipv6() {
        eprintln!("SKIPPED: this machine has no IPv6, so localhost has only one address");
    }
    let machine = Machine::new();
    let last = if has_ipv6() { "[::1]" } else { "127.0.0.1" };
    let (a, b) = ("http://localhost:@2", "http://127.0.0.1:@3,http://127.0.0.1:@4");
    let founders = format!("--initial-cluster=a={a},b={}", b.replace(',', ",b="));
    let mut nodes = [
        format!("--name=a --listen-peer-urls={last}:@2 --initial-advertise-peer-urls={a}"),
        format!(
            "--name=b --listen-peer-urls={last}:@5,127.0.0.1:@4 --initial-advertise-peer-urls={b}"
        ),
    ]
    .iter()
    .zip(0..)
    .map(|(flags, node)| {
        machine.spawn(&format!("serve {founders} {flags} --listen-client-urls={last}:@{node}"))
    })
    .collect::<Vec<_>>();
    nodes.iter_mut().for_each(|node| node.wait_for("ready to serve"));
    assert_eq!(machine.listed("http://localhost:@0", "peerURLs"), format!("{b},{a}"));
    let mut joined = machine.spawn(
        "serve --name=c --join=http://localhost:@0/ \
            --listen=http://127.0.0.1:@6/http://127.0.0.1:@7/",
    );
    joined.wait_for("ready to serve");
}

#[test]
fn top_takes_an_address_in_every_printed_form() {
    let machine = Machine::new();
    let _node = machine.serve("--listen-client-urls=http://localhost:@0,unix://socket");
    for address in [
        "127.0.0.1:@0",
        "localhost:@0",
        "http://127.0.0.1:@0/",
        "127.0.0.1:@1,127.0.0.1:@0",
        "http://127.0.0.1:@1, http://127.0.0.1:@0",
        "unix://socket",
    ] {
        let (is_success, output) = machine.synod(&format!("top {address}"));
        assert!(is_success && output.contains("leads term"), "{address}: {output}");
    }
}
