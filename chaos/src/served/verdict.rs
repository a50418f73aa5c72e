//! Checks the history of a run's clients.

use std::time::Duration;

use histories::{Answer, Level, Limits, ModelName, ReadError, verify};

use super::report::{Class, Violation};

/// How long the check may take.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// Checks JSON lines as the command `verify` does. Returns the verdict in a line, and what the
/// history violates. `subject` is a noun for the system, such as `store`.
///
/// # Errors
/// A line is no event of the model.
pub fn check_history(
    history: &str,
    model: ModelName,
    level: Level,
    subject: &str,
) -> Result<(String, Option<Violation>), ReadError> {
    let limits = Limits { time: Some(CHECK_TIMEOUT), ..Limits::default() };
    let report = verify(history, model, level, &limits)?;
    let text = report.to_string();
    let mut lines = text.lines().map(String::from);
    let summary = lines.next().unwrap_or_default();
    let unknown = || Violation { class: Class::Unknown, text: vec![summary.clone()] };
    let violation = match report.verdict {
        // The system responded to none of its clients' requests.
        Answer::Holds(_) if report.operations > 0 && report.trivial_note.is_some() => {
            Some(unknown())
        }
        Answer::Holds(_) => None,
        Answer::Violated(_) => {
            let first = format!("no single {subject} could have given these responses");
            Some(Violation {
                class: Class::Safety,
                text: [first].into_iter().chain(lines).collect(),
            })
        }
        Answer::Unknown => Some(unknown()),
    };
    Ok((summary, violation))
}
