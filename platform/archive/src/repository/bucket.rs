//! Objects in a bucket of S3, which the variables of the AWS tools describe. It asks no metadata
//! server for credentials.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::thread;
use std::time::Duration;

use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Credentials, S3Action, UrlStyle};
use ureq::http::{Method, Request, StatusCode};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use super::store::{MAX_OBJECT_BYTES, Store};

/// The time for which a signature holds. It covers all attempts of a request.
const VALIDITY: Duration = Duration::from_mins(15);

/// The time for a connection, or for the first line of a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The time for a body. The largest needs 0.6 Mbit/s.
const BODY_TIMEOUT: Duration = Duration::from_mins(2);

/// The pauses before the retries of a request.
const PAUSES: [Duration; 3] =
    [Duration::from_millis(100), Duration::from_millis(500), Duration::from_secs(2)];

/// The objects of a bucket below a prefix.
pub struct Bucket {
    bucket: rusty_s3::Bucket,
    prefix: String,
    credentials: Credentials,
    agent: ureq::Agent,
}

/// The reason why a request has failed.
enum Failed {
    ForNow(String),
    ForGood(io::Error),
}

impl Bucket {
    /// Reads the variables. It sends no request.
    pub fn new(name: &str, prefix: &str) -> io::Result<Bucket> {
        let (Some(key), Some(secret)) =
            (variable(&["AWS_ACCESS_KEY_ID"]), variable(&["AWS_SECRET_ACCESS_KEY"]))
        else {
            return Err(io::Error::other(
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and either AWS_REGION or, for \
                 another server than Amazon's, AWS_ENDPOINT_URL",
            ));
        };
        let credentials = match variable(&["AWS_SESSION_TOKEN"]) {
            Some(token) => Credentials::new_with_token(key, secret, token),
            None => Credentials::new(key, secret),
        };
        let region = variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]);
        let endpoint = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        // A dot in a host name would not match Amazon's certificate.
        let is_hosted = endpoint.is_none() && !name.contains('.');
        let style = if is_hosted { UrlStyle::VirtualHost } else { UrlStyle::Path };
        let endpoint = match (endpoint, &region) {
            (Some(endpoint), _) => endpoint,
            (None, Some(region)) => format!("https://s3.{region}.amazonaws.com"),
            (None, None) => return Err(io::Error::other("set AWS_REGION or AWS_ENDPOINT_URL")),
        };
        let invalid = |why: String| {
            io::Error::other(format!("the endpoint is no URL such as https://HOST:PORT: {why}"))
        };
        let url = endpoint.parse().map_err(|why| invalid(format!("{why}")))?;
        let region = region.unwrap_or_else(|| "us-east-1".into());
        let bucket = rusty_s3::Bucket::new(url, style, name.to_string(), region);
        let bucket = bucket.map_err(|why| invalid(why.to_string()))?;
        let agent = agent(bucket.base_url().scheme() == "https")?;
        Ok(Bucket { bucket, prefix: prefix.into(), credentials, agent })
    }

    /// Sends a request that is safe to repeat, and returns the body of its response. The error is
    /// `NotConnected` if a later attempt may succeed.
    fn call(&self, method: &Method, url: &str, body: &[u8]) -> io::Result<Vec<u8>> {
        let mut pauses = PAUSES.into_iter();
        loop {
            match (self.attempt(method, url, body), pauses.next()) {
                (Ok(body), _) => return Ok(body),
                (Err(Failed::ForGood(why)), _) => return Err(why),
                (Err(Failed::ForNow(_)), Some(pause)) => thread::park_timeout(pause),
                (Err(Failed::ForNow(why)), None) => {
                    let server = self.bucket.base_url().origin().ascii_serialization();
                    return Err(io::Error::new(
                        ErrorKind::NotConnected,
                        format!("{server}: {why}"),
                    ));
                }
            }
        }
    }

    fn attempt(&self, method: &Method, url: &str, body: &[u8]) -> Result<Vec<u8>, Failed> {
        // The URL is a credential, so no error may repeat it.
        let broken = |why: ureq::Error| Failed::ForNow(why.to_string().replace(url, "its URL"));
        let request = Request::builder().method(method).uri(url);
        let response = if method == Method::PUT {
            request.body(body).map(|request| self.agent.run(request))
        } else {
            request.body(()).map(|request| self.agent.run(request))
        };
        let mut response = response.map_err(|why| broken(why.into()))?.map_err(broken)?;
        let body = response.body_mut().with_config().limit(MAX_OBJECT_BYTES).read_to_vec();
        let body = body.map_err(broken)?;
        match response.status() {
            status if status.is_success() => Ok(body),
            status => Err(refusal(status, &String::from_utf8_lossy(&body))),
        }
    }

    fn path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }
}

impl Store for Bucket {
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let url = self.bucket.put_object(Some(&self.credentials), &self.path(name)).sign(VALIDITY);
        self.call(&Method::PUT, url.as_str(), bytes).map(drop)
    }

    fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        let url = self.bucket.get_object(Some(&self.credentials), &self.path(name)).sign(VALIDITY);
        self.call(&Method::GET, url.as_str(), &[])
    }

    fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        let prefix = self.path(format!("{directory}/").trim_start_matches('/'));
        let mut request = self.bucket.list_objects_v2(Some(&self.credentials));
        request.with_prefix(prefix.clone());
        request.with_delimiter("/");
        // Servers differ in how they escape a space, and our own names need no escapes.
        request.query_mut().remove("encoding-type");
        let mut names = Vec::new();
        loop {
            let body = self.call(&Method::GET, request.sign(VALIDITY).as_str(), &[])?;
            let page = ListObjectsV2::parse_response(&String::from_utf8_lossy(&body))
                .map_err(|why| io::Error::other(format!("its list is not one of S3: {why}")))?;
            let objects = page.contents.into_iter().map(|object| object.key);
            for path in objects.chain(page.common_prefixes.into_iter().map(|it| it.prefix)) {
                let name = path.strip_prefix(&prefix).unwrap_or(&path).trim_end_matches('/');
                if !name.is_empty() {
                    names.push(name.to_string());
                }
            }
            let Some(token) = page.next_continuation_token else { break };
            request.with_continuation_token(token);
        }
        names.sort();
        Ok(names)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let path = self.path(name);
        let url = self.bucket.delete_object(Some(&self.credentials), &path).sign(VALIDITY);
        match self.call(&Method::DELETE, url.as_str(), &[]) {
            Err(why) if why.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted.map(drop),
        }
    }
}

/// Returns the first of these variables that has a value.
fn variable(names: &[&str]) -> Option<String> {
    let values = names.iter().filter_map(|name| std::env::var(name).ok());
    values.map(|value| value.trim().to_string()).find(|value| !value.is_empty())
}

/// Returns a pool of connections that follows no redirect.
fn agent(has_tls: bool) -> io::Result<ureq::Agent> {
    let mut settings = ureq::Agent::config_builder()
        .max_redirects(0)
        .http_status_as_error(false)
        .timeout_resolve(Some(RESPONSE_TIMEOUT))
        .timeout_connect(Some(RESPONSE_TIMEOUT))
        .timeout_send_request(Some(BODY_TIMEOUT))
        .timeout_send_body(Some(BODY_TIMEOUT))
        .timeout_recv_response(Some(RESPONSE_TIMEOUT))
        .timeout_recv_body(Some(BODY_TIMEOUT));
    if has_tls {
        let found = match variable(&["AWS_CA_BUNDLE"]) {
            Some(file) => rustls_native_certs::load_certs_from_paths(Some(Path::new(&file)), None),
            None => rustls_native_certs::load_native_certs(),
        };
        if found.certs.is_empty() {
            return Err(io::Error::other(
                "no authority is trusted. AWS_CA_BUNDLE must name a file with certificates in PEM",
            ));
        }
        let roots = found.certs.iter().map(|der| Certificate::from_der(der).to_owned());
        let roots = RootCerts::new_with_certs(&Vec::from_iter(roots));
        settings = settings.tls_config(TlsConfig::builder().root_certs(roots).build());
    }
    Ok(settings.build().into())
}

/// Explains a response with an error, whose body is XML.
fn refusal(status: StatusCode, body: &str) -> Failed {
    let element = |name: &str| {
        let (_, rest) = body.split_once(&format!("<{name}>"))?;
        rest.split_once('<').map(|(text, _)| text)
    };
    let code = element("Code").unwrap_or_default();
    let why = format!("{status} {code} {}", element("Message").unwrap_or_default());
    let why = why.trim_end_matches(['.', ' ']);
    let advice = match code {
        "NoSuchKey" => return Failed::ForGood(ErrorKind::NotFound.into()),
        "NoSuchBucket" => "Create the bucket first",
        "RequestTimeout" => return Failed::ForNow(why.into()),
        _ if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
            return Failed::ForNow(why.into());
        }
        _ if status == StatusCode::FORBIDDEN => {
            "Check the credentials and the clock. They must allow get, put, list and delete"
        }
        _ => "Check AWS_REGION and AWS_ENDPOINT_URL",
    };
    Failed::ForGood(io::Error::other(format!("{why}. {advice}")))
}
