//! `migrate` with incomplete files. Apache ZooKeeper 3.9.3 has written the sample: a log, a
//! snapshot, a second log, and a third one in the next epoch.

use std::fs;

use synod_zookeeper::wire::jute::Writer;
use tempfile::TempDir;
use zookeeper::acl::{ALL, Acl, Id};

use crate::client::Client;
use crate::{cluster, run};

const SECOND: &str = "log.100000005";
const THIRD: &str = "log.200000001";

fn sample_without(lost: &[&str]) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in fs::read_dir("tests/samples/apache").unwrap().map(Result::unwrap) {
        if !lost.iter().any(|name| file.file_name() == *name) {
            fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
        }
    }
    copy
}

#[track_caller]
fn expect(files: &TempDir, flags: &[&str], expected: Result<&str, &str>) {
    let command = ["migrate", files.path().to_str().unwrap(), "--check"];
    let (code, text) = run(&[&command, flags].concat());
    let (Ok(part) | Err(part)) = expected;
    assert!((code == 0) == expected.is_ok() && text.contains(part), "{code}: {text}");
}

#[test]
fn logs_that_end_at_the_snapshot_get_a_warning() {
    let files = sample_without(&[SECOND, THIRD]);
    expect(&files, &[], Ok("or its last log is missing"));
    expect(&files, &["--last-zxid=0x100000009"], Err("end at zxid 0x100000004"));
    expect(&files, &["--last-zxid=0x100000004"], Ok("up to zxid 0x100000004"));
}

#[test]
fn logs_that_end_before_the_current_epoch_get_a_warning() {
    let files = sample_without(&[]);
    fs::write(files.path().join("currentEpoch"), "2").unwrap();
    expect(&files, &[], Ok("up to zxid 0x200000002"));
    fs::remove_file(files.path().join(THIRD)).unwrap();
    expect(&files, &[], Ok("or its last log is missing"));
    expect(&files, &["--last-zxid=0x200000000"], Ok("up to zxid 0x100000009"));
    expect(&files, &["--last-zxid=0x200000002"], Err("end at zxid 0x100000009"));
}

#[test]
fn the_digest_reveals_the_lost_last_log_of_an_earlier_epoch() {
    let files = sample_without(&[SECOND]);
    expect(&files, &[], Err("digest"));
    expect(&files, &["--ignore-digest"], Ok("up to zxid 0x200000002"));
}

#[test]
fn a_last_log_without_its_content_gets_a_warning() {
    let files = sample_without(&[THIRD]);
    fs::write(files.path().join(SECOND), "").unwrap();
    expect(&files, &[], Ok("or its last log is missing"));
}

#[test]
fn a_snapshot_with_writes_that_no_log_has_is_refused() {
    // A snapshot has the name of the zxid at its beginning, and may contain later writes.
    let files = sample_without(&["log.100000001", SECOND, THIRD]);
    let path = |name| files.path().join(name);
    fs::rename(path("snapshot.100000004"), path("snapshot.100000002")).unwrap();
    fs::write(path("log.100000003"), "").unwrap();
    expect(&files, &[], Err("before 0x100000004"));
}

#[test]
fn logs_without_a_snapshot_need_a_flag_and_the_first_transaction() {
    let files = sample_without(&["snapshot.0", "snapshot.100000004"]);
    expect(&files, &[], Err("--trust-empty-snapshot"));
    expect(&files, &["--trust-empty-snapshot"], Ok("up to zxid 0x200000002"));
    fs::write(files.path().join("snapshot.0"), "damaged").unwrap();
    expect(&files, &["--trust-empty-snapshot"], Err("no intact file"));
    let files = sample_without(&["snapshot.0", "snapshot.100000004", "log.100000001"]);
    expect(&files, &["--trust-empty-snapshot"], Err("are missing"));
}

#[test]
fn an_imported_address_with_leading_zeros_is_decimal() {
    // The snapshot has the root, and a znode for each list. The paths are their numbers.
    let names = ["127.000.000.001", "0127.0.-0.+1/032", "0177.0.0.1"];
    let mut bytes = Vec::from(*b"ZKSN");
    let it = &mut Writer(&mut bytes);
    it.int(2).long(-1).int(0).int(names.len() as i32);
    for (number, name) in (1..).zip(names) {
        it.long(number).acl(&[Acl { permissions: ALL, id: Id::Ip(name.into()) }]);
    }
    for (path, list) in [("", -1), ("/1", 1), ("/2", 2), ("/3", 3)] {
        it.text(path).buffer(None).long(list);
        it.long(0).long(0).long(0).long(0).int(0).int(0).int(0).long(0).long(0);
    }
    let checksum = adler2::adler32_slice(it.text("/").0);
    it.long(checksum.into()).text("/");
    let files = sample_without(&["log.100000001", SECOND, THIRD]);
    fs::write(files.path().join("snapshot.100000004"), bytes).unwrap();
    fs::write(files.path().join(SECOND), "").unwrap();

    let cluster = cluster(1, &["--await-import"]);
    let into = format!("--endpoints={}", cluster.peer_endpoint(0));
    let command = ["migrate", files.path().to_str().unwrap(), &into, "--last-zxid=0x100000004"];
    let (code, text) = run(&command[..3]);
    assert!(code == 2 && text.contains("as --last-zxid"), "{text}");
    let (code, text) = run(&command);
    assert_eq!(code, 0, "{text}");
    let mut client = Client::new(&cluster.endpoint(0));
    let results = ["/1", "/2", "/3"].map(|path| client.set(path, b""));
    assert_eq!(results, [Ok(()), Ok(()), Err(-102)]);
}
