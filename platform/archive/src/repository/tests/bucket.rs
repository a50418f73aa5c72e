//! A repository in a mock of S3 on loopback, which also issues the credentials.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::sync::{Condvar, Mutex, MutexGuard};
use std::thread;

use super::*;
use crate::repository::Batch;
use crate::repository::bucket::{Bucket, Variables};
use crate::{Change, Mark};

/// The time after which the mock takes a request for one that has come alone.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Mock {
    state: Mutex<State>,
    arrived: Condvar,
    objects: Memory,
}

#[derive(Default)]
struct State {
    /// The number of the last token that was issued, and of the first that is valid.
    issued: u32,
    first_valid: u32,
    /// The requests that still get "slow down".
    busy: usize,
    /// The requests whose line has this text wait until this many have arrived.
    meeting: Option<(&'static str, usize)>,
    met: usize,
}

type Headers = BTreeMap<String, String>;

impl Mock {
    fn start() -> (Arc<Mock>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let mock = Arc::new(Mock::default());
        let served = mock.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mock = served.clone();
                thread::spawn(move || mock.serve(&stream));
            }
        });
        (mock, url)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn meet(&self, text: &'static str, count: usize) {
        let mut state = self.state();
        state.meeting = Some((text, count));
        state.met = 0;
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut input = BufReader::new(stream);
        let mut lines =
            input.by_ref().lines().map_while(Result::ok).take_while(|it| !it.is_empty());
        let line = lines.next().unwrap_or_default();
        let split = |line: String| line.split_once(": ").map(|(a, b)| (a.into(), b.into()));
        let headers = Headers::from_iter(lines.filter_map(split));
        let mut body = vec![0; headers.get("content-length").map_or(0, |it| it.parse().unwrap())];
        input.read_exact(&mut body)?;
        let (status, body) = self.check(&line, &headers).unwrap_or_else(|| self.run(&line, &body));
        let head = format!("etag: 1\r\nconnection: close\r\ncontent-length: {}", body.len());
        stream.write_all(&[format!("HTTP/1.1 {status} -\r\n{head}\r\n\r\n").into(), body].concat())
    }

    /// Returns the response to a request that does not reach the objects.
    fn check(&self, line: &str, headers: &Headers) -> Option<(u16, Vec<u8>)> {
        let mut state = self.state();
        if line.starts_with("GET /credentials") {
            state.issued += 1;
            let json = serde_json::json!({
                "AccessKeyId": "key", "SecretAccessKey": "secret",
                "Token": state.issued.to_string(), "Expiration": "2001-01-01T00:00:00Z",
            });
            return Some((200, json.to_string().into()));
        }
        let token = headers.get("x-amz-security-token");
        if token.is_some_and(|token| token.parse::<u32>().unwrap() < state.first_valid) {
            return Some(refusal(400, "ExpiredToken"));
        }
        if state.busy > 0 {
            state.busy -= 1;
            return Some(refusal(503, "SlowDown"));
        }
        // A bucket with Object Lock demands this.
        if line.starts_with("PUT") && !headers.keys().any(|it| it.starts_with("x-amz-checksum-")) {
            return Some(refusal(400, "InvalidRequest"));
        }
        let (_, count) = state.meeting.filter(|(text, _)| line.contains(text))?;
        state.met += 1;
        self.arrived.notify_all();
        let waited = self.arrived.wait_timeout_while(state, PATIENCE, |it| it.met < count);
        waited.unwrap().1.timed_out().then(|| refusal(400, "Alone"))
    }

    fn run(&self, line: &str, body: &[u8]) -> (u16, Vec<u8>) {
        let target = line.split(' ').nth(1).unwrap_or_default().replace("%2F", "/");
        if let Some((_, rest)) = target.split_once("prefix=") {
            let prefix = rest.split('&').next().unwrap();
            let names = self.objects.list(prefix.trim_end_matches('/')).unwrap().into_iter();
            let entry =
                |it| format!("<CommonPrefixes><Prefix>{prefix}{it}</Prefix></CommonPrefixes>");
            let entries = String::from_iter(names.map(entry));
            return (200, format!("<ListBucketResult>{entries}</ListBucketResult>").into());
        }
        let Some(name) = target.strip_prefix("/bucket/") else {
            return refusal(404, "NoSuchBucket");
        };
        let result = match &line[..3] {
            "PUT" => self.objects.put(name, body).map(|()| Vec::new()),
            "DEL" => self.objects.delete(name).map(|()| Vec::new()),
            _ => self.objects.get(name),
        };
        result.map_or_else(|_| refusal(404, "NoSuchKey"), |bytes| (200, bytes))
    }
}

fn refusal(status: u16, code: &str) -> (u16, Vec<u8>) {
    (status, format!("<Error><Code>{code}</Code><Message>No.</Message></Error>").into())
}

/// Returns a bucket whose requests all go to the mock, whatever this process's environment says.
fn bucket(url: &str, name: &str, credentials: &[(&str, &str)]) -> io::Result<Bucket> {
    let own =
        [("AWS_ENDPOINT_URL", url), ("AWS_PROXY_URL", url), ("AWS_PROXY_EXCLUDES", "127.0.0.1")];
    let all =
        own.iter().chain(credentials).map(|(name, value)| (name.to_string(), value.to_string()));
    Bucket::new(name, "shop/", &Variables::new(all))
}

const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret")];

fn repository_in(bucket: Bucket) -> Repository {
    let mut repository = Repository::new(Arc::new(bucket), key());
    repository.block_bytes = 1000;
    repository.create("queue").unwrap();
    repository
}

#[test]
fn a_locked_and_busy_bucket_takes_backups_and_returns_them() {
    let (mock, url) = Mock::start();
    let repository = repository_in(bucket(&url, "bucket", &KEYS).unwrap());
    let random = &mut Random::new(1);
    let versions = [0, 5, 9].map(|time| (hour(time), noise(random, 2500)));
    versions.iter().for_each(|(time, bytes)| drop(store(&repository, bytes, *time).unwrap()));
    assert_eq!(repository.prune(HOUR, hour(9)).unwrap(), 1);
    mock.state().busy = 5;
    assert!(fetch(&repository, None).unwrap() == versions[2].1);
}

#[test]
fn the_token_of_a_role_is_renewed_and_a_fixed_one_is_explained() {
    let (mock, url) = Mock::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let issuer = format!("{url}/credentials");
    let role = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*issuer),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file.path().to_str().unwrap()),
    ];
    let repository = repository_in(bucket(&url, "bucket", &role).unwrap());
    let issued = mock.state().issued;
    mock.state().first_valid = issued + 1;
    store(&repository, b"late", hour(0)).unwrap();

    let fixed = bucket(&url, "bucket", &[KEYS[0], KEYS[1], ("AWS_SESSION_TOKEN", "0")]).unwrap();
    let why = fixed.get("any").unwrap_err().to_string();
    assert_eq!(why, "ExpiredToken: No. Use a role, whose token is renewed");
}

#[test]
fn a_missing_bucket_or_source_of_credentials_is_named() {
    let (_, url) = Mock::start();
    let why = bucket(&url, "absent", &KEYS).unwrap().get("any").unwrap_err();
    assert!(why.kind() != io::ErrorKind::NotFound && why.to_string().contains("Create"), "{why}");
    // None of these sends a request.
    for incomplete in [&[][..], &KEYS[..1], &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*url)]] {
        let why = bucket(&url, "bucket", incomplete).err().unwrap();
        assert!(why.to_string().contains("AWS_ACCESS_KEY_ID"), "{why}");
    }
}

#[test]
fn blocks_and_segments_are_transferred_several_at_once() {
    let (mock, url) = Mock::start();
    let repository = repository_in(bucket(&url, "bucket", &KEYS).unwrap());
    let bytes = noise(&mut Random::new(1), 4500);
    let mark = |position| Mark::new(1, position, hour(position));
    let base = Description { mark: Some(mark(0)), time: hour(0), ..Description::default() };
    mock.meet("/data.", 4);
    repository.store(&file_with(&bytes), base, ANY_AGE, drop).unwrap();
    mock.meet("/data.", 4);
    assert!(fetch(&repository, None).unwrap() == bytes);

    for position in 1..=40 {
        let mut batch = Batch::new(mark(position - 1)).unwrap();
        batch.push(&Change::new(position, hour(position), vec![7])).unwrap();
        batch.end_at(mark(position)).unwrap();
        repository.store_changes(&batch, None).unwrap();
    }
    let plan = repository.plan(&repository.catalog().unwrap(), None).unwrap();
    mock.meet("-data-", 32);
    let positions = repository.changes(&plan).map(|change| change.unwrap().position);
    assert!(positions.eq(1..=40));
}
