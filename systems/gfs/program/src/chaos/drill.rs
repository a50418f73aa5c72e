//! The client of `drill`. A record is a file, so it has a name and a chunk of its own to lose.

use std::io;
use std::net::SocketAddr;

use bytes::Bytes;
use commands::drill::{RecordError, Records, Slots};
use gfs_client::Request;
use hyper::Method;

use super::connection::USER;
use super::http::{Http, refused};

/// A connection that stores records as files.
pub struct FileRecords(Http);

impl Records for FileRecords {
    async fn open(node: SocketAddr) -> io::Result<FileRecords> {
        Http::connect(node, USER.clone()).await.map(FileRecords)
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let create = Request::new(Method::PUT, &path(number), "CREATE").with("data", true);
        self.0.send(create, number.to_string().into()).await?.map_err(refused)?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let open = Request::new(Method::GET, &path(number), "OPEN").with("data", true);
        match self.0.send(open, Bytes::new()).await? {
            Ok(bytes) if bytes == number.to_string() => Ok(true),
            // A write that fails can leave the name without the bytes.
            Ok(bytes) if bytes.is_empty() => Ok(false),
            Ok(bytes) => Err(RecordError::Invalid(format!("a file with {bytes:?}"))),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(refused(error).into()),
        }
    }
}

impl Slots for FileRecords {
    const REPLACES_IN_STEPS: bool = true;

    async fn open(node: SocketAddr) -> io::Result<FileRecords> {
        <FileRecords as Records>::open(node).await
    }

    /// Purges the old file first. An overwritten one would stay in the trash for days.
    async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        let purge = Request::new(Method::DELETE, &slot_path(slot), "DELETE").with("purge", true);
        self.0.call(purge).await?;
        let Some(value) = value else { return Ok(()) };
        let create = Request::new(Method::PUT, &slot_path(slot), "CREATE").with("data", true);
        self.0.send(create, value.to_string().into()).await?.map_err(refused)?;
        Ok(())
    }

    async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        let open = Request::new(Method::GET, &slot_path(slot), "OPEN").with("data", true);
        match self.0.send(open, Bytes::new()).await? {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into())),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(refused(error).into()),
        }
    }
}

fn slot_path(slot: u64) -> String {
    format!("/slots/{slot}")
}

fn path(number: u64) -> String {
    format!("/drill/{number}")
}
