//! Shows the state of a cluster in the terminal, and refreshes it.

use std::io::{IsTerminal, stdout};
use std::time::Duration;

use serde_json::Value;
use table::{Column, Table};

use crate::failure::Failure;
use crate::print::{is_output_closed, print_line, print_screen};
use crate::program::runtime;

/// The time between two questions.
const INTERVAL: Duration = Duration::from_secs(2);

/// Prints the state every two seconds, or once if the output is JSON or not a terminal.
pub fn run(
    as_json: bool,
    mut ask: impl AsyncFnMut() -> Result<Value, String>,
    describe: impl Fn(&Value) -> String,
) -> Result<(), Failure> {
    let runtime = runtime()?;
    let is_terminal = stdout().is_terminal() && !as_json;
    loop {
        let state = runtime.block_on(ask()).map_err(Failure::new)?;
        if !is_terminal {
            print_line(if as_json { state.to_string() } else { describe(&state) });
            return Ok(());
        }
        print_screen(describe(&state));
        if is_output_closed() {
            return Ok(());
        }
        std::thread::park_timeout(INTERVAL);
    }
}

/// Returns a table of the field `members` of a state. A member has `name`, `clients`, `is_leader`,
/// `is_learner` and, if it responds, a `report` with `applied`, `last`, `size` and `errors`.
pub fn members(state: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let mut table = Table::new([
        Column::left("member", 8),
        Column::left("role", 9),
        Column::right("executed", 12),
        Column::right("waiting", 8),
        Column::right("data", 10),
        Column::left("clients", 0),
    ]);
    for member in state["members"].as_array().into_iter().flatten() {
        let role = match (&member["is_leader"], &member["is_learner"]) {
            (Value::Bool(true), _) => "leader",
            (_, Value::Bool(true)) => "learner",
            _ => "follower",
        };
        let clients = member["clients"].as_array().into_iter().flatten().map(text);
        let clients = clients.collect::<Vec<_>>().join(" ");
        let name = text(&member["name"]);
        let report = &member["report"];
        if let Some(refusal) = member["refusal"].as_str() {
            table.push_remark(&name, format_args!("refuses to report: {refusal}  {clients}"));
            continue;
        }
        if report.is_null() {
            table.push_remark(&name, format_args!("does not respond {clients:>34}"));
            continue;
        }
        let (executed, last) = (number(&report["applied"]), number(&report["last"]));
        let (waiting, size) = (last.saturating_sub(executed), bytes(number(&report["size"])));
        table.push([&name, &role, &executed, &waiting, &size, &clients]);
        for error in report["errors"].as_array().into_iter().flatten() {
            table.push_remark("", text(error));
        }
    }
    table.to_string()
}

/// Returns a size with a unit.
pub fn bytes(count: u64) -> String {
    match count {
        0..1024 => format!("{count} B"),
        1024..1_048_576 => format!("{:.1} KiB", count as f64 / 1024.0),
        1_048_576..1_073_741_824 => format!("{:.1} MiB", count as f64 / 1_048_576.0),
        _ => format!("{:.1} GiB", count as f64 / 1_073_741_824.0),
    }
}
