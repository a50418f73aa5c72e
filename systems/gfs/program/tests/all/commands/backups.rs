//! `backup` and `restore`.

use std::fs;

use gfs_client::{Client, Method, Request};
use serde_json::Value;

use super::{CHUNK, SMALL_CHUNKS, Shell, noise};

const ACL: &str = "user::rwx,user:reports:rw-,group::r--,mask::r-x,other::---";
const DEFAULT_ACL: &str = "default:user:audit:r-x";

/// Creates the tree that the kept sample has.
fn fill(client: &Client) {
    client.write("/logs/monday", b"All is well.\n", SMALL_CHUNKS).unwrap();
    client.mkdirs("/logs/empty").unwrap();
    client.set_acl("/logs/monday", ACL).unwrap();
    client.set_acl("/logs", DEFAULT_ACL).unwrap();
    client.set_owner("/logs/monday", "web", "staff").unwrap();
    client.set_permission("/logs/empty", 0o1777).unwrap();
    for (name, value) in [("user.origin", Some("0x00ff")), ("user.checked", None)] {
        let request = Request::new(Method::PUT, "/logs/monday", "SETXATTR").with("flag", "CREATE");
        client.call(&request.with("xattr.name", name).with_some("xattr.value", value)).unwrap();
    }
    for path in ["/logs/monday", "/logs/empty", "/logs"] {
        client.set_times(path, 1_000_000_000_000, 1_100_000_000_000).unwrap();
    }
}

/// Returns all attributes of that tree, but no identities.
fn describe(client: &Client, top: &str) -> Vec<Value> {
    let paths = ["", "/monday", "/empty"].map(|below| format!("{top}{below}"));
    let answers = paths.iter().flat_map(|path| {
        ["GETFILESTATUS", "GETACLSTATUS", "GETXATTRS"].map(|operation| {
            let mut answer = client.call(&Request::new(Method::GET, path, operation)).unwrap();
            answer.pointer_mut("/FileStatus/fileId").map(Value::take);
            answer
        })
    });
    answers.collect()
}

#[test]
fn a_whole_cluster_is_restored_into_a_new_one() {
    let (old, new) = (Shell::new(1), Shell::new(1));
    let hole = vec![0; 2 << 20];
    let large = [&noise(17 * CHUNK)[..], &hole, &noise(15 * CHUNK), &hole].concat();
    fill(&old.client());
    old.client().write("/large", &large, SMALL_CHUNKS).unwrap();
    let file = new.path("all.backup").display().to_string();
    old.refuses(&format!("backup {file} --user guest"), "only the superuser");
    assert!(old.ok(&format!("backup {file}")).contains("has 2 files"));
    old.refuses(&format!("backup {file}"), "exists already");
    assert_eq!(old.ok("ls /").lines().count(), 2);

    let bytes = fs::read(&file).unwrap();
    fs::write(new.path("cut.backup"), &bytes[..bytes.len() - 1]).unwrap();
    new.refuses("restore cut.backup", "incomplete or damaged");
    assert_eq!(new.ok("ls /"), "");
    new.ok("restore all.backup");
    assert_eq!(describe(&new.client(), "/logs"), describe(&old.client(), "/logs"));
    assert!(new.client().read("/large").unwrap() == large);
    let chunks = new.client().chunks("/large", 0..large.len() as u64).unwrap();
    assert_eq!(chunks.iter().filter(|chunk| chunk.is_hole).count(), 16 + 31);
    assert_eq!(new.ok("ls /").lines().count(), 2);
    new.refuses("restore all.backup", "is not empty");
}

#[test]
fn the_directory_of_a_stopped_node_is_saved() {
    let mut old = Shell::new(1);
    let new = Shell::new(1);
    fill(&old.client());
    let expected = describe(&old.client(), "/logs");
    old.cluster.kill_all();
    let data = old.cluster.node_data(0);
    let result = testkit::back_up_directory(super::PROGRAM, &data, &new.path("saved"), "");
    assert_eq!(result["warnings"].as_array().unwrap().len(), 1, "{result}");
    new.ok("restore saved");
    assert_eq!(describe(&new.client(), "/logs"), expected);
    assert_eq!(new.ok("get /logs/monday -"), "All is well.\n");
    // The shell's variable for endpoints does not conflict with the flag.
    new.ok(&format!("backup again --data {}", data.display()));
}

#[test]
fn a_stopped_node_is_saved_with_its_disks() {
    let mut old = Shell::with(1, &["--trust-user-name"]);
    let new = Shell::new(1);
    let disks = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let flags = disks.each_ref().map(|disk| format!("--disk={}", disk.path().display()));
    old.cluster.kill(0);
    old.cluster.restart_with(0, &flags).unwrap();
    testkit::wait_for("the master", || old.client().status("/").ok());
    fill(&old.client());
    old.cluster.kill_all();
    let data = old.cluster.node_data(0);
    new.ok(&format!("backup saved --data {} {}", data.display(), flags.join(" ")));
    new.ok("restore saved");
    assert_eq!(new.ok("get /logs/monday -"), "All is well.\n");
}

#[test]
fn the_kept_sample_is_restored() {
    let it = Shell::new(1);
    let client = it.client();
    fill(&client);
    fs::write(it.path("sample"), include_bytes!("../../samples/v1.backup")).unwrap();
    // The default ACL of the parent must not reach the restored tree.
    client.mkdirs("/other").unwrap();
    client.set_acl("/other", "default:user:guest:rwx").unwrap();
    client.set_permission("/other", 0o777).unwrap();
    it.ok("restore sample --path /other/logs");
    assert_eq!(describe(&client, "/other/logs"), describe(&client, "/logs"));
    assert_eq!(it.ok("get /other/logs/monday -"), "All is well.\n");

    it.refuses("restore sample --path /other/mine --user guest", "--no-owners");
    it.ok("restore sample --path /other/mine --user guest --no-owners");
    assert_eq!(client.status("/other/mine/monday").unwrap().owner, "guest");
    client.allow_snapshots("/other/mine", true).unwrap();
    it.ok("snapshot /other/mine --name now --user guest");
    it.ok("backup mine --path /other/mine/.snapshot/now --user guest");
    it.refuses("restore mine", "/other/mine exists");
}

#[test]
fn a_backup_has_the_longest_path_and_names_what_it_leaves_out() {
    let it = Shell::new(1);
    let (client, name) = (it.client(), format!("/{}", "n".repeat(249)));
    let longest = name.repeat(32);
    client.write(&longest, b"deep", SMALL_CHUNKS).unwrap();
    client.mkdirs("/.synod-partial-old/new").unwrap();
    let text = it.ok("backup first");
    assert!(text.contains("/.synod-partial-old is left out"), "{text}");
    assert_eq!(text.matches("left out").count(), 1, "{text}");
    client.purge(&name, true).unwrap();
    it.ok("restore first");
    assert_eq!(client.read(&longest).unwrap(), b"deep");

    let other = format!("/other{}", name.repeat(31));
    client.mkdirs(&other).unwrap();
    client.mkdirs(&other.replace("other", "third")).unwrap();
    client.rename(&name, &format!("{other}/x")).unwrap();
    client.rename("/other", &format!("{}/x", other.replace("other", "third"))).unwrap();
    it.refuses("backup second", "lacks 1 long path");
    assert!(it.path("second").exists());
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(
        env!("CARGO_BIN_EXE_synod-gfs"),
        &["v1.backup", "v3.backup"],
        ("bytes", 13),
    );
}

#[test]
fn a_repository_refuses_another_cluster() {
    let shells = [(); 2].map(|()| Shell::new(1));
    let flags = |it: &Shell| format!("--endpoints {} --user admin", it.cluster.endpoint(0));
    testkit::check_repository_refuses(super::PROGRAM, &flags(&shells[0]), &flags(&shells[1]));
}
