//! Typed calls to a gateway.

use bytes::Bytes;
use nfs::lab::Loopback;
use nfs::wire::*;
use xdr::Xdr;

pub fn encode(arguments: &impl Xdr) -> Bytes {
    xdr::encode(arguments).unwrap().to_vec().into()
}

pub fn call<R: Xdr>(it: &mut Loopback, procedure: u32, arguments: &impl Xdr) -> R {
    xdr::decode(it.call(NFS_PROGRAM, procedure, encode(arguments)).unwrap()).unwrap()
}

pub fn mount(it: &mut Loopback, path: &str) -> Result<FileHandle, Status> {
    match it.mount(path) {
        MountResult::Ok(mounted) => Ok(mounted.directory),
        MountResult::Default(status) => Err(status),
    }
}

pub fn place(directory: &FileHandle, name: impl AsRef<[u8]>) -> Place {
    Place { directory: directory.clone(), name: Bytes::copy_from_slice(name.as_ref()).into() }
}

pub fn create(it: &mut Loopback, place: Place) -> Result<FileHandle, Status> {
    let how = How::Guarded(NewAttributes::default());
    match call(it, NFSPROC3_CREATE, &CreateArguments { place, how }) {
        CreateResult::Ok(created) => Ok(*created.file.unwrap()),
        CreateResult::Default(status, _) => Err(status),
    }
}

pub fn look_up(it: &mut Loopback, place: Place) -> Result<(FileHandle, Attributes), Status> {
    match call(it, NFSPROC3_LOOKUP, &place) {
        LookupResult::Ok(found) => Ok((found.file, *found.attributes.unwrap())),
        LookupResult::Default(status, _) => Err(status),
    }
}

pub fn span(file: &FileHandle, offset: u64, count: u32) -> Span {
    Span { file: file.clone(), offset, count }
}

pub fn unstable(file: &FileHandle, offset: u64, text: &'static str) -> WriteArguments {
    let span = span(file, offset, text.len() as u32);
    WriteArguments { span, stability: Stability::Unstable, data: text.into() }
}

pub fn read(it: &mut Loopback, span: Span) -> Result<Bytes, Status> {
    match call(it, NFSPROC3_READ, &span) {
        ReadResult::Ok(content) => Ok(content.data),
        ReadResult::Default(status, _) => Err(status),
    }
}
