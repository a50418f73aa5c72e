//! CREATE of relations, DROP and TRUNCATE, and the choice among all definitions.

use spanner_values::{Result, fail};

use crate::ast::*;
use crate::lexer::Token;
use crate::parser::Parser;

/// The schema of a name after TEMPORARY.
const TEMPORARY_SCHEMA: &str = "pg_temp";

const KINDS: &[(&str, ObjectKind)] = &[
    ("table", ObjectKind::Table),
    ("index", ObjectKind::Index),
    ("sequence", ObjectKind::Sequence),
    ("view", ObjectKind::View),
    ("materialized view", ObjectKind::MaterializedView),
    ("schema", ObjectKind::Schema),
    ("database", ObjectKind::Database),
    ("role", ObjectKind::Role),
    ("user", ObjectKind::Role),
    ("type", ObjectKind::Type),
    ("domain", ObjectKind::Domain),
    ("extension", ObjectKind::Extension),
];

/// The words between CREATE and the kind of a relation.
#[derive(Clone, Copy, PartialEq)]
enum Persistence {
    Permanent,
    Temporary,
    Unlogged,
}

impl Parser<'_> {
    pub fn is_definition(&self) -> bool {
        let verbs = ["create", "alter", "drop", "truncate", "comment", "grant", "revoke"];
        verbs.iter().any(|word| self.is(word)) || self.is("refresh")
    }

    pub fn definition(&mut self) -> Result<Statement> {
        let verb = self.label()?;
        let (noun, definition) = match verb.as_str() {
            _ if let Some(found) = self.routine_definition(&verb)? => found,
            _ if let Some(found) = self.trigger_definition(&verb)? => found,
            _ if let Some(found) = self.policy_definition(&verb)? => found,
            "create" => self.create()?,
            "alter" if self.eat("default privileges") => {
                ("default privileges".into(), self.default_grant()?)
            }
            "alter" => return self.alter(),
            "drop" => self.drop()?,
            "refresh" => self.refresh()?,
            "truncate" => ("table".into(), self.truncate()?),
            "comment" => (String::new(), self.comment()?),
            _ => match self.grant(verb == "grant")? {
                roles @ Definition::GrantRoles(_) => ("role".into(), roles),
                privileges => (String::new(), privileges),
            },
        };
        Ok(Statement::Define(format!("{verb} {noun}").trim().to_uppercase(), definition.into()))
    }

    pub fn object_kind(&mut self) -> Result<ObjectKind> {
        self.choose(KINDS).ok_or_else(|| self.unexpected())
    }

    /// Parses the name of an object, with a schema only if its kind has one.
    pub fn object_name(&mut self, kind: ObjectKind) -> Result<Name> {
        use ObjectKind::{Database, Extension, Role, Schema};
        if matches!(kind, Database | Extension | Role | Schema) {
            return Ok(Name { name: self.identifier()?, ..Name::default() });
        }
        self.name()
    }

    /// Parses `[schema.]table.column`.
    pub fn column_name(&mut self) -> Result<(Name, String)> {
        self.skip_database(3);
        let position = self.position();
        let mut table = Name { name: self.identifier()?, position, ..Name::default() };
        let mut column = self.expect(".").and_then(|()| self.label())?;
        if let Some(last) = self.after(".", Self::label)? {
            table.schema = Some(std::mem::replace(&mut table.name, column));
            column = last;
        }
        Ok((table, column))
    }

    pub fn string(&mut self) -> Result<String> {
        match self.peek() {
            Token::String(_) => self.option_value(),
            _ => Err(self.unexpected()),
        }
    }

    pub fn cascades(&mut self) -> bool {
        self.choose(&[("cascade", true), ("restrict", false)]) == Some(true)
    }

    /// Returns the definition, and the words of its command tag after CREATE.
    fn create(&mut self) -> Result<(String, Definition)> {
        let replaces = self.eat("or replace");
        let is_unique = self.is("unique index") && self.eat("unique");
        let persistence = self.choose(&[
            ("temp", Persistence::Temporary),
            ("temporary", Persistence::Temporary),
            ("local temp", Persistence::Temporary),
            ("local temporary", Persistence::Temporary),
            ("unlogged", Persistence::Unlogged),
        ]);
        let is_user = self.is("user");
        let kind = self.object_kind()?;
        let is_allowed = match persistence {
            None => true,
            Some(Persistence::Unlogged) => kind == ObjectKind::Table,
            _ => matches!(kind, ObjectKind::Table | ObjectKind::Sequence | ObjectKind::View),
        };
        if !is_allowed || replaces && kind != ObjectKind::View {
            return Err(self.refuse("this form of CREATE"));
        }
        let persistence = persistence.unwrap_or(Persistence::Permanent);
        let definition = match kind {
            ObjectKind::Table => self.create_table(persistence)?,
            ObjectKind::Index => self.create_index(is_unique)?,
            ObjectKind::Sequence => Definition::CreateSequence {
                is_optional: self.eat("if not exists"),
                name: self.new_name(persistence)?,
                options: self.sequence_options()?,
            },
            ObjectKind::View => self.create_view(replaces, persistence)?,
            ObjectKind::MaterializedView => self.create_materialized_view()?,
            ObjectKind::Schema => self.create_schema()?,
            ObjectKind::Database => self.create_database()?,
            ObjectKind::Role => self.create_role(is_user)?,
            ObjectKind::Type => self.create_type()?,
            ObjectKind::Domain => self.create_domain()?,
            ObjectKind::Extension => self.create_extension()?,
        };
        let has_query =
            matches!(definition, Definition::CreateTableAs { .. } | Definition::CreateTableFrom(_));
        Ok((kind.noun() + if has_query { " as" } else { "" }, definition))
    }

    fn drop(&mut self) -> Result<(String, Definition)> {
        let kind = self.object_kind()?;
        let is_alone =
            kind == ObjectKind::Database || kind == ObjectKind::Index && self.eat("concurrently");
        let definition = Definition::Drop {
            kind,
            is_optional: self.eat("if exists"),
            names: self.list(|it| it.object_name(kind))?,
            cascades: match kind {
                ObjectKind::Database => self.eat("with ( force )") || self.eat("( force )"),
                _ => self.cascades(),
            },
        };
        let definition = if is_alone { Definition::Alone(definition.into()) } else { definition };
        Ok((kind.noun(), definition))
    }

    fn truncate(&mut self) -> Result<Definition> {
        self.eat("table");
        let names = self.list(Self::table_name)?;
        let restarts = self.choose(&[("restart identity", true), ("continue identity", false)]);
        let restarts = restarts == Some(true);
        Ok(Definition::Truncate { names, restarts, cascades: self.cascades() })
    }

    fn new_name(&mut self, persistence: Persistence) -> Result<Name> {
        let mut name = self.name()?;
        if persistence == Persistence::Temporary
            && name.schema.get_or_insert_with(|| TEMPORARY_SCHEMA.into()) != TEMPORARY_SCHEMA
        {
            fail!(TABLE_DEFINITION, "cannot create temporary relation in non-temporary schema");
        }
        Ok(name)
    }

    fn create_view(&mut self, replaces: bool, persistence: Persistence) -> Result<Definition> {
        let name = self.new_name(persistence)?;
        let columns = self.columns()?;
        let mut options = self.after("with", Self::storage_parameters)?.unwrap_or_default();
        self.expect("as")?;
        let start = self.tokens[self.next].1.start;
        self.query()?;
        let text = self.text[start..self.last_bytes().end].into();
        let check = self.choose(&[
            ("with check option", "cascaded"),
            ("with cascaded check option", "cascaded"),
            ("with local check option", "local"),
        ]);
        options.extend(check.map(|it| ("check_option".into(), Some(it.into()))));
        let view = Definition::CreateView { name, replaces, columns, text };
        Ok(if options.is_empty() { view } else { Definition::CreateViewWith(view.into(), options) })
    }

    fn create_table(&mut self, persistence: Persistence) -> Result<Definition> {
        let is_optional = self.eat("if not exists");
        let name = self.new_name(persistence)?;
        let is_partition = self.eat("partition of");
        let has_names = !self.is("( )") && [",", ")"].iter().any(|it| self.is_at(2, it));
        let has_query = !is_partition && (!self.is("(") || has_names);
        let mut columns = Vec::new();
        let mut parts = Vec::new();
        if has_query {
            columns = self.columns()?;
        } else if is_partition {
            parts = self.partition_of()?;
        } else if !self.eat("( )") {
            parts = self.enclosed(|it| it.list(Self::table_element))?;
        }
        if !has_query && self.eat("partition by") {
            parts.push(self.partition_by()?);
        }
        if persistence == Persistence::Unlogged {
            parts.push(Alteration::SetUnlogged(true));
        }
        self.eat("using heap");
        self.eat("without oids");
        parts.extend(self.after("with", Self::storage_parameters)?.map(Alteration::SetParameters));
        let action = self.choose(&[
            ("on commit preserve rows", CommitAction::PreserveRows),
            ("on commit delete rows", CommitAction::DeleteRows),
            ("on commit drop", CommitAction::Drop),
        ]);
        parts.extend(action.map(Alteration::OnCommit));
        self.eat("tablespace pg_default");
        if !has_query {
            return Ok(Definition::CreateTable { name, is_optional, parts });
        }
        let query = self.expect("as").and_then(|()| self.query())?;
        let has_data = self.has_data();
        if has_data && columns.is_empty() && parts.is_empty() {
            return Ok(Definition::CreateTableAs { name, is_optional, query });
        }
        let table = TableFromQuery { name, is_optional, columns, parts, query, has_data };
        Ok(Definition::CreateTableFrom(table.into()))
    }

    fn create_index(&mut self, is_unique: bool) -> Result<Definition> {
        let is_concurrent = self.eat("concurrently");
        let is_optional = self.eat("if not exists");
        if is_optional && self.is_strict && self.is("on") {
            fail!(SYNTAX, "CREATE INDEX IF NOT EXISTS needs the name of the index");
        }
        let name = if self.is("on") { None } else { Some(self.identifier()?) };
        self.expect("on")?;
        let table = self.table_name()?;
        let method = self.after("using", Self::identifier)?;
        let (keys, classes) = self.enclosed(|it| it.list(Self::index_key))?.into_iter().unzip();
        let mut index = Index { name, keys, is_unique, method, classes, ..Index::default() };
        self.index_clauses(&mut index)?;
        self.eat("tablespace pg_default");
        index.predicate = self.after("where", Self::expr)?;
        let definition = Definition::CreateIndex { table, is_optional, index };
        Ok(if is_concurrent { Definition::Alone(definition.into()) } else { definition })
    }

    /// Parses the keys of ON CONFLICT. All operator classes of a type have the same equality here.
    pub fn index_keys(&mut self) -> Result<Vec<Order>> {
        self.enclosed(|it| it.list(|it| Ok(it.index_key()?.0)))
    }

    /// Returns a key with its operator class, whose schema may precede [`SCHEMA_SEPARATOR`].
    pub(crate) fn index_key(&mut self) -> Result<(Order, Option<String>)> {
        let expr = self.expr()?;
        let mut class = None;
        if self.is_identifier() && !self.is("nulls") {
            self.eat("pg_catalog .");
            let mut name = self.identifier()?;
            if self.eat(".") {
                name = format!("{name}{SCHEMA_SEPARATOR}{}", self.identifier()?);
            }
            class = Some(name);
            if self.is(".") || self.is("(") {
                return Err(self.refuse("this operator class"));
            }
        }
        let is_descending = self.choose(&[("asc", false), ("desc", true)]).unwrap_or(false);
        let nulls = self.choose(&[("nulls first", true), ("nulls last", false)]);
        Ok((Order { expr, is_descending, has_nulls_first: nulls.unwrap_or(is_descending) }, class))
    }
}
