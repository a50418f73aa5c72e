//! A bank whose clients transfer money between accounts (`jepsen.tests.bank`). Under snapshot
//! isolation and stronger levels, every read of all balances has the same total.

use super::report::Finding;
use super::{PropertyOptions, RecordedHistory, completed, name};
use crate::read::Value;

/// Checks the total and the sign of the balances in every read.
pub(super) fn check(history: &RecordedHistory, options: PropertyOptions) -> Finding {
    let reads: Vec<_> = completed(history, |f| f == "read")
        .map(|(operation, output)| (operation, balances(output)))
        .collect();
    let balances = reads.iter().filter_map(|(_, balances)| balances.as_deref());
    let first = balances.filter(|balances| !balances.is_empty()).find_map(total);
    let given = options.total.map(i128::from).filter(|_| !reads.is_empty());
    let Some(expected) = given.or(first) else {
        return Finding::unknown("No read returned balances.");
    };
    let mut violations = Vec::new();
    for (operation, balances) in &reads {
        let read = name(history, operation);
        let Some(balances) = balances else {
            violations.push(format!("{read} did not return a balance for each account."));
            continue;
        };
        let Some(total) = total(balances) else {
            let missing = balances.iter().find(|(_, balance)| balance.is_none());
            let account = missing.map_or("", |(account, _)| account);
            violations.push(format!("{read} found no balance of account {account}."));
            continue;
        };
        if total != expected {
            violations.push(format!("{read} found a total of {total}, not {expected}."));
        }
        let is_negative = |(_, balance): &&(String, Option<i64>)| balance.is_some_and(|b| b < 0);
        if let Some((account, Some(balance))) = balances.iter().find(is_negative)
            && !options.allows_negative_balances
        {
            violations.push(format!("{read} found {balance} in account {account}."));
        }
    }
    Finding::new([("reads", reads.len())], violations)
}

/// Returns the accounts with their balances, from a map or from a list of balances.
fn balances(read: &Value) -> Option<Vec<(String, Option<i64>)>> {
    let balance = |value: &Value| match value {
        Value::Int(balance) => Some(Some(*balance)),
        Value::Nil => Some(None),
        _ => None,
    };
    match read.untagged() {
        Value::Map(entries) => entries
            .iter()
            .map(|(account, value)| Some((account.to_string(), balance(value)?)))
            .collect(),
        Value::List(list) => {
            let accounts = list.iter().enumerate();
            accounts.map(|(account, value)| Some((account.to_string(), balance(value)?))).collect()
        }
        _ => None,
    }
}

/// Returns the total, unless an account has no balance.
fn total(balances: &[(String, Option<i64>)]) -> Option<i128> {
    balances.iter().map(|(_, balance)| balance.map(i128::from)).sum()
}
