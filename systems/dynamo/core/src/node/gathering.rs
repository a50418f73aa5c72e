//! The calls of many clients for one busy key share one request, if they arrive together.
//!
//! A node gathers calls until its next other event or its flush, so none waits for that. The writes
//! of a key keep the order of their arrival. A shared request has the number of its first call.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::commands;
use model::Out;
use served::Output;

use super::Node;
use super::interface::Reply;
use crate::connection::Series;
use crate::request::{Action, Answer, Request};

/// The bytes of the calls from which it gathers no more. Their writes then fit into one step.
const MAX_BYTES: usize = 64 << 10;

/// The bytes that a call counts besides its words.
const CALL_BYTES: usize = 64;

/// The calls of an origin that share requests, or may still do so.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Gathering {
    groups: Vec<Group>,
    /// The index of the last group, by the place of its key and by whether it writes.
    last: BTreeMap<(u64, bool), usize>,
    bytes: usize,
    /// The further calls of each request in flight that has several.
    followers: BTreeMap<u64, Vec<u64>>,
}

/// Calls that will share a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Group {
    call: u64,
    followers: Vec<u64>,
    /// The request of the first call. The series has taken its command.
    request: Box<Request>,
    series: Series,
}

impl Gathering {
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Takes a call, or returns its request if that can be shared with no other.
    fn add(&mut self, call: u64, mut request: Box<Request>) -> Result<(), Box<Request>> {
        let bytes = CALL_BYTES + request.action.bytes();
        let Request { key, action: Action::Commands(all), consistency, past: None } = &mut *request
        else {
            return Err(request);
        };
        let [words] = &mut all[..] else { return Err(request) };
        let Some(command) = words.first().and_then(|name| commands::find(name)) else {
            return Err(request);
        };
        let place = (key.place(), command.access != commands::Access::Read);
        if let Some(group) = self.last.get(&place).map(|index| &mut self.groups[*index])
            && (group.request.key == *key && group.request.consistency == *consistency)
            && (group.series.writes() || group.series.repeats(words))
            && group.series.add(command, words)
        {
            group.followers.push(call);
        } else {
            let Some(series) = Series::begin(command, words) else { return Err(request) };
            self.last.insert(place, self.groups.len());
            self.groups.push(Group { call, followers: Vec::new(), request, series });
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl Node {
    /// Begins the request of a client, now or with the other calls that have arrived.
    pub(super) fn gather(&mut self, call: u64, request: Box<Request>, out: &mut Out<Self>) {
        if !self.settings.shares_requests {
            return self.pace_call(call, Arc::from(request), out);
        }
        let refused = self.gathering.add(call, request).err();
        if refused.is_some() || self.gathering.bytes >= MAX_BYTES {
            self.submit_gathered(out);
        }
        if let Some(request) = refused {
            self.pace_call(call, Arc::from(request), out);
        }
    }

    #[cfg(feature = "lab")]
    pub(crate) fn has_gathered_calls(&self) -> bool {
        !self.gathering.is_empty()
    }

    /// Begins the requests of the gathered calls.
    pub(super) fn submit_gathered(&mut self, out: &mut Out<Self>) {
        if self.gathering.is_empty() {
            return;
        }
        self.gathering.last.clear();
        self.gathering.bytes = 0;
        for Group { call, followers, mut request, series } in
            core::mem::take(&mut self.gathering.groups)
        {
            if !followers.is_empty() {
                self.gathering.followers.insert(call, followers);
            }
            request.action = Action::Commands(series.into_commands());
            self.pace_call(call, Arc::from(request), out);
        }
    }

    /// Replies to a call, and to those that have shared its request.
    pub(super) fn reply(&mut self, call: u64, reply: Reply, out: &mut Out<Self>) {
        self.pacing.end(call);
        let Some(followers) = self.gathering.followers.remove(&call) else {
            return out.indicate(Output::Reply { id: call, reply });
        };
        let count = 1 + followers.len();
        let calls = [call].into_iter().chain(followers);
        let Reply::Outcome(Ok(Answer::Replies(replies, context))) = reply else {
            return calls.for_each(|id| out.indicate(Output::Reply { id, reply: reply.clone() }));
        };
        for (id, own) in calls.zip(Series::spread(replies, count)) {
            let answer = Answer::Replies(Vec::from([own]), context.clone());
            out.indicate(Output::Reply { id, reply: Reply::Outcome(Ok(answer)) });
        }
    }

    /// Gives up the calls that share a request with one below a number. That is abandoned.
    pub(super) fn forget_followers(&mut self, before: u64, out: &mut Out<Self>) {
        let abandoned = self.gathering.followers.extract_if(..before, |_, _| true);
        for id in abandoned.flat_map(|(_, followers)| followers).filter(|id| *id >= before) {
            out.indicate(Output::Unknown { id });
        }
    }
}
