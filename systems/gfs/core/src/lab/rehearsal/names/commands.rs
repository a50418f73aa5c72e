//! The random users, paths and changes of a rehearsal. Most paths fit their change.

use gfs_names::acl::{Class, Entry};
use gfs_names::inodes::{self, Creation, Settings, Time};
use gfs_names::{AclChange, Caller, Change, Layout, Mode, RenameOptions, Special};
use model::Random;

use crate::lab::actions::pick;
use crate::lab::rehearsal::tree::{Id, Kind, Node, ROOT, SNAPSHOTS, Tree};

pub const LAYOUT: Layout = Layout { replication: 2, chunk_size: 4 };

/// One name begins with another, so that a prefix of a path is not always an ancestor.
pub const NAMES: [&str; 3] = ["a", "ab", "c"];
const USERS: [&str; 2] = ["ann", "bob"];
const GROUPS: [&str; 2] = ["staff", "guests"];
const MODES: [u16; 10] = [0o777, 0o777, 0o777, 0o1777, 0o775, 0o755, 0o766, 0o733, 0o707, 0o570];

pub fn caller(random: &mut Random) -> Caller {
    let (user, groups) = match random.below(5) {
        0 => return Caller::superuser(),
        1 | 2 => (USERS[0], &GROUPS[..1]),
        _ => (USERS[1], &GROUPS[..]),
    };
    let groups = groups.iter().rev().map(|group| group.to_string()).collect();
    Caller { user: user.into(), groups, is_superuser: false }
}

/// Returns the path of any node, also in a snapshot.
pub fn existing(tree: &Tree, random: &mut Random) -> String {
    any_path(tree, true, |_| true, random)
}

/// Returns a change by path, with its path.
pub fn by_path(tree: &Tree, random: &mut Random) -> (String, Change) {
    let mode = Mode::exactly(pick(&MODES, random));
    let [first, second] = [(); 2].map(|()| random.chance(1, 2));
    let (new, any) =
        (new_path(tree, random), any_path(tree, random.chance(1, 10), |_| true, random));
    let file = any_path(tree, false, |node| node.kind == Kind::File, random);
    match random.below(36) {
        0..4 => (new, Change::MakeDirectories(mode)),
        4..8 => (
            new,
            Change::Create { mode, layout: LAYOUT, overwrites: first, creates_parents: second },
        ),
        8 | 9 => (any, Change::Rename(new, None)),
        10 | 11 => (
            any,
            Change::Rename(new, Some(RenameOptions { overwrites: first, is_to_trash: second })),
        ),
        12..15 => (any, Change::Delete { is_recursive: first, purges: random.chance(1, 4) }),
        15..18 => {
            let deletion =
                tree.trash.iter().nth(random.below(tree.trash.len().max(1) as u64) as usize);
            let (id, path) = deletion.map_or((1, any.clone()), |(id, it)| (*id, it.path.clone()));
            let path = if random.chance(1, 4) { any } else { path };
            let undelete =
                Change::Undelete { id: first.then_some(id), destination: second.then_some(new) };
            (path, if random.chance(1, 4) { Change::Purge } else { undelete })
        }
        18 => (existing(tree, random), Change::CloneTo(new)),
        19 => {
            let source = |_| any_path(tree, false, |node| node.length > 0, random);
            (file, Change::Concat((0..=u8::from(first)).map(source).collect()))
        }
        20 => (file, Change::Truncate(random.below(8))),
        21 => (file, Change::SetReplication(1 + random.below(3) as u8)),
        22 if first => (file, Change::LinkTo(new)),
        22 if second => (new, Change::MakeSpecial(Special::Symlink("a".into()))),
        22..27 => snapshot_change(tree, random),
        _ => (any, attribute_change(random)),
    }
}

/// Returns a change by number, after the paths of its file and of its other directory.
pub fn by_number(tree: &Tree, random: &mut Random) -> (String, String, inodes::Change) {
    let [path, other] = [(); 2].map(|()| any_path(tree, false, Node::is_directory, random));
    let file = any_path(tree, random.chance(1, 10), |node| node.kind == Kind::File, random);
    let any = any_path(tree, false, |_| true, random);
    let (parent, name) = any.rsplit_once('/').expect("A path begins with a slash.");
    let (parent, name) =
        (if parent.is_empty() { "/" } else { parent }.to_string(), name.to_string());
    let name = if name.is_empty() { NAMES[0].into() } else { name };
    let (new, keeps) = (pick(&NAMES, random).to_string(), random.chance(2, 3));
    let set = |settings| inodes::Change::Set(settings, None);
    let none = Settings::default();
    let (path, change) = match random.below(18) {
        0..3 | 16 => {
            let creation = match random.below(5) {
                0 => Creation::AnyFile,
                1 => Creation::NewFile,
                2 => Creation::Directory,
                _ => Creation::ExclusiveFile(random.below(2)),
            };
            (
                path,
                inodes::Change::Create(
                    new,
                    creation,
                    Settings { mode: Some(pick(&MODES, random)), ..none },
                ),
            )
        }
        3..5 => (parent, inodes::Change::Remove { name, is_directory: random.chance(1, 3), keeps }),
        5..8 => {
            return (
                parent,
                other,
                inodes::Change::Rename { from: name, directory: 0, to: new, keeps },
            );
        }
        8 => return (file, other, inodes::Change::Link { directory: 0, name: new }),
        9..12 => (file, set(Settings { length: Some(random.below(10)), ..none })),
        12 => (any, set(Settings { mode: Some(mode_with_set_id(random)), ..none })),
        13 if keeps => (any, set(Settings { group: Some(pick(&GROUPS, random).into()), ..none })),
        13 => (any, set(Settings { owner: Some(pick(&USERS, random).into()), ..none })),
        17 => {
            let modified = Some(pick(&[Time::Now, Time::At(7_000_000)], random));
            (any, set(Settings { modified, ..none }))
        }
        14 => (file, inodes::Change::Prepare(random.below(10))),
        _ => (file, inodes::Change::Wrote),
    };
    (path.clone(), path, change)
}

fn snapshot_change(tree: &Tree, random: &mut Random) -> (String, Change) {
    let [name, other] = [(); 2].map(|()| pick(&["s", "t"], random).to_string());
    let allowing = any_path(tree, false, |node| node.snapshots.is_some(), random);
    let is_first = tree.below(ROOT).iter().all(|id| tree.nodes[*id].snapshots.is_none());
    match random.below(10) {
        choice if choice == 0 || is_first => {
            (any_path(tree, false, Node::is_directory, random), Change::AllowSnapshots)
        }
        1 => (allowing, Change::DisallowSnapshots),
        2 => (allowing, Change::RenameSnapshot(name, other)),
        3..6 => (allowing, Change::DeleteSnapshot(name)),
        _ => (allowing, Change::CreateSnapshot(name)),
    }
}

fn attribute_change(random: &mut Random) -> Change {
    let [first, second] = [(); 2].map(|()| random.chance(2, 3));
    let (user, group) = (pick(&USERS, random).to_string(), pick(&GROUPS, random).to_string());
    let name = pick(&["user.x", "user.x", "trusted.y"], random).to_string();
    let (class, named) =
        if first { (Class::User, user.clone()) } else { (Class::Group, group.clone()) };
    let permissions = pick(&[7, 7, 5, 2, 0], random);
    let entries = vec![Entry { is_default: false, class, name: named, permissions }];
    match random.below(14) {
        0..3 => Change::SetPermission(mode_with_set_id(random)),
        3..5 => Change::SetOwner((!first).then_some(user), second.then_some(group)),
        5 => Change::SetTimes(first.then_some(7), second.then_some(9)),
        6 if first == second => Change::Acl(AclChange::Replace(whole_acl(entries, random))),
        6..8 => Change::Acl(AclChange::Modify(entries)),
        8 => Change::Acl(AclChange::Remove(entries)),
        9 => Change::Acl(AclChange::RemoveAll),
        10 => Change::RemoveXattr(name),
        _ => Change::SetXattr {
            name,
            value: vec![permissions].into(),
            may_create: first,
            may_replace: second,
        },
    }
}

/// Adds the entries of the owner, its group and the others, in this order.
fn whole_acl(mut entries: Vec<Entry>, random: &mut Random) -> Vec<Entry> {
    for class in [Class::User, Class::Group, Class::Other] {
        let permissions = pick(&[7, 7, 5, 0], random);
        entries.push(Entry { is_default: false, class, name: String::new(), permissions });
    }
    entries
}

fn mode_with_set_id(random: &mut Random) -> u16 {
    pick(&MODES, random) | pick(&[0, 0, 0, 0o2000, 0o6000], random)
}

/// Returns a path in a directory, or sometimes below a missing one.
fn new_path(tree: &Tree, random: &mut Random) -> String {
    let is_any = random.chance(1, 12);
    let parent = any_path(tree, is_any, |node| is_any || node.is_directory(), random);
    let mut path = format!("{}/{}", parent.trim_end_matches('/'), pick(&NAMES, random));
    if random.chance(1, 6) {
        path = format!("{path}/{}", pick(&NAMES, random));
    }
    path
}

/// Returns the path of a node that fits, or the root if there is none.
pub fn any_path(
    tree: &Tree,
    enters_snapshots: bool,
    fits: impl Fn(&Node) -> bool,
    random: &mut Random,
) -> String {
    let mut rest: Vec<(String, Id)> = vec![(String::new(), ROOT)];
    let (mut chosen, mut count) = (String::new(), 0);
    while let Some((path, id)) = rest.pop() {
        let node = &tree.nodes[id];
        rest.extend(node.entries.iter().map(|(name, id)| (format!("{path}/{name}"), *id)));
        if enters_snapshots {
            let snapshots = node.snapshots.iter().flatten();
            rest.extend(snapshots.map(|(name, id)| (format!("{path}/{SNAPSHOTS}/{name}"), *id)));
        }
        if fits(node) {
            count += 1;
            if random.chance(1, count) {
                chosen = path;
            }
        }
    }
    if chosen.is_empty() { "/".into() } else { chosen }
}
