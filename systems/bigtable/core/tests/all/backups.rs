//! Backups in METADATA, instances, and renamed tables.

use std::path::Path;

use bigtable::{Call, METADATA_FORMAT, Settings};
use bigtable_rows::Administration::{self, *};
use bigtable_rows::{
    Code, Error, FamilyChange, GcRule, Instance, InstanceState, Mutation, Read, Request, Response,
    RowSet, Schema,
};
use model::{Moment, NodeId};

use crate::cluster::{Cluster, tiny};
use crate::formats::{record, serve};

const HOUR: i64 = 3_600_000_000;
const INSTANCE: &str = "projects/p/instances/i";

fn code(result: Result<Response, Error>) -> Code {
    result.unwrap_err().code
}

fn fill(cluster: &mut Cluster, value: u8) {
    (0..30).for_each(|row| cluster.put(&format!("{row:02}"), &[value; 90]));
}

fn begin_backup(cluster: &mut Cluster) {
    cluster.request(CreateBackup { table: "t".into(), expires_at: 7 * HOUR }.on("b")).unwrap();
}

fn is_complete(cluster: &mut Cluster) -> bool {
    let Ok(Response::Backups(found)) = cluster.request(GetBackup.on("b")) else { panic!() };
    found[0].ended_at.is_some()
}

fn back_up(cluster: &mut Cluster) {
    begin_backup(cluster);
    cluster.pass(1);
    assert!(is_complete(cluster));
}

fn restore(cluster: &mut Cluster, table: &str) -> Result<Response, Error> {
    cluster.request(RestoreTable { backup: "b".into() }.on(table))
}

fn delete(cluster: &mut Cluster, table: &str) -> Result<Response, Error> {
    cluster.request(Request::DeleteTable { table: table.into() })
}

fn values(cluster: &mut Cluster, table: &str) -> Vec<u8> {
    let rows = cluster.read(Read::new(table, RowSet::all())).unwrap();
    rows.iter().map(|row| row.cells[0].value[0]).collect()
}

fn instance(cluster: &mut Cluster, operation: Administration) -> Result<Instance, Error> {
    let Response::Instances(mut found) = cluster.request(operation.on(INSTANCE))? else { panic!() };
    Ok(found.remove(0))
}

#[test]
fn a_file_stays_exactly_as_long_as_a_table_or_a_backup_has_it() {
    let mut cluster = Cluster::with_table(3, tiny());
    fill(&mut cluster, 1);
    back_up(&mut cluster);
    fill(&mut cluster, 2);
    cluster.compact();
    restore(&mut cluster, "first").unwrap();
    restore(&mut cluster, "second").unwrap();
    assert_eq!(code(restore(&mut cluster, "t")), Code::AlreadyExists);
    assert_eq!(values(&mut cluster, "t"), [2; 30]);

    delete(&mut cluster, "t").unwrap();
    cluster.request(DeleteBackup.on("b")).unwrap();
    cluster.call(Call::Compact { table: "first".into() });
    cluster.pass(3);
    assert_eq!(values(&mut cluster, "first"), [1; 30]);
    delete(&mut cluster, "first").unwrap();
    NodeId::first(3).for_each(|node| cluster.restart(node));
    cluster.pass(6);
    assert_eq!(values(&mut cluster, "second"), [1; 30]);
    delete(&mut cluster, "second").unwrap();
    cluster.pass(3);
    assert_eq!(cluster.count_files("sstables/"), 0);
}

#[test]
fn a_new_master_completes_a_backup_and_its_table_cannot_be_deleted_before() {
    let mut cluster = Cluster::with_table(3, Settings::default());
    fill(&mut cluster, 1);
    begin_backup(&mut cluster);
    assert_eq!(code(delete(&mut cluster, "t")), Code::FailedPrecondition);
    assert_eq!(code(restore(&mut cluster, "copy")), Code::FailedPrecondition);
    assert!(!is_complete(&mut cluster));
    let master = cluster.master();
    cluster.restart(master);
    cluster.pass(5);
    delete(&mut cluster, "t").unwrap();
    restore(&mut cluster, "t").unwrap();
    assert_eq!(values(&mut cluster, "t"), [1; 30]);
}

#[test]
fn a_backup_and_its_files_are_deleted_when_it_expires() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    fill(&mut cluster, 1);
    back_up(&mut cluster);
    delete(&mut cluster, "t").unwrap();
    cluster.time_of_day = Moment(7 * HOUR as u64 * 1_000 - 1);
    cluster.pass(1);
    assert!(is_complete(&mut cluster));
    assert_eq!(cluster.count_files("sstables/"), 1);
    cluster.time_of_day.0 += 1;
    cluster.pass(1);
    assert_eq!(code(cluster.request(GetBackup.on("b"))), Code::NotFound);
    assert_eq!(cluster.count_files("sstables/"), 0);
}

#[test]
fn a_restored_table_has_the_cells_that_have_expired_since_its_backup() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    let gc = GcRule::Union(vec![GcRule::MaxAge(HOUR), GcRule::MaxVersions(1)]);
    let changes = vec![FamilyChange::Update { name: "f".into(), gc }];
    cluster.request(Request::ModifyFamilies { table: "t".into(), changes }).unwrap();
    fill(&mut cluster, 1);
    back_up(&mut cluster);
    cluster.time_of_day = Moment(2 * HOUR as u64 * 1_000);
    assert!(values(&mut cluster, "t").is_empty());
    let Ok(Response::Table(schema)) = restore(&mut cluster, "copy") else { panic!() };
    assert_eq!(values(&mut cluster, "copy"), [1; 30]);
    assert_eq!(schema.families()["f"].gc, GcRule::MaxVersions(1));
}

#[test]
fn an_instance_has_each_cluster_that_has_a_backup() {
    let mut cluster = Cluster::with_table(1, tiny());
    let create = CreateBackup { table: "t".into(), expires_at: 7 * HOUR };
    cluster.request(create.on(format!("{INSTANCE}/clusters/east/backups/b"))).unwrap();
    let mut read = instance(&mut cluster, GetInstance).unwrap();
    assert!(read.clusters.contains_key("east"));
    read.clusters.clear();
    let refusal = instance(&mut cluster, PutInstance(read)).unwrap_err();
    assert_eq!(refusal.code, Code::FailedPrecondition);
}

#[test]
fn a_rename_replaces_all_tables_or_none_and_no_server_keeps_an_old_name() {
    let mut cluster = Cluster::with_table(3, tiny());
    fill(&mut cluster, 1);
    back_up(&mut cluster);
    restore(&mut cluster, "staged").unwrap();
    fill(&mut cluster, 2);
    let rename = |pairs: &[(&str, &str)], may_replace| {
        let renames = pairs.iter().map(|(old, new)| ((*old).into(), (*new).into())).collect();
        RenameTables { renames, may_replace }.on("")
    };
    assert_eq!(code(cluster.request(rename(&[("staged", "t")], false))), Code::AlreadyExists);
    assert_eq!(code(cluster.request(rename(&[("staged", "t"), ("x", "y")], true))), Code::NotFound);
    for _ in 0..3 {
        assert_eq!(values(&mut cluster, "staged"), [1; 30]);
        assert_eq!(values(&mut cluster, "t"), [2; 30]);
    }
    cluster.request(rename(&[("staged", "t")], true)).unwrap();
    for node in NodeId::first(3) {
        let Request::MutateRows { entries, .. } =
            crate::cluster::write("00", Mutation::DeleteFromRow)
        else {
            panic!()
        };
        let late = Request::MutateRows { table: "staged".into(), entries };
        assert_eq!(cluster.call_at(node, Call::Request(late)).to_string(), "NotFound");
        assert_eq!(values(&mut cluster, "t"), [1; 30]);
    }
}

#[test]
fn an_instance_changes_only_from_the_version_that_was_read() {
    let mut cluster = Cluster::with_table(1, tiny());
    let mut read = instance(&mut cluster, GetInstance).unwrap();
    read.state = InstanceState::Created;
    instance(&mut cluster, PutInstance(read.clone())).unwrap();
    assert_eq!(instance(&mut cluster, PutInstance(read)).unwrap_err().code, Code::Aborted);
    cluster.request(DeleteInstance.on(INSTANCE)).unwrap();
    assert_eq!(instance(&mut cluster, GetInstance).unwrap().state, InstanceState::Deleted);
    let table = format!("{INSTANCE}/tables/t").into();
    let schema = Schema::default();
    cluster.request(Request::CreateTable { table, schema, splits: vec![] }).unwrap();
    assert_eq!(instance(&mut cluster, GetInstance).unwrap().state, InstanceState::Implicit);
}

#[test]
fn the_kept_backup_and_instance_are_served() {
    let name = format!("tests/samples/metadata-v{METADATA_FORMAT}.database");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    if std::env::var_os("SYNOD_BLESS").is_some() && !path.exists() {
        let mut cluster = Cluster::with_table(1, tiny());
        fill(&mut cluster, 1);
        back_up(&mut cluster);
        delete(&mut cluster, "t").unwrap();
        let mut created = instance(&mut cluster, GetInstance).unwrap();
        created.state = InstanceState::Created;
        created.settings = "settings".into();
        created.clusters.insert("c".into(), "zone".into());
        instance(&mut cluster, PutInstance(created)).unwrap();
        cluster.pass(3);
        std::fs::write(&path, postcard::to_vec(&record(cluster)).unwrap()).unwrap();
    }
    let services = serve(postcard::from_bytes(&std::fs::read(path).unwrap()).unwrap());
    let mut cluster = Cluster::new(2, tiny(), services);
    restore(&mut cluster, "t").unwrap();
    assert_eq!(values(&mut cluster, "t"), [1; 30]);
    let found = instance(&mut cluster, GetInstance).unwrap();
    assert_eq!((found.settings, &found.clusters["c"]), ("settings".into(), &"zone".into()));
}
