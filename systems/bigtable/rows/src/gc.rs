//! Rules of garbage collection.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{Error, limits};

/// Says which versions of a column are garbage (Chang et al. 2006, §2, "Timestamps").
///
/// Reads hide garbage at once, and compactions delete it later. Until then, a looser rule or the
/// deletion of a newer version can bring it back, as it can in Google's service.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum GcRule {
    /// Keeps every version.
    #[default]
    Never,
    /// Keeps the newest versions.
    MaxVersions(u32),
    /// Keeps the versions whose timestamps are at most this many microseconds old.
    MaxAge(i64),
    /// Collects a version that every rule collects. Without rules it collects nothing.
    Intersection(Vec<GcRule>),
    /// Collects a version that any rule collects.
    Union(Vec<GcRule>),
}

impl GcRule {
    /// Returns whether a version is garbage at `now`, if its column has `newer` newer versions.
    pub fn collects(&self, newer: usize, timestamp: i64, now: i64) -> bool {
        let collects = |rule: &GcRule| rule.collects(newer, timestamp, now);
        match self {
            GcRule::Never => false,
            GcRule::MaxVersions(count) => newer >= *count as usize,
            GcRule::MaxAge(age) => timestamp < now.saturating_sub(*age),
            GcRule::Intersection(rules) => !rules.is_empty() && rules.iter().all(collects),
            GcRule::Union(rules) => rules.iter().any(collects),
        }
    }

    /// Returns the rule that collects what this one does if no version is ever too old.
    pub(crate) fn without_age(&self) -> GcRule {
        let (GcRule::Intersection(rules) | GcRule::Union(rules)) = self else {
            return if matches!(self, GcRule::MaxAge(_)) { GcRule::Never } else { self.clone() };
        };
        let mut rest = Vec::from_iter(rules.iter().map(GcRule::without_age));
        if rest == *rules {
            return self.clone();
        }
        if matches!(self, GcRule::Intersection(_)) {
            let has_never = rest.contains(&GcRule::Never);
            return if has_never { GcRule::Never } else { GcRule::Intersection(rest) };
        }
        rest.retain(|rule| *rule != GcRule::Never);
        if rest.len() > 1 { GcRule::Union(rest) } else { rest.pop().unwrap_or_default() }
    }

    /// Refuses a rule that is too large, or that keeps nothing.
    pub fn validate(&self) -> Result<(), Error> {
        limits::check(self.count_parts(1)?, limits::GC_PARTS, "parts in a GC rule")
    }

    fn count_parts(&self, depth: usize) -> Result<usize, Error> {
        limits::check(depth, limits::DEPTH, "levels in a GC rule")?;
        match self {
            GcRule::MaxVersions(0) => Err(Error::invalid("max_num_versions must be at least 1.")),
            GcRule::MaxAge(..1_000) => Err(Error::invalid("max_age must be at least 1 ms.")),
            GcRule::Intersection(rules) | GcRule::Union(rules) => {
                rules.iter().try_fold(1, |sum, rule| Ok(sum + rule.count_parts(depth + 1)?))
            }
            _ => Ok(1),
        }
    }
}
