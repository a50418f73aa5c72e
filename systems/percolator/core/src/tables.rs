//! Lists, creates and deletes tables.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{Code, FamilyChange, GcRule, Name, Request, Response, Schema};

use crate::adoption::Adoption;
use crate::layout::FAMILIES;
use crate::limits;
use crate::listing::has_families;
pub use crate::listing::{TableListing, TableNames};
use crate::settlement::Settlement;
use crate::task::{finish, unexpected};
use crate::{Context, Error, Operation, Purpose, Replies, Step, Task, observer, oracle};

/// Creates the tables that do not exist yet, and Percolator's own. Returns the new ones of the
/// former.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Creation {
    wanted: Vec<Name>,
    listing: Option<TableListing>,
    /// A new table would deny the commits whose primaries were in a deleted one of its name.
    settlement: Option<Settlement>,
    /// The requests that are not sent yet. The last is next.
    unsent: Vec<Operation>,
    /// The tables that are stamped after those requests. The last is next.
    adoptions: Vec<Adoption>,
    is_adopting: bool,
}

/// Refuses a table that does not exist, or that transactions cannot use. A read cannot tell such a
/// table from an empty one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TableCheck {
    table: Name,
    has_begun: bool,
}

/// Deletes a table, after it has resolved the locks that the table decides.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Deletion {
    table: Name,
    check: Option<TableCheck>,
    settlement: Option<Settlement>,
}

impl TableCheck {
    /// Returns the task for a table.
    pub fn new(table: &str) -> TableCheck {
        TableCheck { table: table.into(), has_begun: false }
    }
}

impl Task for TableCheck {
    type Output = ();

    fn step(&mut self, mut replies: Replies, _: Context) -> Result<Step<()>, Error> {
        let table = self.table.clone();
        if !core::mem::replace(&mut self.has_begun, true) {
            limits::check_table(&table)?;
            return Ok(Step::call(Purpose::Administer.send(Request::GetTable { table })));
        }
        let Response::Table(schema) = replies.response()? else { return Err(unexpected()) };
        if !has_families(&schema) {
            return Err(foreign_table(&table));
        }
        let has_rule = |name: &&str| schema.family(name).is_ok_and(|it| it.gc != GcRule::Never);
        FAMILIES.into_iter().find(has_rule).map_or(Ok(Step::Done(())), |family| {
            Err(Error::Corrupt(format!(
                "The family {family} of {table} has a garbage collection rule, which deletes \
                 versions that transactions need. Remove it, and use `collect`."
            )))
        })
    }
}

impl Creation {
    /// Returns the task for some names.
    pub fn new(names: &[&str]) -> Result<Creation, Error> {
        names.iter().try_for_each(|name| limits::check_table(name))?;
        let wanted = names.iter().map(|&name| name.into()).collect();
        Ok(Creation {
            wanted,
            listing: Some(TableListing::default()),
            settlement: None,
            unsent: Vec::new(),
            adoptions: Vec::new(),
            is_adopting: false,
        })
    }

    fn plan(&mut self, names: &TableNames) -> Result<(), Error> {
        let exists = |name: &str| names.others.iter().any(|other| **other == *name);
        if let Some(name) = self.wanted.iter().find(|name| exists(name)) {
            return Err(foreign_table(name));
        }
        if let Some(name) = names.transactional.first().filter(|_| !exists(oracle::TABLE)) {
            return Err(Error::Corrupt(format!(
                "The table {name} exists, but {} does not. A new oracle would repeat timestamps. \
                 Restore that table, or delete all tables with transactions.",
                oracle::TABLE
            )));
        }
        self.wanted.retain(|name| !names.transactional.contains(name));
        self.adoptions = self.wanted.iter().cloned().map(Adoption::new).collect();
        let mut tables = vec![
            (oracle::TABLE, newest_only(&[oracle::COUNTERS, observer::OBSERVERS])?),
            (observer::TABLE, newest_only(&[observer::NOTIFY, observer::LEASE])?),
        ];
        tables[0].1.is_protected = true;
        tables.retain(|(name, _)| !exists(name));
        let schema = Schema::with_families(&FAMILIES)?;
        tables.extend(self.wanted.iter().map(|name| (&**name, schema.clone())));
        self.unsent.extend(tables.into_iter().rev().map(|(table, schema)| {
            let (table, splits) = (table.into(), Vec::new());
            Purpose::Administer.send(Request::CreateTable { table, schema, splits })
        }));
        Ok(())
    }
}

impl Task for Creation {
    type Output = Vec<Name>;

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Vec<Name>>, Error> {
        if let Some(listing) = &mut self.listing {
            let names = finish!(listing, replies, context)?;
            self.listing = None;
            self.plan(&names)?;
            if !self.wanted.is_empty() && !names.transactional.is_empty() {
                self.settlement = Some(Settlement::new(self.wanted.clone()));
                return self.step(Replies::default(), context);
            }
        } else if let Some(settlement) = &mut self.settlement {
            finish!(settlement, replies, context)?;
            self.settlement = None;
        } else if self.is_adopting {
            let adoption = self.adoptions.last_mut().expect("A table is being stamped.");
            finish!(adoption, replies, context)?;
            self.adoptions.pop();
        } else {
            match replies.check() {
                // Another client, or an earlier copy of the request, was faster.
                Err(Error::Bigtable(error)) if error.code == Code::AlreadyExists => {}
                result => result?,
            }
        }
        if let Some(request) = self.unsent.pop() {
            return Ok(Step::call(request));
        }
        if self.adoptions.is_empty() {
            return Ok(Step::Done(self.wanted.clone()));
        }
        self.is_adopting = true;
        self.step(Replies::default(), context)
    }
}

impl Deletion {
    /// Returns the task for a table that no client writes any more.
    pub fn new(table: &str) -> Deletion {
        let settlement = Some(Settlement::new(vec![table.into()]));
        Deletion { table: table.into(), check: Some(TableCheck::new(table)), settlement }
    }
}

impl Task for Deletion {
    type Output = ();

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<()>, Error> {
        if let Some(check) = &mut self.check {
            finish!(check, replies, context)?;
            self.check = None;
            return self.step(Replies::default(), context);
        }
        if let Some(settlement) = &mut self.settlement {
            finish!(settlement, replies, context)?;
            self.settlement = None;
            let table = self.table.clone();
            return Ok(Step::call(Purpose::Administer.send(Request::DeleteTable { table })));
        }
        match replies.check() {
            // An earlier copy of the request was faster.
            Err(Error::Bigtable(error)) if error.code == Code::NotFound => Ok(Step::Done(())),
            result => result.map(Step::Done),
        }
    }
}

fn foreign_table(name: &str) -> Error {
    Error::Invalid(format!("The table {name} exists without Percolator's families. Use another."))
}

fn newest_only(families: &[&str]) -> Result<Schema, Error> {
    let create = |&name: &&str| FamilyChange::Create {
        name: name.into(),
        gc: GcRule::MaxVersions(1),
        aggregator: None,
    };
    Ok(Schema::default().modified(&Vec::from_iter(families.iter().map(create)))?)
}
