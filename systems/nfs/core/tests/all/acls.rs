//! The POSIX ACLs of GFS, through both versions.

use gfs_names::{Change, Command, Mode};
use model::Random;
use nfs::lab::Loopback;
use nfs::wire::v4::{self, Operation};
use nfs::wire::*;
use nfs::{Settings, User};

use crate::support::{call, encode, mount};
use crate::v4::{ACL, attribute, bitmap, run};

fn with_directory() -> (Loopback, FileHandle, v4::SessionId) {
    let mut it = Loopback::new(Settings::default());
    it.volume.apply(Command::new("/d", Change::MakeDirectories(Mode::exactly(0o700))));
    it.volume.apply(Command::new("/d", Change::SetOwner(Some("1".into()), Some("10".into()))));
    let (directory, session) = (mount(&mut it, "/d").unwrap(), it.create_session("a", 1).unwrap());
    (it, directory, session)
}

fn list(entries: &[(u32, u32, u32)]) -> AclList {
    let entries = entries.iter().map(|&(tag, id, permissions)| AclEntry { tag, id, permissions });
    AclList { count: entries.len() as u32, entries: entries.collect() }
}

fn set(it: &mut Loopback, file: &FileHandle, acls: &Acls) -> Status {
    let arguments = encode(&SetaclArguments { file: file.clone(), acls: acls.clone() });
    xdr::decode(it.call(ACL_PROGRAM, ACLPROC3_SETACL, arguments).unwrap()).unwrap()
}

fn get(it: &mut Loopback, file: &FileHandle) -> Acls {
    let arguments = encode(&GetaclArguments { file: file.clone(), parts: 5 });
    match xdr::decode(it.call(ACL_PROGRAM, ACLPROC3_GETACL, arguments).unwrap()).unwrap() {
        GetaclResult::Ok(found) => found.acls,
        GetaclResult::Default(status, _) => panic!("{status:?}"),
    }
}

fn set_v4(it: &mut Loopback, session: v4::SessionId, attributes: v4::Attributes) -> v4::Status {
    let state = v4::StateId { version: 0, client: 0, number: 0 };
    let set = Operation::Setattr(v4::SetattrArguments { state, attributes });
    let all = [Operation::Putrootfh, Operation::Lookup("d".into()), set];
    run::<v4::Bitmap>(it, session, &all).err().unwrap_or(v4::Status::Ok)
}

/// Returns the rights of the owner, a named user and a stranger, each in three groups.
fn rights(it: &mut Loopback, file: &FileHandle) -> Vec<u32> {
    let mut all = Vec::new();
    for (uid, gid) in [1, 2, 3].into_iter().flat_map(|uid| [10, 11, 12].map(|gid| (uid, gid))) {
        it.user = Some(User { uid, gid, ..User::default() });
        let arguments = AccessArguments { file: file.clone(), wanted: 0x3f };
        let AccessResult::Ok(granted) = call(it, NFSPROC3_ACCESS, &arguments) else { panic!() };
        all.push(granted.granted);
    }
    it.user = Some(User::default());
    all
}

#[test]
fn an_acl_returns_as_it_was_set_and_keeps_its_meaning_through_version_4() {
    let ((mut it, directory, session), mut random) = (with_directory(), Random::new(1));
    for _ in 0..100 {
        let mut draw = |flag: u32| {
            let tags = [(1u32, 1), (2, 2), (4, 10), (8, 11), (0x10, 0), (0x20, 0)];
            list(&tags.map(|(tag, id)| (tag | flag, id, random.below(8) as u32)))
        };
        let acls = Acls { parts: 5, access: draw(0), defaults: draw(0x1000) };
        assert_eq!(set(&mut it, &directory, &acls), Status::Ok);
        assert_eq!(get(&mut it, &directory), acls);
        let before = rights(&mut it, &directory);
        let read =
            [Operation::Putrootfh, Operation::Lookup("d".into()), Operation::Getattr(bitmap(ACL))];
        let shown: v4::Attributes = run(&mut it, session, &read).unwrap();
        assert_eq!(set_v4(&mut it, session, shown.clone()), v4::Status::Ok);
        assert_eq!(rights(&mut it, &directory), before, "{acls:?}");
        assert_eq!(run(&mut it, session, &read), Ok(shown), "{acls:?}");
    }
}

#[test]
fn only_the_owner_sets_an_acl_and_only_one_that_gfs_can_obey() {
    let (mut it, directory, session) = with_directory();
    let plain = list(&[(1, 1, 7), (4, 10, 5), (0x10, 0, 5), (0x20, 0, 0)]);
    let acls = Acls { parts: 5, access: plain, defaults: list(&[]) };
    assert_eq!(set(&mut it, &directory, &acls), Status::Ok);
    assert_eq!(get(&mut it, &directory), acls);
    let incomplete = Acls { access: list(&[(1, 1, 7)]), ..acls.clone() };
    assert_eq!(set(&mut it, &directory, &incomplete), Status::Invalid);
    // An audit, an entry that only files inherit, and an unknown user.
    let cases = [
        (2, 0, "OWNER@", v4::Status::AttributeNotSupported),
        (0, 1, "OWNER@", v4::Status::AttributeNotSupported),
        (0, 0, "ann@example.org", v4::Status::BadOwner),
    ];
    for (kind, flags, who, expected) in cases {
        let acl = v4::Acl { entries: vec![v4::Ace { kind, flags, rights: 1, who: who.into() }] };
        assert_eq!(set_v4(&mut it, session, attribute(ACL, &acl)), expected);
    }
    it.user = Some(User { uid: 2, ..User::default() });
    assert_eq!(set(&mut it, &directory, &acls), Status::NotOwner);
}
