//! Clients whose texts are not UTF-8.

use testkit::{Running, free_ports};

use crate::client::Client;
use crate::{PROGRAM, cluster};

fn query(client: &mut Client, text: &[u8]) -> String {
    client.send(b'Q', [text, b"\0"].concat()).responses()
}

#[test]
fn texts_are_converted_in_both_directions() {
    let cluster = cluster(1, &[]);
    let [mut latin, mut plain] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    latin.rows("SET client_encoding = 'iso-8859-1'; CREATE TABLE t (v text)");
    let responses =
        query(&mut latin, b"LISTEN \xe9; NOTIFY \xe9, '\xe8'; SELECT '\xff', length('\xff')");
    assert!(responses.contains(r"D:\xff|1") && responses.contains(r"A:\xe9/\xe8"), "{responses}");
    let (_, columns) = latin.send(b'Q', b"SELECT 1 AS \xe9\0").message().unwrap();
    assert_eq!(columns[..4], *b"\0\x01\xe9\0");
    latin.responses();

    latin.parse("", "INSERT INTO t VALUES ($1) RETURNING ARRAY[v]");
    for (format, returned) in [(0, r"D:{\xe4}"), (1, r"\x00\x00\x00\x01\xe4 ")] {
        let responses = latin.bind("", "", format, &[b"\xe4"]).execute("", 0).sync();
        assert!(responses.contains(returned), "{responses}");
    }
    latin.query("COPY t FROM STDIN (ENCODING 'WIN1252')").send(b'd', b"\x80\n").send(b'c', "");
    assert_eq!(latin.responses(), "G C:COPY_1 Z:I");
    assert_eq!(plain.rows("SELECT ascii(v) FROM t"), "228 228 8364");

    for text in ["SELECT v FROM t", "COPY t TO STDOUT", "DELETE FROM t RETURNING v"] {
        assert_eq!(latin.query(text).responses(), "E:22P05 Z:I", "{text}");
    }
    let copied = latin.query("SET NAMES 'windows-1252'; COPY t TO STDOUT").responses();
    assert_eq!(copied, r"C:SET H d:\xe4\n d:\xe4\n d:\x80\n c C:COPY_3 Z:I");
    assert_eq!(query(&mut latin, b"SELECT '\x81'"), "E:22P05 Z:I");
}

#[test]
fn the_time_zones_are_not_those_of_the_machine() {
    // The directory has one zone, in the shortest form of its file, and so lacks all old names.
    let zones = tempfile::tempdir().unwrap();
    let header = [&b"TZif"[..], &[0; 32], &[0, 0, 0, 1, 0, 0, 0, 4]].concat();
    std::fs::write(zones.path().join("UTC"), [&header[..], &[0; 6], b"UTC\0"].concat()).unwrap();
    let port = free_ports(1);
    let directory = zones.path().display();
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let mut arguments = vec![format!("TZDIR={directory}"), PROGRAM.into(), "serve".into(), listen];
    arguments.extend(["--with-parent".into(), format!("--data={directory}/data")]);
    let mut node = Running::spawn("env", &arguments);
    node.wait_for("ready to serve");
    let mut client = Client::new(&format!("127.0.0.1:{port}"));
    client.rows("SET TimeZone = 'Asia/Calcutta'");
    assert_eq!(client.rows("SELECT timestamptz '2026-01-01 00:00+00'::time"), "05:30:00");
}
