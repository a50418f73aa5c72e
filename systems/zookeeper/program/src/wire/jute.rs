//! Jute: numbers with the highest byte first, and buffers and lists after their lengths. The length
//! -1 stands for `null`.

use bytes::Bytes;
use zookeeper::acl::{Acl, Id};
use zookeeper::response::{Content, Stat};

/// The input ends early, or has a text that is not UTF-8.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed;

/// Reads values from the front of bytes. Every method fails if the value is malformed.
#[derive(Debug)]
pub struct Reader<'a>(pub &'a [u8]);

/// Appends values to bytes.
#[derive(Debug)]
pub struct Writer<'a>(pub &'a mut Vec<u8>);

impl<'a> Reader<'a> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (first, rest) = self.0.split_first_chunk().ok_or(Malformed)?;
        self.0 = rest;
        Ok(*first)
    }

    /// Reads a boolean.
    pub fn bool(&mut self) -> Result<bool, Malformed> {
        self.array().map(|[byte]| byte != 0)
    }

    /// Reads a number of four bytes.
    pub fn int(&mut self) -> Result<i32, Malformed> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads a number of eight bytes.
    pub fn long(&mut self) -> Result<i64, Malformed> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads a buffer.
    pub fn buffer(&mut self) -> Result<Option<&'a [u8]>, Malformed> {
        match self.int()? {
            -1 => Ok(None),
            length => {
                let length = usize::try_from(length).map_err(|_| Malformed)?;
                self.0.split_off(..length).map(Some).ok_or(Malformed)
            }
        }
    }

    /// Reads a buffer into memory of its own, which does not keep the whole input alive.
    pub fn content(&mut self) -> Result<Content, Malformed> {
        Ok(self.buffer()?.map(Bytes::copy_from_slice))
    }

    /// Reads a text. Some clients send the empty text as `null`, so both mean the same.
    pub fn text(&mut self) -> Result<&'a str, Malformed> {
        str::from_utf8(self.buffer()?.unwrap_or_default()).map_err(|_| Malformed)
    }

    /// Reads the path of a request. Bytes that are not UTF-8 become a control character, so the
    /// request fails as with any other invalid path. U+FFFD could triple the size of the request.
    pub(super) fn path(&mut self) -> Result<String, Malformed> {
        const SUBSTITUTE: char = '\x1a';
        let bytes = self.buffer()?.unwrap_or_default();
        let mut path = String::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            path.push_str(chunk.valid());
            if !chunk.invalid().is_empty() {
                path.push(SUBSTITUTE);
            }
        }
        Ok(path)
    }

    /// Reads a list. Its memory grows with the items that are there, not with the stated length.
    pub fn list<T>(
        &mut self,
        item: impl Fn(&mut Self) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        (0..self.int()?).map(|_| item(self)).collect()
    }

    /// Reads an access control list.
    pub fn acl(&mut self) -> Result<Vec<Acl>, Malformed> {
        self.list(|it| Ok(Acl { permissions: it.int()?, id: Id::new(it.text()?, it.text()?) }))
    }

    /// Reads a stat.
    pub fn stat(&mut self) -> Result<Stat, Malformed> {
        Ok(Stat {
            czxid: self.long()?,
            mzxid: self.long()?,
            ctime: self.long()?,
            mtime: self.long()?,
            version: self.int()?,
            cversion: self.int()?,
            aversion: self.int()?,
            ephemeral_owner: self.long()?,
            data_length: self.int()?,
            num_children: self.int()?,
            pzxid: self.long()?,
        })
    }
}

impl Writer<'_> {
    /// Appends a frame with what `write` appends.
    pub fn frame(&mut self, write: impl FnOnce(&mut Self) -> &mut Self) {
        let start = self.0.len();
        write(self.int(0));
        let length = (self.0.len() - start - size_of::<i32>()) as i32;
        self.0[start..][..size_of::<i32>()].copy_from_slice(&length.to_be_bytes());
    }

    /// Appends a boolean.
    pub fn bool(&mut self, value: bool) -> &mut Self {
        self.0.push(value.into());
        self
    }

    /// Appends a number of four bytes.
    pub fn int(&mut self, value: i32) -> &mut Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    /// Appends a number of eight bytes.
    pub fn long(&mut self, value: i64) -> &mut Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    /// Appends a buffer.
    pub fn buffer(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        self.int(bytes.map_or(-1, |bytes| bytes.len() as i32));
        self.0.extend_from_slice(bytes.unwrap_or_default());
        self
    }

    /// Appends a text.
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.buffer(Some(text.as_bytes()))
    }

    /// Appends a list of texts.
    pub fn texts(&mut self, texts: &[String]) -> &mut Self {
        texts.iter().fold(self.int(texts.len() as i32), |writer, text| writer.text(text))
    }

    /// Appends an access control list.
    pub fn acl(&mut self, list: &[Acl]) -> &mut Self {
        list.iter().fold(self.int(list.len() as i32), |writer, entry| {
            let (scheme, name) = entry.id.parts();
            writer.int(entry.permissions).text(scheme).text(name)
        })
    }

    /// Appends a stat.
    pub fn stat(&mut self, stat: &Stat) -> &mut Self {
        self.long(stat.czxid).long(stat.mzxid).long(stat.ctime).long(stat.mtime);
        self.int(stat.version).int(stat.cversion).int(stat.aversion).long(stat.ephemeral_owner);
        self.int(stat.data_length).int(stat.num_children).long(stat.pzxid)
    }
}
