//! `synod restore` and `synod migrate`, and the folders of earlier versions and of etcd.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use etcd_client::{Client, ConnectOptions, GetOptions};
use store::etcd::SKIPPED_REVISIONS;
use testkit::{Running, free_ports};

use crate::cluster::Cluster;

/// Returns a file or a folder that another program has written.
fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../server/tests").join(name)
}

/// Runs a line of a shell in a folder. Returns its exit code and all its output.
fn run(folder: &Path, line: &str) -> (i32, String) {
    let line = format!("synod() {{ timeout 60 synod-etcd \"$@\"; }}; {line} 2>&1");
    // Hints name the program, and tests follow them.
    let programs = Path::new(crate::PROGRAM).parent().unwrap().display();
    let path = format!("{programs}:{}", std::env::var("PATH").unwrap());
    let mut command = Command::new("sh");
    command.args(["-c", &line]).current_dir(folder).env("PATH", path);
    let output = command.env("BACKUP", sample("backups/etcd-3.7.4.db")).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into())
}

/// Returns everything in and below a folder.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut all = Vec::from_iter(paths.flat_map(|path| [entries(&path), vec![path]].concat()));
    all.sort();
    all
}

async fn log_in(cluster: &Cluster, name: &str, password: &str) -> Client {
    let options = ConnectOptions::new().with_user(name, password);
    Client::connect([cluster.endpoint(0)], Some(options)).await.unwrap()
}

/// Returns the revision and all keys with their values. The revision that a restore has raised by
/// default depends on the time of day.
async fn content(client: &mut Client) -> String {
    let all = client.get("", Some(GetOptions::new().with_all_keys())).await.unwrap();
    let pair =
        |kv: &etcd_client::KeyValue| [kv.key_str(), kv.value_str()].map(Result::unwrap).join("=");
    let pairs = Vec::from_iter(all.kvs().iter().map(pair));
    match all.header().unwrap().revision() {
        revision if revision > SKIPPED_REVISIONS => format!("skipped: {}", pairs.join(" ")),
        revision => format!("{revision}: {}", pairs.join(" ")),
    }
}

/// `synod up` of format 1 wrote the sample. n2 was killed before the last write.
#[tokio::test]
async fn a_cluster_of_format_1_opens_whole() {
    let mut cluster = Cluster::prepared(3, "raft", |data| {
        let line = format!("cp -R '{}' data", sample("clusters/v1").display());
        assert_eq!(run(data.parent().unwrap(), &line).0, 0);
    });
    let expected = "11: a=2 b=2 c=1 late=1 restarted=1";
    for client in &mut cluster.clients().await {
        assert_eq!(content(client).await, expected);
        let at = |revision| Some(GetOptions::new().with_revision(revision));
        assert_eq!(client.get("gone", at(6)).await.unwrap().count(), 1);
        assert!(client.get("gone", at(5)).await.is_err(), "It is compacted.");
    }
    // The others remember a founder that has taken part, so it cannot return with an empty folder.
    cluster.kill(2);
    fs::remove_dir_all(cluster.node_data(2)).unwrap();
    let exit = crate::cluster::run_until_exit(&cluster.serve_arguments(2));
    assert_eq!(exit.code, Some(3), "{exit}");
    assert_eq!(content(&mut cluster.client(0).await).await, expected);
}

#[tokio::test]
async fn a_directory_of_format_1_is_saved_whole_and_stays_as_it_is() {
    let cluster = Cluster::prepared(1, "raft", |data| {
        let old = sample("clusters/v1/n0");
        let line = format!(
            "cp -R '{0}' old && synod backup b --data old && diff -r '{0}' old && \
             synod restore b --data data --nodes 1",
            old.display()
        );
        let (code, output) = run(data.parent().unwrap(), &line);
        assert_eq!(code, 0, "{output}");
    });
    assert_eq!(
        content(&mut cluster.client(0).await).await,
        "skipped: a=2 b=2 c=1 late=1 restarted=1"
    );
}

#[tokio::test]
async fn migrate_refuses_a_cluster_that_still_takes_writes() {
    let cluster = Cluster::new(1);
    let mut writer = cluster.client(0).await;
    let line = format!("synod migrate http://{} --data data --nodes 1", cluster.endpoint(0));
    let refused = tokio::task::spawn_blocking(move || {
        // On a busy machine, no write may fall into one attempt.
        testkit::wait_for("a refusal", || {
            let folder = tempfile::tempdir().unwrap();
            let (code, output) = run(folder.path(), &line);
            assert_eq!(folder.path().join("data").exists(), code == 0, "{output}");
            (code != 0).then_some(output)
        })
    });
    while !refused.is_finished() {
        writer.put("busy", "", None).await.unwrap();
    }
    assert!(refused.await.unwrap().contains("still takes writes"));
}

#[tokio::test]
async fn users_of_etcd_move_with_their_passwords_and_migrate_logs_in() {
    let first = Cluster::prepared(1, "raft", |data| {
        let line = "synod restore \"$BACKUP\" --data data --nodes 1 --bump-revision 990 \
                    --mark-compacted=true";
        let (code, output) = run(data.parent().unwrap(), line);
        assert!(code == 0 && output.contains("Authentication is enabled"), "{output}");
        for path in entries(data.parent().unwrap()) {
            let mode = fs::metadata(&path).unwrap().permissions().mode();
            assert_eq!(mode & 0o077, 0, "{} is private.", path.display());
        }
    });
    log_in(&first, "root", "secret").await.put("new", "1", None).await.unwrap();
    let second = Cluster::prepared(1, "raft", |data| {
        let line = format!("synod migrate http://{} --data data --nodes 1", first.endpoint(0));
        let migrate = |more: &str| run(data.parent().unwrap(), &format!("{line} {more}"));
        for (flags, advice) in [
            ("", "add --user"),
            ("--user alice:wonder", "the role root"),
            ("--user root --password wrong", "authentication failed"),
        ] {
            let (code, output) = migrate(flags);
            assert!(code == 2 && output.contains(advice) && !data.exists(), "{output}");
        }
        let line = line.replace("migrate", "migrate --user root:secret --json --endpoints");
        let (code, output) = run(data.parent().unwrap(), &line);
        let result: serde_json::Value = serde_json::from_str(&output).expect(&output);
        assert!(code == 0 && result["revision"] == 1001, "{output}");
    });
    let mut root = log_in(&second, "root", "secret").await;
    assert_eq!(content(&mut root).await, "1001: a=2 b=2 c=1 leased=x new=1");
    assert!(root.get("a", Some(GetOptions::new().with_revision(999))).await.is_err());
    let mut alice = log_in(&second, "alice", "wonder").await;
    assert!(alice.get("a", None).await.is_ok() && alice.put("a", "3", None).await.is_err());
    assert!(second.client(0).await.get("a", None).await.is_err(), "A stranger reads nothing.");
}

#[tokio::test]
async fn the_folder_of_etcd_is_refused_with_a_command_that_works() {
    let cluster = Cluster::prepared(1, "raft", |data| {
        let (folder, port) = (data.parent().unwrap(), free_ports(1));
        run(folder, "mkdir -p etcd/member/snap && head -c -32 \"$BACKUP\" > etcd/member/snap/db");
        let (before, own) = (entries(folder), format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1));
        let serve = format!("synod serve --data etcd --node 0 --cluster 7 --members {own}");
        let mut output = String::new();
        for line in [
            format!("{serve} --rejoin 127.0.0.1:{}", port + 2),
            format!("synod serve --data etcd --listen {own} --join 127.0.0.1:{}", port + 2),
            "synod restore \"$BACKUP\" --data etcd".into(),
            "synod restore etcd".into(),
            format!("synod up --data etcd --nodes 1 --base-port {port}"),
        ] {
            let code;
            (code, output) = run(folder, &line);
            assert!(
                code == 2 && output.contains("is a data directory of etcd"),
                "{line}: {output}"
            );
            assert_eq!(entries(folder), before, "{line}");
        }
        assert_eq!(run(folder, output.split('`').nth(1).unwrap()).0, 0, "{output}");
        fs::rename(folder.join("etcd/synod"), data).unwrap();
    });
    let mut root = log_in(&cluster, "root", "secret").await;
    assert_eq!(content(&mut root).await, "skipped: a=2 b=2 c=1 leased=x");
}

#[test]
fn a_restore_that_fails_leaves_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let one = "--name a --initial-cluster a=http://127.0.0.1:1";
    for (flags, advice) in [
        ("--bump-revision 5 --mark-compacted=false".into(), "--mark-compacted"),
        ("--mark-compacted --bump-revision 0".into(), "--bump-revision"),
        ("--bump-revision 9223372036854775807 --mark-compacted".into(), "at most"),
        ("--wal-dir wal".into(), "one node"),
        ("--node 3 --cluster 7 --wal-dir wal".into(), "not one of"),
        (format!("{one} --initial-advertise-peer-urls http://127.0.0.1:2"), "--initial-cluster"),
        (format!("{one} --wal-dir \"$BACKUP\"/wal"), "cannot"),
    ] {
        let (code, output) = run(folder.path(), &format!("synod restore \"$BACKUP\" {flags}"));
        assert!(code == 2 && output.contains(advice), "{flags}: {output}");
        assert_eq!(entries(folder.path()), [] as [PathBuf; 0], "{flags}");
    }
}

#[test]
fn no_node_starts_empty_beside_restored_data() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_ports(1));
    let run = |line: &str| run(folder.path(), line);
    let node = "--node 0 --cluster 7";
    assert_eq!(run("synod restore \"$BACKUP\" --data all --nodes 1").0, 0);
    assert_eq!(run(&format!("synod restore \"$BACKUP\" --data one {node} --wal-dir wal")).0, 0);
    run("mkdir killed && touch killed/RESTORING");
    let serve = format!("synod serve {node} --members 127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let up = format!("synod up --nodes 1 --base-port {port}");
    for (line, advice) in [
        (format!("{serve} --data all"), "synod-etcd up --data all"),
        (format!("{serve} --data one"), "Start it with --wal-dir"),
        (format!("{serve} --data killed"), "has not finished"),
        (format!("{up} --data one"), "synod-etcd serve --data one"),
        (format!("{up} --data killed"), "has not finished"),
        ("synod restore \"$BACKUP\" --data one".into(), "already has the log"),
    ] {
        let (code, output) = run(&line);
        assert!(code == 2 && output.contains(advice), "{line}: {output}");
    }
}

#[test]
fn founders_with_different_backups_are_not_one_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = |data: &str, flags: &str| {
        let list = "--initial-cluster a=http://127.0.0.1:1,b=http://127.0.0.1:2";
        let line = format!("synod restore \"$BACKUP\" --data {data} {list} {flags}");
        assert_eq!(run(folder.path(), &line).0, 0);
        let data = folder.path().join(data);
        let place = server::load_place(&data).unwrap().expect("The place fits the log.");
        place.cluster
    };
    assert_eq!(cluster("a", "--name a"), cluster("b", "--name b"));
    let bumped = cluster("bumped", "--name b --bump-revision 9 --mark-compacted");
    assert_ne!(cluster("again", "--name a"), bumped);
}

/// Runs a node with a name until it is ready. Returns its content.
async fn serve_named(folder: &Path, port: u16, flags: &str) -> String {
    let line =
        format!("serve --json --with-parent {flags}").replace('@', &folder.to_string_lossy());
    let arguments = Vec::from_iter(line.split(' ').map(String::from));
    let mut node = Running::spawn(crate::PROGRAM, &arguments);
    node.wait_for(r#""event":"serving""#);
    let options = ConnectOptions::new().with_user("root", "secret");
    content(&mut Client::connect([format!("127.0.0.1:{port}")], Some(options)).await.unwrap()).await
}

#[tokio::test]
async fn a_node_with_the_flags_of_etcd_moves_its_data_and_then_its_segments() {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_ports(1));
    let (folder, expected) = (folder.path(), "skipped: a=2 b=2 c=1 leased=x");
    let [clients, peers] = [port, port + 1].map(|port| format!("http://127.0.0.1:{port}"));
    let flags = format!(
        "--name=a --listen-client-urls={clients} --advertise-client-urls={clients} \
         --listen-peer-urls={peers} --initial-advertise-peer-urls={peers}"
    );
    run(folder, "mkdir -p etcd/member/snap && head -c -32 \"$BACKUP\" > etcd/member/snap/db");
    let before = entries(folder);
    let (code, refusal) = run(folder, &format!("synod serve {flags} --data-dir etcd"));
    assert!(code == 2 && entries(folder) == before, "{refusal}");
    let (code, output) = run(folder, refusal.split('`').nth(1).unwrap());
    assert!(code == 0 && folder.join("etcd/synod/founders.json").exists(), "{output}");
    let flags = format!("{flags} --data-dir=@/etcd/synod");
    assert_eq!(serve_named(folder, port, &flags).await, expected);
    run(folder, "mkdir wal && mv etcd/synod/0*.log wal");
    assert_eq!(serve_named(folder, port, &format!("{flags} --wal-dir=@/wal")).await, expected);
    run(folder, r#"echo '{"version": 2}' > etcd/synod/member.json"#);
    let (code, refusal) = run(folder, &format!("synod serve {}", flags.replace('@', ".")));
    assert!(code == 2 && refusal.contains("a later version"), "{refusal}");
}

#[tokio::test]
async fn a_backup_is_restored_for_zab() {
    let restored = |order: &str| {
        Cluster::prepared(3, order, |data| {
            let flags = format!("--order {order} --data data --bump-revision 9");
            let line = format!("synod restore \"$BACKUP\" {flags}");
            assert_eq!(run(data.parent().unwrap(), &line).0, 0);
        })
    };
    let mut contents = Vec::new();
    for order in ["raft", "zab"] {
        let cluster = restored(order);
        let mut root = log_in(&cluster, "root", "secret").await;
        root.put("later", "", None).await.unwrap();
        contents.push(content(&mut root).await);
    }
    assert_eq!(contents[0], contents[1]);
}

#[tokio::test]
async fn a_backup_of_a_running_or_a_killed_node_has_its_last_write() {
    for order in ["raft", "zab"] {
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = Cluster::prepared(1, order, |_| {});
        cluster.clients().await[0].put("last", "kept", None).await.unwrap();
        let endpoints = format!("127.0.0.1:{},{}", free_ports(1), cluster.endpoint(0));
        let (code, text) =
            run(directory.path(), &format!("synod backup a --endpoints {endpoints}"));
        assert_eq!(code, 0, "{text}");
        let flags = format!("--endpoints {endpoints}");
        let again = |more| run(directory.path(), &format!("synod backup a {flags} {more}")).0;
        assert_eq!([again(""), again("--replace")], [2, 0]);
        testkit::check_pipe_and_repository(crate::PROGRAM, &flags, ("revision", &2.into()));
        cluster.kill_all();
        testkit::back_up_directory(
            crate::PROGRAM,
            &cluster.node_data(0),
            &directory.path().join("b"),
            "",
        );
        for name in ["a", "b"] {
            let checked = run(directory.path(), &format!("synod restore {name} --check"));
            assert_eq!(checked, (0, "The backup is intact. It has revision 2.\n".into()));
        }
        assert_eq!(entries(directory.path()).len(), 2);
    }
}

#[test]
fn a_repository_refuses_another_cluster() {
    let clusters = [(); 2].map(|()| Cluster::prepared(1, "raft", |_| {}));
    let [own, other] = clusters.each_ref().map(|it| format!("--endpoints {}", it.endpoint(0)));
    testkit::check_repository_refuses(crate::PROGRAM, &own, &other);
}

#[tokio::test]
async fn a_repository_refuses_an_empty_cluster_without_a_journal() {
    let directory = tempfile::tempdir().unwrap();
    let [used, empty] = [(); 2].map(|()| Cluster::prepared(4, "pbft", |_| {}));
    used.client(0).await.put("a", "1", None).await.unwrap();
    let back_up = |cluster: &Cluster| {
        let line = format!("synod backup --repository place --endpoints {}", cluster.endpoint(0));
        run(directory.path(), &line)
    };
    assert_eq!(run(directory.path(), "synod repository init place").0, 0);
    assert_eq!(back_up(&used).0, 0);
    let (code, text) = back_up(&empty);
    assert!(code == 2 && text.contains("this cluster is empty"), "{text}");
}

#[tokio::test]
async fn a_second_restore_of_a_backup_repeats_no_revision_of_the_first() {
    let folder = tempfile::tempdir().unwrap();
    let recent = folder.path().join("recent.db").display().to_string();
    for line in [
        "synod restore \"$BACKUP\" --data restored --nodes 1",
        "synod backup recent.db --data restored/n0",
    ] {
        let (code, output) = run(folder.path(), line);
        assert_eq!(code, 0, "{output}");
    }
    let mut last = 0;
    for backup in ["$BACKUP", "$BACKUP", &recent, &recent] {
        let cluster = Cluster::prepared(1, "raft", |data| {
            let line = format!("synod restore \"{backup}\" --data data --nodes 1");
            let (code, output) = run(data.parent().unwrap(), &line);
            assert_eq!(code, 0, "{output}");
        });
        let put = log_in(&cluster, "root", "secret").await.put("token", "", None).await.unwrap();
        let revision = put.header().unwrap().revision();
        assert!(revision > last, "{revision} follows {last}");
        last = revision;
    }
}
