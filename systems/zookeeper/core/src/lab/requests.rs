//! Random requests of every kind, on a few znodes that all clients contend for.

use model::Random;

use super::tree_model::{INVALID_PATHS, LIMITED, MAX_BYTES, MAX_ZNODES, USAGE, invalid_ids, split};
use crate::acl::{ALL, Acl, Id};
use crate::path::{CONFIG, QUOTA};
use crate::request::{ANY_VERSION, Create, Lifetime, Read, Request, Transaction, WatchKind, Write};
use crate::response::{Content, Zxid};

/// One path begins with the letters of another, without being below it.
const PATHS: [&str; 8] = [LIMITED, LIMITED, "/t/x", "/t/x", "/t/x/y", "/t/xy", "/tu", "/tu/v"];

/// Data of this size has an entry of its own.
static LARGE: [u8; 1_100] = [b'x'; 1_100];

/// Data of this size fills a part of a snapshot.
pub static HUGE: [u8; 270_000] = [0; 270_000];

/// Returns whether only the reference model can judge a path.
pub fn is_contended(path: &str) -> bool {
    path.starts_with(LIMITED) || path.starts_with("/zookeeper")
}

/// Draws a request of a client that has seen this transaction.
pub fn draw(seen: Zxid, random: &mut Random) -> Request {
    use WatchKind::{Absent, Children, Data, Persistent, Recursive};
    let path = pick(&PATHS, random).to_string();
    let kind = pick(&[None, Some(Data), Some(Children), Some(Persistent), Some(Recursive)], random);
    match random.below(48) {
        0..20 => write(random).into(),
        20..24 => multi((0..random.below(4)).map(|_| write(random)).collect()),
        24 if random.chance(1, 2) => set_quota(),
        25 => Request::Read(Read::GetData(USAGE.into(), true)),
        26 => Request::MultiRead(vec![read(random), read(random)]),
        27 | 28 => Request::AddWatch(path, pick(&[Persistent, Recursive], random)),
        29 => Request::CheckWatch(path, kind),
        30 => Request::RemoveWatch(path, kind),
        31 | 32 => Request::RestoreWatches(
            seen - random.below(12) as Zxid,
            vec![(path, kind.unwrap_or(Absent))],
        ),
        33 | 34 => Request::Login(vec![user(random)]),
        35 => pick(&[Request::WhoAmI, Request::Reconfigure(Box::default())], random),
        36 | 37 => Request::Sync,
        38 => draw_unusual(random),
        _ => Request::Read(read(random)),
    }
}

/// Returns a write after which a snapshot has several parts.
pub fn huge_write() -> Request {
    Write::Create(Create::new("/tu", Some(HUGE[..].into()))).into()
}

/// Draws a request about the root, or about another znode that always exists.
fn draw_unusual(random: &mut Random) -> Request {
    let root = String::from("/");
    match random.below(6) {
        0 => Request::AddWatch(root, WatchKind::Recursive),
        1 => Request::Read(Read::GetChildren(root, true)),
        2 => Request::Read(Read::CountDescendants(root)),
        3 => Request::Read(Read::GetEphemerals(root)),
        4 => Write::Delete(pick(&[QUOTA, CONFIG], random).into(), ANY_VERSION).into(),
        _ => Write::Check(root, 0).into(),
    }
}

fn write(random: &mut Random) -> Write {
    use Lifetime::{Container, Ephemeral, Persistent, Ttl};
    let paths: &[&str] = if random.chance(1, 30) { &INVALID_PATHS } else { &PATHS };
    let path = pick(paths, random).to_string();
    let version = pick(&[ANY_VERSION, ANY_VERSION, ANY_VERSION, 0, 1], random);
    match random.below(16) {
        0..7 => {
            let ttl = Ttl(200 * random.below(8) as i64);
            let lifetime = pick(&[Persistent, Persistent, Ephemeral, Container, ttl], random);
            let is_sequential = random.chance(1, 10);
            Write::Create(Create {
                path,
                data: data(random),
                acl: list(random),
                lifetime,
                is_sequential,
            })
        }
        7..11 => Write::Delete(path, version),
        11..14 => Write::SetData(path, data(random), version),
        14 => Write::SetAcl(path, list(random), version),
        _ => Write::Check(path, version),
    }
}

fn read(random: &mut Random) -> Read {
    let path = pick(&PATHS, random).to_string();
    let watches = random.chance(2, 3);
    match random.below(9) {
        0 | 1 => Read::Exists(path, watches),
        2 | 3 => Read::GetData(path, watches),
        4 | 5 => Read::GetChildren(path, watches),
        6 => Read::GetAcl(path),
        7 => Read::CountDescendants(path),
        _ => Read::GetEphemerals(path),
    }
}

fn set_quota() -> Request {
    let parent = split(USAGE).0;
    let limits =
        format!("count=-1,bytes=-1=;byteHardLimit={MAX_BYTES};countHardLimit={MAX_ZNODES}");
    let creations = [
        Create::new(parent, None),
        Create::new(format!("{parent}/zookeeper_limits"), Some(limits.into())),
        Create::new(USAGE, None),
    ];
    multi(creations.map(Write::Create).into())
}

fn multi(writes: Vec<Write>) -> Request {
    Request::Transaction(Transaction::Multi(writes))
}

fn data(random: &mut Random) -> Content {
    match random.below(10) {
        0 => None,
        1 => Some("".into()),
        2 => Some(LARGE[random.below(100) as usize..].into()),
        _ => Some(random.below(300).to_string().into()),
    }
}

fn list(random: &mut Random) -> Vec<Acl> {
    let others = Acl { permissions: random.below(ALL as u64) as i32, id: Id::Anyone };
    let address = Id::Ip(pick(&["10.0.0.2", "10.0.1.0/24"], random).into());
    match random.below(28) {
        0 => Vec::new(),
        7 => vec![others, Acl { permissions: ALL, id: pick(&invalid_ids(), random) }],
        8 | 9 => vec![others.clone(), Acl { permissions: ALL, id: address }, others],
        1..3 => vec![others, Acl { permissions: ALL, id: Id::Creator }],
        3..7 => vec![others, Acl { permissions: ALL, id: user(random) }],
        _ => vec![Acl::OPEN],
    }
}

fn user(random: &mut Random) -> Id {
    pick(&[Id::Digest("one:hash".into()), Id::Sasl("two".into())], random)
}

fn pick<T: Clone>(choices: &[T], random: &mut Random) -> T {
    choices[random.below(choices.len() as u64) as usize].clone()
}
