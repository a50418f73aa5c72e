//! Campaigns that run in parts on several machines.

use std::fmt::{self, Display};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// One of several equal parts of a campaign. Shard 1 of 4 makes the runs 1, 5, 9 and so on, counted
/// from 0. So all shards begin with low seeds, and a campaign that ends after some time has few
/// gaps.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Shard {
    /// The number of this shard, from 0.
    pub index: u64,
    /// The number of shards.
    pub count: u64,
}

impl Shard {
    /// The only shard of a campaign that is not divided.
    pub const WHOLE: Shard = Shard { index: 0, count: 1 };

    /// Returns the position in the whole campaign of this shard's run with this number.
    pub(crate) fn position(self, run: u64) -> u64 {
        run.wrapping_mul(self.count).wrapping_add(self.index)
    }

    /// Returns the number of runs in this shard, of all runs of the campaign.
    pub(crate) fn share(self, runs: u64) -> u64 {
        runs.saturating_sub(self.index).div_ceil(self.count)
    }
}

impl Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let numbers = text.split_once('/').map(|(index, count)| (index.parse(), count.parse()));
        match numbers {
            Some((Ok(index), Ok(count))) if index < count => Ok(Shard { index, count }),
            Some((Ok(_), Ok(count))) if count > 0 => {
                Err(format!("the {count} shards have the numbers 0 to {}", count - 1))
            }
            _ => Err("a shard has the form I/N, such as 0/4 for the first of four".to_string()),
        }
    }
}
