//! Runs the statements of PL/pgSQL.

use spanner_syntax::ast::Statement;
use spanner_syntax::ast::program::{Action, Block, Destination, FragmentId, Source, Step, Target};
use spanner_values::{Error, Expr, Record, Result, Type, Value, error, fail};

use super::activation::Activation;
use super::nested::Wanted;
use super::queries::{is_change, with_context};
use crate::Task;
use crate::catalog::{Declared, RowType};
use crate::plan::{Plan, Work};
use crate::run::Context;

/// How a statement ends.
///
/// It owns its label. A borrowed one needs a bound between two lifetimes, under which the compiler
/// cannot cache its proofs that futures are `Send`, and checks this crate almost twice as long.
#[derive(PartialEq)]
pub enum Flow {
    Next,
    /// EXIT, with its label.
    Exit(Option<String>),
    /// CONTINUE, with its label.
    Continue(Option<String>),
    Return,
}

impl Context {
    /// Runs a body in PL/pgSQL, which leaves its results in the activation.
    pub(super) async fn run_procedural(&mut self, activation: &mut Activation) -> Result<()> {
        let instance = activation.instance.clone();
        activation.set_found(false);
        if self.steps(activation, &instance.program.steps).await? == Flow::Return {
            return Ok(());
        } else if instance.result.ty != Type::Void
            && instance.outputs.is_empty()
            && !instance.returns_set
        {
            let error = error!(NO_RETURN, "control reached end of function without RETURN");
            return Err(with_context(error, || instance.title.clone()));
        }
        self.run_return(activation, None).await
    }

    pub(super) fn steps<'a>(
        &'a mut self,
        activation: &'a mut Activation,
        steps: &'a [Step],
    ) -> Task<'a, Result<Flow>> {
        Box::pin(async move {
            self.tick(1 + steps.len()).await?;
            self.routines.descend(1)?;
            let mut flow = Ok(Flow::Next);
            for step in steps {
                flow = self.step_of_routine(activation, &step.action).await;
                if flow != Ok(Flow::Next) {
                    flow = flow.map_err(|error| locate(error, activation, step));
                    break;
                }
            }
            self.routines.ascend(1);
            flow
        })
    }

    /// Returns a future of its own for each kind of statement, which keeps a deep recursion small.
    fn step_of_routine<'a>(
        &'a mut self,
        activation: &'a mut Activation,
        action: &'a Action,
    ) -> Task<'a, Result<Flow>> {
        match action {
            Action::Block(block) => Box::pin(self.block(activation, block)),
            Action::Assign(target, id) => onward(async move {
                let value = self.value_of(activation, *id).await?;
                if target.subscript.is_none() {
                    let to = &activation.types[target.slot];
                    self.check_null_of(activation, (&value.0, Some(*id)), to).await?;
                }
                self.assign(activation, target, value).await
            }),
            Action::Choose { subject, branches, otherwise } => {
                Box::pin(self.choose(activation, *subject, branches, otherwise.as_deref()))
            }
            Action::Loop { label, head, body } => {
                Box::pin(self.run_loop(activation, label, head, body))
            }
            Action::Jump { continues, label, condition } => Box::pin(async move {
                Ok(match condition {
                    Some(id) if !self.holds(activation, *id).await? => Flow::Next,
                    _ if *continues => Flow::Continue(label.clone()),
                    _ => Flow::Exit(label.clone()),
                })
            }),
            Action::Return(id) => {
                Box::pin(
                    async move { self.run_return(activation, *id).await.map(|()| Flow::Return) },
                )
            }
            Action::ReturnNext(id) => onward(self.add_result(activation, *id)),
            Action::ReturnQuery(source) => onward(self.return_query(activation, source)),
            Action::Raise(raise) => onward(self.raise(activation, raise)),
            Action::RaiseAgain => onward(async move { Err(super::exceptions::again(activation)) }),
            Action::Assert(condition, message) => {
                onward(self.assert(activation, *condition, *message))
            }
            Action::Run(source, into) => onward(self.run_into(activation, source, into.as_ref())),
            Action::Perform(id) => onward(async move {
                activation.row_count =
                    self.run_fragment(activation, *id, Wanted::Nothing).await?.count;
                activation.set_found(activation.row_count > 0);
                Ok(())
            }),
            Action::Diagnostics(items) => onward(self.diagnostics(activation, items)),
            Action::Open(slot, source) => onward(self.open_cursor(activation, *slot, source)),
            Action::Fetch(slot, targets) => onward(self.fetch_row(activation, *slot, targets)),
            Action::Close(slot) => onward(async move { activation.close_cursor(*slot) }),
            Action::Nothing => onward(async { Ok(()) }),
        }
    }

    pub(super) async fn holds(
        &mut self,
        activation: &mut Activation,
        id: FragmentId,
    ) -> Result<bool> {
        Ok(self.value_as(activation, id, Type::Bool).await?.is_true())
    }

    async fn block(&mut self, activation: &mut Activation, block: &Block) -> Result<Flow> {
        for &(slot, first) in &block.declarations {
            activation.types[slot] = activation.instance.types[slot].clone();
            activation.cursors.remove(&slot);
            let (value, ty) = match first {
                Some(id) => self.value_of(activation, id).await?,
                None => (Value::Null, Type::Unknown),
            };
            self.check_null_of(activation, (&value, first), &activation.types[slot]).await?;
            self.assign_slot(activation, slot, value, ty).await?;
        }
        let flow = if block.catches.is_empty() {
            self.steps(activation, &block.body).await?
        } else {
            Box::pin(self.guarded(activation, block)).await?
        };
        Ok(match flow {
            Flow::Exit(Some(label)) if label == block.label => Flow::Next,
            flow => flow,
        })
    }

    async fn choose(
        &mut self,
        activation: &mut Activation,
        subject: Option<(usize, FragmentId)>,
        branches: &[(FragmentId, Vec<Step>)],
        otherwise: Option<&[Step]>,
    ) -> Result<Flow> {
        if let Some((slot, id)) = subject {
            let (value, ty) = self.value_of(activation, id).await?;
            activation.types[slot] = Declared::of(ty);
            activation.store(slot, value)?;
        }
        for (condition, body) in branches {
            if self.holds(activation, *condition).await? {
                return self.steps(activation, body).await;
            }
        }
        match otherwise {
            Some([]) => Ok(Flow::Next),
            Some(body) => self.steps(activation, body).await,
            None => Err(error!(CASE_NOT_FOUND, "case not found")
                .with_hint("CASE statement is missing ELSE part.")),
        }
    }

    /// Runs RETURN.
    async fn run_return(
        &mut self,
        activation: &mut Activation,
        id: Option<FragmentId>,
    ) -> Result<()> {
        if activation.instance.returns_set { Ok(()) } else { self.add_result(activation, id).await }
    }

    /// Adds the value of an expression to the results, or else that of the output parameters.
    async fn add_result(
        &mut self,
        activation: &mut Activation,
        id: Option<FragmentId>,
    ) -> Result<()> {
        let to = activation.result_type.clone();
        let instance = activation.instance.clone();
        let (value, from) = match (id, &instance.outputs[..], &to.row) {
            (Some(id), ..) => self.value_of(activation, id).await?,
            (None, slots, Some(row)) if instance.returns_outputs_as_row => {
                let fields = slots.iter().map(|it| activation.values[*it].clone()).collect();
                return activation.add_result(Record::value(&row.shape, fields)?);
            }
            (None, [slot, ..], _) => (activation.values[*slot].clone(), instance.types[*slot].ty),
            (None, [], _) => ("".into(), Type::Void),
        };
        match (&value, &to.row) {
            (Value::Record(record), Some(row)) => {
                check_structure(record.shape().columns.iter().map(|it| it.1), row)?
            }
            (Value::Null | Value::Record(_), _) => {}
            _ if to.ty.is_record() => {
                fail!(TYPE_MISMATCH, "cannot return non-composite value as a composite type")
            }
            _ => {}
        }
        if id.is_some() {
            self.check_null_of(activation, (&value, id), &to).await?;
        }
        let value = self.coerce(value, from, &to).await?;
        activation.add_result(value)
    }

    async fn return_query(&mut self, activation: &mut Activation, source: &Source) -> Result<()> {
        let outcome = self.query_rows(activation, source, Wanted::Rows(usize::MAX)).await?;
        let from = outcome.row_type.as_ref().expect("It is a query.");
        let to = activation.result_type.clone();
        let single = RowType::new([(String::new(), to.clone())].into_iter());
        check_structure(from.fields.iter().map(|it| it.ty), to.row.as_ref().unwrap_or(&single))?;
        activation.row_count = outcome.rows.len();
        activation.set_found(activation.row_count > 0);
        for mut row in outcome.rows {
            let value = match &to.row {
                Some(to) => self.coerce_row(row, from, to).await?,
                None => {
                    self.check_null(&row[0], from.fields[0].domain, &to).await?;
                    self.coerce(row.remove(0), to.ty, &to).await?
                }
            };
            activation.add_result(value)?;
            self.tick(1).await?;
        }
        Ok(())
    }

    /// Runs a statement of SQL or EXECUTE, with its INTO.
    async fn run_into(
        &mut self,
        activation: &mut Activation,
        source: &Source,
        into: Option<&Destination>,
    ) -> Result<()> {
        let instance = activation.instance.clone();
        let written = match source {
            Source::Written(id) => instance.program.fragments[*id].statement.as_ref().ok(),
            Source::Computed(..) => None,
        };
        if let (Source::Written(id), Some(Statement::Call(_))) = (source, written) {
            return Box::pin(self.call_with_outputs(activation, *id)).await;
        }
        let needs_one = into.is_some_and(|it| it.is_strict) || written.is_some_and(is_change);
        let wanted =
            if into.is_some() { Wanted::Rows(1 + usize::from(needs_one)) } else { Wanted::Nothing };
        let outcome = self.run_source(activation, source, wanted).await?;
        activation.row_count = outcome.count;
        if written.is_some_and(|it| is_change(it) || outcome.row_type.is_some()) {
            activation.set_found(outcome.count > 0);
        }
        match (into, &outcome.row_type) {
            (None, Some(_)) if written.is_some() => {
                Err(error!(SYNTAX, "query has no destination for result data").with_hint(
                    "If you want to discard the results of a SELECT, use PERFORM instead.",
                ))
            }
            (None, _) => Ok(()),
            (Some(_), None) => fail!(SYNTAX, "INTO used with a command that cannot return data"),
            (Some(into), _) if into.is_strict && outcome.rows.is_empty() => {
                fail!(NO_DATA_FOUND, "query returned no rows")
            }
            _ if needs_one && outcome.rows.len() > 1 => {
                fail!(TOO_MANY_ROWS, "query returned more than one row")
            }
            (Some(into), Some(from)) => {
                self.assign_row(activation, &into.targets, outcome.rows.first().cloned(), from)
                    .await
            }
        }
    }

    /// Runs CALL, and gives the outputs of the procedure to the variables among its arguments.
    async fn call_with_outputs(
        &mut self,
        activation: &mut Activation,
        id: FragmentId,
    ) -> Result<()> {
        let plan = self.fragment_plan(activation, id)?;
        let mut targets = Vec::new();
        if let Work::Query(plan) = &plan.physical.work
            && let [input] = plan.inputs()
            && let Plan::Values(rows) = &**input
            && let Expr::Routine(call, arguments) = &rows[0][0]
            && let Some(routine) = self.names.catalog.object(call.oid).and_then(|it| it.routine())
        {
            for (place, parameter) in routine.outputs() {
                let given = call.arguments.iter().position(|it| it.parameter == place);
                let Some(target) = given.and_then(|it| target_of(activation, &arguments[it]))
                else {
                    let name = &parameter.name;
                    fail!(
                        SYNTAX,
                        "the argument of the output parameter \"{name}\" is not writable"
                    );
                };
                if activation.instance.program.variables[target.slot].is_constant {
                    fail!(
                        ASSIGNMENT,
                        "the variable for \"{}\" is declared CONSTANT",
                        parameter.name
                    );
                }
                targets.push(target);
            }
        }
        let mut outcome = self.run_fragment(activation, id, Wanted::Rows(usize::MAX)).await?;
        if let (Some(row), Some(from)) = (outcome.rows.pop(), &outcome.row_type) {
            for ((target, value), field) in targets.iter().zip(row).zip(&from.fields) {
                self.assign(activation, target, (value, field.ty)).await?;
            }
        }
        Ok(())
    }
}

/// Boxes a statement after which the next one runs.
fn onward<'a>(task: impl Future<Output = Result<()>> + Send + 'a) -> Task<'a, Result<Flow>> {
    Box::pin(async move { task.await.map(|()| Flow::Next) })
}

/// Returns the variable, or the field of one, that an argument is.
fn target_of(activation: &Activation, argument: &Expr) -> Option<Target> {
    match (argument, argument.arguments()) {
        (Expr::Parameter(slot), _) => Some(Target { slot: *slot, field: None, subscript: None }),
        (Expr::Cast(..), [inner]) => target_of(activation, inner),
        (Expr::Call(function, _), [Expr::Parameter(slot), Expr::Constant(place, _)])
            if function.name == "record/field" =>
        {
            let row = activation.types[*slot].row.as_ref()?;
            let field = Some(row.shape.columns[place.int() as usize].0.clone());
            Some(Target { slot: *slot, field, subscript: None })
        }
        _ => None,
    }
}

/// Fails unless the columns of a result have exactly the declared types.
pub fn check_structure(types: impl Iterator<Item = Type>, declared: &RowType) -> Result<()> {
    if !types.map(Type::oid).eq(declared.fields.iter().map(|it| it.ty.oid())) {
        fail!(TYPE_MISMATCH, "structure of the result does not match function result type");
    }
    Ok(())
}

/// Adds the innermost statement of a routine to the context of an error.
fn locate(error: Error, activation: &mut Activation, step: &Step) -> Error {
    if std::mem::replace(&mut activation.has_located_error, true) {
        return error;
    }
    let place = match &step.action {
        Action::Block(_) => "during statement block local variable initialization",
        Action::Assign(..) => "at assignment",
        Action::Choose { subject: None, otherwise: Some(_), .. } => "at IF",
        Action::Choose { .. } => "at CASE",
        Action::Loop { .. } => "at LOOP",
        Action::Jump { continues: true, .. } => "at CONTINUE",
        Action::Jump { .. } => "at EXIT",
        Action::Return(_) => "at RETURN",
        Action::ReturnNext(_) => "at RETURN NEXT",
        Action::ReturnQuery(_) => "at RETURN QUERY",
        Action::Raise(_) | Action::RaiseAgain => "at RAISE",
        Action::Assert(..) => "at ASSERT",
        Action::Run(Source::Written(_), _) | Action::Nothing => "at SQL statement",
        Action::Run(..) => "at EXECUTE",
        Action::Perform(_) => "at PERFORM",
        Action::Diagnostics(_) => "at GET DIAGNOSTICS",
        Action::Open(..) => "at OPEN",
        Action::Fetch(..) => "at FETCH",
        Action::Close(_) => "at CLOSE",
    };
    with_context(error, || format!("{} line {} {place}", activation.instance.title, step.line))
}
