//! Creates the staging folder of a job, with copies of its shipped files.

use std::collections::BTreeMap;
use std::io;

use mapreduce::publication::Place;

use super::options::Options;
use crate::formats::archive::Archive;
use crate::plan::{MARKER, Plan};
use crate::storage::{Entry, Location, Storage};
use crate::task::shipped::copy_file;

/// The maximum number of shipped files. Each worker fetches them one by one.
const MAX_FILES: usize = 10_000;

/// Creates the folder, and adds the marker and the shipped files to the plan.
pub fn create(plan: &mut Plan, options: &Options, storage: &Storage) -> io::Result<()> {
    let mut sources = BTreeMap::new();
    let mut files = Vec::new();
    let plain = options.files.iter().chain(&options.file).chain(&options.cache_files);
    let archives = options.archives.iter().chain(&options.cache_archives);
    for (text, unpacks) in plain.map(|it| (it, false)).chain(archives.map(|it| (it, true))) {
        let (path, name) = text.rsplit_once('#').map_or((&**text, None), |it| (it.0, Some(it.1)));
        let source = Location::parse(path).map_err(io::Error::other)?;
        let name = name.unwrap_or(source.name()).to_string();
        let earlier = sources.insert(name.clone(), (source.clone(), unpacks));
        if earlier == Some((source.clone(), unpacks)) {
            continue;
        }
        if ["", ".", ".."].contains(&&*name) || name.contains('/') || earlier.is_some() {
            let why = format!("{text} needs a plain name of its own: write {path}#NAME");
            return Err(io::Error::other(why));
        }
        // Hadoop ships a directory or a file with another ending as it is.
        if unpacks
            && let Some(archive) = Archive::of(&source)
            && storage.identity(&source)?.is_some()
        {
            plan.extras.archives.push((files.len(), archive));
        }
        collect(source, name, storage, &mut files)?;
    }
    let staged = plan.locate(Place::Staged);
    storage.create_folder(&staged)?;
    let marker = staged.join(MARKER);
    storage.create(&marker)?.close()?;
    plan.marker =
        storage.identity(&marker)?.ok_or_else(|| marker.explain(io::ErrorKind::NotFound))?;
    for (index, (source, name, length)) in files.into_iter().enumerate() {
        let mut copy = storage.create(&plan.shipped(index))?;
        plan.files.push(copy_file(
            &name,
            &mut storage.open(&source, 0..length)?,
            &mut copy,
            || Ok(()),
        )?);
        copy.close()?;
    }
    Ok(())
}

/// Adds a file, or all files below a folder, each with its name for programs and its length.
fn collect(
    source: Location,
    name: String,
    storage: &Storage,
    files: &mut Vec<(Location, String, u64)>,
) -> io::Result<()> {
    let why = match storage.entry(&source)? {
        _ if files.len() == MAX_FILES => format!("a job ships at most {MAX_FILES} files"),
        Some(Entry::File { length, .. }) => {
            files.push((source, name, length));
            return Ok(());
        }
        Some(Entry::Folder) => {
            return storage.list(&source)?.into_iter().try_for_each(|inner| {
                collect(source.join(&inner), format!("{name}/{inner}"), storage, files)
            });
        }
        Some(Entry::Special) => "only regular files and directories can be shipped".into(),
        None => "it cannot be shipped, because it does not exist".into(),
    };
    Err(source.explain(io::Error::other(why)))
}
