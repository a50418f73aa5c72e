//! Version 4.2 on a real GFS, whose chunks have 64 KiB.

use bytes::Bytes;
use gfs_names::limits::MAX_XATTR_SIZE;
use nfs::lab::compound::{Replies, compound, create_session, exchange_id, sequence};
use nfs::wire::NFS_PROGRAM;
use nfs::wire::v4::Operation::*;
use nfs::wire::v4::*;
use xdr::Xdr;

use crate::support::{Client, place, start_gateways, start_gfs};

const CHUNK: u64 = 1 << 16;
const ANONYMOUS: StateId = StateId { version: 0, client: 0, number: 0 };

struct Session {
    client: Client,
    id: SessionId,
    sequence: u32,
}

fn call(client: &mut Client, operations: &[Operation]) -> Replies {
    Replies::new(client.exchange([NFS_PROGRAM, NFS_V4, NFSPROC4_COMPOUND], &compound(operations)))
}

impl Session {
    fn new(gateway: &str, host: &str) -> Session {
        let mut client = Client::new(gateway);
        let known: ExchangedId = call(&mut client, &[exchange_id(host, 1)]).take().unwrap();
        let mut created = call(&mut client, &[create_session(known.client, known.sequence)]);
        Session { client, id: created.take::<CreatedSession>().unwrap().session, sequence: 0 }
    }

    fn run<T: Xdr>(&mut self, file: &Bytes, operation: Operation) -> Result<T, Status> {
        self.sequence += 1;
        let put = Putfh(FileHandle { bytes: file.clone() });
        let mut replies =
            call(&mut self.client, &[sequence(self.id, self.sequence), put, operation]);
        replies.take::<Sequenced>()?;
        replies.take::<()>()?;
        replies.take()
    }

    fn seek(&mut self, file: &Bytes, offset: u64, wants_hole: bool) -> Result<u64, Status> {
        let seek = Seek(SeekArguments { state: ANONYMOUS, offset, what: wants_hole.into() });
        self.run(file, seek).map(|it: Sought| it.offset)
    }
}

fn space(offset: u64, length: u64) -> SpaceArguments {
    SpaceArguments { state: ANONYMOUS, range: Range { offset, length } }
}

#[test]
fn a_punched_range_reads_as_zeros_and_its_whole_chunks_become_a_hole() {
    let gfs = start_gfs();
    let gateway = start_gateways(&gfs.endpoint(0), 1);
    let mut it = Session::new(&gateway.endpoint(0), "host");
    let file = it.client.create(place(&it.client.root, "file"));
    let mut expected = vec![7; 4 * CHUNK as usize];
    it.client.write(&file, 0, &expected);

    it.run::<()>(&file, Deallocate(space(10, 3 * CHUNK))).unwrap();
    expected[10..][..3 * CHUNK as usize].fill(0);
    assert_eq!(it.seek(&file, 0, true), Ok(CHUNK));
    assert_eq!(it.seek(&file, CHUNK + 1, false), Ok(3 * CHUNK));
    assert_eq!(it.client.find("file").1.used, 2 * CHUNK);

    assert_eq!(it.run::<()>(&file, Allocate(space(0, 5 * CHUNK))), Err(Status::NotSupported));
    it.client.write(&file, CHUNK + 5, b"x");
    expected[CHUNK as usize + 5] = b'x';
    assert!(it.client.read(&file, 0, 1 << 20).unwrap() == expected);

    let value = XattrValue { bytes: vec![0xff; MAX_XATTR_SIZE - 1].into() };
    let set = SetxattrArguments { rule: XattrRule::CreateOnly, name: "n".into(), value };
    it.run::<()>(&file, Setxattr(set)).expect("The largest attribute fits into a request.");
}
