//! Checks that `nextval` waits for a restart that has not ended.
//!
//! A transaction that begins after a restart either waits for its end, or aborts it. So if the
//! restart commits, no such transaction got a value while it was open. A sequence with a cache is
//! exempt, because a session may hold its values from before the restart.

use std::collections::BTreeMap;

use super::draws::Tick;
use super::history::{Answer, Commit, History, Step, Transaction};
use super::reference::{Model, State};

/// Checks the restarts of a commit, which applies to this state.
pub fn check(history: &History, commit: &Commit, state: &State) -> Result<(), String> {
    let restarter = &history.transactions[commit.transaction];
    if !restarter.steps.iter().any(|it| it.statement.restarts_sequences()) {
        return Ok(());
    }
    for (series, restarted) in restarted_series(restarter, state) {
        let is_early = |step: &&Step| step.answered < commit.sent && has_drawn(step, series);
        for later in history.transactions.iter().filter(|it| it.began > restarted) {
            if let Some(Step { statement, .. }) = later.steps.iter().find(is_early) {
                let number = later.number;
                return Err(format!("T{number}'s `{statement}` does not wait for a restart"));
            }
        }
    }
    Ok(())
}

/// Returns each series that a transaction ends, with the tick of the restart that it has kept.
fn restarted_series(transaction: &Transaction, state: &State) -> BTreeMap<i64, Tick> {
    let mut model = Model::begin(state.clone());
    let mut ticks = BTreeMap::new();
    for step in transaction.steps.iter().filter(|it| matches!(it.answer, Answer::Rows(_))) {
        _ = model.run(&step.statement);
        let ended = state.uncached_series_ended_in(&model.state);
        ticks.retain(|series, _| ended.contains(series));
        for series in ended {
            ticks.entry(series).or_insert(step.answered);
        }
    }
    ticks
}

fn has_drawn(step: &Step, series: i64) -> bool {
    let Answer::Rows(rows) = &step.answer else { return false };
    step.statement.draws_values() && rows.iter().any(|row| row.contains(&series))
}
