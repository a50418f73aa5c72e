//! An observed table that another program copies, and later copies back.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bigtable_api::Store;
use bigtable_rows::{ByteRange, Mutation, Read, Request, Response, Row, RowMutation, Tables};
use percolator_client::{Address, Client, Error, Observer, Outcome, Settings, Transaction};

use crate::support::Bigtable;

const DOCUMENTS: &str = "projects/synod/instances/local/tables/documents";

/// A store that keeps each of its states. The last is the current one.
#[derive(Clone)]
struct History(Arc<Mutex<Vec<Tables>>>);

impl Store for History {
    async fn execute(&self, request: Request) -> Result<Response, bigtable_rows::Error> {
        let mut states = self.0.lock().unwrap();
        let mut tables = states.last().unwrap().clone();
        let response = tables.execute(&request, 0);
        if states.last() != Some(&tables) {
            states.push(tables);
        }
        response
    }
}

impl History {
    /// Returns the states so far, and goes on from another one.
    fn restart(&self, tables: Tables) -> Vec<Tables> {
        std::mem::replace(&mut self.0.lock().unwrap(), vec![tables])
    }
}

#[tokio::test]
async fn a_copy_from_any_request_of_a_dead_worker_is_refused_or_matches_the_results() {
    let history = History(Arc::new(Mutex::new(vec![Tables::default()])));
    let store = history.clone();
    let bigtable = tokio::task::spawn_blocking(|| Bigtable::with_store(store)).await.unwrap();
    let settings = Settings { lock_ttl: Duration::ZERO, lease: Duration::ZERO, ..<_>::default() };
    let document = Address::new("documents", "a", "contents");
    // One of these tables is sorted before the observed one, and the other after it.
    for results in ["accounts", "duplicates"] {
        let runs = Address::new(results, "a", "runs");
        let client = bigtable.client(settings.clone());
        count_runs(&client, &runs).await.unwrap();
        let start = history.0.lock().unwrap().last().unwrap().clone();
        history.restart(start.clone());
        client.transact(async |it| it.set(document.clone(), "x")).await.unwrap();
        count_runs(&client, &runs).await.unwrap();

        let states = history.restart(start.clone());
        let mut refusals = 0;
        for (death, state) in states.iter().enumerate() {
            let mut copies = Vec::from_iter(states[..=death].iter().map(documents));
            copies.dedup();
            for (version, copy) in copies.iter().enumerate() {
                history.restart(with_documents(state.clone(), copy));
                let client = bigtable.client(settings.clone());
                if let Err(error) = count_runs(&client, &runs).await {
                    assert!(matches!(error, Error::Corrupt(_)), "{error}");
                    assert_ne!(*copy, documents(state));
                    refusals += 1;
                    continue;
                }
                let snapshot = client.begin().await.unwrap();
                assert_eq!(
                    snapshot.get(&runs).await.unwrap(),
                    snapshot.get(&document).await.unwrap(),
                    "{results}: version {version} is copied back after {death} writes"
                );
            }
        }
        assert!(refusals > 0);
        history.restart(start);
    }
}

/// Handles all notifications. Each run appends an `x` to a cell.
async fn count_runs(client: &Client, runs: &Address) -> Result<(), Error> {
    let mut worker = client.observe(Observer::new("w", "documents", "contents")?).await?;
    worker.stops_when_idle = true;
    let report = |_: &_, outcome| match outcome {
        Outcome::Failed(error) => panic!("{error}"),
        _ => ControlFlow::Continue(()),
    };
    let append = async |transaction: &mut Transaction, _: &_| {
        let earlier = transaction.get(runs).await?.unwrap_or_default();
        transaction.set(runs.clone(), [&earlier[..], b"x"].concat())
    };
    worker.run(append, report).await;
    Ok(())
}

fn documents(tables: &Tables) -> Vec<Row> {
    let all = Request::ReadRows(Read::new(DOCUMENTS, ByteRange::default()));
    let Ok(Response::Page(page)) = tables.clone().execute(&all, 0) else { panic!() };
    page.rows
}

fn with_documents(mut tables: Tables, copy: &[Row]) -> Tables {
    for row in documents(&tables) {
        let deletion = Request::DropRowRange { table: DOCUMENTS.into(), prefix: row.key };
        tables.execute(&deletion, 0).unwrap();
    }
    for row in copy.iter().cloned() {
        let cells = row.cells.into_iter();
        let sets = cells.map(|it| Mutation::set(&it.family, it.qualifier, it.timestamp, it.value));
        let entries = vec![RowMutation { key: row.key, mutations: sets.collect() }];
        tables.execute(&Request::MutateRows { table: DOCUMENTS.into(), entries }, 0).unwrap();
    }
    tables
}
