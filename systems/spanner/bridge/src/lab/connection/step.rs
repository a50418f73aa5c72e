//! Runs one statement, and checks what needs no other session.

use spanner_sql::{Status, code};

use super::Connection;
use crate::lab::draws::{Set, Tick};
use crate::lab::exchange::Exchange;
use crate::lab::expectation::{Cursor, Expectation};
use crate::lab::history::Answer;
use crate::lab::script::{Block, Protocol, Script};
use crate::lab::statement::{Call, Change, Control, Rows, Statement};

impl Connection {
    /// Runs a statement, and records its answer.
    pub(super) async fn step(&mut self, statement: &Statement, script: &Script) -> Answer {
        let refusal = self.expected.refusal(statement);
        let unanswered = refusal.map_or(Answer::Unknown, Answer::Failure);
        let asked = self.link.world.lock().history.ask(self.number, statement, unanswered);
        let mut exchange = Exchange::new(&self.link);
        let mut result = self.send(statement, &mut exchange, script).await;
        if let (Statement::Probe(..), Ok(rows)) = (statement, &mut result) {
            rows.push(vec![exchange.columns as i64]);
        }
        let answer = match (self.classify(result, script), refusal) {
            (Answer::Rows(rows), None) => Answer::Rows(self.accept(statement, rows, asked, script)),
            (answer, None) => self.excuse(statement, answer),
            // A write may have another fault, which the session finds first.
            (Answer::Error(code) | Answer::Failure(code), Some(due))
                if code == due || due == code::READ_ONLY =>
            {
                Answer::Failure(code)
            }
            (answer, Some(due)) => {
                self.report(&format!("A statement that must fail with {due} gets {answer}"));
                Answer::Failure(due)
            }
        };
        self.link.world.lock().history.answer(self.number, answer.clone());
        if !matches!(answer, Answer::Rows(_)) {
            self.expected.fail();
        }
        self.check_step(statement, &answer, &exchange, script);
        answer
    }

    fn check_step(&self, statement: &Statement, answer: &Answer, sent: &Exchange, script: &Script) {
        let status = match script.block {
            Block::Single | Block::Pipeline => Status::Idle,
            _ if self.expected.is_failed => Status::Failed,
            _ => Status::InTransaction,
        };
        if self.session.status() != status {
            self.report(&format!("The session has the status {:?}", self.session.status()));
        }
        let is_single = script.block == Block::Single;
        let has_effect = matches!(statement, Statement::Call(_, Call::SetCounter(_)));
        let count = match (statement, answer) {
            (_, Answer::Failure(code::SERIALIZATION))
                if is_single && !sent.has_flushed && !has_effect =>
            {
                return self.report("The session does not retry a single statement");
            }
            (_, Answer::Unknown) if !is_single => {
                return self.report("A statement that commits nothing has an unknown outcome");
            }
            (Statement::Change(_, Change::Copy(rows)), Answer::Rows(_)) => rows.len(),
            (Statement::Query(..) | Statement::Change(..), Answer::Rows(rows)) => rows.len(),
            (Statement::Probe(..), Answer::Rows(_)) => 0,
            _ => return,
        };
        if sent.count() != Some(count) {
            self.report(&format!("A statement with {count} rows has the tag {}", sent.tag));
        }
    }

    /// Follows a statement that has succeeded. Returns the rows that the reference model knows.
    fn accept(
        &mut self,
        statement: &Statement,
        mut rows: Rows,
        asked: Tick,
        script: &Script,
    ) -> Rows {
        match *statement {
            Statement::Control(control) => {
                self.expected.follow(control);
                let setting = self.expected.current.setting;
                if control == Control::Show && rows != [[setting]] {
                    self.report(&format!("The session shows {rows:?} for the setting {setting}"));
                }
                rows.clear();
            }
            Statement::Declare(_, count) => {
                let is_waiting = count == 0 && script.protocol != Protocol::Simple;
                let rows = std::mem::take(&mut rows);
                self.expected.cursor = Some(Cursor { rows, is_waiting, may_be_closed: false });
            }
            Statement::Fetch => rows.extend(self.expected.cursor.take().unwrap_or_default().rows),
            Statement::Call(_, call) => {
                for row in &mut rows {
                    let results = Vec::from_iter(row.drain(..row.len() - 1));
                    if let Err(violation) = self.accept_call(call, &results, asked) {
                        self.report(&violation);
                    }
                }
            }
            _ => {}
        }
        rows
    }

    fn accept_call(&mut self, call: Call, results: &[i64], asked: Tick) -> Result<(), String> {
        let history = &mut self.link.world.lock().history;
        let Expectation { current, last_value, .. } = &mut self.expected;
        match (call, results) {
            (Call::Next, &[next, current, last]) if next == current && next == last => {
                history.draws.add_count(*last_value.insert(next), self.client, asked)
            }
            (Call::CurrentAndNext, &[current, next])
                if last_value.is_none_or(|it| it == current) =>
            {
                history.draws.add_count(*last_value.insert(next), self.client, asked)
            }
            (Call::SetCounter(series), &[result]) if result == series => {
                *last_value = Some(series);
                let set = Set { series, client: self.client, began: asked, ended: history.tick() };
                history.draws.add_set(set)
            }
            (Call::IncrementSetting, &[result]) if result == current.setting + 1 => {
                current.setting = result;
                current.lasting = result;
                Ok(())
            }
            _ => Err(format!("`{call}` returns {results:?}")),
        }
    }

    /// Turns an error into a failure if the state of the session explains it.
    fn excuse(&mut self, statement: &Statement, answer: Answer) -> Answer {
        let cursor = self.expected.cursor.as_ref();
        let mut has_no_value = false;
        if let Statement::Call(_, call) = statement {
            has_no_value =
                self.expected.last_value.take().is_none() && *call == Call::CurrentAndNext;
        }
        match (statement, &answer) {
            (Statement::Call(_, Call::SetCounter(_)), Answer::Unknown) => {
                Answer::Failure(code::COMPLETION_UNKNOWN)
            }
            (_, Answer::Error(code @ code::PREREQUISITE)) if has_no_value => Answer::Failure(code),
            // If the session allows it too late, the history shows the harm.
            (
                Statement::Control(Control::ReadWrite),
                Answer::Error(code @ code::ACTIVE_TRANSACTION),
            ) => Answer::Failure(code),
            (Statement::Fetch, Answer::Error(code @ code::UNDEFINED_CURSOR))
                if cursor.is_some_and(|it| it.may_be_closed) =>
            {
                Answer::Failure(code)
            }
            // Any statement may have to start the portal, whose table may be gone.
            (_, Answer::Error(code @ code::UNDEFINED_TABLE))
                if cursor.is_some_and(|it| it.is_waiting) =>
            {
                Answer::Failure(code)
            }
            _ => answer,
        }
    }
}
