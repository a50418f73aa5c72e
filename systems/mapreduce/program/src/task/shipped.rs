//! The files and archives that a job ships to its workers.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use aws_lc_rs::digest;

use super::tracker::Tracker;
use crate::formats::archive::SHIPPED_MODE;
use crate::plan::{Plan, ShippedFile};
use crate::storage::Storage;

/// Fills a folder with the shipped files, and unpacks the archives among them.
pub fn fetch(plan: &Plan, storage: &Storage, folder: &Path, tracker: &Tracker) -> io::Result<()> {
    if folder.exists() {
        // An earlier attempt has failed or was stopped here.
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir(folder)?;
    for (index, file) in plan.files.iter().enumerate() {
        let path = folder.join(&file.name);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let archive = plan.extras.archives.iter().find(|(at, _)| *at == index);
        let mut copy = match archive {
            Some(_) => tempfile::tempfile_in(folder)?,
            None => File::options().write(true).create_new(true).mode(SHIPPED_MODE).open(&path)?,
        };
        let source = plan.shipped(index);
        let mut reader = storage.open(&source, 0..file.length)?;
        let copied = copy_file(&file.name, &mut reader, &mut copy, || tracker.advance());
        if copied.map_err(|error| source.explain(error))?.digest != file.digest {
            return Err(io::Error::other(format!("{source} has changed since the submission")));
        }
        if let Some((_, archive)) = archive {
            copy.rewind()?;
            archive.unpack(copy, &path, &|| tracker.advance()).map_err(|error| {
                io::Error::other(format!("cannot unpack the archive {}: {error}", file.name))
            })?;
        }
    }
    Ok(())
}

/// Copies a file, and returns its description. `step` is called for each block.
pub fn copy_file(
    name: &str,
    from: &mut dyn Read,
    to: &mut dyn Write,
    step: impl Fn() -> io::Result<()>,
) -> io::Result<ShippedFile> {
    let (mut hash, mut length) = (digest::Context::new(&digest::SHA256), 0);
    let mut block = vec![0; 64 << 10];
    while let count @ 1.. = from.read(&mut block)? {
        hash.update(&block[..count]);
        to.write_all(&block[..count]).and_then(|()| step())?;
        length += count as u64;
    }
    Ok(ShippedFile { name: name.into(), length, digest: hash.finish().as_ref().into() })
}
