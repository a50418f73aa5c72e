//! The records of a backup: pages of principals, which the master key has encrypted.

use std::io;

use archive::Format;
use bytes::Bytes;
use commands::backup::Input;

/// A file of version 1 is one record, and the limit holds several million principals. From version
/// 3 on, the pages may have accounts and policies.
pub const FORMAT: Format = Format::new("kerberos", 3, 2 << 30);

/// Passes all pages to `take`.
pub fn for_each_page(
    input: &mut Input,
    mut take: impl FnMut(Bytes) -> io::Result<()>,
) -> io::Result<()> {
    if input.version() == kerberos::backup::FORMAT {
        let pages = kerberos::backup::decode(&input.expect_record()?);
        return pages.map_err(|_| archive::damaged())?.into_iter().try_for_each(take);
    }
    while let Some(page) = input.next_record()? {
        take(page.into())?;
    }
    Ok(())
}
