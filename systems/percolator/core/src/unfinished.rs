//! Advances the watermarks of the observers that may have a run whose worker has died.
//!
//! A copy of an observed table from inside such a run has the run's locks. Once a collection has
//! deleted the record of the commit, they would look like late prewrites, and the change would be
//! handled twice. So a collection first puts the watermark ahead of every such copy.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bigtable_rows::Code;

use crate::observer::{Observer, ObserverListing};
use crate::task::finish;
use crate::watermark::WatermarkCheck;
use crate::worker::Search;
use crate::{Context, Error, Replies, Step, Task};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct UnfinishedRuns {
    remaining: Vec<Observer>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Listing(ObserverListing),
    Searching(Observer, Search),
    Advancing(Box<WatermarkCheck>),
}

impl UnfinishedRuns {
    pub fn new() -> UnfinishedRuns {
        UnfinishedRuns { remaining: Vec::new(), phase: Phase::Listing(ObserverListing::default()) }
    }
}

impl Task for UnfinishedRuns {
    type Output = ();

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<()>, Error> {
        match &mut self.phase {
            Phase::Listing(listing) => {
                let listed = finish!(listing, replies, context)?;
                self.remaining.extend(listed.into_iter().map(|it| it.observer));
            }
            // A worker advances the watermark before it clears a notification. Leased ones count.
            Phase::Searching(observer, search) => {
                if !finish!(search, replies, Context { lease: 0, ..context })?.is_empty() {
                    let advance = WatermarkCheck::new(observer.clone(), true);
                    self.phase = Phase::Advancing(Box::new(advance));
                    return self.step(Replies::default(), context);
                }
            }
            Phase::Advancing(advance) => match finish!(advance, replies, context) {
                // The table is already replaced or deleted, which the workers report.
                Ok(()) | Err(Error::Corrupt(_)) => {}
                Err(Error::Bigtable(error)) if error.code == Code::NotFound => {}
                Err(error) => return Err(error),
            },
        }
        let Some(observer) = self.remaining.pop() else { return Ok(Step::Done(())) };
        let search = Search::new(&observer, 0);
        self.phase = Phase::Searching(observer, search);
        self.step(Replies::default(), context)
    }
}
