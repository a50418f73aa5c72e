//! Removes an observer, and deletes what it has written.

use bigtable_rows::ByteRange;

use super::bigtable::{COLUMN, COPIES};
use crate::commit::Commit;
use crate::observer::Removal;
use crate::read::{Query, Reading};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::{Address, Call, Context, Error, Replies, Step, Task, Timestamp};

/// It takes a transaction for each page of results, and returns the start of the last.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Retirement {
    Removing(Removal),
    Stamping(Query),
    Reading(Timestamp, Reading),
    Deleting(Timestamp, Option<Query>, Commit),
}

impl Retirement {
    pub fn new(name: &str) -> Retirement {
        Retirement::Removing(Removal::new(name).expect("The name is valid."))
    }

    fn delete(&mut self, results: Query) -> Step<Timestamp> {
        *self = Retirement::Stamping(results);
        Step::call(Call::Timestamp)
    }
}

impl Task for Retirement {
    type Output = Timestamp;

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<Timestamp>, Error> {
        *self = match self {
            Retirement::Removing(task) => {
                finish!(task, replies, context)?;
                let results = Query::rows(COPIES, ByteRange { start: "a".into(), end: None });
                return Ok(self.delete(results));
            }
            Retirement::Stamping(query) => {
                let start = replies.grant()?.timestamp;
                Retirement::Reading(start, Reading::new(query.clone(), start))
            }
            Retirement::Reading(start, task) => {
                let page = finish!(task, replies, context)?;
                let mut transaction = Transaction::new(*start);
                for cell in page.cells {
                    transaction.write(Address::new(COPIES, cell.row, COLUMN), None)?;
                }
                Retirement::Deleting(*start, page.rest, Commit::new(transaction))
            }
            Retirement::Deleting(start, rest, task) => {
                finish!(task, replies, context)?;
                return Ok(match rest.take() {
                    Some(rest) => self.delete(rest),
                    None => Step::Done(*start),
                });
            }
        };
        self.step(Replies::default(), context)
    }
}
