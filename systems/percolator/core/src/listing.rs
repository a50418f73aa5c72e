//! Lists the tables of an instance.

use alloc::vec::Vec;

use bigtable_rows::{Code, Name, Request, Response, Schema};

use crate::layout::FAMILIES;
use crate::limits::{self, PARALLEL_REQUESTS};
use crate::task::unexpected;
use crate::{Context, Error, Purpose, Replies, Step, Task};

/// The tables of an instance.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TableNames {
    /// The tables that have Percolator's families.
    pub transactional: Vec<Name>,
    /// All others.
    pub others: Vec<Name>,
}

/// Lists the tables, and reads their families.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TableListing {
    has_begun: bool,
    /// The tables whose families are not requested yet, once the list has arrived.
    unread: Option<Vec<Name>>,
    requested: Vec<Name>,
    names: TableNames,
}

impl Task for TableListing {
    type Output = TableNames;

    fn step(&mut self, mut replies: Replies, _: Context) -> Result<Step<TableNames>, Error> {
        if !core::mem::replace(&mut self.has_begun, true) {
            let list = Request::ListTables { prefix: "".into() };
            return Ok(Step::call(Purpose::Administer.send(list)));
        }
        if self.unread.is_none() {
            let Response::Tables(names) = replies.response()? else { return Err(unexpected()) };
            let is_own = |name: &Name| limits::is_own_table(name);
            let (own, others) = names.into_iter().partition(is_own);
            (self.names.others, self.unread) = (own, Some(others));
        }
        for name in self.requested.drain(..) {
            match replies.response() {
                Ok(Response::Table(schema)) if has_families(&schema) => {
                    self.names.transactional.push(name);
                }
                Ok(_) => self.names.others.push(name),
                Err(Error::Bigtable(error)) if error.code == Code::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        let unread = self.unread.get_or_insert_default();
        self.requested.extend(unread.drain(..unread.len().min(PARALLEL_REQUESTS)));
        if self.requested.is_empty() {
            return Ok(Step::Done(core::mem::take(&mut self.names)));
        }
        let describe = |table: &Name| Request::GetTable { table: table.clone() };
        Ok(Step::calls(self.requested.iter().map(|it| Purpose::Administer.send(describe(it)))))
    }
}

pub(crate) fn has_families(schema: &Schema) -> bool {
    FAMILIES.iter().all(|family| schema.families().contains_key(*family))
}
