//! Objects in a bucket of S3, which the variables of the AWS tools describe.
//!
//! `object_store` signs, renews credentials and retries. Without credentials it would ask the
//! machine's metadata service, so a variable must name their source.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::client::HttpError;
use object_store::path::Path;
use object_store::{
    BackoffConfig, Certificate, ClientConfigKey, ClientOptions, ObjectStore, ObjectStoreExt,
    RetryConfig,
};
use tokio::runtime::{self, Runtime};

use super::store::{MAX_OBJECT_BYTES, Store};

/// The time for which a request is retried, and the longest pause between two attempts.
const RETRY_TIMEOUT: Duration = Duration::from_mins(1);
const MAX_PAUSE: Duration = Duration::from_secs(4);

/// The time for the beginning of a response, and for each further piece of it.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The size of an upload that fits into that time at 0.1 Mbit/s.
const SMALL_UPLOAD_BYTES: usize = 256 << 10;

/// The time for a larger upload. Four of the largest at once need 0.6 Mbit/s.
const UPLOAD_TIMEOUT: Duration = Duration::from_mins(10);

const METADATA_SERVICE: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
const WEB_IDENTITY: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";

/// The sources of credentials, each with the variables that it needs.
const SOURCES: [&[&str]; 5] = [
    &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    &[WEB_IDENTITY, "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
    &[METADATA_SERVICE],
];

const PROXIES: [&str; 4] = ["AWS_PROXY_URL", "HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY"];

/// The objects of a bucket below a prefix.
pub struct Bucket {
    client: AmazonS3,
    /// The same with the time that a large body needs.
    patient_client: AmazonS3,
    prefix: String,
    /// A variable that names a proxy.
    proxy: Option<String>,
    runtime: Runtime,
}

/// The variables of the environment that have a value.
pub struct Variables(BTreeMap<String, String>);

impl Bucket {
    /// Returns the bucket that the variables describe. It sends no request.
    pub fn new(name: &str, prefix: &str, variables: &Variables) -> io::Result<Bucket> {
        let builder = variables.builder(name)?;
        let build = |builder: AmazonS3Builder| {
            builder.build().map_err(|why| io::Error::other(with_causes(&why)))
        };
        let client = build(builder.clone())?;
        let timeout = AmazonS3ConfigKey::Client(ClientConfigKey::ReadTimeout);
        let patient = builder.with_config(timeout, format!("{}s", UPLOAD_TIMEOUT.as_secs()));
        let is_proxy = |name: &&String| PROXIES.iter().any(|it| it.eq_ignore_ascii_case(name));
        Ok(Bucket {
            patient_client: build(patient.with_credentials(client.credentials().clone()))?,
            client,
            prefix: prefix.into(),
            proxy: variables.0.keys().find(is_proxy).cloned(),
            runtime: runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?,
        })
    }

    fn path(&self, name: &str) -> io::Result<Path> {
        Path::parse(format!("{}{name}", self.prefix)).map_err(io::Error::other)
    }

    fn wait<T>(&self, request: impl Future<Output = object_store::Result<T>>) -> io::Result<T> {
        self.runtime.block_on(request).map_err(|error| self.explain(&error))
    }

    /// Returns an error with advice. Its kind is `NotConnected` if a later attempt may succeed.
    fn explain(&self, error: &object_store::Error) -> io::Error {
        let text = with_causes(error);
        if causes(error).any(<dyn Error>::is::<HttpError>) {
            let proxy = self.proxy.as_ref().map(|it| format!(". Check the proxy in {it} too"));
            return io::Error::new(ErrorKind::NotConnected, text + &proxy.unwrap_or_default());
        }
        let element = |name: &str| {
            let (_, rest) = text.split_once(&format!("<{name}>"))?;
            rest.split_once('<').map(|(content, _)| content)
        };
        let is_passing = ["status code: 5", "status code: 429"].iter().any(|it| text.contains(it));
        let kind = if is_passing { ErrorKind::NotConnected } else { ErrorKind::Other };
        let Some(code) = element("Code") else { return io::Error::new(kind, text) };
        let (kind, advice) = match code {
            "NoSuchKey" => return ErrorKind::NotFound.into(),
            "NoSuchBucket" => (kind, ". Create the bucket first"),
            "ExpiredToken" => (kind, ". Use a role, whose token is renewed"),
            "AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch" => {
                (kind, ". Check the credentials. They must allow get, put, list and delete")
            }
            "AuthorizationHeaderMalformed" => (kind, ". Check AWS_REGION and AWS_ENDPOINT_URL"),
            "RequestTimeout" => (ErrorKind::NotConnected, ""),
            "QuotaExceeded" | "XMinioAdminBucketQuotaExceeded" | "XMinioStorageFull" => {
                (ErrorKind::StorageFull, "")
            }
            _ => (kind, ""),
        };
        // The rest of the body can repeat the request, which has the token.
        let message = element("Message").unwrap_or_default().trim_end_matches('.');
        io::Error::new(kind, format!("{code}: {message}{advice}"))
    }
}

impl Store for Bucket {
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let is_small = bytes.len() <= SMALL_UPLOAD_BYTES;
        let client = if is_small { &self.client } else { &self.patient_client };
        self.wait(client.put(&self.path(name)?, bytes.to_vec().into())).map(drop)
    }

    fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        let response = self.wait(self.client.get(&self.path(name)?))?;
        if response.meta.size > MAX_OBJECT_BYTES {
            return Err(io::Error::new(ErrorKind::InvalidData, format!("{name} is damaged")));
        }
        self.wait(response.bytes()).map(Vec::from)
    }

    fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        let directory = self.path(directory)?;
        let found = self.wait(self.client.list_with_delimiter(Some(&directory)))?;
        let objects = found.objects.into_iter().map(|object| object.location);
        // Some tools store an empty object for the directory itself.
        let paths = objects.chain(found.common_prefixes).filter(|path| *path != directory);
        let mut names = Vec::from_iter(paths.filter_map(|path| path.filename().map(String::from)));
        names.sort();
        Ok(names)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        match self.wait(self.client.delete(&self.path(name)?)) {
            Err(why) if why.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }
}

impl Variables {
    /// Returns those of this process.
    pub fn of_process() -> Variables {
        let texts = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Variables::new(texts)
    }

    pub fn new(all: impl IntoIterator<Item = (String, String)>) -> Variables {
        let trimmed = all.into_iter().map(|(name, value)| (name, value.trim().to_string()));
        Variables(trimmed.filter(|(_, value)| !value.is_empty()).collect())
    }

    /// Returns the value of the first of these variables that has one.
    fn first(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.0.get(*name)).map(String::as_str)
    }

    fn builder(&self, bucket: &str) -> io::Result<AmazonS3Builder> {
        if !SOURCES.iter().any(|names| names.iter().all(|name| self.0.contains_key(*name))) {
            return Err(io::Error::other(format!(
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For the role of an EC2 instance, \
                 set {METADATA_SERVICE} instead"
            )));
        }
        let endpoint = self.first(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]);
        if endpoint.is_none() && self.first(&["AWS_REGION", "AWS_DEFAULT_REGION"]).is_none() {
            return Err(io::Error::other(
                "set AWS_REGION or, for another server than Amazon's, AWS_ENDPOINT_URL",
            ));
        }
        let is_plain = endpoint.is_some_and(|url| url.starts_with("http://"));
        if !is_plain && endpoint.is_some_and(|url| !url.starts_with("https://")) {
            return Err(io::Error::other("the endpoint is no URL such as https://HOST:PORT"));
        }
        let backoff = BackoffConfig { max_backoff: MAX_PAUSE, ..BackoffConfig::default() };
        let retry = RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: RETRY_TIMEOUT };
        let mut builder = AmazonS3Builder::new()
            .with_client_options(self.client_options(is_plain)?)
            .with_retry(retry)
            // A bucket with Object Lock takes no upload without a checksum.
            .with_checksum_algorithm(Checksum::SHA256)
            // Not every server has that request.
            .with_disable_bulk_delete(true)
            // A dot in a host name would not match Amazon's certificate.
            .with_virtual_hosted_style_request(endpoint.is_none() && !bucket.contains('.'));
        for (name, value) in self.0.iter().filter(|(name, _)| name.starts_with("AWS_")) {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }
        if let Some(url) = self.first(&[METADATA_SERVICE]) {
            builder = builder.with_metadata_endpoint(url.trim_end_matches('/'));
        }
        Ok(builder.with_bucket_name(bucket))
    }

    fn client_options(&self, is_plain: bool) -> io::Result<ClientOptions> {
        let options = ClientOptions::new()
            .with_allow_http(is_plain)
            .with_timeout_disabled()
            .with_read_timeout(RESPONSE_TIMEOUT);
        if is_plain && self.first(&[WEB_IDENTITY]).is_none() {
            // Nothing uses TLS, so the machine needs no authorities.
            return Ok(options.with_no_system_certificates(true));
        }
        let Some(file) = self.first(&["AWS_CA_BUNDLE"]) else { return Ok(options) };
        let pem = std::fs::read(file).unwrap_or_default();
        let authorities = Certificate::from_pem_bundle(&pem).unwrap_or_default();
        if authorities.is_empty() {
            return Err(io::Error::other(
                "AWS_CA_BUNDLE must name a file with certificates in PEM",
            ));
        }
        let options = options.with_no_system_certificates(true);
        Ok(authorities.into_iter().fold(options, ClientOptions::with_root_certificate))
    }
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| (*error).source())
}

/// Returns the text of an error, and that of its first cause if it lacks that.
fn with_causes(error: &(dyn Error + 'static)) -> String {
    let text = error.to_string();
    match causes(error).last().map(ToString::to_string) {
        Some(cause) if !text.contains(&cause) => format!("{text}: {cause}"),
        _ => text,
    }
}
