//! The limits of a namespace. They are those of HDFS where it has one.

/// The maximum length of a path in characters.
pub const MAX_PATH: usize = 8000;

/// The maximum number of names in a path.
pub const MAX_DEPTH: usize = 1000;

/// The maximum length of the name of a file, a snapshot, a user or a group, in bytes.
pub const MAX_NAME: usize = 255;

/// The maximum number of entries of a directory.
pub const MAX_CHILDREN: u32 = 1 << 20;

/// The maximum number of names of a file, with those that are kept after deletion. A call may look
/// at each of them.
pub const MAX_LINKS: u32 = 4096;

/// The maximum length of the target of a symbolic link in bytes, as in Linux.
pub const MAX_TARGET: usize = 4095;

/// The time for which the result of a request is kept, in milliseconds. Linux repeats a call after
/// a minute, so this covers several attempts.
pub const RESULT_RETENTION: u64 = 5 * 60 * 1000;

/// The maximum number of results that are kept: 32 MiB at 128 bytes each. At 5,000 changes a
/// second they cover 52 seconds.
pub const MAX_RESULTS: u32 = 1 << 18;

/// The size of a namespace in bytes of memory at which it stops growing, with its snapshots and
/// what is kept after deletion. At 130 bytes each, that is 33 million files.
pub const MAX_SIZE: u64 = 4 << 30;

/// The maximum number of files and directories in one clone or comparison. One command looks at
/// them all, and later commands wait for it.
pub const MAX_COPIED: u64 = 1 << 20;

/// The maximum size of the names, ACLs and extended attributes in one clone, in bytes.
pub const MAX_COPIED_SIZE: u64 = 256 << 20;

/// The maximum number of deletions, of all users, that one command or query looks at.
pub const MAX_SEARCHED: usize = 100_000;

/// The maximum number of directories that allow snapshots. The deletion of a tree looks at each.
pub const MAX_SNAPSHOTTABLE: usize = 1024;

/// The maximum number of snapshots of a directory: hourly ones for almost half a year. One reply
/// lists them all.
pub const MAX_SNAPSHOTS: u32 = 4096;

/// The maximum number of differences between two snapshots. One reply lists them all.
pub const MAX_DIFFERENCES: usize = 100_000;

/// The maximum number of entries of an access ACL, and of a default ACL.
pub const MAX_ACL_ENTRIES: usize = 32;

/// The maximum number of extended attributes of a file or directory.
pub const MAX_XATTRS: usize = 32;

/// The maximum size of the name and the value of an extended attribute together, in bytes.
pub const MAX_XATTR_SIZE: usize = 16384;

/// The maximum number of files that one command concatenates.
pub const MAX_SOURCES: usize = 1024;

/// The maximum number of entries that one listing returns, and that one step of a purge frees.
pub const BATCH: usize = 1000;

/// The time for which a deleted file is kept, in milliseconds: three days (GFS §4.4.1).
pub const RETENTION: u64 = 3 * 24 * 60 * 60 * 1000;
