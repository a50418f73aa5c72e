//! Finds what a request asks for, and makes its response.

use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_REQUEST_HEADERS, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, EXPECT,
    HeaderValue, LOCATION, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use net::http::Connection;
use serde_json::Value;

use super::body::{Body, drain};
use super::export::{Format, GRPC_TRACES, JSON, OLD_ZIPKIN, TRACES, ZIPKIN, unsupported};
use super::server::Server;
use crate::api::{self, Dialect, Document, Parameters};
use crate::cluster::{ASKER, QUESTION, STATUS};
use crate::refusal::{Refusal, Result};

/// The page loads nothing, and talks only to its collector.
const POLICY: &str = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
    connect-src 'self'; img-src data:";

/// The bytes of the sentence in a refusal, which may quote the request. Clients of gRPC take 8 KiB
/// of headers, and an escaped byte takes three.
const MAX_REASON_BYTES: usize = 2_000;

impl Server {
    pub(super) async fn respond(
        &self,
        request: Request<Incoming>,
        connection: &Connection,
        dialect: Dialect,
    ) -> Response<Body> {
        let (request, mut body) = request.into_parts();
        let format = Format::of(&request);
        let (dialect, path) = dialect.choose(request.uri.path());
        let is_zipkin = [ZIPKIN, OLD_ZIPKIN].contains(&path);
        let is_otlp = format == Some(Format::Grpc) || path.starts_with("/v1");
        let is_export = is_otlp || is_zipkin;
        let result = match is_export {
            true if request.method == Method::OPTIONS => self.preflight(&request),
            true if request.headers.get(ASKER).is_some_and(|it| *it == self.cluster.identity) => {
                // The list of peers names this collector too. It stores no copy of its own export.
                drain(&mut body).await;
                Ok(response(StatusCode::NO_CONTENT, JSON, Body::default()))
            }
            true if is_otlp => self.export(&request, format, &mut body).await,
            true => self.export_zipkin(&request, path, format, &mut body).await,
            false => {
                let document = self.read(&request, dialect, path, &mut body).await;
                document.and_then(|document| self.deliver(document, connection))
            }
        };
        let mut response = match result {
            Ok(response) => response,
            Err(refusal) => {
                if !request.headers.contains_key(EXPECT) {
                    drain(&mut body).await;
                }
                self.cluster.own.refused.fetch_add(is_export.into(), Relaxed);
                let format = is_otlp.then(|| format.unwrap_or(Format::Json));
                refuse(refusal, format, |refusal| dialect.describe(path, refusal))
            }
        };
        if let Some(origin) = self.access.allowed_origin(&request).filter(|_| is_export) {
            response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            let yes = HeaderValue::from_static("true");
            response.headers_mut().insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, yes);
        }
        response
    }

    async fn export(
        &self,
        request: &Parts,
        format: Option<Format>,
        body: &mut Incoming,
    ) -> Result<Response<Body>> {
        self.access.check_export(request)?;
        let path = if format == Some(Format::Grpc) { GRPC_TRACES } else { TRACES };
        if request.uri.path() != path {
            let why = format!("This collector takes only traces, at {path}.");
            return Err(Refusal::new(StatusCode::NOT_FOUND, why));
        }
        let format = check_post(request, format)?;
        Ok(format.accept(self.store(request, TRACES, format, body).await?))
    }

    async fn export_zipkin(
        &self,
        request: &Parts,
        path: &str,
        format: Option<Format>,
        body: &mut Incoming,
    ) -> Result<Response<Body>> {
        self.access.check_export(request)?;
        if path != ZIPKIN {
            let why = format!("This collector takes only Zipkin's API v2, at {ZIPKIN}.");
            return Err(Refusal::new(StatusCode::NOT_FOUND, why));
        }
        // Zipkin reads any other type as JSON. Browsers' beacons say plain text, and curl a form.
        let format = check_post(request, format.or(Some(Format::Json)))?;
        self.store(request, ZIPKIN, format, body).await?;
        Ok(response(StatusCode::ACCEPTED, JSON, Body::default()))
    }

    /// Makes the valid spans of a body durable, here and at a peer. Returns the number of the
    /// others, with a reason. `path` tells OTLP from Zipkin's formats.
    async fn store(
        &self,
        request: &Parts,
        path: &'static str,
        format: Format,
        body: &mut Incoming,
    ) -> Result<Option<(u64, &'static str)>> {
        let compression = format.compression(request)?;
        let decode = if path == ZIPKIN { Format::decode_zipkin } else { Format::decode };
        let held = Bytes::from_owner(self.budget.receive(body).await?);
        let bytes = held.clone();
        let batch = self.decoders.run(move || decode(format, compression, &bytes)).await??;
        let (rejected, reason) = (batch.rejected, batch.reason);
        if batch.accepted > 0 {
            let copy = async {
                let is_copy = request.headers.contains_key(ASKER);
                if !is_copy {
                    self.cluster.copy(&format.for_peer(path, compression, held.clone())).await;
                }
            };
            let (stored, ()) = tokio::join!(self.cluster.own.append(batch), copy);
            stored?;
        }
        // The claim of the body has covered its blocks while they waited for room in the queue.
        drop(held);
        self.cluster.own.rejected.fetch_add(rejected, Relaxed);
        Ok(reason.map(|reason| (rejected, reason)))
    }

    fn deliver(&self, document: Document, connection: &Connection) -> Result<Response<Body>> {
        let bytes = self.budget.hold(document.bytes, connection)?;
        let mut response = response(document.status, document.kind, Body { bytes, trailers: None });
        for warning in document.warnings.into_iter().flat_map(HeaderValue::try_from) {
            response.headers_mut().append(api::WARNING, warning);
        }
        let location = document.location.and_then(|it| HeaderValue::try_from(it).ok());
        response.headers_mut().extend(location.map(|it| (LOCATION, it)));
        Ok(response)
    }

    /// Answers the question of a browser whether a page may send spans.
    fn preflight(&self, request: &Parts) -> Result<Response<Body>> {
        self.access.check_origin(request)?;
        let mut response = response(StatusCode::NO_CONTENT, JSON, Body::default());
        let wanted = request.headers.get(ACCESS_CONTROL_REQUEST_HEADERS).cloned();
        response.headers_mut().extend(wanted.map(|it| (ACCESS_CONTROL_ALLOW_HEADERS, it)));
        Ok(response)
    }

    async fn read(
        &self,
        request: &Parts,
        dialect: Dialect,
        path: &str,
        body: &mut Incoming,
    ) -> Result<Document> {
        if request.method == Method::POST && [QUESTION, STATUS].contains(&request.uri.path()) {
            self.access.check_read(request)?;
            return self.answer_peer(request, body).await;
        }
        let has_search_body = request.method == Method::POST
            && dialect == Dialect::Jaeger
            && api::V3_SEARCHES.contains(&path);
        if !has_search_body && !matches!(request.method, Method::GET | Method::HEAD) {
            let why = format!("Spans go to {TRACES}. This path takes only GET.");
            return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, why));
        }
        if let Some(document) = api::monitor(path, &self.cluster.own) {
            return Ok(document);
        }
        self.access.check_read(request)?;
        let mut parameters = Parameters::of(request.uri.query().unwrap_or_default());
        if has_search_body {
            parameters.add_all(api::parse_search_body(self.budget.receive(body).await?.as_ref())?);
        }
        let _turn = self.reads.acquire().await;
        let reader = api::Reader { cluster: &self.cluster, workers: &self.renderers };
        match dialect {
            Dialect::Synod => reader.get(path, parameters).await,
            Dialect::Jaeger => reader.get_as_jaeger(path, parameters).await,
        }
    }

    async fn answer_peer(&self, request: &Parts, body: &mut Incoming) -> Result<Document> {
        let asker = request.headers.get(ASKER);
        let asker = asker.ok_or_else(|| Refusal::invalid("This path is for other collectors."))?;
        let bytes = self.budget.receive(body).await?;
        if *asker == self.cluster.identity {
            return Ok(Document { status: StatusCode::NO_CONTENT, ..Document::binary(Vec::new()) });
        }
        let answer = if request.uri.path() == STATUS {
            postcard::to_vec(&self.cluster.own.status())
        } else {
            let question = postcard::from_bytes(bytes.as_ref());
            let question = question.map_err(|_| Refusal::invalid("The body is no question."))?;
            postcard::to_vec(&self.cluster.own.answer(question).await?)
        };
        Ok(Document::binary(answer.expect("An answer has an encoding.")))
    }
}

/// Returns the format of an export, if its method and its content type are right.
fn check_post(request: &Parts, format: Option<Format>) -> Result<Format> {
    if request.method != Method::POST {
        return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "An export is a POST."));
    }
    let why = "The content type must be application/x-protobuf or application/json.";
    format.ok_or_else(|| unsupported(why))
}

/// Returns the response to a request that fails. Without a format of OTLP, `describe` has its body.
fn refuse(
    mut refusal: Refusal,
    format: Option<Format>,
    describe: impl FnOnce(&Refusal) -> Value,
) -> Response<Body> {
    refusal.text.truncate(refusal.text.floor_char_boundary(MAX_REASON_BYTES));
    let mut response = format.map(|format| format.refuse(&refusal)).unwrap_or_else(|| {
        let bytes = describe(&refusal).to_string().into();
        response(refusal.status, JSON, Body { bytes, trailers: None })
    });
    if refusal.status == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Basic realm=\"Synod tracing\"");
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    response
}

fn response(status: StatusCode, kind: &'static str, body: Body) -> Response<Body> {
    let fixed = [
        (CONTENT_TYPE, kind),
        (CACHE_CONTROL, "no-store"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CONTENT_SECURITY_POLICY, POLICY),
    ];
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().extend(fixed.map(|(name, it)| (name, HeaderValue::from_static(it))));
    response
}
