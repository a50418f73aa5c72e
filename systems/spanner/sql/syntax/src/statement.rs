//! Statements that copy rows, or control the session.

use spanner_values::Result;

use crate::ast::*;
use crate::lexer::Token;
use crate::parser::Parser;

/// Statements of PostgreSQL that Spanner lacks in every form, so that the error can name them.
const MISSING: &[&str] = &[
    "alter system",
    "alter user mapping",
    "checkpoint",
    "cluster",
    "create user mapping",
    "drop user mapping",
];

impl Parser<'_> {
    pub fn statement(&mut self) -> Result<Statement> {
        if let Some(words) = MISSING.iter().find(|words| self.is(words)) {
            return Err(self.refuse(&words.to_uppercase()));
        }
        if let Some(control) = self.transaction()? {
            return Ok(Statement::Control(control));
        } else if let Some(control) = self.control()? {
            return Ok(Statement::Control(control));
        } else if self.is_definition() {
            return self.definition();
        } else if self.eat("lock") {
            return self.lock_table();
        } else if self.eat("copy") {
            return self.copy();
        } else if self.eat("do") {
            return self.inline_block();
        } else if self.eat("call") {
            return self.procedure_call();
        } else if let Some(tag) = self.choose(&[("vacuum", "VACUUM"), ("analyze", "ANALYZE")]) {
            return self.maintenance(tag);
        } else if self.eat("reindex") {
            return self.reindex();
        } else if self.eat("explain") {
            return self.explain();
        }
        self.plannable()
    }

    fn copy(&mut self) -> Result<Statement> {
        let copied = |it: &mut Self| match it.plannable()? {
            Statement::Query(query) => Ok(*query),
            _ => Err(it.refuse("COPY of a change").with_hint("Run it with RETURNING instead.")),
        };
        let query = self.is("(").then(|| self.enclosed(copied)).transpose()?;
        let (name, columns) =
            if query.is_some() { Default::default() } else { (self.name()?, self.columns()?) };
        let is_input = query.is_none() && self.eat("from stdin");
        if !is_input && !self.eat("to stdout") {
            return Err(self
                .refuse("COPY with a file or a program")
                .with_hint("Use psql's \\copy."));
        }
        self.eat("with");
        let mut options = Vec::new();
        if self.is("(") {
            let value = |it: &mut Self| match it.is(",") || it.is(")") {
                true => Ok("on".into()),
                false if it.is("(") => it.enclosed(Self::forced_columns),
                false if it.is("*") => it.forced_columns(),
                false => it.option_value(),
            };
            options = self.enclosed(|it| it.list(|it| Ok((it.label()?, value(it)?))))?;
        }
        while matches!(self.peek(), Token::Word(_)) {
            if self.is("where") {
                return Err(self.refuse("WHERE in COPY"));
            }
            let name = self.label()?;
            self.eat("as");
            options.push(match name.as_str() {
                "csv" | "binary" => ("format".into(), name),
                "header" | "freeze" => (name, "on".into()),
                "force" if self.eat("not null") => {
                    ("force_not_null".into(), self.forced_columns()?)
                }
                "force" => (format!("force_{}", self.label()?), self.forced_columns()?),
                _ => (name, self.option_value()?),
            });
        }
        if is_input {
            return Ok(Statement::CopyIn(name, columns, options));
        }
        let mut items: Vec<_> =
            columns.into_iter().map(|it| (Expr::Column(None, it, 0), None)).collect();
        items.extend(items.is_empty().then_some((Expr::Star(None, 0..0), None)));
        let select = Select { items, from: vec![From::Table(name, None)], ..Select::default() };
        Ok(Statement::CopyOut(query.unwrap_or(Body::Select(select.into()).into()).into(), options))
    }

    /// Returns the columns of an option of COPY, joined with zeros, or no text for `*`.
    fn forced_columns(&mut self) -> Result<String> {
        Ok(if self.eat("*") { String::new() } else { self.list(Self::identifier)?.join("\0") })
    }

    fn transaction(&mut self) -> Result<Option<Control>> {
        let verbs = [
            ("begin", 'b'),
            ("start transaction", 's'),
            ("commit", 'c'),
            ("end", 'c'),
            ("rollback", 'r'),
            ("abort", 'r'),
            ("savepoint", 'p'),
            ("release", 'l'),
        ];
        let Some(verb) = self.choose(&verbs) else { return Ok(None) };
        if "bcr".contains(verb) {
            self.choose(&[("work", ()), ("transaction", ())]);
        }
        let savepoint = |it: &mut Self| {
            it.eat("savepoint");
            it.identifier()
        };
        Ok(Some(match verb {
            'b' => Control::Begin("BEGIN", self.modes("")),
            's' => Control::Begin("START TRANSACTION", self.modes("")),
            'p' => Control::Savepoint(self.identifier()?),
            'l' => Control::Release(savepoint(self)?),
            _ if self.eat("and chain") => Control::Chain(verb == 'c'),
            _ if self.eat("and no chain") && verb == 'r' => Control::Rollback,
            'c' => Control::Commit,
            _ => self.after("to", savepoint)?.map_or(Control::Rollback, Control::RollbackTo),
        }))
    }

    fn control(&mut self) -> Result<Option<Control>> {
        let name_or_all = |it: &mut Self| (!it.eat("all")).then(|| it.identifier()).transpose();
        let resets = [
            ("discard temp", "DISCARD TEMP"),
            ("discard temporary", "DISCARD TEMP"),
            ("discard plans", "DISCARD PLANS"),
        ];
        Ok(Some(if let Some(tag) = self.choose(&resets) {
            Control::Nothing(tag)
        } else if self.eat("discard sequences") {
            Control::DiscardSequences
        } else if self.eat("set") {
            self.set()?
        } else if self.eat("show") {
            Control::Show(self.setting()?)
        } else if self.eat("reset") {
            Control::Reset((!self.eat("all")).then(|| self.setting()).transpose()?)
        } else if self.eat("discard all") {
            Control::DiscardAll
        } else if self.eat("deallocate prepare") || self.eat("deallocate") {
            Control::Deallocate(name_or_all(self)?)
        } else if self.eat("close") {
            Control::Close(name_or_all(self)?)
        } else if self.is("prepare transaction") {
            return Err(self.refuse("PREPARE TRANSACTION"));
        } else if self.eat("prepare") {
            self.prepare()?
        } else if self.eat("execute") {
            let name = self.identifier()?;
            Control::Execute(
                name,
                if self.is("(") { self.enclosed(Self::exprs)? } else { Vec::new() },
            )
        } else if self.eat("declare") {
            self.declare()?
        } else if let Some(returns_rows) = self.choose(&[("fetch", true), ("move", false)]) {
            self.fetch(returns_rows)?
        } else if let Some(command) = self.channel_command()? {
            Control::Channel(command)
        } else {
            return Ok(None);
        }))
    }

    fn channel_command(&mut self) -> Result<Option<ChannelCommand>> {
        let string = |it: &mut Self| match it.peek() {
            Token::String(_) => it.option_value(),
            _ => Err(it.unexpected()),
        };
        Ok(Some(if self.eat("listen") {
            ChannelCommand::Listen(self.identifier()?)
        } else if self.eat("unlisten *") {
            ChannelCommand::Unlisten(None)
        } else if self.eat("unlisten") {
            ChannelCommand::Unlisten(Some(self.identifier()?))
        } else if self.eat("notify") {
            let channel = self.identifier()?;
            ChannelCommand::Notify {
                channel,
                payload: self.after(",", string)?.unwrap_or_default(),
            }
        } else {
            return Ok(None);
        }))
    }

    fn prepare(&mut self) -> Result<Control> {
        let start = self.last_bytes().start;
        let name = self.identifier()?;
        let cast = |it: &mut Self| {
            let null = Box::new(Expr::Null);
            Ok(match it.user_type()? {
                Some(ty) => Expr::UserCast(null, ty),
                None => Expr::Cast(null, it.type_name()?),
            })
        };
        let casts = if self.is("(") { self.enclosed(|it| it.list(cast))? } else { vec![] };
        self.expect("as")?;
        let built_in =
            |cast: &Expr| if let Expr::Cast(_, (ty, _)) = cast { Some(*ty) } else { None };
        let prepare = match casts.iter().map(built_in).collect() {
            Some(types) => Control::Prepare(name, types, self.plannable()?.into()),
            None => Control::PrepareWithCasts(name, casts, self.plannable()?.into()),
        };
        let end = if self.is(";") { self.tokens[self.next].1.end } else { self.last_bytes().end };
        Ok(Control::Written(prepare.into(), self.text[start..end].into()))
    }
}
