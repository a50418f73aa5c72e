//! RAISE, ASSERT, EXCEPTION and GET DIAGNOSTICS.

use std::collections::BTreeSet;
use std::sync::Mutex;

use spanner_syntax::ast::program::{Block, Catch, Diagnostic, FragmentId, Raise, Target};
use spanner_syntax::condition_state;
use spanner_values::{Error, MAX_VALUE_BYTES, Report, Result, Type, Value, code, error, fail};

use super::activation::Activation;
use super::steps::Flow;
use crate::run::Context;
use crate::sync::lock;

/// The most different SQLSTATEs that the routines of one process raise. Each stays in memory.
const MAX_STATES: usize = 1 << 16;

/// The SQLSTATEs and classes after which the statement must end or begin again: a lost connection,
/// a conflict, a cancellation, and a snapshot that is gone.
const NEVER_CAUGHT: [&str; 4] = ["08", "40", "57", "72"];

impl Context {
    /// Runs the body of a block with EXCEPTION.
    pub(super) async fn guarded(
        &mut self,
        activation: &mut Activation,
        block: &Block,
    ) -> Result<Flow> {
        self.transaction.buffer.keep_undo();
        let checkpoint = self.checkpoint();
        let cursors = Vec::from_iter(activation.cursors.keys().copied());
        let mut error = match self.steps(activation, &block.body).await {
            Err(error) => error,
            flow => return flow,
        };
        let is_final = !error.is_raised && NEVER_CAUGHT.iter().any(|it| error.code.starts_with(it));
        let found = block.catches.iter().find(|it| catches(it, &error));
        let (Some(catch), false) = (found, is_final || self.transaction.is_lost) else {
            return Err(error);
        };
        self.name_schema(&mut error);
        activation.cursors.retain(|slot, _| cursors.contains(slot));
        Box::pin(self.roll_back_to(&checkpoint)).await;
        Box::pin(self.transaction.release_locks(checkpoint.locks)).await;
        self.hide_unreadable_values(&mut error);
        activation.has_located_error = false;
        activation.store(block.state_slot, error.code.into())?;
        activation.store(block.state_slot + 1, (&error.message).into())?;
        activation.caught.push(error);
        let flow = self.steps(activation, &catch.body).await;
        activation.caught.pop();
        flow
    }

    pub(super) async fn raise(&mut self, activation: &mut Activation, raise: &Raise) -> Result<()> {
        let mut message = raise.format.first().cloned();
        for (id, part) in raise.arguments.iter().zip(raise.format.iter().skip(1)) {
            let text = self.text_of(activation, *id).await?;
            let message = message.get_or_insert_default();
            message.extend([text.as_deref().unwrap_or("<NULL>"), part]);
            if message.len() > MAX_VALUE_BYTES {
                fail!(LIMIT_EXCEEDED, "a message may have at most {MAX_VALUE_BYTES} bytes");
            }
        }
        let mut report = Report { is_raised: true, ..Report::default() };
        let (mut condition, mut state) = raise.condition.clone().unzip();
        for (option, id) in &raise.options {
            let Some(text) = self.text_of(activation, *id).await? else {
                fail!(NULL_NOT_ALLOWED, "RAISE statement option cannot be null");
            };
            let place = match option {
                Diagnostic::State if state.is_none() => {
                    state = Some(condition_state(&text)?.into());
                    &mut condition
                }
                Diagnostic::State => &mut condition,
                Diagnostic::Message => &mut message,
                other => field(&mut report, *other),
            };
            if place.replace(text).is_some() {
                fail!(SYNTAX, "RAISE option already specified");
            }
        }
        report.code = match (state.filter(|it| it != code::SUCCESS), raise.severity) {
            (Some(state), _) => lasting_state(state)?,
            (None, None) => code::RAISED,
            (None, Some("WARNING")) => code::WARNING,
            (None, Some(_)) => code::SUCCESS,
        };
        report.message = message.or(condition).unwrap_or_else(|| report.code.into());
        match raise.severity {
            Some(severity) => self.raise_notice(severity, report),
            None => Err(report.into()),
        }
    }

    pub(super) async fn assert(
        &mut self,
        activation: &mut Activation,
        condition: FragmentId,
        message: Option<FragmentId>,
    ) -> Result<()> {
        let setting = self.settings.get("plpgsql.check_asserts").ok();
        let is_off = setting.and_then(|it| spanner_values::parse_bool(&it)) == Some(false);
        if is_off || self.holds(activation, condition).await? {
            return Ok(());
        }
        let mut text = None;
        if let Some(id) = message {
            text = self.text_of(activation, id).await?;
        }
        Err(Error::new(code::ASSERT_FAILURE, text.unwrap_or_else(|| "assertion failed".into())))
    }

    pub(super) async fn diagnostics(
        &mut self,
        activation: &mut Activation,
        items: &[(Target, Diagnostic)],
    ) -> Result<()> {
        for (target, item) in items {
            let value = match (item, activation.caught.last_mut()) {
                (Diagnostic::RowCount, _) => (activation.row_count.into(), Type::Int8),
                (_, Some(error)) => (stacked(error, *item), Type::Text),
                (_, None) => fail!(
                    NO_ACTIVE_HANDLER,
                    "GET STACKED DIAGNOSTICS cannot be used outside an exception handler"
                ),
            };
            self.assign(activation, target, value).await?;
        }
        Ok(())
    }
}

/// Returns the error of a RAISE without anything else.
pub fn again(activation: &mut Activation) -> Error {
    let Some(error) = activation.caught.last() else {
        return error!(NO_ACTIVE_HANDLER, "RAISE without parameters needs an exception handler");
    };
    activation.has_located_error = true;
    error.clone()
}

/// Returns whether a WHEN applies. OTHERS does not hide the lack of a feature that PostgreSQL has.
fn catches(catch: &Catch, error: &Error) -> bool {
    let is_refusal = error.code == code::UNSUPPORTED && !error.is_raised;
    let is_other = !is_refusal && ![code::CANCELED, code::ASSERT_FAILURE].contains(&error.code);
    let matches =
        |state: &String| error.code.starts_with(state.strip_suffix("000").unwrap_or(state));
    catch.has_others && is_other || catch.states.iter().any(matches)
}

/// Returns an optional field of a report.
fn field(report: &mut Report, item: Diagnostic) -> &mut Option<String> {
    match item {
        Diagnostic::Detail => &mut report.detail,
        Diagnostic::Hint => &mut report.hint,
        Diagnostic::Column => &mut report.column,
        Diagnostic::Constraint => &mut report.constraint,
        Diagnostic::DataType => &mut report.data_type,
        Diagnostic::Table => &mut report.table,
        Diagnostic::Schema => &mut report.schema,
        Diagnostic::Context => &mut report.context,
        Diagnostic::RowCount | Diagnostic::State | Diagnostic::Message => {
            unreachable!("The caller has dealt with it.")
        }
    }
}

fn stacked(error: &mut Error, item: Diagnostic) -> Value {
    match item {
        Diagnostic::State => error.code.into(),
        Diagnostic::Message => (&error.message).into(),
        _ => field(error, item).as_deref().unwrap_or_default().into(),
    }
}

/// Returns the one copy of a SQLSTATE.
fn lasting_state(state: String) -> Result<&'static str> {
    static ALL: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut all = lock(&ALL);
    if let Some(found) = all.get(state.as_str()) {
        return Ok(found);
    } else if all.len() == MAX_STATES {
        fail!(LIMIT_EXCEEDED, "a node can raise at most {MAX_STATES} different SQLSTATEs");
    }
    let lasting = &*state.leak();
    all.insert(lasting);
    Ok(lasting)
}
