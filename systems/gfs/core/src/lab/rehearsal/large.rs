//! A state that exceeds one of each batch: the parts of a checkpoint, the pages of a listing and of
//! a file's chunks, and the steps of a sweep.

use gfs_names::limits::{BATCH, MAX_XATTR_SIZE};
use gfs_names::{Caller, Change, FileId, Layout, Read, Reply, inodes};
use model::Random;
use replica::Machine;

use crate::lab::actions::pick;
use crate::lab::scripts::{by_number, find};
use crate::metadata::{Applied, Command, Metadata, Query};
use crate::witness::{Checked, require};

const LAYOUT: Layout = Layout { replication: 2, chunk_size: 1 };

/// Each chunk has two entries, and a part of the table has 8,192.
const CHUNKS: u64 = 4200;

/// So many extended attributes exceed the 256 KiB of a part of the namespace.
const XATTRS: usize = 20;

pub fn rehearse(random: &mut Random, log: &mut Vec<String>) -> Checked {
    let mut state = Metadata::default();
    let mut change = |command| _ = state.apply(Command::Names(command), 0);
    let count = BATCH + pick(&[0, 1, 50], random);
    let names = Vec::from_iter((0..count).map(|index| format!("{index:04}")));
    log.push(format!("create {count} files, one with {CHUNKS} chunks"));
    change(gfs_names::Command::new("/", Change::Upgrade));
    for name in &names {
        change(gfs_names::Command::create(&format!("/d/{name}"), LAYOUT));
    }
    for index in 0..XATTRS {
        let (name, value) = (format!("user.{index}"), vec![0; MAX_XATTR_SIZE - 2].into());
        let xattr = Change::SetXattr { name, value, may_create: true, may_replace: false };
        change(gfs_names::Command::new("/d", xattr));
    }
    let file = find(&state, "/d/0999").ok_or("a file is missing")?;
    let length = inodes::Settings { length: Some(CHUNKS), ..Default::default() };
    state.apply(by_number(0, file, 0, LAYOUT, inodes::Change::Set(length, None)), 0);
    state.check_parts(Metadata::default())?;
    check_listing(&state, &names)?;
    check_places(&state, file, random.below(CHUNKS))?;

    log.push("purge them".into());
    state.apply(Command::Names(gfs_names::Command::purge("/d")), 0);
    for _ in 0..=2 * count / BATCH {
        if let Some((_, sweep)) = state.due() {
            state.apply(sweep, 0);
        }
    }
    let left = (state.names().counts(), state.table.totals.chunks, state.due());
    require!(left == ((0, 1), 0, None), "the sweeps leave {left:?}");
    state.check()
}

fn check_listing(state: &Metadata, mut rest: &[String]) -> Checked {
    let mut after = String::new();
    while !rest.is_empty() {
        let read = Read::List(after);
        let query = gfs_names::Query { caller: Caller::superuser(), path: "/d".into(), read };
        let Reply::Listing(page, remaining) = state.names().query(&query, &state.table) else {
            return Err("the directory cannot be listed".into());
        };
        let listed = Vec::from_iter(page.into_iter().map(|it| it.name));
        rest = rest.strip_prefix(&listed[..]).ok_or("a page of the listing has other names")?;
        require!(remaining == rest.len() as u64, "{remaining} names are said to remain");
        after = listed.last().ok_or("a page of the listing is empty")?.clone();
    }
    Ok(())
}

/// Checks that the pages of chunks cover the bytes before an end, and no others.
fn check_places(state: &Metadata, file: FileId, end: u64) -> Checked {
    let mut start = 0;
    while start < end {
        let Applied::Places(places) = state.query(&Query::Places { file, start, end }) else {
            return Err("the chunks cannot be listed".into());
        };
        require!(!places.is_empty(), "the chunks end at {start}");
        for place in places {
            require!(place.start == start && start < end, "a chunk at {} is listed", place.start);
            start += place.length;
        }
    }
    Ok(())
}
