//! The description of a system's records.

/// The records that a system writes. It also reads those of all earlier versions.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// The system's name. Its program is `synod-NAME`.
    pub system: &'static str,
    /// The version of its records.
    pub version: u64,
    /// The size of the largest record. A writer and a reader both refuse a larger one.
    pub max_record_bytes: usize,
}

impl Format {
    /// Returns a format. The name consists of lower-case letters.
    pub const fn new(system: &'static str, version: u64, max_record_bytes: usize) -> Format {
        Format { system, version, max_record_bytes }
    }
}
