//! What the core cannot get by itself: the master key, random bytes and the time of day.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use children::PORTS_PER_NODE;
use kerberos::crypto::Entropy;
use kerberos::{MasterKey, Now};
use rustix::process::getuid;

/// The minimum length of a master key's file in bytes: 128 bits as hexadecimal digits.
const MIN_LENGTH: usize = 32;

/// Returns a new stream of random bytes.
pub fn entropy() -> Entropy {
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).expect("The system has random numbers.");
    Entropy::new(secret)
}

/// Returns the time of day.
pub fn now() -> Now {
    let time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Now { seconds: time.as_secs() as i64, microseconds: time.subsec_micros() }
}

/// Reads a master key.
pub fn read_master_key(file: &Path) -> Result<MasterKey, String> {
    let name = file.display();
    let text = fs::read(file).map_err(|it| format!("cannot read the master key {name}: {it}"))?;
    match text.trim_ascii() {
        secret if secret.len() >= MIN_LENGTH => Ok(MasterKey::new(secret)),
        _ => Err(format!(
            "the master key in {name} has fewer than {MIN_LENGTH} bytes: make one with openssl \
             rand -hex 32"
        )),
    }
}

/// Replaces a file atomically and durably with a private one.
pub fn write_private(file: &Path, content: &[u8]) -> io::Result<()> {
    let file = fs::canonicalize(file).or_else(|_| std::path::absolute(file))?;
    if file.exists() && !file.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let name = file.file_name().and_then(|name| name.to_str());
    let (folder, name) = file.parent().zip(name).ok_or(ErrorKind::InvalidFilename)?;
    node::data_folder::replace(folder, name, content)
}

/// Lets this user's commands find the master key of the cluster with this base port, from any
/// folder. It also forgets the clusters whose data is gone.
pub fn announce(base_port: u16, master_key: &Path) -> io::Result<()> {
    match node::private::create_dir(links_folder()) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let link = links_folder().join(base_port.to_string());
    for old in links()?.into_iter().filter(|old| *old == link || !old.exists()) {
        // Another `up` may have removed it.
        _ = fs::remove_file(old);
    }
    symlink(master_key, link)
}

/// Returns the master keys of this user's clusters that can have a node with this port. The cluster
/// with the nearest base port comes first.
pub fn announced(port: u16) -> Vec<MasterKey> {
    let distance = |link: &Path| port.checked_sub(link.file_name()?.to_str()?.parse().ok()?);
    let mut links = links().unwrap_or_default();
    links.retain(|link| distance(link).is_some_and(|it| it % PORTS_PER_NODE == 0));
    links.sort_by_key(|link| distance(link));
    links.iter().filter_map(|link| read_master_key(link).ok()).collect()
}

/// Returns a folder that depends on no variable, like the one of MIT's ticket caches.
pub fn links_folder() -> PathBuf {
    format!("/tmp/synod-kerberos-{}", getuid().as_raw()).into()
}

/// Returns the links in that folder, unless another user could have made them.
fn links() -> io::Result<Vec<PathBuf>> {
    let folder = fs::symlink_metadata(links_folder())?;
    if !folder.is_dir() || folder.uid() != getuid().as_raw() || folder.mode() & 0o077 != 0 {
        return Err(io::Error::other("it is not a private folder of this user"));
    }
    fs::read_dir(links_folder())?.map(|entry| Ok(entry?.path())).collect()
}
