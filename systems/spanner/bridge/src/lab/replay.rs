//! Replays a history on the reference model.
//!
//! The commits apply in the order of their timestamps, which must agree with real time. A search
//! finds the places of the few commits whose outcome no node has told, or leaves them out. The
//! answers of any other transaction must fit one state between its beginning and its end.
//!
//! No lock protects an answer that comes from the catalog alone, such as "no such table". It must
//! fit some state with every acknowledged change of the schema.

use std::collections::BTreeSet;

use model::Fingerprint;
use simulator::HistoryVerdict;
use spanner_sql::code;

use super::history::{Answer, Commit, Fate, History, Step, Tick, Told, Transaction};
use super::reference::{Reference, State};
use super::statement::{Change, LOG, Statement};

/// The most states that a search visits. A history without unknown outcomes has one for each
/// commit, which is a few hundred.
const MAX_STATES: usize = 100_000;

/// The answers of a transaction that must fit one state.
#[derive(Clone, Copy, PartialEq)]
enum Scope {
    /// Those that its commit vouches for.
    Commit,
    /// Those that have read rows.
    Reads,
    /// Those that have read rows or system tables.
    Listings,
    /// That of one step.
    Step(usize),
}

/// Answers that must fit a state with at least `first` and at most `last` of the known commits.
struct Claim<'a> {
    transaction: &'a Transaction,
    scope: Scope,
    first: usize,
    last: usize,
}

/// The beginning of a serial order.
#[derive(Clone, Hash)]
struct Prefix {
    state: State,
    /// The number of known commits in it.
    length: usize,
    /// The unknown commits that are not in it.
    unused: Vec<usize>,
    /// The claims that have begun, and fit none of its states.
    open: Vec<usize>,
}

struct Replay<'a> {
    history: &'a History,
    known: Vec<Commit>,
    unknown: Vec<Claim<'a>>,
    claims: Vec<Claim<'a>>,
}

pub fn check(history: &History) -> HistoryVerdict {
    match history.check_outcomes().and_then(|()| Replay::new(history)) {
        Ok(replay) => replay.search(),
        Err(violation) => HistoryVerdict::Violated(violation),
    }
}

impl<'a> Replay<'a> {
    fn new(history: &'a History) -> Result<Replay<'a>, String> {
        let mut known = history.commits.clone();
        known.retain(|it| matches!(it.fate, Fate::Committed(_)));
        known.sort_by_key(|it| it.fate);
        let mut replay = Replay { history, known, unknown: Vec::new(), claims: Vec::new() };
        for (place, commit) in replay.known.iter().enumerate() {
            if replay.count_acknowledged(commit.sent, Scope::Commit) > place {
                let transaction = &history.transactions[commit.transaction];
                return Err(format!("A commit precedes one that had ended. {transaction}"));
            }
        }
        for commit in history.commits.iter().filter(|it| it.fate == Fate::Unknown) {
            let transaction = &history.transactions[commit.transaction];
            let first = replay.count_acknowledged(commit.sent, Scope::Commit);
            let last = replay.known.len();
            replay.unknown.push(Claim { transaction, scope: Scope::Commit, first, last });
        }
        history.transactions.iter().for_each(|it| replay.add_claims(it));
        Ok(replay)
    }

    fn add_claims(&mut self, transaction: &'a Transaction) {
        let steps = &transaction.steps;
        let unlocked = (0..steps.len()).filter(|it| !is_compared(steps, *it, Scope::Reads));
        let mut scopes = Vec::from_iter(unlocked.map(Scope::Step));
        if !self.known.iter().any(|it| it.transaction == transaction.number) {
            scopes.push(Scope::Reads);
        }
        // A transaction's own changes apply to the latest catalog, whatever it has listed.
        if steps.iter().any(|it| matches!(it.statement, Statement::List(_)))
            && !has_definition(transaction)
        {
            scopes.push(Scope::Listings);
        }
        let later = self.known.iter().position(|it| it.sent > transaction.ended);
        for scope in scopes {
            let first = self.count_acknowledged(transaction.began, scope);
            let last = later.unwrap_or(self.known.len());
            self.claims.push(Claim { transaction, scope, first, last });
        }
    }

    /// Returns the number of known commits that answers after a tick must show.
    fn count_acknowledged(&self, tick: Tick, scope: Scope) -> usize {
        let last = self.known.iter().rposition(|commit| {
            let it = &self.history.transactions[commit.transaction];
            let matters = !matches!(scope, Scope::Step(_)) || has_definition(it);
            it.told == Told::Committed && it.ended < tick && matters
        });
        last.map_or(0, |it| it + 1)
    }

    /// Searches depth first, and adds an unknown commit only after an order without it has failed.
    fn search(&self) -> HistoryVerdict {
        let unused = (0..self.unknown.len()).collect();
        let open = self.claims_from(0).collect();
        let mut forward = vec![Prefix { state: State::default(), length: 0, unused, open }];
        let mut visited: Vec<Prefix> = Vec::new();
        let mut seen = BTreeSet::new();
        let mut furthest = None;
        while seen.len() < MAX_STATES {
            let Some(mut prefix) = forward.pop() else {
                let Some(prefix) = visited.pop() else {
                    return HistoryVerdict::Violated(furthest.map_or(String::new(), |(_, it)| it));
                };
                forward
                    .extend(prefix.unused.iter().filter_map(|it| self.add_unknown(&prefix, *it)));
                continue;
            };
            prefix.open.retain(|it| self.claims[*it].replay(&prefix.state).is_err());
            if !seen.insert(Fingerprint::of(&prefix)) {
                continue;
            }
            if prefix.length == self.known.len() && prefix.open.is_empty() {
                return HistoryVerdict::Holds;
            }
            match self.add_known(&prefix) {
                Ok(next) => forward.push(next),
                Err((transaction, why)) => {
                    if furthest.as_ref().is_none_or(|(length, _)| prefix.length > *length) {
                        let text = format!("No serial order fits: {why}. {transaction}");
                        furthest = Some((prefix.length, text));
                    }
                }
            }
            visited.push(prefix);
        }
        HistoryVerdict::Undecided(format!("{} commits have unknown outcomes", self.unknown.len()))
    }

    fn claims_from(&self, length: usize) -> impl Iterator<Item = usize> {
        (0..self.claims.len()).filter(move |it| self.claims[*it].first == length)
    }

    fn add_known(&self, prefix: &Prefix) -> Result<Prefix, (&'a Transaction, String)> {
        for claim in prefix.open.iter().map(|it| &self.claims[*it]) {
            if claim.last <= prefix.length {
                claim.replay(&prefix.state).map_err(|why| (claim.transaction, why))?;
            }
        }
        let transaction = &self.history.transactions[self.known[prefix.length].transaction];
        let claim = Claim { transaction, scope: Scope::Commit, first: 0, last: 0 };
        let state = claim.replay(&prefix.state).map_err(|why| (transaction, why))?;
        let length = prefix.length + 1;
        let open = prefix.open.iter().copied().chain(self.claims_from(length)).collect();
        Ok(Prefix { state, length, unused: prefix.unused.clone(), open })
    }

    fn add_unknown(&self, prefix: &Prefix, index: usize) -> Option<Prefix> {
        if prefix.length < self.unknown[index].first {
            return None;
        }
        let state = self.unknown[index].replay(&prefix.state).ok()?;
        let unused = prefix.unused.iter().copied().filter(|it| *it != index).collect();
        (state != prefix.state).then(|| Prefix { state, unused, ..prefix.clone() })
    }
}

impl Claim<'_> {
    /// Runs the transaction on a state. Returns the state after it, or the first difference.
    fn replay(&self, state: &State) -> Result<State, String> {
        let steps = &self.transaction.steps;
        let mut reference = Reference::begin(state.clone());
        for (index, Step { statement, answer }) in steps.iter().enumerate() {
            let is_void = *answer == Answer::Unknown && self.scope != Scope::Commit;
            if is_void || matches!(answer, Answer::Failure(_)) {
                continue;
            }
            let expected = reference.run(statement);
            let fits = match (answer, &expected) {
                (Answer::Rows(rows), Ok(expected)) => rows == expected,
                (Answer::Error(code), Err(codes)) => codes.contains(code),
                _ => *answer == Answer::Unknown && expected.is_ok(),
            };
            if !fits && is_compared(steps, index, self.scope) {
                let expected = expected.map_or_else(|codes| Answer::Error(codes[0]), Answer::Rows);
                return Err(format!("the reference model has `{statement}` → {expected}"));
            }
        }
        let is_reader = self.scope == Scope::Reads && self.transaction.told == Told::Committed;
        if is_reader && reference.state != *state {
            return Err("the changes of a transaction were never committed".into());
        }
        Ok(reference.state)
    }
}

fn has_definition(transaction: &Transaction) -> bool {
    transaction.steps.iter().any(|it| matches!(it.statement, Statement::Define(..)))
}

/// Returns whether the answer of a step is within a scope.
fn is_compared(steps: &[Step], index: usize, scope: Scope) -> bool {
    if let Scope::Step(only) = scope {
        return index == only;
    }
    match (&steps[index].statement, &steps[index].answer) {
        (Statement::List(_), _) => scope == Scope::Listings,
        (Statement::Define(..), _) => true,
        (_, Answer::Error(code::UNDEFINED_TABLE)) => false,
        (Statement::Change(_, Change::Update(..)), _) => true,
        (_, Answer::Error(code::CHECK)) => false,
        // These read no row, so only their commit meets a fence.
        (Statement::Change(LOG, Change::Insert(_) | Change::Copy(_)), _)
        | (Statement::NextValue(_) | Statement::Declare(_), _) => {
            scope == Scope::Commit && steps.iter().all(|it| it.statement != Statement::RollbackTo)
        }
        _ => true,
    }
}
