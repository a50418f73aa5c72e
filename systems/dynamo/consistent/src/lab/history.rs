//! Checks that what clients have seen is linearizable across keys, without a search.
//!
//! The batches state their own order. Each one first reads the end of a list, the *journal*. One
//! that may write then appends its number. A batch has the *position* n if n others have appended
//! before it. That order must respect real time, and the model must give the same replies in it.
//!
//! Clients do not see when a key expires, nor what a script without a reply has done. So the check
//! keeps all states that the model may have.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::Reply;
use simulator::HistoryVerdict;

use super::commands::{action, is_write, name};
use super::engine::is_script;
use super::reference::{Execution, Key, Lease, State};
use super::subscribers::Published;
use crate::{Batch, Outcome, Watch};

/// The database of the journal. The commands of clients use 0 and 1.
pub const JOURNAL_DATABASE: u8 = 2;

/// The number of states at which the check gives up.
const MAX_STATES: usize = 4_096;

/// The beginning of the error of a script that follows a stopped one in a transaction.
const NOT_RUN: &str = "BUSY This script has not run";

type States = BTreeSet<State>;

/// The commands of one batch.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub database: u8,
    pub lines: Vec<String>,
    pub is_transaction: bool,
    /// Its watches, each with the position of its `WATCH`.
    pub watches: Vec<(Watch, usize)>,
}

/// A batch that has run.
#[derive(Clone, Debug)]
pub struct Completion {
    pub position: usize,
    pub replies: Vec<Reply>,
}

/// The deviations that small limits permit. A run never reaches the served ones.
#[derive(Clone, Copy, Default)]
pub struct Leeway {
    /// Whether a pipeline may end after any command.
    pub cuts_pipelines: bool,
    /// Whether a transaction that watches a missing key may abort although that has not changed.
    pub forgets_deletions: bool,
    /// Whether a script may be too large, and change nothing.
    pub refuses_scripts: bool,
}

/// What clients have asked and seen.
#[derive(Default)]
pub struct History {
    pub leeway: Leeway,
    operations: BTreeMap<u64, Operation>,
    /// The journal, as far as replies have shown it.
    journal: Vec<u64>,
    /// The position from which long leases may end.
    long_leases_end: Option<usize>,
    /// The blocked clients: a key, and two positions between which it must not have changed.
    sleeps: Vec<(Key, usize, usize)>,
    /// The number of calls and responses, which stands for real time.
    events: u64,
}

struct Operation {
    request: Request,
    leeway: Leeway,
    called: u64,
    /// The known length of the journal at the call. No earlier position respects real time.
    floor: usize,
    /// The time of the response, and the completion unless the transaction was aborted.
    response: Option<(u64, Option<Completion>)>,
}

impl Request {
    pub fn may_write(&self) -> bool {
        self.lines.iter().any(|line| is_write(line))
    }

    fn first_error_of_script<'a>(&self, replies: &'a [Reply]) -> Option<&'a str> {
        let mut of_scripts =
            self.lines.iter().zip(replies).filter(|(line, _)| is_script(name(line)));
        of_scripts.find_map(|(_, reply)| match reply {
            Reply::Error(text) => Some(&text[..]),
            _ => None,
        })
    }

    /// Returns the number of the commands that precede its own in its batch.
    fn prefix(&self) -> usize {
        2 + usize::from(self.may_write())
    }

    /// Returns whether a watched key has changed in a state.
    fn is_aborted_in(&self, state: &State) -> bool {
        self.watches.iter().any(|(watch, position)| {
            let key = (watch.database, String::from_utf8_lossy(&watch.name).into());
            state.is_written_after(&key, *position) || watch.version != 0 && !state.has(&key)
        })
    }
}

impl History {
    pub fn new(leeway: Leeway) -> History {
        History { leeway, ..History::default() }
    }

    /// Records a call, and returns its batch.
    pub fn call(&mut self, id: u64, request: Request) -> Batch {
        let floor = self.journal.len();
        // One known entry shows that the journal is not shorter.
        let mut lines = vec![format!("lrange journal {} -1", floor.saturating_sub(1))];
        if request.may_write() {
            lines.push(format!("rpush journal {id}"));
        }
        lines.push(format!("select {}", request.database));
        let actions = lines.iter().chain(&request.lines).map(|line| action(line));
        let mut batch = Batch::new(JOURNAL_DATABASE, actions.collect());
        batch.is_transaction = request.is_transaction;
        batch.watches = request.watches.iter().map(|(watch, _)| watch.clone()).collect();
        self.events += 1;
        let operation =
            Operation { request, leeway: self.leeway, called: self.events, floor, response: None };
        self.operations.insert(id, operation);
        batch
    }

    /// Records a response. Returns the completion, unless none of its commands has run.
    pub fn respond(&mut self, id: u64, outcome: Outcome) -> Result<Option<Completion>, String> {
        let Operation { request, .. } = &self.operations[&id];
        let may_end = self.leeway.cuts_pipelines && !request.is_transaction;
        let completion = match outcome {
            // It has only read the journal, so it counts as a call without a response.
            Outcome::Done { replies, .. } if may_end && replies.len() == 1 => return Ok(None),
            Outcome::Done { mut replies, .. } if may_end && replies.len() < request.prefix() => {
                replies.push(Reply::ok());
                Some(self.complete(id, replies)?)
            }
            Outcome::Done { replies, .. } => Some(self.complete(id, replies)?),
            Outcome::Aborted(Reply::NullArray) => None,
            Outcome::Aborted(reply) => return Err(format!("#{id} is aborted with {reply}.")),
        };
        self.events += 1;
        let operation = self.operations.get_mut(&id).expect("The call was recorded.");
        operation.response = Some((self.events, completion.clone()));
        Ok(completion)
    }

    /// Lets long leases end from now on: the clock of another leader counts, or keys are evicted.
    pub fn allow_early_ends(&mut self) {
        self.long_leases_end.get_or_insert(self.journal.len());
    }

    /// Records that a client still waits for a key, although its node has passed a later position.
    pub fn note_sleep(&mut self, key: Key, since: usize, passed: usize) {
        self.sleeps.push((key, since, passed));
    }

    /// Returns the messages of the journal. `PUBLISH` is always alone in its batch.
    pub fn messages(&self) -> Vec<Published<'_>> {
        let messages = self.journal.iter().enumerate().filter_map(|(position, &id)| {
            let line = self.operations[&id].request.lines[0].strip_prefix("publish ")?;
            Some(Published { position, id, payload: line.split_once(' ')?.1 })
        });
        messages.collect()
    }

    /// Runs the model through the journal.
    pub fn check(&self) -> HistoryVerdict {
        let mut observers: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
        for (id, operation) in &self.operations {
            if let Some(position) = self.observed_position(operation) {
                observers.entry(position).or_default().push(*id);
            }
        }
        let mut states = States::from([State::default()]);
        for position in 0..=self.journal.len() {
            states = self.with_expiries(states, position);
            if states.len() > MAX_STATES {
                return HistoryVerdict::Undecided(format!("up to position {position}"));
            }
            let observers = observers.remove(&position).unwrap_or_default();
            match self.advance(&states, position, &observers) {
                Ok(next) => states = next,
                Err(why) => return HistoryVerdict::Violated(why),
            }
        }
        HistoryVerdict::Holds
    }

    /// Compares the first replies with the journal, and extends that.
    fn complete(&mut self, id: u64, mut replies: Vec<Reply>) -> Result<Completion, String> {
        let Operation { request, floor, .. } = &self.operations[&id];
        let prefix = request.prefix();
        let (Some(Reply::Array(entries)), true) = (replies.first(), replies.len() >= prefix) else {
            return Err(format!("#{id} does not return the journal."));
        };
        let mut entries = Vec::from_iter(entries.iter().map(|it| it.to_string().parse().ok()));
        let first = floor.saturating_sub(1);
        let position = first + entries.len();
        if position < *floor {
            return Err(format!("#{id} misses a write that a client has seen before its call."));
        }
        if request.may_write() {
            entries.push(Some(id));
        }
        for (position, entry) in (first..).zip(entries) {
            self.note_entry(position, entry.ok_or("The journal has an entry of no client.")?)?;
        }
        let replies = replies.split_off(prefix);
        let first_error = self.operations[&id].request.first_error_of_script(&replies);
        if first_error.is_some_and(|text| text.starts_with(NOT_RUN)) {
            return Err(format!("#{id} skips a script, although no earlier one was stopped."));
        }
        Ok(Completion { position, replies })
    }

    fn note_entry(&mut self, position: usize, id: u64) -> Result<(), String> {
        match self.journal.get(position) {
            Some(known) if *known == id => return Ok(()),
            Some(known) => return Err(format!("#{known} and #{id} both run at {position}.")),
            None if self.journal.contains(&id) => return Err(format!("#{id} runs twice.")),
            None if !self.operations.contains_key(&id) => return Err(format!("#{id} is no call.")),
            None => self.journal.push(id),
        }
        Ok(())
    }

    /// Returns the position of a read. For an aborted transaction, returns the last position that
    /// real time allows: a watched key that has changed earlier has also changed there.
    fn observed_position(&self, operation: &Operation) -> Option<usize> {
        match operation.response.as_ref()? {
            (_, Some(_)) if operation.request.may_write() => None,
            (_, Some(completion)) => Some(completion.position),
            (returned, None) => {
                let later = self.operations.values().filter(|other| other.called > *returned);
                later.filter_map(|other| Some(other.completion()?.position)).min()
            }
        }
    }

    /// Checks all that has happened at a position, and returns the states after its write.
    fn advance(&self, all: &States, position: usize, observers: &[u64]) -> Result<States, String> {
        let states = self.check_observers(all, position, observers)?;
        for (key, since, _) in self.sleeps.iter().filter(|(.., passed)| *passed == position) {
            if states.iter().all(|state| state.is_written_after(key, *since)) {
                return Err(format!("A client waits for {}, although that has changed.", key.1));
            }
        }
        let Some(id) = self.journal.get(position) else { return Ok(states) };
        let operation = &self.operations[id];
        if let Some((_, None)) = operation.response {
            return Err(format!("#{id} was aborted, and has run."));
        }
        let next: States = states.iter().flat_map(|it| operation.results(it, position)).collect();
        if next.is_empty() { Err(operation.explain(*id, &states, position)) } else { Ok(next) }
    }

    /// Checks the reads and the aborts at a position. Returns the states that can follow them all.
    fn check_observers(
        &self,
        all: &States,
        position: usize,
        ids: &[u64],
    ) -> Result<States, String> {
        // For each read so far, the time of its response and the states that can follow it.
        let mut reads: Vec<(u64, States)> = Vec::new();
        for id in ids {
            let operation = &self.operations[id];
            let Some((returned, Some(_))) = operation.response else {
                let watches = &operation.request.watches;
                let is_in_doubt =
                    self.leeway.forgets_deletions && watches.iter().any(|(it, _)| it.version == 0);
                if !is_in_doubt && !all.iter().any(|state| operation.request.is_aborted_in(state)) {
                    return Err(format!("#{id} is aborted, but no key that it watches changes."));
                }
                continue;
            };
            // A key that an earlier read has seen expired must not return.
            let mut states = all.clone();
            for (_, after) in reads.iter().filter(|(returned, _)| *returned < operation.called) {
                states.retain(|state| after.contains(state));
            }
            let next: States =
                states.iter().flat_map(|state| operation.results(state, position)).collect();
            if next.is_empty() {
                return Err(operation.explain(*id, &states, position));
            }
            reads.push((returned, self.with_expiries(next, position)));
        }
        let follows_all = |state: &&State| reads.iter().all(|(_, after)| after.contains(state));
        Ok(all.iter().filter(follows_all).cloned().collect())
    }

    /// Adds the states in which keys have expired.
    fn with_expiries(&self, mut states: States, position: usize) -> States {
        let is_late = self.long_leases_end.is_some_and(|first| first <= position);
        let longest = if is_late { Lease::Long } else { Lease::Short };
        let mut queue = Vec::from_iter(states.iter().flat_map(|state| state.expiries(longest)));
        while let Some(state) = queue.pop() {
            if !states.contains(&state) {
                queue.extend(state.expiries(longest));
                states.insert(state);
            }
        }
        states
    }
}

impl Operation {
    fn completion(&self) -> Option<&Completion> {
        self.response.as_ref()?.1.as_ref()
    }

    /// Returns the states that it can leave after this one, given its replies if they are known.
    fn results(&self, state: &State, position: usize) -> Vec<State> {
        let Request { database, ref lines, is_transaction, .. } = self.request;
        if self.request.is_aborted_in(state) {
            return Vec::new();
        }
        let replies = self.completion().map(|completion| &completion.replies);
        let mut running = vec![Execution { state: state.clone(), database, number: position + 1 }];
        let mut ended = Vec::new();
        for (index, line) in lines.iter().enumerate() {
            // A pipeline may end before a script.
            let may_end = !is_transaction && (is_script(name(line)) || self.leeway.cuts_pipelines);
            if may_end && replies.is_none_or(|replies| replies.len() == index) {
                ended.extend(running.iter().map(|execution| execution.state.clone()));
            }
            let seen =
                replies.map(|replies| replies.get(index).map(|it| simplify(line, it, self.leeway)));
            let results = running.into_iter().flat_map(|execution| execution.results(line));
            let fits = |reply: &Reply| seen.as_ref().is_none_or(|it| it.as_ref() == Some(reply));
            running = results.filter(|(_, reply)| fits(reply)).map(|(next, _)| next).collect();
        }
        ended.extend(running.into_iter().map(|execution| execution.state));
        ended
    }

    /// Says that it cannot have run in any of these states.
    fn explain(&self, id: u64, states: &States, position: usize) -> String {
        let lines = self.request.lines.join("; ");
        if states.iter().all(|state| self.request.is_aborted_in(state)) {
            return format!("#{id} ({lines}) runs, although a key that it watches has changed.");
        }
        let replies = Reply::Array(self.completion().map_or(Vec::new(), |it| it.replies.clone()));
        format!(
            "The history is not linearizable: after {position} writes, #{id} ({lines}) cannot \
             return {replies}."
        )
    }
}

/// Returns a reply as the model has it: the code of an error, whether a watched key exists, sorted
/// keys, and neither a time to live nor a number of subscribers.
fn simplify(line: &str, reply: &Reply, leeway: Leeway) -> Reply {
    match reply {
        Reply::Error(text) if leeway.refuses_scripts && name(text) == "TOOLARGE" => {
            Reply::Error("BUSY".into())
        }
        Reply::Error(text) => Reply::Error(name(text).into()),
        Reply::Integer(version) if name(line) == "watch" => (*version != 0).into(),
        Reply::Integer(_) if name(line) == "publish" => Reply::ok(),
        Reply::Integer(time) if name(line) == "pttl" => Reply::Integer((*time).min(0)),
        Reply::Array(page) if name(line) == "scan" && page[0].to_string() == "0" => {
            simplify("keys", &page[1], leeway)
        }
        Reply::Array(names) if name(line) == "keys" => {
            let mut names = names.clone();
            names.sort_by_key(Reply::to_string);
            Reply::Array(names)
        }
        _ => reply.clone(),
    }
}
