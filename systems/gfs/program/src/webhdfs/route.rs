//! From an HTTP request to its response: the checks, the redirects, and the operations.

use std::net::SocketAddr;

use gfs_names::{Layout, Read, Special};
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HOST, HeaderMap, HeaderValue, LOCATION};
use hyper::http::uri::{Authority, Uri};
use net::http::access::{is_address_or_localhost, is_from_page};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use serde_json::{Value, json};

use super::access::{Access, Proof};
use super::call::Call;
use super::checksum::BYTES_PER_CRC;
use super::error::{Error, Result};
use super::json::Format;
use super::parameters::{MAX_LONG, decode};
use super::request::{Operation, Request, Step, Transfer};
use super::response::{self, Response};
use super::{chunks, inodes, names, token, transfer};
use crate::cluster::{FileSystem, Reserve};

/// What all requests of a connection share.
pub struct Port<'a> {
    pub access: &'a Access,
    pub files: &'a FileSystem,
    /// The address at which the client has reached this node.
    pub address: SocketAddr,
    pub has_tls: bool,
    /// The common name of the client's certificate, which TLS has verified.
    pub certificate: Option<String>,
}

impl Port<'_> {
    pub async fn respond(&self, request: hyper::Request<Incoming>) -> Result<Response> {
        let (head, body) = request.into_parts();
        let host = self.check_browser(&head.headers)?;
        let (access, query) = (self.access, head.uri.query().unwrap_or_default());
        let Request { path, operation, claims } =
            Request::parse(&head.method, head.uri.path(), query, access.layout())?;
        let proof =
            Proof { bearer: bearer(&head.headers)?, certificate: self.certificate.as_deref() };
        let login = access.log_in(&claims, &proof)?;
        let files = self.files.with_reserve(reserve(&head.headers)?);
        let call = Call { files, caller: login.caller, path };
        let (format, user) = (Format(access.superuser()), &call.caller.user);
        let value = match operation {
            Operation::Change(change) => return names::change(&call, change).await,
            Operation::Read(read) => return names::read(&call, read, format).await,
            Operation::Transfer(transfer, Step::Bytes) => {
                return Box::pin(transfer::execute(&call, transfer, body)).await;
            }
            Operation::Transfer(transfer, Step::Redirect { is_json, excluded }) => {
                // Clients do not send the header Authorization on to another host.
                let other = choose_node(&call, &transfer, &host, &excluded).await?;
                let host = other.filter(|_| proof.bearer.is_none()).unwrap_or(host);
                return Ok(self.redirect(&host, &head.uri, is_json));
            }
            Operation::List => return names::list(call, format).await,
            Operation::QuotaUsage => return names::quota_usage(&call).await,
            Operation::Xattrs(all, encoding) => {
                return names::xattrs(&call, all, Some(encoding)).await;
            }
            Operation::XattrNames => return names::xattrs(&call, Vec::new(), None).await,
            Operation::TrashRoots { of_all_users } => {
                return names::trash_roots(&call, of_all_users, format).await;
            }
            Operation::Locate(span, form) => return chunks::locate(&call, span, form).await,
            Operation::Capacity => return chunks::capacity(&call).await,
            Operation::Servers => return chunks::servers(&call).await,
            Operation::Drain(node, drains) => return chunks::drain(&call, node, drains).await,
            Operation::LinkTarget => {
                let special = call.status(Read::Status).await?.special;
                let target = special.as_ref().and_then(Special::target);
                let missing = || Error::io(format!("Path {} is not a symbolic link", call.path));
                json!({ "Path": target.ok_or_else(missing)? })
            }
            Operation::Inodes(request) => {
                return Box::pin(inodes::execute(&call, *request, access.layout(), body)).await;
            }
            Operation::ErasureCode => call.status(Read::Status).await.map(|_| Value::Null)?,
            Operation::HomeDirectory => json!({ "Path": names::home_directory(user) }),
            Operation::TrashRoot => json!({ "Path": names::trash_root(user) }),
            Operation::ServerDefaults => server_defaults(access.layout()),
            Operation::GetToken { renewer, kind, service } => {
                let own_kind =
                    if self.has_tls { "SWEBHDFS delegation" } else { "WEBHDFS delegation" };
                let (kind, service) = (kind.unwrap_or(own_kind.into()), service.unwrap_or(host));
                let wrap = |it: String| token::wrap(&it, [user, &renewer, &kind, &service]);
                json!({ "Token": login.token.map(|it| json!({ "urlString": wrap(it) })) })
            }
            Operation::RenewToken(token) => {
                access.check_token(&token).map(|_| json!({ "long": MAX_LONG }))?
            }
        };
        Ok(response::json(&value))
    }

    /// Refuses what a web page may have made a browser send. Returns the host of the request.
    fn check_browser(&self, headers: &HeaderMap) -> Result<String> {
        // This port has no page of its own, so every origin is foreign.
        if is_from_page(headers) {
            return Err(Error::denied("Web pages may not call WebHDFS. Send no header Origin."));
        }
        let Some(host) = headers.get(HOST) else { return Ok(self.address.to_string()) };
        let host = Authority::try_from(host.as_bytes());
        let host = host.map_err(|_| Error::argument("The header Host is malformed."))?;
        // A page can let its own name resolve to this machine, and then read without an Origin.
        let name = host.host().trim_matches(['[', ']']);
        let is_local = is_address_or_localhost(host.as_str());
        let is_open = self.access.trusts_names() && !self.has_tls;
        if is_open && self.address.ip().is_loopback() && !is_local {
            return Err(Error::denied(format!(
                "Call this node as localhost or {}, not as {name}.",
                self.address.ip()
            )));
        }
        Ok(host.as_str().into())
    }

    fn redirect(&self, host: &str, uri: &Uri, is_json: bool) -> Response {
        let is_of_step = |pair: &&str| {
            let name = decode(pair.split('=').next().unwrap_or_default()).unwrap_or_default();
            ["data", "noredirect", "excludedatanodes"]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(&name))
        };
        let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !is_of_step(pair));
        let query = Vec::from_iter(pairs.chain(["data=true"])).join("&");
        let scheme = if self.has_tls { "https" } else { "http" };
        let location = format!("{scheme}://{host}{}?{query}", uri.path());
        // Hadoop's client sends UTF-8 without escapes, but reads a header as Latin-1.
        let location = utf8_percent_encode(&location, CONTROLS).to_string();
        if is_json {
            return response::json(&json!({ "Location": location }));
        }
        let location = HeaderValue::try_from(location).expect("the location is printable ASCII");
        let mut response = response::empty();
        *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
        response.headers_mut().insert(LOCATION, location);
        response
    }
}

/// Makes the checks of HDFS's first step. Returns another node for the second step, if that is
/// better than this one: it has the first chunk to read, or the client has excluded this one.
async fn choose_node(
    call: &Call,
    transfer: &Transfer,
    host: &str,
    excluded: &[String],
) -> Result<Option<String>> {
    let mut holders = Vec::new();
    match transfer {
        Transfer::Create { .. } => {}
        Transfer::Append(_) | Transfer::AppendRecord(_) | Transfer::Write { .. } => {
            call.status(Read::OpenToWrite).await?;
        }
        Transfer::Checksum => _ = call.status(Read::OpenToRead).await?,
        Transfer::Open(span, _) => {
            let status = call.status(Read::OpenToRead).await?;
            let (offset, length) = (span.offset, status.length);
            if offset < length {
                let first = call.files.locate(status.file, offset..offset + 1).await?;
                holders.extend(first.into_iter().flat_map(|chunk| chunk.servers));
            } else if length > 0 {
                return Err(Error::io(format!(
                    "Offset={offset} out of the range [0, {length}); OPEN, path={}",
                    call.path
                )));
            }
        }
    }
    let is_allowed = |address: &str| !excluded.iter().any(|it| it == address);
    if is_allowed(host) && (holders.is_empty() || holders.contains(&call.files.me())) {
        return Ok(None);
    }
    let mut servers = call.files.servers().await?;
    servers.retain(|server| server.is_alive && is_allowed(&server.clients));
    let best = servers.into_iter().min_by_key(|server| {
        holders.iter().position(|node| *node == server.node).unwrap_or(usize::MAX)
    });
    Ok(best.map(|server| server.clients))
}

fn bearer(headers: &HeaderMap) -> Result<Option<&str>> {
    match net::http::access::bearer(headers) {
        None if headers.contains_key(AUTHORIZATION) => Err(Error::unauthenticated(
            "The header Authorization must be `Bearer TOKEN`. GFS has no Kerberos or passwords.",
        )),
        token => Ok(token),
    }
}

fn reserve(headers: &HeaderMap) -> Result<Reserve> {
    match headers.get(gfs_client::RESERVE_HEADER).map(HeaderValue::as_bytes) {
        None | Some(b"false") => Ok(Reserve::Forbidden),
        Some(b"true") => Ok(Reserve::Allowed),
        Some(_) => Err(Error::argument("The header Synod-Reserve must be `true` or `false`.")),
    }
}

fn server_defaults(layout: Layout) -> Value {
    json!({ "FsServerDefaults": {
        "blockSize": layout.chunk_size,
        "bytesPerChecksum": BYTES_PER_CRC,
        // This is Hadoop's number for CRC32C.
        "checksumType": 2,
        "defaultStoragePolicyId": 0,
        "encryptDataTransfer": false,
        "fileBufferSize": 4096,
        "keyProviderUri": "",
        "replication": layout.replication,
        "trashInterval": 0,
        "writePacketSize": 65536,
    } })
}
