//! Finds out, without writing anything, whether a node could open its folders, files and ports.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use rustix::fs::{Access, access};

use crate::failure::Failure;
use crate::file::fail;

/// Returns an error unless the folder can be written, or can be created with its parents.
pub fn check_folder(folder: &Path) -> Result<(), Failure> {
    // A link that leads nowhere is in the way, too.
    let nearest = folder.ancestors().find(|path| path.symlink_metadata().is_ok());
    let nearest = nearest.unwrap_or(Path::new("."));
    if !nearest.is_dir() {
        return Err(fail(folder, format_args!("{} is not a folder", nearest.display())));
    }
    access(nearest, Access::WRITE_OK | Access::EXEC_OK).map_err(|error| {
        fail(folder, format_args!("this user cannot write to {}: {error}", nearest.display()))
    })
}

/// Returns an error unless the file can be written, or can be created in an existing folder.
pub fn check_file(file: &Path) -> Result<(), Failure> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
    let place = if file.exists() { file } else { folder.unwrap_or(Path::new(".")) };
    if file.is_dir() {
        return Err(fail(file, "cannot be written: it is a folder"));
    }
    access(place, Access::WRITE_OK)
        .map_err(|error| fail(file, format_args!("cannot be written: {error}")))
}

/// Returns why a node could not listen at an address. That is no error: the settings may be those
/// of a running node, or of another machine.
pub fn port_warning(address: SocketAddr) -> Option<String> {
    let error = TcpListener::bind(address).err()?;
    Some(match error.kind() {
        ErrorKind::AddrInUse => format!("{address} is in use, perhaps by this node"),
        ErrorKind::AddrNotAvailable => format!("{address} is not an address of this machine"),
        _ => format!("this user cannot listen on {address}: {error}"),
    })
}
