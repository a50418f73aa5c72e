//! Resolves all locks whose primaries are in some tables, before those are deleted or created.

use alloc::vec::Vec;

use bigtable_rows::Name;

use crate::cleanup::{Cleanup, Patience};
use crate::survey::Survey;
use crate::task::finish;
use crate::{Context, Error, Replies, Step, Task};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Settlement {
    Searching(Survey),
    Cleaning(Cleanup),
}

impl Settlement {
    pub fn new(tables: Vec<Name>) -> Settlement {
        Settlement::Searching(Survey::of_locks(tables))
    }
}

impl Task for Settlement {
    type Output = ();

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<()>, Error> {
        match self {
            Settlement::Searching(survey) => {
                let locks = finish!(survey, replies, context)?.locks;
                *self = Settlement::Cleaning(Cleanup::new(locks, Patience::Wait));
                self.step(Replies::default(), context)
            }
            Settlement::Cleaning(cleanup) => {
                finish!(cleanup, replies, context).map(|_| Step::Done(()))
            }
        }
    }
}
