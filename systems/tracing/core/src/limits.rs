//! The limits on what is stored and read.

/// The bytes of a span. An SDK keeps 128 attributes, so each may have 8 KiB.
pub const MAX_SPAN_BYTES: usize = 1 << 20;

/// The bytes of a resource and a scope together. They have about 1 KiB in Kubernetes, but Java's
/// agent adds the command line, in which Linux allows a class path of 128 KiB. Each block repeats
/// them, so they must leave it room for spans.
pub const MAX_ORIGIN_BYTES: usize = 192 << 10;

/// The bytes of a span with its resource and its scope.
pub(crate) const MAX_SPAN_WITH_ORIGIN_BYTES: usize = MAX_SPAN_BYTES + (64 << 10);

/// The bytes of the name of a service, which the index keeps in memory. A host name has 253.
pub const MAX_SERVICE_BYTES: usize = 1024;

/// The depth of messages. Each level of a nested attribute takes at most three, and the way to it
/// at most six, so values may have 19 levels.
pub const MAX_DEPTH: usize = 64;

/// The uncompressed bytes after which a block ends. A look-up decompresses a whole block, which
/// takes about 0.1 ms.
pub const BLOCK_BYTES: usize = 256 << 10;

/// The uncompressed bytes of any block: it ends with the largest span and its origin, and has room
/// for their framing. Readers take a larger block for damaged, so this is part of the format.
pub const MAX_BLOCK_BYTES: usize = BLOCK_BYTES + MAX_SPAN_WITH_ORIGIN_BYTES + (64 << 10);

/// The spans of one trace that a collector returns. Jaeger's page stalls at about 10,000.
pub const MAX_TRACE_SPANS: usize = 200_000;

/// The bytes of those spans: 335 for each.
pub const MAX_TRACE_BYTES: usize = 64 << 20;

/// The spans from which a collector makes a map, or the results of a search. They take 18 MB.
pub const MAX_OUTLINES: usize = 200_000;

/// The windows that a count of dependencies reads. About 150,000 spans of a collector take up to
/// three: one to split, one to count, and one in a second sweep. So these cover 5 million.
pub(crate) const MAX_WINDOWS: usize = 100;

/// The traces that such a count remembers. Their digests take about 80 MB.
pub(crate) const MAX_COUNTED_TRACES: usize = 5_000_000;

/// The bytes of a span's name in the results of a search.
pub const MAX_OUTLINE_NAME_BYTES: usize = 200;

/// The traces in one page of a search.
pub const MAX_RESULTS: usize = 1_000;

/// The [amendments](crate::amendments) that a collector lists for a search. Each takes 29 bytes, so
/// those of 65 collectors make a question of 19 MB.
pub(crate) const MAX_AMENDMENTS: usize = 10_000;

/// The nanoseconds by which a part may precede the range of a search that lacks the amendments: an
/// hour. Without a limit, such a search for recent spans would join all parts.
pub(crate) const MAX_PART_LEAD: u64 = 3_600 * 1_000_000_000;

/// The services that a collector lists.
pub const MAX_SERVICES: usize = 10_000;

/// The operations of a service that a collector lists.
pub const MAX_OPERATIONS: usize = 10_000;

/// The bytes of the name of such an operation, so the list takes at most 10 MB.
pub const MAX_OPERATION_BYTES: usize = 1024;

/// The uncompressed bytes after which a search or a map ends: about a million spans, and a fraction
/// of a second. A search then returns where to continue.
pub const MAX_SCAN_BYTES: usize = 256 << 20;

/// The bytes after which one part of a backup ends.
pub const BACKUP_PART_BYTES: usize = 4 << 20;
