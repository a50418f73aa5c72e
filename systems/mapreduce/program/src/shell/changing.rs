//! The commands that create, remove and protect files and directories.

use std::io::{self, ErrorKind};

use commands::print::print_line;
use gfs_client::{Method, Request};

use super::files;
use super::session::{Item, Session, exists, missing, refusal};
use crate::storage::Deletion;
use crate::storage::modes::apply_mode;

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
