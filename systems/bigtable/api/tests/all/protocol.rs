//! Calls that our client does not make, with messages that the tests encode field by field.

use std::future::pending;
use std::io::Write;

use bigtable_api::{MemoryStore, Options, Store, fuzz};
use bigtable_rows::{
    Administration, Backup, ByteRange, Code, Error, Mutation, Name, Page, Read, Request, Response,
    RowMutation, RowSet, Schema,
};
use bytes::Bytes;
use flate2::write::GzEncoder;
use h2::client::{ResponseFuture, SendRequest};
use model::Random;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::{TABLE, create, fill, start};

/// Returns a field with fewer than 128 bytes.
pub fn field(number: u8, content: impl AsRef<[u8]>) -> Vec<u8> {
    [&[number << 3 | 2, content.as_ref().len() as u8], content.as_ref()].concat()
}

fn for_table(rest: impl AsRef<[u8]>) -> Vec<u8> {
    [&field(1, TABLE), rest.as_ref()].concat()
}

#[derive(Clone)]
pub struct Raw(SendRequest<Bytes>);

impl Raw {
    pub async fn to(store: impl Store, options: Options) -> Raw {
        let tcp = TcpStream::connect(start(store, options).await).await.unwrap();
        tcp.set_nodelay(true).unwrap();
        let mut builder = h2::client::Builder::new();
        let builder = builder.initial_connection_window_size(1 << 30);
        let (sender, connection) = builder.handshake(tcp).await.unwrap();
        tokio::spawn(connection);
        Raw(sender)
    }

    async fn with_table(options: Options) -> Raw {
        let store = MemoryStore::default();
        store.execute(create()).await.unwrap();
        Raw::to(store, options).await
    }

    async fn send(&self, method: &str, message: &[u8], header: [&str; 2]) -> ResponseFuture {
        let service = match method {
            _ if method.ends_with("Operation") => "longrunning.Operations",
            _ if ["Instance", "Cluster"].iter().any(|it| method.contains(it)) => {
                "bigtable.admin.v2.BigtableInstanceAdmin"
            }
            _ if ["Table", "Famil", "Backup"].iter().any(|it| method.contains(it)) => {
                "bigtable.admin.v2.BigtableTableAdmin"
            }
            _ => "bigtable.v2.Bigtable",
        };
        let request = http::Request::post(format!("http://h/google.{service}/{method}"));
        let request = request.header("content-type", "application/grpc");
        let request = request.header(header[0], header[1]).body(()).unwrap();
        let mut sender = self.0.clone().ready().await.unwrap();
        let (response, mut body) = sender.send_request(request, false).unwrap();
        let (flag, length) = ([u8::from(header[1] == "gzip")], message.len() as u32);
        _ = body.send_data([&flag[..], &length.to_be_bytes(), message].concat().into(), true);
        response
    }

    pub async fn call(&self, method: &str, message: &[u8]) -> Result<Vec<u8>, Code> {
        finish(self.send(method, message, NO_HEADER).await).await
    }
}

const NO_HEADER: [&str; 2] = ["te", "trailers"];

/// Returns the messages of a response with their prefixes.
async fn finish(response: ResponseFuture) -> Result<Vec<u8>, Code> {
    let ((head, mut body), mut all) = (response.await.unwrap().into_parts(), Vec::new());
    while let Some(frame) = body.data().await {
        let frame = frame.unwrap();
        body.flow_control().release_capacity(frame.len()).unwrap();
        all.extend_from_slice(&frame);
    }
    let status = &body.trailers().await.unwrap().unwrap_or(head.headers)["grpc-status"];
    match status.to_str().unwrap().parse().unwrap() {
        0 => Ok(all),
        number => Err(Code::from_number(number)),
    }
}

/// Returns methods with messages, and the codes with which they are refused.
fn refused_calls() -> Vec<(&'static str, Vec<u8>, Code)> {
    use Code::{InvalidArgument, Unimplemented};
    let add = [field(1, "f"), field(2, field(8, "q")), field(3, [72, 0]), field(4, [48, 1])];
    let add = [field(2, "k"), field(3, field(5, add.concat())), field(8, field(1, "12345678"))];
    let table =
        |table| [field(1, "projects/p/instances/i"), field(2, "u"), field(3, table)].concat();
    let aggregate = |input, function| {
        let kind = field(3, field(6, [field(1, field(input, [])), field(function, [])].concat()));
        table(field(3, [field(1, "f"), field(2, kind)].concat()))
    };
    let deep = (0..22).fold(vec![], |inner, _| field(1, field(1, inner)));
    let inverted = field(2, field(2, [field(1, "b"), field(3, "a")].concat()));
    vec![
        ("ExecuteQuery", vec![], Unimplemented),
        ("ReadRows", for_table(field(15, "future")), Unimplemented),
        ("ReadRows", for_table(field(9, "view")), Unimplemented),
        ("ReadRows", for_table(field(3, [104, 0])), InvalidArgument),
        ("ReadRows", for_table(field(3, deep)), InvalidArgument),
        ("ReadRows", for_table(inverted), InvalidArgument),
        ("ReadRows", for_table([18, 9]), InvalidArgument),
        ("ReadRows", field(1, "t"), InvalidArgument),
        ("MutateRow", for_table(add.concat()), Unimplemented),
        ("MutateRows", for_table(field(2, []).repeat(100_001)), InvalidArgument),
        ("CreateTable", table(field(8, [])), Unimplemented),
        // An unknown function of integers, and HyperLogLog++ of strings.
        ("CreateTable", aggregate(5, 15), Unimplemented),
        ("CreateTable", aggregate(2, 5), InvalidArgument),
    ]
}

#[tokio::test]
async fn what_is_not_obeyed_is_refused() {
    let raw = Raw::with_table(Options::default()).await;
    for (index, (method, message, code)) in refused_calls().into_iter().enumerate() {
        assert_eq!(raw.call(method, &message).await, Err(code), "call {index}");
    }
    assert_eq!(raw.call("ReadRows", &for_table(field(5, "profile"))).await, Ok(vec![]));
    // A reverse scan needs no feature flag.
    assert_eq!(raw.call("ReadRows", &for_table([56, 1])).await, Ok(vec![]));
}

#[tokio::test]
async fn samples_stay_in_their_range_and_lists_have_pages() {
    let raw = Raw::with_table(Options::default()).await;
    let range = field(6, [field(1, "h"), field(3, "x")].concat());
    let sample = |key| [&[0, 0, 0, 0, 5][..], &field(1, key), &[16, 0]].concat();
    let samples = raw.call("SampleRowKeys", &for_table(range)).await;
    assert_eq!(samples, Ok([sample("p"), sample("x")].concat()));
    let instance = field(1, "projects/p/instances/i");
    raw.call("CreateTable", &[instance.clone(), field(2, "u")].concat()).await.unwrap();
    let first = raw.call("ListTables", &[&instance[..], &[32, 1]].concat()).await.unwrap();
    assert_eq!(first[5..], [field(1, field(1, TABLE)), field(2, TABLE)].concat());
    let second = raw.call("ListTables", &[instance, field(3, TABLE)].concat()).await.unwrap();
    assert_eq!(second[5..], field(1, field(1, "projects/p/instances/i/tables/u")));
}

#[tokio::test]
async fn the_limit_of_a_request_holds_with_and_without_gzip() {
    let raw = Raw::with_table(Options { max_request_bytes: 1_000, ..Options::default() }).await;
    for (padding, expected) in [(1, Ok(vec![])), (200, Err(Code::ResourceExhausted))] {
        let message = for_table(field(5, "profile").repeat(padding));
        let mut deflater = GzEncoder::new(Vec::new(), flate2::Compression::default());
        deflater.write_all(&message).unwrap();
        let compressed = deflater.finish().unwrap();
        let sent = raw.send("ReadRows", &compressed, ["grpc-encoding", "gzip"]).await;
        assert_eq!(
            (finish(sent).await, raw.call("ReadRows", &message).await),
            (expected.clone(), expected)
        );
    }
}

/// A store that reports each request, and the end of each that it never answers.
struct Observed(MemoryStore, UnboundedSender<&'static str>);

struct Reporter<'a>(&'a UnboundedSender<&'static str>);

impl Drop for Reporter<'_> {
    fn drop(&mut self) {
        _ = self.0.send("dropped");
    }
}

impl Store for Observed {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        _ = self.1.send("started");
        if matches!(request, Request::SampleRowKeys { .. }) {
            let _reporter = Reporter(&self.1);
            pending::<()>().await;
        }
        self.0.execute(request).await
    }
}

#[tokio::test]
async fn a_deadline_or_a_cancellation_ends_the_work() {
    let (events, mut seen) = unbounded_channel();
    let raw = Raw::to(Observed(MemoryStore::default(), events), Options::default()).await;
    let sent = raw.send("SampleRowKeys", &for_table([]), NO_HEADER).await;
    assert_eq!(seen.recv().await, Some("started"));
    drop(sent);
    assert_eq!(seen.recv().await, Some("dropped"));
    let sent = raw.send("SampleRowKeys", &for_table([]), ["grpc-timeout", "1m"]).await;
    assert_eq!(finish(sent).await, Err(Code::DeadlineExceeded));
}

#[tokio::test]
async fn a_client_that_does_not_read_holds_few_pages_and_is_still_served() {
    let (store, (events, mut seen)) = (MemoryStore::default(), unbounded_channel());
    store.execute(create()).await.unwrap();
    store.execute(fill(1_000, vec![0; 1 << 20])).await.unwrap();
    let raw = Raw::to(Observed(store, events), Options::default()).await;
    let mut unread = Vec::new();
    for _ in 0..100 {
        unread.push(raw.send("ReadRows", &for_table([]), NO_HEADER).await);
    }
    // Each of these calls lets every scan that is not blocked fetch a page.
    for _ in 0..20 {
        assert_eq!(raw.call("ReadRows", &for_table(field(2, field(1, "k")))).await, Ok(vec![]));
    }
    // The 64 pages that fit, and one for each scan that has been dropped again.
    let pages = std::iter::from_fn(|| seen.try_recv().ok()).count() - 20;
    assert!((100..=165).contains(&pages), "{pages}");
    drop(unread);
    let whole = raw.call("ReadRows", &for_table([32, 3])).await.unwrap();
    assert_eq!(whole.len() >> 20, 3);
}

#[test]
fn no_damaged_message_panics() {
    let (mut random, calls) = (Random::new(1), refused_calls());
    for (_, message, _) in calls.iter().filter(|call| (1..200).contains(&call.1.len())) {
        for _ in 0..150 {
            let mut damaged = message.clone();
            let at = message.len() - 1 - random.below(message.len().min(40) as u64) as usize;
            damaged[at] ^= 1 << random.below(8);
            fuzz(&damaged);
        }
    }
}

/// Restores a table whose last row has a transient cell. A page has far fewer rows.
struct Restoring(MemoryStore);

impl Restoring {
    async fn restore(&self, table: Name) -> Result<Response, Error> {
        let schema = Schema::with_families(&["f"]).unwrap();
        let create = Request::CreateTable { table: table.clone(), schema, splits: Vec::new() };
        let created = self.0.execute(create).await;
        let row = |key: String, column: &'static str| RowMutation {
            key: key.into(),
            mutations: vec![Mutation::set("f", column, 0, "")],
        };
        let mut entries = Vec::from_iter((0..2_000).map(|it| row(it.to_string(), "q")));
        entries.push(row("last".into(), "\0synod/transient/marker"));
        self.0.execute(Request::MutateRows { table, entries }).await?;
        created
    }
}

impl Store for Restoring {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        match request {
            Request::Administer { name, operation } => match *operation {
                Administration::GetBackup => Ok(Response::Backups(vec![Backup::default()])),
                Administration::RestoreTable { .. } => self.restore(name).await,
                _ => Ok(Response::Done),
            },
            Request::ReadRows(mut read) => {
                let all = Read { limit: 500, ..Read::new(read.table.clone(), read.rows.clone()) };
                let Response::Page(seen) = self.0.execute(Request::ReadRows(all)).await? else {
                    unreachable!()
                };
                let resume = seen.rows.get(499).map(|row| read.boundary_beyond(&row.key));
                let range = ByteRange { start: Bytes::new(), end: resume.clone() };
                read.rows = read.rows.intersection(&range);
                let Response::Page(page) = self.0.execute(Request::ReadRows(read)).await? else {
                    unreachable!()
                };
                Ok(Response::Page(Page { resume, ..page }))
            }
            other => self.0.execute(other).await,
        }
    }
}

#[tokio::test]
async fn a_restored_table_has_no_transient_cell_in_any_row() {
    let store = MemoryStore::default();
    let raw = Raw::to(Restoring(store.clone()), Options::default()).await;
    let backup = field(3, "projects/p/instances/i/clusters/c/backups/b");
    let message = [field(1, "projects/p/instances/i"), field(2, "t"), backup].concat();
    raw.call("RestoreTable", &message).await.unwrap();
    // The store has kept the table under its staging name.
    let listed = store.execute(Request::ListTables { prefix: "".into() }).await;
    let Ok(Response::Tables(names)) = listed else { panic!("{listed:?}") };
    let read = store.execute(Request::ReadRows(Read::new(names[0].clone(), RowSet::all()))).await;
    let Ok(Response::Page(page)) = read else { panic!("{read:?}") };
    assert_eq!((page.rows.len(), page.resume), (2_000, None));
}
