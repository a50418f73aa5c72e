//! Serves a kept sample of a database: its files in GFS, and its keys in the lock service.

use std::collections::BTreeMap;
use std::fs;

use bigtable_rows::Request;
use bytes::Bytes;
use gfs_client::{Client, Config, CreateOptions};

use crate::backups::{create_sample, expect_sample};
use crate::support::{Caller, Services, Values, run, start_locks, tablets, values};

/// The files by path, and the keys with their values. The sample has them in postcard.
type Sample = (BTreeMap<String, Bytes>, Vec<(Bytes, Bytes)>);

#[test]
fn the_files_and_keys_of_format_1_are_served() {
    serve_sample("v1", 1);
}

/// Its identity has an epoch, and GFS has a copy of its root.
#[test]
fn the_files_and_keys_of_format_2_are_served() {
    if std::env::var_os("SYNOD_WRITE_SAMPLES").is_some() {
        fs::write(path("v2"), postcard::to_vec(&record()).unwrap()).unwrap();
    }
    serve_sample("v2", 5);
}

fn path(version: &str) -> String {
    format!("{}/tests/samples/{version}.database", env!("CARGO_MANIFEST_DIR"))
}

/// Serves a sample. Its keys are written `rounds` times, which gives them their old revisions or
/// higher ones.
fn serve_sample(version: &str, rounds: usize) {
    let (files, keys): Sample = postcard::from_bytes(&fs::read(path(version)).unwrap()).unwrap();
    let services = Services::start();
    for (path, bytes) in files {
        gfs(&services).write(&path, &bytes, CreateOptions::default()).unwrap();
    }
    (0..rounds).for_each(|_| services.put(&keys));
    let cluster = services.cluster(1, &[]);
    let caller = Caller::new(&cluster.endpoint(0));
    caller.expect(&rows());
    expect_sample(&caller);
}

/// Returns the rows. The sample has two of them in its log, and the others in SSTables.
fn rows() -> Values {
    values(6, 1).into_iter().chain(values(2, 2)).collect()
}

/// Returns what a server leaves behind that is killed.
fn record() -> Sample {
    let mut services = Services::start();
    let mut first = services.cluster(1, &[]);
    Caller::new(&first.endpoint(0)).execute(Request::ListTables { prefix: "".into() }).unwrap();
    first.stop();
    let database = gfs(&services).list("/bigtable").unwrap().remove(0).name;
    services.locks = start_locks();
    let mut cluster = services.cluster(1, &["--recover", &database]);
    let (caller, peers) = (Caller::new(&cluster.endpoint(0)), cluster.peer_endpoint(0));
    caller.create(&["row003"]);
    caller.write(&values(6, 1));
    run(&["compact", "t", "--endpoints", &peers]).unwrap();
    tablets(&peers, "SSTables", |all| all.iter().all(|it| it["files"] == 1));
    caller.write(&values(2, 2));
    create_sample(&caller);
    cluster.kill_all();

    let (gfs, mut files, mut folders) =
        (gfs(&services), BTreeMap::new(), vec!["/bigtable".to_string()]);
    while let Some(folder) = folders.pop() {
        for entry in gfs.list(&folder).unwrap() {
            let path = format!("{folder}/{}", entry.name);
            match entry.is_directory() {
                true => folders.push(path),
                false => _ = files.insert(path.clone(), gfs.read(&path).unwrap().into()),
            }
        }
    }
    (files, services.durable_keys())
}

fn gfs(services: &Services) -> Client {
    let user = gfs_client::own_user();
    Client::new(Config { user, ..Config::new([services.gfs.endpoint(0)]) }).unwrap()
}
