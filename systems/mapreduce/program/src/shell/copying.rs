//! The commands that copy and move files. A copy appears whole or not at all.

use std::io::{self, BufWriter, Write};

use super::files;
use super::reading::{BLOCK, open};
use super::session::{Item, Session, exists, missing, refusal};
use crate::net::token::random;
use crate::storage::{DefaultFs, Deletion, Location};

/// A place that need not exist, with its path as the user would write it.
struct Target {
    location: Location,
    shown: String,
}

impl Target {
    fn join(&self, name: &str) -> Target {
        let shown = format!("{}/{name}", self.shown.trim_end_matches('/'));
        Target { location: self.location.join(name), shown }
    }
}

pub fn put(session: &Session) -> io::Result<()> {
    if let [source, path] = &session.operands[..]
        && source == "-"
    {
        let target = target(session, path, &session.default_fs)?;
        check_vacant(session, &target)?;
        session.storage.create_folder(&target.location.parent())?;
        let fill = |file: &mut dyn Write| io::copy(&mut io::stdin().lock(), file).map(drop);
        return write(session, &target, session.has("f"), fill);
    }
    transfer(session, &DefaultFs::default(), &session.default_fs, copy)
}

pub fn move_from_local(session: &Session) -> io::Result<()> {
    transfer(session, &DefaultFs::default(), &session.default_fs, |session, source, target| {
        copy(session, source, target)?;
        session.storage.delete(&source.location, Deletion::Recoverable)
    })
}

pub fn get(session: &Session) -> io::Result<()> {
    transfer(session, &session.default_fs, &DefaultFs::default(), copy)
}

pub fn cp(session: &Session) -> io::Result<()> {
    transfer(session, &session.default_fs, &session.default_fs, copy)
}

pub fn mv(session: &Session) -> io::Result<()> {
    transfer(session, &session.default_fs, &session.default_fs, |session, source, target| {
        if source.location.is_in_gfs != target.location.is_in_gfs {
            return Err(refusal(&source.shown, "Does not match target filesystem"));
        }
        match session.storage.rename(&source.location, &target.location)? {
            true => session.storage.sync_folder(&target.location.parent()),
            false if session.attributes(&target.location)?.is_some() => Err(exists(&target.shown)),
            false => Err(missing(&source.shown)),
        }
    })
}

pub fn getmerge(session: &Session) -> io::Result<()> {
    let (path, sources) = session.operands.split_last().expect("It has two operands.");
    let mut parts = Vec::new();
    for item in find_all(session, sources, &session.default_fs)? {
        match item.attributes.is_directory {
            true => parts.extend(session.children(&item)?),
            false => parts.push(item),
        }
    }
    parts.retain(|part| !part.attributes.is_directory);
    if session.has("skip-empty-file") {
        parts.retain(|part| part.attributes.length > 0);
    }
    let target = target(session, path, &DefaultFs::default())?;
    session.storage.create_folder(&target.location.parent())?;
    write(session, &target, true, |file| {
        parts.iter().try_for_each(|part| {
            io::copy(&mut open(session, part)?, file)?;
            file.write_all(if session.has("nl") { b"\n" } else { b"" })
        })
    })
}

pub fn append_to_file(session: &Session) -> io::Result<()> {
    let (path, sources) = session.operands.split_last().expect("It has two operands.");
    let reads_input = sources == ["-"];
    let sources = if reads_input { &[] } else { sources };
    let items = find_all(session, sources, &DefaultFs::default())?;
    let Target { location, .. } = target(session, path, &session.default_fs)?;
    if let Some(item) = items.iter().find(|item| item.location == location) {
        return Err(refusal(&item.shown, "cannot be appended to itself"));
    }
    let storage = &session.storage;
    if session.attributes(&location)?.is_none() {
        storage.create_folder(&location.parent())?;
        storage.create_replicated(&location, session.replication)?.close()?;
    }
    if reads_input {
        return files::append(storage, &location, &mut io::stdin().lock());
    }
    items.iter().try_for_each(|item| files::append(storage, &location, &mut open(session, item)?))
}

/// Acts on each source with its target: the last operand, or a name in that if it is a directory.
fn transfer(
    session: &Session,
    from: &DefaultFs,
    to: &DefaultFs,
    act: impl Fn(&Session, &Item, &Target) -> io::Result<()>,
) -> io::Result<()> {
    let (path, sources) = match &session.operands[..] {
        [sources @ .., path] if !sources.is_empty() => (&**path, sources),
        sources => (".", sources),
    };
    let items = find_all(session, sources, from)?;
    let last = target(session, path, to)?;
    let needs_directory = items.len() > 1 || path.ends_with('/') || path == ".";
    let is_directory = match session.attributes(&last.location)? {
        Some(found) if needs_directory && !found.is_directory => {
            return Err(refusal(path, "Is not a directory"));
        }
        Some(found) => found.is_directory,
        None if needs_directory || session.attributes(&last.location.parent())?.is_none() => {
            return Err(missing(path));
        }
        None => false,
    };
    for item in &items {
        let inner = last.join(item.location.name());
        let target = if is_directory { &inner } else { &last };
        let is_within = item.location.is_in_gfs == target.location.is_in_gfs
            && resolved(&target.location).starts_with(&resolved(&item.location));
        session.report(match is_within {
            true => Err(refusal(&item.shown, "cannot be copied or moved into itself")),
            false => act(session, item, target),
        });
    }
    Ok(())
}

/// Returns a path with a slash at its end, and without the local links that lead to its parent.
fn resolved(at: &Location) -> String {
    let real = |at: &Location| std::fs::canonicalize(&at.path).ok();
    match real(at).or_else(|| Some(real(&at.parent())?.join(at.name()))) {
        Some(path) if !at.is_in_gfs => path.join("").display().to_string(),
        _ => format!("{}/", at.path),
    }
}

fn find_all(session: &Session, operands: &[String], from: &DefaultFs) -> io::Result<Vec<Item>> {
    let found = operands.iter().map(|operand| session.find(operand, from));
    Ok(found.collect::<io::Result<Vec<_>>>()?.concat())
}

fn target(session: &Session, path: &str, default_fs: &DefaultFs) -> io::Result<Target> {
    Ok(Target { location: session.locate(path, default_fs)?, shown: path.into() })
}

/// Copies a file or a tree. It stops at the first error.
fn copy(session: &Session, source: &Item, target: &Target) -> io::Result<()> {
    if !source.attributes.is_directory {
        check_vacant(session, target)?;
        let fill = |file: &mut dyn Write| io::copy(&mut open(session, source)?, file).map(drop);
        return write(session, target, session.has("f"), fill);
    }
    let children = session.children(source)?;
    session.storage.create_folder(&target.location)?;
    children.iter().try_for_each(|child| copy(session, child, &target.join(child.location.name())))
}

fn check_vacant(session: &Session, target: &Target) -> io::Result<()> {
    match session.attributes(&target.location)? {
        Some(found) if found.is_directory || !session.has("f") => Err(exists(&target.shown)),
        _ => Ok(()),
    }
}

/// Writes a file under a name that jobs skip, and then renames it.
fn write(
    session: &Session,
    target: &Target,
    replaces: bool,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let storage = &session.storage;
    let parent = target.location.parent();
    let temporary = parent.join(format_args!("_COPYING_{:016x}", u64::from_le_bytes(random())));
    let file = storage.create_replicated(&temporary, session.replication)?;
    let mut file = BufWriter::with_capacity(BLOCK, file);
    let written = fill(&mut file).and_then(|()| file.into_inner()?.close()).and_then(|()| {
        if replaces {
            files::replace(storage, &temporary, &target.location)?;
        } else if !storage.rename(&temporary, &target.location)? {
            return Err(exists(&target.shown));
        }
        storage.sync_folder(&parent)
    });
    // The first error says more than one of the removal.
    written.inspect_err(|_| _ = storage.delete(&temporary, Deletion::Final))
}
