//! A node's table of ranges and their leaders. Leaders announce their ranges, so the table is only
//! a hint: a range checks every request against its own state.
//!
//! The cluster has no metadata range. A range's *generation* grows with each split and merge, and
//! orders the routes of a key.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Serialize};
use spanner_keys::Span;

use crate::names::RangeId;
use crate::spans::Keys;

/// What the leader of a range announces.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Route {
    /// The range.
    pub range: RangeId,
    /// Its keys.
    pub span: Span,
    /// A number that grows for a key whenever its range splits or merges.
    pub generation: u64,
    /// The leader's term.
    pub term: u64,
    /// The last slot of the leader's log.
    pub slot: u64,
    /// The leader.
    pub leader: NodeId,
    /// The replicas, with those that are being added or removed.
    pub replicas: Vec<NodeId>,
    /// The size of one replica.
    pub bytes: u64,
    /// The requests per second.
    pub load: u64,
}

/// The latest routes by their first keys. They never overlap, but there may be gaps.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Routes(BTreeMap<Bytes, Route>);

impl Route {
    /// Returns what changes when requests must be sent again.
    pub(crate) fn version(&self) -> (u64, u64) {
        (self.generation, self.term)
    }
}

impl Routes {
    /// Returns the route of a key.
    pub fn find(&self, key: &[u8]) -> Option<&Route> {
        let (_, route) = self.0.range::<[u8], _>((Unbounded, Included(key))).next_back()?;
        route.span.ends_after(key).then_some(route)
    }

    /// Returns the route of the last keys before an end.
    pub fn before(&self, end: Option<&[u8]>) -> Option<&Route> {
        let bounds = (Unbounded, end.map_or(Unbounded, Excluded));
        let (_, route) = self.0.range::<[u8], _>(bounds).next_back()?;
        let reaches = |own: &[u8]| end.is_some_and(|end| end <= own);
        route.span.end.as_deref().is_none_or(reaches).then_some(route)
    }

    /// Returns the routes that share keys with a span.
    pub fn overlapping<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Route> {
        let first = self.find(&span.start).map_or(&span.start, |route| &route.span.start);
        let routes = self.0.range::<Bytes, _>(first..).map(|(_, route)| route);
        routes.take_while(|route| span.ends_after(&route.span.start))
    }

    pub fn all(&self) -> impl ExactSizeIterator<Item = &Route> {
        self.0.values()
    }

    /// Returns whether every key has a route.
    pub fn is_complete(&self) -> bool {
        let mut ends = self.all().filter_map(|route| route.span.end.as_ref());
        self.find(&[]).is_some() && ends.all(|end| self.0.contains_key(end))
    }

    /// Takes a route unless a later one is known. Returns whether requests may now go elsewhere.
    pub fn learn(&mut self, route: Route) -> bool {
        let age = |route: &Route| (route.version(), route.slot);
        if self.overlapping(&route.span).any(|known| age(known) > age(&route)) {
            return false;
        }
        let is_news = self.find(&route.span.start).is_none_or(|it| it.version() != route.version());
        let replaced = self.overlapping(&route.span).map(|known| known.span.start.clone());
        for start in Vec::from_iter(replaced) {
            self.0.remove(&start);
        }
        self.0.insert(route.span.start.clone(), route);
        is_news
    }
}
