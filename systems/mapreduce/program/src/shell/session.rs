//! One call of `hadoop fs`: its arguments, the files that they name, and its errors.

use std::cell::Cell;
use std::io::{self, ErrorKind, Write};

use commands::print::visible;

use super::files::{self, Attributes};
use crate::pattern::{self, Hidden};
use crate::storage::{DefaultFs, Location, Storage};

pub struct Session {
    pub storage: Storage,
    pub default_fs: DefaultFs,
    /// The number of replicas of a copy in GFS, if it is not the default there.
    pub replication: Option<u8>,
    /// The name of the command, without its hyphen.
    pub name: String,
    pub options: Vec<String>,
    pub operands: Vec<String>,
    pub has_failed: Cell<bool>,
}

/// A file or a directory that exists.
#[derive(Clone)]
pub struct Item {
    pub location: Location,
    /// Its path in the form in which the user has written the operand.
    pub shown: String,
    pub attributes: Attributes,
}

impl Session {
    pub fn has(&self, option: &str) -> bool {
        self.options.iter().any(|given| given == option)
    }

    /// Prints an error, after which the command goes on, and fails in the end.
    pub fn report(&self, result: io::Result<()>) {
        if let Err(error) = result {
            self.has_failed.set(true);
            _ = writeln!(io::stderr(), "{}: {}", self.name, visible(error));
        }
    }

    /// Acts on each item that some operands name. An error of one does not stop the others.
    pub fn each(&self, operands: &[String], mut act: impl FnMut(&Item) -> io::Result<()>) {
        for operand in operands {
            let items = self.find(operand, &self.default_fs);
            self.report(items.map(|items| items.iter().for_each(|item| self.report(act(item)))));
        }
    }

    /// Returns the place that an operand names, which need not exist.
    pub fn locate(&self, operand: &str, default_fs: &DefaultFs) -> io::Result<Location> {
        Location::parse(&default_fs.qualify(operand, &self.storage)?).map_err(io::Error::other)
    }

    pub fn attributes(&self, at: &Location) -> io::Result<Option<Attributes>> {
        files::attributes(&self.storage, at)
    }

    /// Returns what a pattern matches, which is at least one item.
    pub fn find(&self, operand: &str, default_fs: &DefaultFs) -> io::Result<Vec<Item>> {
        let location = self.locate(operand, default_fs)?;
        if let Some(attributes) = self.attributes(&location)? {
            return Ok(vec![Item { location, shown: operand.into(), attributes }]);
        }
        // A match is shown with the directory that precedes the first wildcard, as it was written.
        let literal = &operand[..operand.find(['*', '?', '[', '{']).unwrap_or(0)];
        let written = &literal[..literal.rfind('/').map_or(0, |slash| slash + 1)];
        let base = self.locate(if written.is_empty() { "." } else { written }, default_fs)?;
        let mut items = Vec::new();
        let qualified = default_fs.qualify(operand, &self.storage)?;
        for location in pattern::expand(&qualified, Hidden::Entered, &self.storage)? {
            let shown = match location.path.strip_prefix(&format!("{}/", base.path)) {
                Some(rest) => format!("{written}{rest}"),
                None => location.path.clone(),
            };
            if let Some(attributes) = self.attributes(&location)? {
                items.push(Item { location, shown, attributes });
            }
        }
        if items.is_empty() { Err(missing(operand)) } else { Ok(items) }
    }

    /// Returns the entries of a directory, sorted by name.
    pub fn children(&self, directory: &Item) -> io::Result<Vec<Item>> {
        let prefix = match directory.shown.trim_end_matches('/') {
            "." => String::new(),
            // The root keeps the slashes of its scheme.
            scheme if scheme.ends_with(':') => directory.shown.clone(),
            path => format!("{path}/"),
        };
        let item = |(name, attributes): (String, Attributes)| Item {
            location: directory.location.join(&name),
            shown: format!("{prefix}{name}"),
            attributes,
        };
        Ok(files::entries(&self.storage, &directory.location)?.into_iter().map(item).collect())
    }

    /// Visits an item, and then all below it. It follows no link there.
    pub fn walk(
        &self,
        item: &Item,
        visit: &mut dyn FnMut(&Item) -> io::Result<()>,
    ) -> io::Result<()> {
        visit(item)?;
        if item.attributes.is_directory {
            for child in self.children(item)?.iter().filter(|it| !it.attributes.is_link) {
                self.report(self.walk(child, visit));
            }
        }
        Ok(())
    }
}

/// Returns an error in Hadoop's words, which job libraries match.
pub fn refusal(path: &str, why: &str) -> io::Error {
    io::Error::other(format!("`{path}': {why}"))
}

pub fn missing(path: &str) -> io::Error {
    io::Error::new(ErrorKind::NotFound, format!("`{path}': No such file or directory"))
}

pub fn exists(path: &str) -> io::Error {
    refusal(path, "File exists")
}
