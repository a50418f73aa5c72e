//! `DYNAMO.LOG [QUESTION]`, with which a continuous backup reads the log of a consistent cluster.
//!
//! A question begins a response; see [`replica::journal`]. Each call returns its next pieces.

use std::{mem, thread};

use bytes::Bytes;
use dynamo_consistent::{Action, Batch, Call, Response, Store};
use dynamo_types::Reply;
use dynamo_types::commands::{arity_error, error};
use replica::journal::{Capture, Question};
use replica::{Operation, Replicated};
use tokio::sync::mpsc::{self, Sender};

use super::caller::Caller;
use super::errors::unexpected;
use super::snapshot::{PAGE_BYTES, Pages};

/// Returns the first page of a new response, or the next page of a connection's response.
pub async fn next_page(
    caller: &Caller<'_>,
    arguments: &[Bytes],
    open: &mut Option<Pages>,
) -> Result<Reply, Reply> {
    match arguments {
        [] => {}
        [question] => *open = Some(begin(caller, question).await?),
        _ => return Err(arity_error("dynamo.log")),
    }
    let unasked = || error("DYNAMO.LOG has no more pieces. It serves `synod-dynamo backup`.");
    let page = open.as_mut().ok_or_else(unasked)?.recv().await;
    page.map(Reply::Array).ok_or_else(unasked)
}

/// Captures the replica, and lets a thread encode the response.
async fn begin(caller: &Caller<'_>, question: &[u8]) -> Result<Pages, Reply> {
    let question: Question = postcard::from_bytes_exact(question)
        .map_err(|_| error("This node does not know that question of a backup. Upgrade it."))?;
    // After a linearizable read, this node has applied all acknowledged writes.
    caller.send(Batch::new(0, vec![Action::Version(Bytes::new())])).await?;
    let mut captured = capture(caller).await?;
    if let Some(update) = captured.upkeep(question) {
        caller.call(Operation::Update(update).into(), 0, false).await?;
        captured = capture(caller).await?;
    }
    let (sender, pages) = mpsc::channel(1);
    let thread = thread::Builder::new().name("journal".into());
    let started = thread.spawn(move || send(captured.answer(question), &sender));
    started.map_err(|why| error(format!("This node cannot start a thread: {why}.")))?;
    Ok(pages)
}

async fn capture(caller: &Caller<'_>) -> Result<Box<Capture<Replicated<Store>>>, Reply> {
    match caller.call(Call::Capture, 0, false).await? {
        Response::Capture(capture) => Ok(capture),
        _ => Err(unexpected()),
    }
}

/// Sends all pages. Returns `None` if their connection has ended.
fn send(pieces: impl Iterator<Item = Bytes>, pages: &Sender<Vec<Reply>>) -> Option<()> {
    let mut page = Vec::new();
    let mut bytes = 0;
    for piece in pieces {
        if bytes >= PAGE_BYTES {
            pages.blocking_send(mem::take(&mut page)).ok()?;
            bytes = 0;
        }
        bytes += piece.len();
        page.push(Reply::Bulk(piece));
    }
    pages.blocking_send(page).ok()
}
