//! Lists of backups, and long-running operations.

use std::sync::{Arc, Mutex};

use bigtable_api::{MemoryStore, Options, Store};
use bigtable_rows::{
    Administration, Backup, Code, Error, Instance, Page, Request, Response, Schema,
};
use grpc::prefix::PREFIX_BYTES;

use crate::protocol::{Raw, field};
use crate::{TABLE, create};

const INSTANCE: &str = "projects/p/instances/i";
const CLUSTER: &str = "projects/p/instances/i/clusters/c";

/// One instance with backups, beside tables in memory.
#[derive(Clone, Default)]
struct Catalog {
    tables: MemoryStore,
    instance: Arc<Mutex<Instance>>,
    backups: Arc<Mutex<Vec<Backup>>>,
}

impl Catalog {
    fn with_backups(ids: &[&str]) -> Catalog {
        let catalog = Catalog::default();
        catalog.instance.lock().unwrap().name = INSTANCE.into();
        for (index, id) in (0..).zip(ids) {
            let mut backup = Backup::default();
            backup.name = format!("{CLUSTER}/backups/{id}").into();
            backup.started_at = index / 3;
            catalog.backups.lock().unwrap().push(backup);
        }
        catalog
    }
}

impl Store for Catalog {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let operation = match request {
            Request::Administer { operation, .. } => *operation,
            Request::ReadRows(_) => return Ok(Response::Page(Page::default())),
            other => return self.tables.execute(other).await,
        };
        let mut instance = self.instance.lock().unwrap();
        Ok(match operation {
            Administration::GetInstance => Response::Instances(vec![instance.clone()]),
            Administration::PutInstance(new) => {
                *instance = new;
                instance.version += 1;
                Response::Instances(vec![instance.clone()])
            }
            Administration::RestoreTable { .. } => Response::Table(Schema::default()),
            _ => Response::Backups(self.backups.lock().unwrap().clone()),
        })
    }
}

/// Returns the contents of the fields with a number.
fn contents(message: &[u8], number: u32) -> Vec<&[u8]> {
    grpc::protobuf::repeated(message, number).collect()
}

/// Returns the IDs in a page of two backups, and the token of the next page.
async fn list(raw: &Raw, filter: &str, token: &[u8]) -> Result<(Vec<String>, Vec<u8>), Code> {
    let request = [field(1, CLUSTER), field(2, filter), vec![4 << 3, 2], field(5, token)].concat();
    let response = raw.call("ListBackups", &request).await?;
    let id = |backup| {
        let name = String::from_utf8_lossy(contents(backup, 1)[0]);
        name.rsplit('/').next().unwrap().to_string()
    };
    let ids = contents(&response[PREFIX_BYTES..], 1).into_iter().map(id).collect();
    Ok((ids, contents(&response[PREFIX_BYTES..], 2).concat()))
}

#[tokio::test]
async fn a_client_that_deletes_each_page_of_backups_sees_them_all() {
    let catalog = Catalog::with_backups(&["A", "a", "b", "c", "d", "e", "f"]);
    let raw = Raw::to(catalog.clone(), Options::default()).await;
    let mut seen = Vec::new();
    let mut token = Vec::new();
    while seen.is_empty() || !token.is_empty() {
        let (ids, next) = list(&raw, "", &token).await.unwrap();
        let is_listed = |it: &Backup| ids.iter().any(|id| it.name.ends_with(&format!("/{id}")));
        catalog.backups.lock().unwrap().retain(|it| !is_listed(it));
        seen.extend(ids);
        token = next;
    }
    assert_eq!(seen, ["f", "c", "d", "e", "A", "a", "b"]);
    assert_eq!(list(&raw, "", b"unknown").await, Err(Code::InvalidArgument));
}

#[tokio::test]
async fn a_search_for_backups_is_obeyed_or_refused() {
    let raw = Raw::to(Catalog::with_backups(&["one", "two"]), Options::default()).await;
    for filter in ["name:'two'", "-name:one", "-(name:one)"] {
        assert_eq!(list(&raw, filter, b"").await.unwrap().0, ["two"], "{filter}");
    }
    assert_eq!(list(&raw, "name=*two", b"").await, Err(Code::InvalidArgument));
    let everywhere = field(1, "projects/p/instances/-/clusters/-");
    assert_eq!(raw.call("ListBackups", &everywhere).await, Err(Code::InvalidArgument));
}

#[tokio::test]
async fn an_instance_gets_no_second_cluster() {
    let raw = Raw::to(Catalog::with_backups(&[]), Options::default()).await;
    let [c, d] = ["c", "d"].map(|id| field(4, field(1, id)));
    let with_two = [field(1, "projects/p"), field(2, "i"), field(3, ""), c, d].concat();
    assert_eq!(raw.call("CreateInstance", &with_two).await, Err(Code::Unimplemented));

    let cluster = |id| [field(1, INSTANCE), field(2, id), field(3, "")].concat();
    let operation = raw.call("CreateCluster", &cluster("c")).await.unwrap();
    let name = field(1, contents(&operation[PREFIX_BYTES..], 1)[0]);
    assert_eq!(raw.call("GetOperation", &name).await, Ok(operation));
    assert_eq!(raw.call("CreateCluster", &cluster("c")).await, Err(Code::AlreadyExists));
    assert_eq!(raw.call("CreateCluster", &cluster("d")).await, Err(Code::Unimplemented));
}

#[tokio::test]
async fn every_operation_can_be_looked_up() {
    let catalog = Catalog::with_backups(&["b"]);
    catalog.tables.execute(create()).await.unwrap();
    let raw = Raw::to(catalog.clone(), Options::default()).await;
    let mask = |number, path: &str| field(number, field(1, path));
    let cluster = field(1, CLUSTER);
    for (method, request) in [
        (
            "CreateInstance",
            vec![field(1, "projects/p"), field(2, "i"), field(3, ""), field(4, field(1, "c"))],
        ),
        ("PartialUpdateInstance", vec![field(1, field(1, INSTANCE)), mask(2, "labels")]),
        ("UpdateCluster", vec![cluster.clone()]),
        ("PartialUpdateCluster", vec![field(1, &cluster), mask(2, "serve_nodes")]),
        ("UpdateTable", vec![field(1, field(1, TABLE)), mask(2, "deletion_protection")]),
    ] {
        let operation = raw.call(method, &request.concat()).await.unwrap();
        let name = field(1, contents(&operation[PREFIX_BYTES..], 1)[0]);
        for look_up in ["GetOperation", "WaitOperation"] {
            assert_eq!(raw.call(look_up, &name).await.as_ref(), Ok(&operation), "{method}");
        }
    }

    let backup = format!("{CLUSTER}/backups/b");
    let restore = [field(1, INSTANCE), field(2, "r"), field(3, &backup), mask(6, "restore_info")];
    let operation = raw.call("RestoreTable", &restore.concat()).await.unwrap();
    let table = contents(contents(&operation[PREFIX_BYTES..], 5)[0], 2)[0];
    let origin = contents(contents(table, 6)[0], 2)[0];
    assert_eq!(contents(origin, 1), [backup.as_bytes()]);
    let name = field(1, contents(&operation[PREFIX_BYTES..], 1)[0]);
    assert_eq!(raw.call("GetOperation", &name).await, Err(Code::NotFound));
    let table = format!("{INSTANCE}/tables/r").into();
    let restored = Request::CreateTable { table, schema: Schema::default(), splits: Vec::new() };
    catalog.tables.execute(restored).await.unwrap();
    assert!(raw.call("GetOperation", &name).await.is_ok());
}
