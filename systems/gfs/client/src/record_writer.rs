//! Appends records, each at least once (GFS paper, sections 2.7.2 and 3.3).

use crate::client::{Client, extract};
use crate::error::Error;
use crate::records::{MAX_FRAME_BYTES, RecordId, frame};
use crate::request::{Method, Request};
use crate::status::FileStatus;

impl Client {
    /// Returns a writer of records for a file that exists. Any number of writers may append to one
    /// file at the same time.
    pub fn record_writer(&self, path: &str) -> Result<RecordWriter, Error> {
        self.writer_for(path, "RECORDAPPEND")
    }

    /// Returns a writer whose records cost each replica one sync, and the master none. They are as
    /// durable as others, but a reader is sure to find them only after [`Client::seal`], or in a
    /// snapshot. The file then takes only records.
    pub fn log_writer(&self, path: &str) -> Result<RecordWriter, Error> {
        self.writer_for(path, "LOGAPPEND")
    }

    /// Makes a file read-only for good. Every reader then finds each record that was or will be
    /// acknowledged, so this fences the writers of a log.
    pub fn seal(&self, path: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::POST, path, "SEAL").repeatable()).map(drop)
    }

    fn writer_for(&self, path: &str, operation: &'static str) -> Result<RecordWriter, Error> {
        let FileStatus { chunk_size, file_id, .. } = *self.open(path, ..)?.status();
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(|why| Error::Invalid(why.to_string()))?;
        Ok(RecordWriter {
            client: self.clone(),
            file_id,
            request: Request::new(Method::POST, path, operation)
                .with("data", true)
                .with("fileid", file_id),
            next: RecordId { writer: u128::from_le_bytes(random), sequence: 0 },
            limit: (chunk_size / 4).min(MAX_FRAME_BYTES as u64) as usize,
        })
    }
}

/// Appends framed records to one file. [`Client::records`] reads them. Appends fail once that
/// file is renamed or replaced.
pub struct RecordWriter {
    client: Client,
    file_id: u64,
    request: Request,
    next: RecordId,
    limit: usize,
}

impl RecordWriter {
    /// Appends a record atomically, and returns its offset when it is durable. After an unknown
    /// outcome it appends the record again, since readers skip duplicates. After an error, readers
    /// may or may not find the record.
    pub fn append(&mut self, content: &[u8]) -> Result<u64, Error> {
        self.append_all([content])
    }

    /// Appends several records in their order, with as few requests as their size allows. Each is
    /// atomic by itself. Returns the offset of the first. If one is too large, none is appended.
    pub fn append_all<'a>(
        &mut self,
        contents: impl IntoIterator<Item = &'a [u8]>,
    ) -> Result<u64, Error> {
        let mut batches: Vec<Vec<u8>> = Vec::new();
        for content in contents {
            let framed = (content.len() <= self.limit).then(|| frame(self.next, content));
            let framed = framed.filter(|framed| framed.len() <= self.limit);
            let framed = framed.ok_or_else(|| self.too_large(content.len()))?;
            self.next.sequence += 1;
            match batches.last_mut().filter(|last| last.len() + framed.len() <= self.limit) {
                Some(last) => last.extend(framed),
                None => batches.push(framed),
            }
        }
        let (request, mut first) = (self.request.clone().repeatable(), None);
        for batch in batches {
            first.get_or_insert(extract(&mut self.client.upload(&request, &batch)?, "/long")?);
        }
        first.ok_or_else(|| Error::Invalid("there is no record to append".into()))
    }

    /// Returns the most bytes that a record may take in this file, with its frame: a quarter of the
    /// chunk size, and at most 16 MiB.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Returns the ID of the file that takes all its records.
    pub fn file_id(&self) -> u64 {
        self.file_id
    }

    fn too_large(&self, length: usize) -> Error {
        Error::Invalid(format!(
            "a record of {length} bytes is too large: with its frame it may take {} bytes in this \
             file. Split it, or use a file with larger chunks",
            self.limit
        ))
    }
}
