//! The commands that create, remove and protect files and directories.

use std::io::{self, ErrorKind};

use commands::print::print_line;
use gfs_client::{Method, Request};

use super::files::{self, PERMISSION_BITS};
use super::session::{Item, Session, exists, missing, refusal};
use crate::storage::Deletion;

/// The bits of each permission for owner, group and others.
const READ: u16 = 0o444;
const WRITE: u16 = 0o222;
const EXECUTE: u16 = 0o111;
const STICKY: u16 = 0o1000;

pub fn mkdir(session: &Session) -> io::Result<()> {
    let create = |path: &String| {
        let location = session.locate(path, &session.default_fs)?;
        match session.attributes(&location)? {
            Some(found) if !found.is_directory => Err(refusal(path, "Is not a directory")),
            Some(_) if !session.has("p") => Err(exists(path)),
            None if !session.has("p") && session.attributes(&location.parent())?.is_none() => {
                Err(missing(&location.parent().to_string()))
            }
            _ => session.storage.create_folder(&location),
        }
    };
    session.operands.iter().for_each(|path| session.report(create(path)));
    Ok(())
}

pub fn touchz(session: &Session) -> io::Result<()> {
    let create = |path: &String| {
        let location = session.locate(path, &session.default_fs)?;
        match session.attributes(&location)? {
            Some(found) if found.is_directory => Err(refusal(path, "Is a directory")),
            Some(found) if found.length > 0 => Err(refusal(path, "Not a zero-length file")),
            Some(_) => Ok(()),
            None if session.attributes(&location.parent())?.is_none() => Err(missing(path)),
            None => session.storage.create_replicated(&location, session.replication)?.close(),
        }
    };
    session.operands.iter().for_each(|path| session.report(create(path)));
    Ok(())
}

pub fn rm(session: &Session) -> io::Result<()> {
    let deletion = if session.has("skipTrash") { Deletion::Final } else { Deletion::Recoverable };
    let remove = |Item { location, shown, attributes }: &Item| {
        if attributes.is_directory && !session.has("r") && !session.has("R") {
            return Err(refusal(shown, "Is a directory"));
        }
        if location.path.is_empty() || location.name() == ".." {
            return Err(refusal(shown, "cannot be removed"));
        }
        session.storage.delete(location, deletion)?;
        print_line(format_args!("Deleted {shown}"));
        Ok(())
    };
    for operand in &session.operands {
        match session.find(operand, &session.default_fs) {
            Ok(items) => items.iter().for_each(|item| session.report(remove(item))),
            Err(error) if error.kind() == ErrorKind::NotFound && session.has("f") => {}
            Err(error) => session.report(Err(error)),
        }
    }
    Ok(())
}

pub fn rmdir(session: &Session) -> io::Result<()> {
    session.each(&session.operands, |item| {
        if !item.attributes.is_directory {
            return Err(refusal(&item.shown, "Is not a directory"));
        }
        match session.children(item)?.is_empty() {
            true => session.storage.at(
                &item.location,
                |path| std::fs::remove_dir(path),
                |client, path| client.delete(path, false).map(drop),
            ),
            false if session.has("-ignore-fail-on-non-empty") => Ok(()),
            false => Err(refusal(&item.shown, "Directory is not empty")),
        }
    });
    Ok(())
}

pub fn chmod(session: &Session) -> io::Result<()> {
    let mode = &session.operands[0];
    let invalid = || io::Error::other(format!("{mode} is no mode such as 750 or u+x,go-w"));
    apply_mode(mode, 0, false).ok_or_else(invalid)?;
    change(session, |Item { location, attributes: file, .. }| {
        let permission = apply_mode(mode, file.permission, file.is_directory);
        files::set_permission(&session.storage, location, permission.ok_or_else(invalid)?)
    })
}

pub fn chown(session: &Session) -> io::Result<()> {
    let names = &session.operands[0];
    let (owner, group) = names.split_once(':').unwrap_or((names, ""));
    set_owner(session, owner, group)
}

pub fn chgrp(session: &Session) -> io::Result<()> {
    set_owner(session, "", &session.operands[0])
}

/// Sets the names that are not empty.
fn set_owner(session: &Session, owner: &str, group: &str) -> io::Result<()> {
    let [owner, group] = [owner, group].map(|name| (!name.is_empty()).then_some(name));
    change(session, |item| {
        session.storage.in_gfs(&item.location, |client, path| {
            let request = Request::new(Method::PUT, path, "SETOWNER");
            client.call(&request.with_some("owner", owner).with_some("group", group)).map(drop)
        })
    })
}

/// Acts on what the operands after the first one name, and with `-R` on all below that.
fn change(session: &Session, mut act: impl FnMut(&Item) -> io::Result<()>) -> io::Result<()> {
    session.each(&session.operands[1..], |item| match session.has("R") {
        true => session.walk(item, &mut act),
        false => act(item),
    });
    Ok(())
}

/// Returns the permission that a mode in the notation of `chmod` gives, if that is valid.
fn apply_mode(mode: &str, mut permission: u16, is_directory: bool) -> Option<u16> {
    if mode.starts_with(|letter: char| letter.is_ascii_digit()) {
        let bits = u16::from_str_radix(mode, 8).ok()?;
        return (bits <= PERMISSION_BITS).then_some(bits);
    }
    for clause in mode.split(',') {
        let (classes, change) = clause.split_at(clause.find(['+', '-', '='])?);
        let mut mask = if classes.is_empty() { PERMISSION_BITS } else { 0 };
        for class in classes.chars() {
            mask |= match class {
                'u' => 0o700,
                'g' => 0o070,
                'o' => 0o007 | STICKY,
                'a' => PERMISSION_BITS,
                _ => return None,
            };
        }
        let mut bits = 0;
        for letter in change[1..].chars() {
            bits |= match letter {
                'r' => READ,
                'w' => WRITE,
                'x' => EXECUTE,
                'X' if is_directory || permission & EXECUTE != 0 => EXECUTE,
                'X' => 0,
                't' => STICKY,
                _ => return None,
            };
        }
        permission = match &change[..1] {
            "+" => permission | (bits & mask),
            "-" => permission & !(bits & mask),
            _ => (permission & !mask) | (bits & mask),
        };
    }
    Some(permission)
}
