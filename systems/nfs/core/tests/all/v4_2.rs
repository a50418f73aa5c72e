//! The operations and attributes that version 4.2 adds.

use bytes::Bytes;
use gfs_names::acl::{Class, Entry};
use gfs_names::limits::{MAX_XATTR_SIZE, MAX_XATTRS};
use gfs_names::{AclChange, Change, Command, inodes};
use nfs::exports::Exports;
use nfs::lab::Loopback;
use nfs::lab::compound::{Replies, compound};
use nfs::wire::v4::Operation::*;
use nfs::wire::v4::*;
use nfs::{Gateway, Response, Settings, User};
use xdr::Xdr;

use crate::v4::{MODE, SIZE, attribute, bitmap, open, run, unchecked, walk};

const CHANGE: u32 = 3;
const MODE_UMASK: u32 = 81;
const MIB: u64 = 1 << 20;

/// A client that has the file `f` open.
struct Client {
    server: Loopback,
    session: SessionId,
    state: StateId,
}

impl Client {
    fn new() -> Client {
        let mut server = Loopback::new(Settings::default());
        let session = server.create_session("host", 1).unwrap();
        let create = [Putrootfh, open("a", [3, 0], unchecked(0o644))];
        let state = run::<Opened>(&mut server, session, &create).unwrap().state;
        Client { server, session, state }
    }

    fn run<T: Xdr>(&mut self, operation: Operation) -> Result<T, Status> {
        run(&mut self.server, self.session, &[walk("f"), vec![operation]].concat())
    }

    fn set(&mut self, rule: XattrRule, name: &str, bytes: impl Into<Bytes>) -> Result<(), Status> {
        let (name, value) = (name.to_owned().into(), XattrValue { bytes: bytes.into() });
        self.run(Setxattr(SetxattrArguments { rule, name, value }))
    }

    fn get(&mut self, name: &'static str) -> Result<Bytes, Status> {
        self.run(Getxattr(name.into())).map(|it: XattrValue| it.bytes)
    }

    fn write(&mut self, data: impl Into<Bytes>) {
        self.write_at(0, data);
    }

    fn write_at(&mut self, offset: u64, data: impl Into<Bytes>) {
        let (state, stability) = (self.state, Stability::FileSync);
        self.run::<()>(Write(WriteArguments { state, offset, stability, data: data.into() }))
            .unwrap();
    }

    fn read(&mut self) -> Bytes {
        let read = Read(ReadArguments { state: self.state, offset: 0, count: 99 });
        self.run::<Content>(read).unwrap().data
    }

    /// Begins a DEALLOCATE, and returns its COMPOUND.
    fn begin_deallocate(&mut self, offset: u64, length: u64) -> Vec<Operation> {
        self.begin(Deallocate(self.space(offset, length)))
    }

    fn begin(&mut self, operation: Operation) -> Vec<Operation> {
        let first = self.server.next_sequence(self.session);
        let call = [vec![first], walk("f"), vec![operation]].concat();
        self.server.begin_compound(compound(&call));
        call
    }

    /// Lets GFS execute so many requests about `f`, and then sets its length. Returns `false` if
    /// the call has ended by then.
    fn resize_after(&mut self, steps: usize, length: u64) -> bool {
        let is_lookup = |it: &inodes::Request| {
            matches!(it.operation, inodes::Operation::Query(inodes::Read::Lookup(_)))
        };
        std::iter::from_fn(|| self.step()).find(is_lookup).unwrap();
        (0..steps).for_each(|_| drop(self.step()));
        let Some((_, next, _)) = self.server.requests.front().cloned() else { return false };
        let length = inodes::Settings { length: Some(length), ..inodes::Settings::default() };
        let set = inodes::Change::Set(length, None);
        let operation = inodes::Operation::Change(inodes::RequestId::default(), set);
        let request = inodes::Request { operation, ..next };
        assert!(self.server.volume.execute(&request, &Bytes::new()).0.result.is_ok());
        true
    }

    /// Lets GFS execute the next request, and returns it.
    fn step(&mut self) -> Option<inodes::Request> {
        let (ticket, request, data) = self.server.requests.pop_front()?;
        let (reply, bytes) = self.server.volume.execute(&request, &data);
        self.server.respond(ticket, Response::Reply(reply.into(), bytes));
        Some(request)
    }

    fn status(&mut self) -> Status {
        Replies::new(self.server.wait().unwrap()).status
    }

    fn space(&self, offset: u64, length: u64) -> SpaceArguments {
        SpaceArguments { state: self.state, range: Range { offset, length } }
    }
}

#[test]
fn a_list_of_extended_attributes_lacks_the_names_that_linux_cannot_take() {
    let mut it = Client::new();
    for length in [250, 251] {
        let (name, value) = (format!("user.{}", "n".repeat(length)), "blue".into());
        let set = Change::SetXattr { name, value, may_create: true, may_replace: true };
        assert!(!it.server.volume.apply(Command::new("/f", set)).is_refusal());
    }
    let list = Listxattrs(ListxattrsArguments { cookie: 0, max_bytes: 1000 });
    let XattrNames { names, is_end, .. } = it.run(list).unwrap();
    assert_eq!((names, is_end), (vec!["n".repeat(250).into()], true));
}

#[test]
fn extended_attributes_follow_the_rules_of_linux_and_are_those_of_webhdfs() {
    use XattrRule::*;
    let mut it = Client::new();
    assert_eq!(it.get("tag"), Err(Status::NoXattr));
    assert_eq!(it.set(ReplaceOnly, "tag", "red"), Err(Status::NoXattr));
    assert_eq!(it.set(CreateOnly, "tag", "red"), Ok(()));
    assert_eq!(it.set(CreateOnly, "tag", "green"), Err(Status::Exists));
    assert_eq!(it.set(CreateOrReplace, "", "red"), Err(Status::Invalid));
    assert_eq!(it.set(ReplaceOnly, "tag", vec![0; MAX_XATTR_SIZE]), Err(Status::XattrTooBig));
    assert_eq!(it.get("tag").unwrap(), "red");

    let before: Attributes = it.run(Getattr(bitmap(CHANGE))).unwrap();
    for name in ["user.tag", "trusted.hidden"] {
        let (name, value) = (name.into(), "blue".into());
        let set = Change::SetXattr { name, value, may_create: true, may_replace: true };
        assert!(!it.server.volume.apply(Command::new("/f", set)).is_refusal());
    }
    assert_eq!(it.run(Nverify(before)), Ok(()), "A client must notice that its cache is stale.");
    assert_eq!(it.get("tag").unwrap(), "blue");

    (2..MAX_XATTRS).for_each(|number| it.set(CreateOnly, &format!("n{number}"), "").unwrap());
    assert_eq!(it.set(CreateOnly, "more", ""), Err(Status::NoSpace));
    let list = |cookie, max_bytes| Listxattrs(ListxattrsArguments { cookie, max_bytes });
    let first: XattrNames = it.run(list(0, 100)).unwrap();
    let second: XattrNames = it.run(list(first.cookie, 1000)).unwrap();
    assert_eq!((first.names.len(), first.is_end), (10, false));
    assert_eq!((second.names.len(), second.is_end), (21, true));
    assert_eq!(it.run::<()>(list(0, 20)), Err(Status::TooSmall));

    it.server.user = Some(User { uid: 1000, gid: 1000, ..User::default() });
    assert_eq!(it.run(Access(0x1c0)), Ok(Granted { supported: 0x1c0, granted: 0x140 }));
    assert_eq!(it.run::<()>(Removexattr("tag".into())), Err(Status::Denied));
    it.server.user = Some(User::default());
    assert_eq!(it.run(Removexattr("tag".into())), Ok(()));
    assert_eq!(it.run::<()>(Removexattr("tag".into())), Err(Status::NoXattr));
}

#[test]
fn allocate_is_refused_and_changes_nothing() {
    let mut it = Client::new();
    it.write("abc");
    assert_eq!(it.run::<()>(Allocate(it.space(0, 9))), Err(Status::NotSupported));
    assert_eq!(it.read(), "abc");
}

#[test]
fn seek_finds_data_and_the_hole_at_the_end() {
    let mut it = Client::new();
    it.write("abcde");
    let seek = |offset, what| Seek(SeekArguments { state: it.state, offset, what });
    let [data, hole, beyond] = [seek(1, SEEK_DATA), seek(1, SEEK_HOLE), seek(5, SEEK_HOLE)];
    assert_eq!(it.run(data), Ok(Sought { is_end: false, offset: 1 }));
    assert_eq!(it.run(hole), Ok(Sought { is_end: true, offset: 5 }));
    assert_eq!(it.run::<()>(beyond), Err(Status::NoAddress));
}

#[test]
fn deallocate_keeps_the_length_and_its_late_copy_zeroes_no_newer_bytes() {
    let mut it = Client::new();
    it.write("abcdef");
    let first = it.server.next_sequence(it.session);
    let call = [vec![first], walk("f"), vec![Deallocate(it.space(4, 100))]].concat();
    assert_eq!(it.server.compound(&call).status, Status::Ok);
    assert_eq!(it.read(), "abcd\0\0");
    it.write("ghijkl");
    it.server.gateway = Gateway::new(Settings::default().into(), 1, None);
    assert_eq!(it.server.compound(&call).status, Status::Ok);
    assert_eq!(it.read(), "ghijkl");
    assert_eq!(it.run(Verify(attribute(SIZE, &6u64))), Ok(()));
}

#[test]
fn the_umask_counts_unless_the_directory_has_a_default_acl() {
    for (has_acl, expected) in [(false, 0o640u32), (true, 0o666)] {
        let mut server = Loopback::new(Settings::default());
        let session = server.create_session("host", 1).unwrap();
        if has_acl {
            let entry = |class| Entry { is_default: true, class, name: "".into(), permissions: 7 };
            let defaults = [Class::User, Class::Group, Class::Other].map(entry).into();
            server.volume.apply(Command::new("/", Change::Acl(AclChange::Modify(defaults))));
        }
        // The mode and the umask are two words.
        let attributes = attribute(MODE_UMASK, &(0o666u64 << 32 | 0o027));
        let file = open("a", [3, 0], Some(How::Guarded(attributes.clone())));
        let fifo = Create(CreateArguments { node: Node::Fifo, name: "p".into(), attributes });
        for (create, name) in [(file, "f"), (fifo, "p")] {
            run::<()>(&mut server, session, &[Putrootfh, create]).unwrap();
            let verify = [walk(name), vec![Verify(attribute(MODE, &expected))]].concat();
            assert_eq!(run(&mut server, session, &verify), Ok(()), "{has_acl} {name}");
        }
    }
}

#[test]
fn the_other_operations_are_not_supported_and_version_4_1_knows_none() {
    let mut it = Client::new();
    for opcode in [Opcode::Copy, Opcode::Clone, Opcode::ReadPlus, Opcode::IoAdvise] {
        assert_eq!(it.run::<()>(Operation::Default(opcode)), Err(Status::NotSupported));
    }
    let first = it.server.next_sequence(it.session);
    let mut call = compound(&[first, Putrootfh, Getxattr("tag".into())]).to_vec();
    call[7] = 1;
    it.server.begin_compound(call.into());
    assert_eq!(Replies::new(it.server.wait().unwrap()).status, Status::IllegalOperation);
}

#[test]
fn deallocate_writes_only_over_data_and_its_late_copy_spares_what_it_has_skipped() {
    let mut it = Client::new();
    (0..3).for_each(|piece| it.write_at(piece * MIB, vec![0; MIB as usize]));
    it.write_at(MIB + 7, "abc");
    let call = it.begin_deallocate(0, 3 * MIB);
    let writes = std::iter::from_fn(|| it.step()).filter_map(|request| match request.operation {
        inodes::Operation::Change(_, inodes::Change::Zero(offset, count)) => Some((offset, count)),
        _ => None,
    });
    assert_eq!(Vec::from_iter(writes), [(MIB + 7, 3)]);
    assert_eq!(it.status(), Status::Ok);
    it.write("new");
    it.server.gateway = Gateway::new(Settings::default().into(), 1, None);
    assert_eq!(it.server.compound(&call).status, Status::Ok);
    assert_eq!(it.read().slice(..3), "new");
}

#[test]
fn deallocate_does_not_undo_a_truncation_before_any_of_its_requests() {
    for steps in 0.. {
        let mut it = Client::new();
        it.write(vec![1; MIB as usize]);
        it.write_at(MIB, "abc");
        it.begin_deallocate(2, 2 * MIB);
        if !it.resize_after(steps, 5) {
            return assert!(steps >= 5, "It punches, and reads and zeroes two pieces.");
        }
        assert_eq!(it.status(), Status::Ok);
        assert_eq!(it.read(), "\x01\x01\0\0\0", "after {steps} requests");
    }
}

#[test]
fn deallocate_needs_no_right_to_read() {
    let mut it = Client::new();
    it.write("abcdef");
    it.server.volume.apply(Command::new("/f", Change::SetPermission(0o602)));
    let root = it.server.user.replace(User { uid: 1000, gid: 1000, ..User::default() });
    assert_eq!(it.run(Deallocate(it.space(4, 100))), Ok(()));
    it.server.user = root;
    assert_eq!(it.read(), "abcd\0\0");
}

#[test]
fn a_read_only_export_refuses_the_three_changes() {
    let mut it = Client::new();
    it.write("abc");
    it.set(XattrRule::CreateOnly, "tag", "red").unwrap();
    let exports = Exports::parse("/ *(ro,no_root_squash)").unwrap();
    let Settings { users, groups, .. } = Settings::default();
    it.server.gateway.set_access(exports, users, groups);
    assert_eq!(it.set(XattrRule::CreateOrReplace, "tag", "blue"), Err(Status::ReadOnly));
    for change in [Removexattr("tag".into()), Deallocate(it.space(0, 9))] {
        assert_eq!(it.run::<()>(change), Err(Status::ReadOnly));
    }
    assert_eq!((it.get("tag").unwrap(), it.read()), ("red".into(), "abc".into()));
}

#[test]
fn seek_refuses_an_unknown_kind_of_content() {
    let mut it = Client::new();
    let seek = Seek(SeekArguments { state: it.state, offset: 0, what: 2 });
    assert_eq!(it.run::<()>(seek), Err(Status::UnionNotSupported));
}

/// Begins an unstable WRITE and an operation after it. Returns the write, which GFS has accepted.
fn accept_write(it: &mut Client, next: Operation) -> (u64, inodes::Request, Bytes) {
    let file = Putfh(it.run(Getfh).unwrap());
    let (state, stability) = (it.state, Stability::Unstable);
    let write = Write(WriteArguments { state, offset: 0, stability, data: "abc".into() });
    let first = it.server.next_sequence(it.session);
    it.server.begin_compound(compound(&[first, file, write, next]));
    let held = it.server.requests.pop_front().unwrap();
    let (accepted, _) = it.server.volume.check(&held.1);
    it.server.respond(held.0, Response::Reply(accepted.into(), Bytes::new()));
    it.server.settle();
    held
}

fn attributes_after_write(it: &mut Client) -> Attributes {
    let mut replies = Replies::new(it.server.answers.pop_front().unwrap().unwrap());
    replies.take::<Sequenced>().unwrap();
    replies.take::<()>().unwrap();
    assert_eq!(replies.take::<Written>().unwrap().stability, Stability::Unstable);
    replies.take().unwrap()
}

#[test]
fn the_getattr_of_linux_after_an_unstable_write_gets_only_the_size_and_does_not_wait() {
    let mut it = Client::new();
    // The change, the size, the space used, and the times of change and modification.
    accept_write(&mut it, Getattr(Bitmap { words: vec![0x18, 0x30_2000] }));
    assert_eq!(attributes_after_write(&mut it), attribute(SIZE, &3u64));
}

#[test]
fn any_other_getattr_after_an_unstable_write_reflects_it() {
    let mut it = Client::new();
    let before: Attributes = it.run(Getattr(bitmap(CHANGE))).unwrap();
    let held = accept_write(&mut it, Getattr(bitmap(CHANGE)));
    it.server.requests.push_back(held);
    it.server.settle();
    let after = attributes_after_write(&mut it);
    assert_ne!(after, before);
    assert_eq!(it.run(Getattr(bitmap(CHANGE))), Ok(after));
}

#[test]
fn a_list_of_extended_attributes_skips_no_name_after_a_removal() {
    let mut it = Client::new();
    let all = ["a", "b", "c", "d"];
    all.iter().for_each(|name| it.set(XattrRule::CreateOnly, name, "").unwrap());
    let list = |cookie| Listxattrs(ListxattrsArguments { cookie, max_bytes: 32 });
    let first: XattrNames = it.run(list(0)).unwrap();
    it.run::<()>(Removexattr(first.names[1].clone())).unwrap();
    let second: XattrNames = it.run(list(first.cookie)).unwrap();
    let mut names = [first.names, second.names].concat();
    names.sort();
    assert_eq!(names, all);
}

#[test]
fn version_4_1_knows_no_attribute_of_4_2() {
    const XATTR_SUPPORT: u32 = 82;
    let mut it = Client::new();
    let masked = Attributes { present: bitmap(MODE_UMASK), values: vec![0; 8].into() };
    let (node, name) = (Node::Directory, "d".into());
    let refused = Status::AttributeNotSupported;
    for (operation, expected) in [
        (Create(CreateArguments { node, name, attributes: masked.clone() }), refused),
        (open("a", [3, 0], Some(How::Unchecked(masked.clone()))), refused),
        (Setattr(SetattrArguments { state: it.state, attributes: masked }), refused),
        (Verify(attribute(XATTR_SUPPORT, &true)), refused),
        (Getattr(bitmap(MODE_UMASK)), Status::Ok),
    ] {
        let first = it.server.next_sequence(it.session);
        let mut arguments = compound(&[first, Putrootfh, operation.clone()]).to_vec();
        arguments[7] = 1;
        it.server.begin_compound(arguments.into());
        assert_eq!(Replies::new(it.server.wait().unwrap()).status, expected, "{operation:?}");
    }
}
