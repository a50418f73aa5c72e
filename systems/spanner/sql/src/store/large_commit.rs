//! A commit whose writes are in temporary files. It passes them to the map in parts.

use spanner_keys::{Part, Refusal, Request, Response, Span, Write};
use spanner_values::Result;

use super::Transaction;
use super::runs::Found;

impl Transaction {
    /// Commits the buffer's keys and some other writes. Those are in the first part, from which the
    /// map chooses the coordinator.
    pub(super) async fn commit_in_parts(
        &mut self,
        others: Vec<Write>,
    ) -> Result<Result<Response, Refusal>> {
        let outcome = self.send_parts(others).await;
        if outcome.is_err() {
            self.database.map.abort(self.id.number);
            self.has_locks = false;
        }
        outcome
    }

    async fn send_parts(&mut self, mut writes: Vec<Write>) -> Result<Result<Response, Refusal>> {
        let transaction = self.id;
        let known = self.snapshot.known;
        let mut rest = Span::default();
        let mut part = Part::First;
        loop {
            let limit = self.database.sizes.part_keys;
            let mut found = Found::default();
            let span = self.scan_spilled((&rest, false), limit, &mut found).await?;
            let span = self.buffer.first_part(span, false, limit);
            self.buffer.append_span_to(&span, &found, &mut writes);
            let Some(end) = span.end else { break };
            rest.start = end;
            if writes.is_empty() {
                continue;
            }
            let writes = std::mem::take(&mut writes);
            match self.call_commit(Request::CommitPart { transaction, known, writes, part }).await?
            {
                Ok(Response::Done) => part = Part::Middle,
                // Only the last part can commit.
                Err(Refusal::Unknown(reason)) => return Ok(Err(Refusal::Aborted(reason))),
                outcome => return Ok(outcome),
            }
            // From here on, the end of the session must abort the commit.
            self.has_locks = true;
        }
        let request = match part {
            Part::First => Request::Commit { transaction, known, writes },
            _ => Request::CommitPart { transaction, known, writes, part: Part::Last },
        };
        self.call_commit(request).await
    }
}
