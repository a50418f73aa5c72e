//! Extended attributes. They are part of their object, so every client has them all.

use bytes::Bytes;
use files::Files;

use super::{Error, Venus};
use crate::object::{MAX_XATTR_BYTES, Object, Time};
use crate::version::Id;

impl<F: Files> Venus<F> {
    /// Sets an extended attribute, or removes it. It also works on an open file without a name.
    ///
    /// # Errors
    /// Fails if the object is gone, or if its attributes would exceed [`MAX_XATTR_BYTES`].
    pub fn set_xattr(
        &mut self,
        id: Id,
        name: &[u8],
        value: Option<&[u8]>,
        now: Time,
    ) -> Result<(), Error> {
        let Object { id: file, mut xattrs, .. } = self.attributes(id).ok_or(Error::Stale)?;
        match value {
            Some(value) => {
                xattrs.insert(Bytes::copy_from_slice(name), Bytes::copy_from_slice(value))
            }
            None => xattrs.remove(name),
        };
        let size: usize = xattrs.iter().map(|(name, value)| name.len() + value.len()).sum();
        if value.is_some() && size > MAX_XATTR_BYTES {
            return Err(Error::NoSpace);
        }
        if self.names().get(file).is_some() {
            let mut edit = self.begin_edit();
            self.change(&mut edit, file, now)?.xattrs = xattrs.clone();
            self.end_edit(edit)?;
        }
        self.open.entry(id).and_modify(|open| open.object.xattrs = xattrs);
        Ok(())
    }
}
