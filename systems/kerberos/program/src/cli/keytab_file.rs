//! Adds keys to a keytab in place, under the record lock that MIT's programs take too.
//!
//! The file keeps its inode, and with it its owner, ACL, security label, links and bind mounts.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;

use commands::print::print_notice;
use kerberos::keytab::{self, Entry};
use rustix::fs::{FlockOperation, fcntl_lock, fgetxattr};
use rustix::process::geteuid;

use crate::secrets::now;

const OWNER_WRITES: u32 = 0o200;
const GROUP: u32 = 0o070;
const OTHERS: u32 = 0o007;
const OTHERS_WRITE: u32 = 0o002;

/// Adds the entries that a keytab lacks, durably. It creates a missing file.
pub fn add(path: &Path, new: &[Entry]) -> io::Result<()> {
    let mut file = open_locked(path)?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    if bytes.is_empty() {
        make_private(&file)?;
        bytes.extend(keytab::EMPTY);
        file.write_all_at(&bytes, 0)?;
    }
    let decoded = keytab::decode(&bytes);
    let (old, end) = decoded.ok_or_else(|| io::Error::other("it exists, and is no keytab"))?;
    let mut added = Vec::new();
    for entry in new {
        // Programs use the highest version, so the keys of a removed principal would hide the new.
        let Entry { name, realm, version, .. } = entry;
        let hides = |it: &Entry| it.name == *name && it.realm == *realm && it.version >= *version;
        if old.iter().any(|it| hides(it) && !new.contains(it)) {
            return Err(io::Error::other(format!(
                "it has the keys of an earlier {name}: remove them with ktutil, or name a new file"
            )));
        }
        if !old.contains(entry) {
            entry.append(now().seconds as u32, &mut added);
        }
    }
    append(&file, end as u64, &added)?;
    if file.metadata()?.mode() & OTHERS != 0 {
        print_notice(format_args!("{} is open to all users: run chmod o= on it.", path.display()));
    }
    File::open(directory(&path.canonicalize()?)?)?.sync_all()
}

/// Writes the size of the first entry last. A size of zero ends a keytab, so readers see all of the
/// entries or none, also after a crash or a full disk.
fn append(file: &File, end: u64, entries: &[u8]) -> io::Result<()> {
    if let Some((size, rest)) = entries.split_first_chunk::<4>() {
        file.set_len(end)?;
        file.write_all_at(rest, end + size.len() as u64)?;
        file.sync_all()?;
        file.write_all_at(size, end)?;
    }
    file.sync_all()
}

fn open_locked(path: &Path) -> io::Result<File> {
    let path = &std::path::absolute(path)?;
    loop {
        if let Ok(link) = fs::symlink_metadata(path) {
            check_owner(path, &link)?;
        }
        let file = open(path)?;
        let opened = file.metadata()?;
        if !opened.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        check_owner(&path.canonicalize()?, &opened)?;
        fcntl_lock(&file, FlockOperation::LockExclusive)?;
        // The last holder of the lock may have replaced the file.
        if fs::metadata(path).is_ok_and(|it| (it.dev(), it.ino()) == (opened.dev(), opened.ino())) {
            return Ok(file);
        }
    }
}

/// Opens a file for writing, even one of this user that has the mode 400, as many keytabs do.
fn open(path: &Path) -> io::Result<File> {
    let open = || node::private::options().read(true).write(true).create(true).open(path);
    let denied = match open() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => error,
        opened => return opened,
    };
    let Ok(old) = fs::metadata(path) else { return Err(denied) };
    if old.uid() != geteuid().as_raw() || old.mode() & OWNER_WRITES != 0 {
        return Err(denied);
    }
    fs::set_permissions(path, Permissions::from_mode(old.mode() | OWNER_WRITES))?;
    let opened = open();
    fs::set_permissions(path, old.permissions())?;
    opened
}

/// Refuses a file that another user may have put into a directory such as `/tmp` to get the keys.
fn check_owner(path: &Path, file: &Metadata) -> io::Result<()> {
    let directory = fs::metadata(directory(path)?)?;
    let is_trusted = [geteuid().as_raw(), directory.uid()].contains(&file.uid());
    if !is_trusted && directory.mode() & OTHERS_WRITE != 0 {
        let why = "another user owns it, in a directory that all can write: choose another place";
        return Err(io::Error::other(why));
    }
    Ok(())
}

/// Closes an empty file that is open to all, as `touch` leaves it. Any other mode was chosen.
fn make_private(file: &File) -> io::Result<()> {
    let mode = file.metadata()?.mode();
    if mode & OTHERS == 0 {
        return Ok(());
    }
    // With an ACL, the bits of the group limit all its entries.
    let has_acl = fgetxattr(file, "system.posix_acl_access", &mut [0_u8; 0]).is_ok();
    let removed = if has_acl { OTHERS } else { GROUP | OTHERS };
    file.set_permissions(Permissions::from_mode(mode & !removed))
}

fn directory(path: &Path) -> io::Result<&Path> {
    Ok(path.parent().ok_or(ErrorKind::InvalidFilename)?)
}
