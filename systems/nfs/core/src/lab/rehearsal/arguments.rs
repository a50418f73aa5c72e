//! Single calls with arguments at and beyond their limits, and with any reply of GFS.

use std::net::SocketAddr;

use bytes::Bytes;
use gfs_names::inodes::{
    self, Change, Error, Operation, Outcome, Reply, RequestId, Space, Type, Versions,
};
use model::Random;

use super::{Checked, Reaction, begin, call, finish, pick, status};
use crate::ids::{Ids, NOBODY};
use crate::lab::ensure;
use crate::lab::identity::{ROOT, handle};
use crate::lab::session::{bytes, opaque};
use crate::wire::*;
use crate::{Call, Gateway, Settings, User};

const STEPS: usize = 40;

/// The limits that the manual states.
const MEBIBYTE: u32 = 1 << 20;
const LONGEST_FILE: u64 = 1 << 62;

/// The errors of GFS, each with its number in RFC 1813 §2.6.
const ERRORS: [(Error, u32); 17] = [
    (Error::NotOwner, 1),
    (Error::NotFound, 2),
    (Error::Missing, 5),
    (Error::Denied, 13),
    (Error::Exists, 17),
    (Error::NotDirectory, 20),
    (Error::IsDirectory, 21),
    (Error::Invalid, 22),
    (Error::TooLarge, 27),
    (Error::NoSpace, 28),
    (Error::ReadOnly, 30),
    (Error::TooManyLinks, 31),
    (Error::NameTooLong, 63),
    (Error::NotEmpty, 66),
    (Error::Stale, 70),
    (Error::Changed, 10002),
    (Error::Busy, 10008),
];

pub fn rehearse(random: &mut Random, _: &mut Vec<String>) -> Checked {
    let [users, groups] = users_and_groups();
    let settings = Settings { users, groups, ..Settings::default() };
    for _ in 0..STEPS {
        let gateway = &mut Gateway::new(settings.clone().into(), random.bits(), None);
        match random.below(8) {
            0 => check_write(gateway, random)?,
            1 => check_read(gateway, random)?,
            2 => check_attributes(gateway, random)?,
            3 => check_reply(gateway, random)?,
            4 => check_handles(gateway, random)?,
            5 => check_sizes(gateway)?,
            _ => check_ids(gateway, random)?,
        }
    }
    Ok(())
}

/// Returns files of users and groups in which a name and a number occur twice.
pub fn users_and_groups() -> [Ids; 2] {
    let users = "root:x:0:5\ntoor:x:0\n# bob:x:1001\nadmin:x:7\nalice:x:1000\nalice:x:1001";
    [users, "wheel:x:0:\nstaff:x:100:alice"].map(|it| Ids::parse(it).expect("The lines are valid."))
}

/// Returns the reply about a file with a length.
pub fn reply(length: u64) -> Reply {
    let file = inodes::Attributes {
        file: ROOT,
        kind: Type::File,
        mode: 0o7644,
        links: 1,
        owner: String::new(),
        group: String::new(),
        length,
        accessed: 1,
        modified: 2,
        changed: 3,
        permissions: 7,
        stored: None,
    };
    let own = Versions { before: Some(file.clone()), after: Some(file) };
    Reply { result: Ok(Outcome::Done), own, other: Versions::default() }
}

fn from_root(procedure: u32, arguments: Bytes) -> Call {
    call(([127, 0, 0, 1], 700).into(), Some(User::default()), (procedure, arguments))
}

/// Makes a call that must reach GFS, and returns its result after a reply.
fn exchange(gateway: &mut Gateway, procedure: u32, reply: Reply) -> Result<Bytes, String> {
    match begin(gateway, &from_root(procedure, opaque(&handle(ROOT))))? {
        Reaction::Sends(ticket, ..) => finish(gateway, ticket, reply, Bytes::new()),
        Reaction::Refuses(status) => Err(format!("procedure {procedure} fails with {status:?}")),
    }
}

fn draw_span(random: &mut Random) -> Span {
    let count = if random.chance(1, 16) { MEBIBYTE } else { 1 } + random.below(3) as u32 - 1;
    let offset = pick(&[0, 5, 5, LONGEST_FILE - 1, LONGEST_FILE, u64::MAX], random);
    Span { file: handle(ROOT), offset, count }
}

fn check_write(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let span = draw_span(random);
    let Span { offset, count, .. } = span;
    let length = (count + random.below(3) as u32).saturating_sub(1);
    let (stability, data) = (Stability::FileSync, vec![b'x'; length as usize].into());
    let write = from_root(NFSPROC3_WRITE, bytes(&WriteArguments { span, stability, data }));
    let is_too_far = u128::from(offset) + u128::from(count) > LONGEST_FILE.into();
    let is_right = match begin(gateway, &write)? {
        Reaction::Refuses(Status::Invalid) => length < count,
        Reaction::Refuses(status) => status == Status::TooLarge && is_too_far,
        Reaction::Sends(ticket, request, data) => {
            let (taken, at) = (count.min(MEBIBYTE), if count == 0 { 0 } else { offset });
            let result = finish(gateway, ticket, reply(9), Bytes::new())?;
            let Ok(WriteResult::Ok(written)) = xdr::decode(result) else {
                return Err("a WRITE fails, although GFS has stored it".into());
            };
            // Other writes may lie between the two states, so a client must not keep its cache.
            ensure!(written.transition.before.is_none(), "a WRITE names the state before it");
            let Operation::Write(_, start, size) = request.operation else {
                return Err(format!("a WRITE becomes `{request}`"));
            };
            let counts = [size, data.len() as u32, written.count];
            start == at && counts == [taken; 3] && length >= count && !is_too_far
        }
    };
    ensure!(is_right, "a WRITE of {count} of {length} bytes at {offset} goes wrong");
    Ok(())
}

fn check_read(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let span = draw_span(random);
    let (offset, asked) = (span.offset, span.count.min(MEBIBYTE));
    let Reaction::Sends(ticket, request, _) =
        begin(gateway, &from_root(NFSPROC3_READ, bytes(&span)))?
    else {
        return Err(format!("a READ of {span:?} is refused"));
    };
    ensure!(request.operation == Operation::Read(offset, asked), "{span:?} becomes `{request}`");
    // The file may have been cut after its length was read.
    let found = if random.chance(1, 4) { asked / 2 } else { asked };
    let length = offset.saturating_add(u64::from(asked) + random.below(2));
    let result = finish(gateway, ticket, reply(length), vec![0; found as usize].into())?;
    let is_end = found < asked || offset.saturating_add(asked.into()) == length;
    let Ok(ReadResult::Ok(content)) = xdr::decode(result) else {
        return Err("a READ fails, although GFS has answered it".into());
    };
    let is_right = (content.count, content.is_end) == (found, is_end);
    ensure!(is_right, "a READ of {span:?} finds {found} of {length} bytes, and says otherwise");
    Ok(())
}

fn check_attributes(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let [time, guard] = [(); 2].map(|()| {
        let nanoseconds = pick(&[0, 999_999_999, 999_999_999, 1_000_000_000], random);
        Time { seconds: pick(&[0, u32::MAX], random), nanoseconds }
    });
    let (mode, size) = (random.below(1 << 16) as u32, LONGEST_FILE + random.below(3) - 1);
    let [uid, gid] = [(); 2].map(|()| pick(&[0, u32::MAX], random));
    let attributes = NewAttributes {
        mode: Some(mode.into()),
        uid: Some(uid.into()),
        gid: Some(gid.into()),
        size: Some(size.into()),
        accessed: NewTime::Server,
        modified: NewTime::Client(time),
    };
    let arguments = SetattrArguments { file: handle(ROOT), attributes, guard: Some(guard.into()) };
    let nanos = |it: Time| {
        let is_valid = it.nanoseconds < 1_000_000_000;
        is_valid.then(|| u64::from(it.seconds) * 1_000_000_000 + u64::from(it.nanoseconds))
    };
    let expected = inodes::Settings {
        mode: Some((mode % 0o10000) as u16),
        owner: (uid == 0).then(|| "root".into()),
        group: (gid == 0).then(|| "wheel".into()),
        length: Some(size),
        accessed: Some(inodes::Time::Now),
        modified: nanos(time).map(inodes::Time::At),
    };
    let reaction = begin(gateway, &from_root(NFSPROC3_SETATTR, bytes(&arguments)))?;
    let is_right = match &reaction {
        Reaction::Refuses(Status::Invalid) => nanos(time).is_none(),
        Reaction::Refuses(status) => *status == Status::TooLarge && size > LONGEST_FILE,
        Reaction::Sends(_, request, _) => {
            // No file has the time of a malformed guard.
            let change = Change::Set(expected, Some(nanos(guard).unwrap_or(u64::MAX)));
            let is_valid = nanos(time).is_some() && size <= LONGEST_FILE;
            is_valid && matches!(&request.operation, Operation::Change(_, it) if *it == change)
        }
    };
    ensure!(is_right, "{arguments:?} leads to {reaction:?}");
    Ok(())
}

/// Checks that errors, owners, modes and times keep their meaning.
fn check_reply(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let (error, number) = pick(&ERRORS, random);
    let result = exchange(gateway, NFSPROC3_GETATTR, error.into())?;
    ensure!(result[..] == number.to_be_bytes(), "{error} becomes {:?}", status(&result));
    let owners = [("", 0), ("toor", 0), ("alice", 1000), ("4711", 4711), ("stranger", NOBODY)];
    let ((owner, uid), mut reply) = (pick(&owners, random), reply(1));
    reply.own.after.iter_mut().for_each(|it| it.owner = owner.into());
    let Ok(GetattrResult::Ok(it)) = xdr::decode(exchange(gateway, NFSPROC3_GETATTR, reply)?) else {
        return Err("a GETATTR fails".into());
    };
    let times = [it.accessed, it.modified, it.changed].map(|time| time.nanoseconds);
    let is_right = (it.uid, it.mode, times) == (uid, 0o7644, [1, 2, 3]) && it.used >= it.size;
    ensure!(is_right, "a file of {owner:?} has {it:?}");
    Ok(())
}

/// Checks that a handle with a changed byte or length reaches no file of the same volume.
fn check_handles(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let mut wrong = handle(ROOT).to_vec();
    match random.below(18) as usize {
        16 => wrong.push(0),
        17 => _ = wrong.pop(),
        index => wrong[index] ^= 1,
    }
    let [own, wrong] =
        [handle(ROOT), wrong.into()].map(|directory| Place { directory, name: "f".into() });
    let (procedure, arguments) = match random.below(2) {
        0 => (NFSPROC3_LOOKUP, bytes(&wrong)),
        _ => (NFSPROC3_RENAME, bytes(&RenameArguments { from: own, to: wrong.clone() })),
    };
    if let Reaction::Sends(_, request, _) = begin(gateway, &from_root(procedure, arguments))? {
        ensure!(request.scope.volume != gfs_model::VOLUME, "{wrong:?} leads to `{request}`");
    }
    Ok(())
}

fn check_sizes(gateway: &mut Gateway) -> Checked {
    let space = Space { bytes: 4, free_bytes: 3, files: 2, free_files: 1 };
    let usage = exchange(
        gateway,
        NFSPROC3_FSSTAT,
        Reply { result: Ok(Outcome::Space(space)), ..reply(0) },
    )?;
    let Ok(FsstatResult::Ok(Usage { bytes, files, .. })) = xdr::decode(usage) else {
        return Err("an FSSTAT fails".into());
    };
    let found =
        [bytes.total, bytes.free, bytes.available, files.total, files.free, files.available];
    ensure!(found == [4, 3, 3, 2, 1, 1], "an FSSTAT shows {space:?} as {found:?}");
    let Ok(FsinfoResult::Ok(it)) = xdr::decode(exchange(gateway, NFSPROC3_FSINFO, reply(0))?)
    else {
        return Err("an FSINFO fails".into());
    };
    let limits = (it.read.maximum, it.write.maximum, it.max_file_size);
    ensure!(limits == (MEBIBYTE, MEBIBYTE, LONGEST_FILE), "an FSINFO shows the limits {limits:?}");
    Ok(())
}

/// Checks that two calls share a recorded result exactly if one can be a retry of the other.
fn check_ids(gateway: &mut Gateway, random: &mut Random) -> Checked {
    let removal = |name: &str| {
        let place = Place { directory: handle(ROOT), name: name.to_string().into() };
        from_root(NFSPROC3_REMOVE, bytes(&place))
    };
    let user = User { uid: 5, gid: 6, gids: vec![7], machine: vec![8] };
    let first = Call { user: Some(user.clone()), ..removal("f") };
    let mut second = first.clone();
    let difference = random.below(9);
    match difference {
        0 => second.client.set_port(701),
        1 => second.client = SocketAddr::from(([127, 0, 0, 2], 700)),
        2 => second.xid ^= 1 << random.below(32),
        3 => second.procedure = NFSPROC3_RMDIR,
        4 => second = Call { user: Some(user), ..removal("g") },
        5 => second.user = Some(User { uid: 6, ..user }),
        6 => second.user = Some(User { gid: 5, ..user }),
        7 => second.user = Some(User { gids: vec![8], ..user }),
        _ => second.user = Some(User { machine: vec![9], ..user }),
    }
    let mut id = |call: &Call| -> Result<RequestId, String> {
        match begin(gateway, call)? {
            Reaction::Sends(_, inodes::Request { operation: Operation::Change(id, _), .. }, _) => {
                Ok(id)
            }
            other => Err(format!("a removal leads to {other:?}")),
        }
    };
    let is_same = id(&first)? == id(&second)?;
    ensure!(is_same == (difference == 0), "{first:?} and {second:?} have the wrong ids");
    Ok(())
}
