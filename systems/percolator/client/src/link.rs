//! Sends the operations of tasks to one instance of Bigtable.

use bigtable_rows::{Code, Name, Read, Request, Response};
use percolator::oracle::{self, Grant, Oracle};
use percolator::{Answer, Error, Operation, Reply};
use tokio::sync::{mpsc, oneshot};

use crate::{Bigtable, Tracer};

/// How often a request is sent while its outcome is unknown. Each attempt has Bigtable's timeout.
const ATTEMPTS: usize = 3;

/// A request for a timestamp.
pub type Waiter = oneshot::Sender<Result<Grant, Error>>;

#[derive(Clone)]
pub struct Link {
    pub bigtable: Bigtable,
    /// The beginning of the full name of each table.
    pub prefix: String,
    pub tracer: Option<Tracer>,
}

impl Link {
    pub async fn send(&self, operation: Operation) -> Reply {
        if let Some(tracer) = &self.tracer {
            tracer(&operation);
        }
        let mut request = operation.request;
        let name = table_of(&mut request);
        let table = std::mem::replace(name, format!("{}{name}", self.prefix).into());
        let mut result = self.bigtable.execute(request.clone()).await;
        for _ in 1..ATTEMPTS {
            if !is_unknown(&result) {
                break;
            }
            result = self.bigtable.execute(request.clone()).await;
        }
        match result {
            Ok(Response::Tables(names)) => {
                let own = names.iter().filter_map(|name| name.strip_prefix(&self.prefix));
                Ok(Answer::Response(Response::Tables(own.map(Name::from).collect())))
            }
            Ok(response) => Ok(Answer::Response(response)),
            Err(mut error) if error.code == Code::NotFound => {
                error.message = match &*table {
                    oracle::TABLE => "This instance has no tables with transactions yet.".into(),
                    _ => format!("There is no table {table} with transactions."),
                } + " Use `synod-percolator create`, or `Client::create_tables`.";
                Err(error.into())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Hands out timestamps until the last clone of the client is dropped.
    pub async fn serve_timestamps(
        self,
        mut oracle: Oracle<Waiter>,
        mut waiters: mpsc::UnboundedReceiver<Waiter>,
    ) {
        let mut reply = None;
        loop {
            if reply.is_none() {
                let Some(waiter) = waiters.recv().await else { return };
                oracle.push(waiter);
            }
            std::iter::from_fn(|| waiters.try_recv().ok()).for_each(|waiter| oracle.push(waiter));
            let progress = oracle.advance(reply.take());
            for (waiter, grant) in progress.granted {
                // The receiver may be gone; ignore the error.
                _ = waiter.send(grant);
            }
            if let Some(operation) = progress.operation {
                reply = Some(self.send(operation).await);
            }
        }
    }
}

fn is_unknown(result: &Result<Response, bigtable_rows::Error>) -> bool {
    match result {
        Ok(Response::Mutated(entries)) => {
            entries.iter().any(|entry| entry.as_ref().is_err_and(|it| it.is_unknown_outcome()))
        }
        Ok(_) => false,
        Err(error) => error.is_unknown_outcome(),
    }
}

fn table_of(request: &mut Request) -> &mut Name {
    use Request::*;
    match request {
        ReadRows(Read { table, .. }) | ListTables { prefix: table } => table,
        Administer { name, .. } => name,
        MutateRows { table, .. } | CheckAndMutateRow { table, .. } => table,
        ReadModifyWriteRow { table, .. } | DropRowRange { table, .. } => table,
        CreateTable { table, .. } | GetTable { table } | DeleteTable { table } => table,
        SampleRowKeys { table } | ModifyFamilies { table, .. } | ProtectTable { table, .. } => {
            table
        }
    }
}
