//! Retries the requests of a restore while a server or its lock service is slow.

use std::time::{Duration, Instant};

use bigtable_api::Client;
use bigtable_rows::{Code, Error, Request, Response};
use commands::backup::check_interrupt;
use commands::print::print_notice;
use net::Backoff;

/// The time for which a request is retried: the loss of all locks, and the recovery of all tablets.
const RETRY_TIME: Duration = Duration::from_secs(180);

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(5));

/// The failed attempts of one request.
pub struct Retries {
    began: Instant,
    backoff: Backoff,
}

impl Retries {
    pub fn new() -> Retries {
        Retries { began: Instant::now(), backoff: BACKOFF }
    }

    /// Waits for the next attempt, or returns the error if that is final.
    pub async fn pause(&mut self, error: Error) -> Result<(), Error> {
        let may_pass = error.is_unknown_outcome() || error.code == Code::Unavailable;
        if !may_pass || error.code == Code::DataLoss || self.began.elapsed() >= RETRY_TIME {
            return Err(error);
        }
        check_interrupt().map_err(|why| Error::invalid(why.to_string()))?;
        print_notice(format_args!("retrying: {error}"));
        tokio::time::sleep(self.backoff.pause()).await;
        Ok(())
    }
}

/// Executes a request about a table. Returns `None` if an attempt without a response has already
/// created or renamed it.
pub async fn execute(client: &Client, request: Request) -> Result<Option<Response>, Error> {
    let is_rename = matches!(request, Request::Administer { .. });
    let sign_of_repeat = if is_rename { Code::NotFound } else { Code::AlreadyExists };
    let mut retries = Retries::new();
    let mut may_be_done = false;
    loop {
        match client.execute(request.clone()).await {
            Ok(response) => return Ok(Some(response)),
            Err(error) if may_be_done && error.code == sign_of_repeat => return Ok(None),
            Err(error) => {
                may_be_done |= error.is_unknown_outcome();
                retries.pause(error).await?;
            }
        }
    }
}
