//! A GFS that other users have filled.

use std::num::NonZeroU64;

use bigtable_rows::{Code, Mutation, Request, Response, RowMutation};
use gfs_client::{Client, Config, CreateOptions};
use node::Gate;
use testkit::wait_for;

use crate::support::{Caller, Services, TABLE, values, write_request};

#[test]
fn reads_deletes_and_recoveries_go_on_when_others_have_filled_gfs() {
    let mut services = Services::start();
    let mut cluster = services.cluster(1, &[]);
    let caller = Caller::new(&cluster.endpoint(0));
    caller.create(&[]);
    caller.write(&values(20, 1));

    // With less than 64 MiB, GFS refuses new names too.
    let path = services.gfs.data().join("gate");
    let gate = Gate::open(&path).unwrap();
    gate.set_free_bytes(NonZeroU64::new(50_000_000)).unwrap();
    let flags = [format!("--disk-gate={}", path.display()), "--reserved-bytes=60000000".into()];
    services.gfs.kill(0);
    services.gfs.restart_with(0, &flags).unwrap();
    let config = Config { user: Some("root".into()), ..Config::new([services.gfs.endpoint(0)]) };
    let other = Client::new(config).unwrap();
    wait_for("a GFS without room for names", || other.mkdirs("/a").err().filter(|it| it.is_full()));
    let overwrite = CreateOptions { overwrite: true, ..CreateOptions::default() };
    assert!(other.write("/b", b"b", overwrite).unwrap_err().is_full());
    wait_for("a refused write", || {
        let failure = caller.execute(write_request(&values(1, 1))).err();
        failure.filter(|error| error.code == Code::ResourceExhausted)
    });

    let entry = RowMutation { key: "row019".into(), mutations: vec![Mutation::DeleteFromRow] };
    let delete = Request::MutateRows { table: TABLE.into(), entries: vec![entry] };
    let deleted = Ok(Response::Mutated(vec![Ok(())]));
    wait_for("the deletion", || (caller.execute(delete.clone()) == deleted).then_some(()));
    cluster.stop();
    cluster.start().unwrap();
    let caller = Caller::new(&cluster.endpoint(0));
    caller.expect(&values(19, 1));

    gate.set_free_bytes(None).unwrap();
    wait_for("room", || caller.execute(write_request(&values(1, 1))).ok());
    caller.write(&values(20, 2));
    caller.expect(&values(20, 2));
}
