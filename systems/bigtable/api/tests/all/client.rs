//! What the client repeats, and what it does not.

use std::sync::{Arc, Mutex};

use bigtable_api::{Client, ClientOptions, MemoryStore, Options, Store};
use bigtable_rows::{Code, Error, Read, Request, Response, RowSet};
use tokio::net::TcpListener;

use crate::{TABLE, client, create, fill, start};

type Outcome = Result<Response, Error>;

/// A store that gives prepared responses, and records its requests.
#[derive(Clone)]
struct Scripted(Arc<Mutex<(Vec<Outcome>, Vec<Request>)>>);

impl Store for Scripted {
    async fn execute(&self, request: Request) -> Outcome {
        let mut state = self.0.lock().unwrap();
        state.1.push(request);
        state.0.remove(0)
    }
}

async fn run(request: Request, script: Vec<Outcome>) -> (Outcome, Vec<Request>) {
    let store = Scripted(Arc::new(Mutex::new((script, Vec::new()))));
    let outcome = client(&[&start(store.clone(), Options::default()).await]).execute(request).await;
    (outcome, store.0.lock().unwrap().1.clone())
}

#[tokio::test]
async fn a_write_is_repeated_only_if_it_was_not_executed() {
    let script = vec![Err(Error::not_executed("No.")), Err(Error::unknown_outcome("100% ünknown"))];
    let (outcome, seen) = run(fill(1, "v"), script).await;
    assert_eq!((outcome, seen.len()), (Err(Error::unknown_outcome("100% ünknown")), 2));
}

#[tokio::test]
async fn a_batch_repeats_only_the_entries_that_were_not_executed() {
    let unknown = || Err(Error::unknown_outcome("Maybe."));
    let first = Response::Mutated(vec![Ok(()), unknown(), Err(Error::not_executed("No."))]);
    let script = vec![Ok(first), Ok(Response::Mutated(vec![Ok(())]))];
    let (outcome, seen) = run(fill(3, "v"), script).await;
    assert_eq!(outcome, Ok(Response::Mutated(vec![Ok(()), unknown(), Ok(())])));
    let Request::MutateRows { entries, .. } = &seen[1] else { panic!() };
    assert_eq!(Vec::from_iter(entries.iter().map(|entry| entry.key[3])), [2]);
}

#[tokio::test]
async fn a_read_that_fails_midway_says_where_to_go_on() {
    let store = MemoryStore::default();
    store.execute(create()).await.unwrap();
    store.execute(fill(3, vec![0; 600_000])).await.unwrap();
    let read = || Request::ReadRows(Read::new(TABLE, RowSet::all()));
    let failure = || Err(Error::unknown_outcome("Late."));
    let script = vec![failure(), store.execute(read()).await, failure()];
    let (Ok(Response::Page(page)), _) = run(read(), script).await else { panic!() };
    assert_eq!((page.rows.len(), page.resume), (2, Some(vec![0, 0, 0, 1, 0].into())));
}

#[tokio::test]
async fn a_write_goes_to_the_next_server_if_the_first_closes_at_once() {
    let closing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let first = closing.local_addr().unwrap().to_string();
    tokio::spawn(async move { while closing.accept().await.is_ok() {} });
    let second = start(MemoryStore::default(), Options::default()).await;
    client(&[&first, &second]).execute(create()).await.unwrap();
}

#[tokio::test]
async fn only_the_right_token_is_served() {
    let options = Options { token: Some("secret".into()), ..Options::default() };
    let endpoints = vec![start(MemoryStore::default(), options).await];
    let refused = Err(Code::Unauthenticated);
    for (token, expected) in [(None, refused), (Some("secre"), refused), (Some("secret"), Ok(()))] {
        let (endpoints, token) = (endpoints.clone(), token.map(String::from));
        let client = Client::new(ClientOptions { endpoints, token, ..ClientOptions::default() });
        assert_eq!(client.execute(create()).await.map(drop).map_err(|it| it.code), expected);
    }
}
