//! A session: the messages of PostgreSQL's protocol, as methods.

mod activity;
mod compile;
mod control;
mod copy_in;
mod cursors;
mod execute;
mod idle;
mod listing;
mod open_portals;
mod output;
mod parameters;
mod portal;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use activity::MessageText;
use bytes::Bytes;
use compile::{Described, MAX_SHARED_TEXT};
use control::{Block, Savepoint, aborted};
use listing::CatalogQuery;
use output::Output;
use parameters::SentValues;
use portal::{Arguments, Portal};
use spanner_keys::Timestamp;
use spanner_syntax::ast::{Definition, Statement};
use spanner_values::{Error, Report, Result, Value, error, fail};

use crate::catalog::FIRST_OID;
use crate::database::Registration;
use crate::login::{INVALID_AUTHORIZATION, has_own_roles};
use crate::prepared::{Compiled, Prepared, parse_with_sources};
use crate::run::Context;
use crate::settings::{REPLICATION_ROLE, Settings, Source, TEMP_FILE_LIMIT};
use crate::store::{Isolation, Signal, Transaction};
use crate::{Client, Column, Database, Encoding, Message, Status, Task};

/// The most prepared statements, portals or savepoints of a session.
const MAX_NAMED: usize = 10_000;

/// The memory of a prepared statement, roughly, for each byte of its text.
const PLAN_FACTOR: usize = 20;

/// The work that a statement counts as, so that a query of many lets other sessions run.
const STATEMENT_WORK: usize = 64;

const WEAKER_LEVEL_HINT: &str = "The transaction might succeed if retried. For an application that \
    does not retry, set default_transaction_isolation to 'read committed'.";

/// The state of one connection. Dropping it aborts its transaction.
pub struct Session {
    database: Database,
    context: Context,
    block: Block,
    /// The settings from before the transaction.
    committed: Settings,
    savepoints: Vec<Savepoint>,
    statements: HashMap<String, Described>,
    /// They are ordered, because they make their calls in this order before a write.
    portals: BTreeMap<String, Portal>,
    /// The queries of system tables that the transaction has run.
    catalog_queries: Vec<CatalogQuery>,
    /// The settings that the client knows.
    reported: Option<Settings>,
    commit_timestamp: Option<Timestamp>,
    /// The age of a transaction that has lost a conflict. The next one keeps it.
    inherited_age: Option<Timestamp>,
    /// Whether its login has assumed a cluster without roles, because the catalog was unreachable.
    pub(crate) is_login_unconfirmed: bool,
    /// The warnings that the client has not got yet.
    pub(crate) login_warnings: Vec<Report>,
    registration: Option<Registration>,
}

/// Cancels the statement that a session is running.
#[derive(Clone)]
pub struct Canceller(Arc<Signal>);

impl Canceller {
    /// Makes the current statement fail with 57014. It has no effect on an idle session.
    pub fn cancel(&self) {
        self.0.raise();
    }

    /// Ends the session with this error, as `pg_terminate_backend` does.
    pub fn terminate(&self, reason: Error) {
        self.0.terminate(reason);
    }

    /// Returns the reason if the session was terminated, so that its connection must end.
    pub fn termination(&self) -> Option<Error> {
        self.0.termination()
    }

    /// Waits for such a reason. Only the task that runs the session may poll it.
    pub async fn terminated(&self) -> Error {
        self.0.terminated().await
    }
}

impl Session {
    pub(crate) fn new(database: &Database, settings: Settings) -> Session {
        let transaction = Transaction::new(database, &database.new_signal());
        let context = Context::new(database, transaction, &settings);
        Session {
            database: database.clone(),
            context,
            block: Block::Closed,
            committed: settings,
            savepoints: Vec::new(),
            statements: HashMap::new(),
            portals: BTreeMap::new(),
            catalog_queries: Vec::new(),
            reported: None,
            commit_timestamp: None,
            inherited_age: None,
            is_login_unconfirmed: false,
            login_warnings: Vec::new(),
            registration: None,
        }
    }

    /// Fails if the session starts with a role or a setting that its user may not have.
    pub(crate) fn check_first_role(&mut self) -> Result<()> {
        let context = &mut self.context;
        context.check_identity("role", context.settings.user())?;
        // Only a superuser can have stored these values for a database or a role.
        for name in [REPLICATION_ROLE, TEMP_FILE_LIMIT] {
            if matches!(context.settings.source(name), Source::Client | Source::Server) {
                let value = context.settings.get(name)?;
                context.check_setting_right(self.database.login.role, name, Some(&value))?;
            }
        }
        let is_superuser = context.names.is_superuser(context.names.scope.role);
        for settings in
            [&mut context.state.settings, &mut context.state.lasting, &mut self.committed]
        {
            settings.set_superuser(is_superuser);
        }
        Ok(())
    }

    /// Runs a simple query. Its statements are one transaction, unless they say otherwise.
    pub async fn query(&mut self, text: &str, client: &mut dyn Client) -> Result<()> {
        self.start_message();
        self.close_statement("");
        self.close_portal("");
        self.show_statement(text);
        let result = self.run_query_boxed(text, client).await;
        self.note_end();
        let result = self.settle(result);
        self.show_idle();
        result
    }

    /// Prepares a statement. A type's OID of 0 asks for inference.
    pub async fn parse(&mut self, name: &str, text: &str, types: &[u32]) -> Result<()> {
        self.start_message();
        self.show_statement(text);
        if name.is_empty() {
            // A Bind after a failure must not find the statement before it.
            self.close_statement(name);
        }
        let result = async {
            if self.is_login_unconfirmed {
                Box::pin(self.confirm_login()).await?;
            }
            if types.iter().any(|oid| *oid >= FIRST_OID) {
                self.context.transaction.revalidate().await?;
            }
            // The sessions of a node share the plans of short texts.
            let is_own = !name.is_empty() && text.len() > MAX_SHARED_TEXT;
            let memory =
                is_own.then(|| self.database.reserve(PLAN_FACTOR * text.len())).transpose()?;
            let prepared = self.cached(text, self.types_with_oids(types)?)?;
            // The columns of `*` must be current, since the client is about to learn them.
            self.prepare(name, prepared, !name.is_empty() || text.contains('*')).await?;
            self.note_origin(name, text, false);
            if let Some((memory, described)) = memory.zip(self.statements.get_mut(name)) {
                described.memory = Some(Arc::new(memory));
            }
            Ok(())
        }
        .await;
        self.settle(result)
    }

    /// Makes a portal from a statement and its parameters. A format is 0 for text, 1 for binary.
    pub async fn bind(
        &mut self,
        portal: &str,
        statement: &str,
        formats: &[i16],
        values: &[Option<Bytes>],
        result_formats: &[i16],
    ) -> Result<()> {
        self.start_message();
        let result = async {
            let mut described = self.statement(statement)?;
            self.show_statement(described.origin.as_ref().map_or("", |it| &it.text));
            self.open(&described.prepared)?;
            let needed = described.compiled.parameters.len();
            if values.len() != needed {
                let given = values.len();
                fail!(PROTOCOL_VIOLATION, "bind message supplies {given} parameters, not {needed}");
            }
            let bytes =
                || values.iter().map(|it| it.as_ref().map_or(0, Bytes::len) + size_of::<Value>());
            let memory =
                (!portal.is_empty()).then(|| self.database.reserve(bytes().sum())).transpose()?;
            let formats = expand(formats, values.len())?;
            let sent = SentValues { values, are_binary: formats, encoding: self.encoding() };
            if !described.compiled.type_calls.is_empty() {
                let fits = |context: &Context, index, ty| {
                    sent.decode(index, ty, &context.environment).is_ok()
                };
                described = Box::pin(self.with_fitting_types(described, fits)).await?;
            }
            self.refresh_names(&described.compiled.parameters).await?;
            let mut values = sent.decode_all(&described.compiled, &self.context.environment)?;
            self.obey_domains(&described.compiled, &mut values).await?;
            let mut new = Portal::new(
                described.prepared,
                Arguments::Values(values, described.compiled.clone()),
            );
            new.memory = memory;
            new.origin = described.origin;
            new.formats = described
                .compiled
                .fields
                .as_ref()
                .map_or(Ok(Vec::new()), |it| expand(result_formats, it.len()))?;
            self.add_portal(portal, new)
        }
        .await;
        self.settle(result)
    }

    /// Returns the OIDs of a statement's parameters, and its columns if it returns rows.
    pub fn describe_statement(&mut self, name: &str) -> Result<(Vec<u32>, Option<Vec<Column>>)> {
        let result = self.statement(name).and_then(|it| {
            let types = it.compiled.parameter_oids().collect();
            Ok((types, self.columns(&it.compiled, &[])?))
        });
        self.settle(result)
    }

    /// Returns the columns of a portal, if it returns rows.
    pub fn describe_portal(&mut self, name: &str) -> Result<Option<Vec<Column>>> {
        let result = match self.portals.get(name) {
            Some(it) => it.described().map_or(Ok(None), |plan| self.columns(plan, &it.formats)),
            None => Err(undefined_portal(name)),
        };
        self.settle(result)
    }

    /// Runs a portal for at most `max_rows` rows, or for all if that is 0. `is_last` says that Sync
    /// follows, so a statement outside a transaction can commit, and be repeated after a conflict.
    pub async fn execute(
        &mut self,
        portal: &str,
        max_rows: u32,
        is_last: bool,
        client: &mut dyn Client,
    ) -> Result<()> {
        self.start_message();
        let Some(mut taken) = self.portals.remove(portal) else {
            // The failure of a transaction has closed its portals.
            let is_failed = self.block == Block::Failed;
            return self.settle(Err(if is_failed { aborted() } else { undefined_portal(portal) }));
        };
        if let Err(error) = self.check_accepts(&taken.prepared) {
            // It can go on after ROLLBACK TO.
            self.portals.insert(portal.into(), taken);
            return self.settle(Err(error));
        }
        self.show_statement(taken.origin.as_ref().map_or("", |it| &it.text));
        let limit = if max_rows == 0 { usize::MAX } else { max_rows as usize };
        let result =
            self.run_boxed(&mut taken, &mut Output::new(client, false, limit), is_last).await;
        self.note_end();
        if taken.usage.is_complete
            && let Some(origin) = taken.origin.clone()
        {
            self.count_statement(&mut taken, &MessageText::new(&origin.text, 1), 0);
        }
        if result.is_ok() && (self.block != Block::Closed || taken.outlives(false)) {
            self.portals.insert(portal.into(), taken);
        }
        self.settle(result)
    }

    /// Forgets a prepared statement, if it exists.
    pub fn close_statement(&mut self, name: &str) {
        self.statements.remove(name);
    }

    /// Forgets a portal, if it exists.
    pub fn close_portal(&mut self, name: &str) {
        self.portals.remove(name);
    }

    /// Commits the implicit transaction.
    pub async fn sync(&mut self) -> Result<()> {
        self.start_message();
        let result = self.end_implicit().await;
        let result = self.settle(result);
        self.show_idle();
        result
    }

    /// Fails the transaction, as any error does.
    pub fn fail(&mut self) {
        match self.block {
            Block::Explicit | Block::Failed if !self.savepoints.is_empty() => {
                self.block = Block::Failed;
                self.release_failed_locks();
            }
            Block::Explicit | Block::Failed => {
                self.close(false);
                self.block = Block::Failed;
            }
            _ => self.close(false),
        }
    }

    /// Returns the status for ReadyForQuery.
    pub fn status(&self) -> Status {
        match self.block {
            Block::Explicit => Status::InTransaction,
            Block::Failed => Status::Failed,
            _ => Status::Idle,
        }
    }

    /// Returns the settings for which the client needs a ParameterStatus.
    pub fn changed_parameters(&mut self) -> Vec<(&'static str, String)> {
        let settings = &self.context.settings;
        if self.reported.as_ref().is_some_and(|it| it.is_same(settings)) {
            return Vec::new();
        }
        let known = self.reported.replace(settings.clone()).map_or(Vec::new(), |it| it.reported());
        settings.reported().into_iter().filter(|it| !known.contains(it)).collect()
    }

    /// Returns a handle with which another task cancels statements.
    pub fn canceller(&self) -> Canceller {
        Canceller(self.context.transaction.signal.clone())
    }

    /// Returns how long the session may stay idle in its present status, if that has a limit.
    pub fn idle_timeout(&self) -> Option<Duration> {
        self.context.settings.idle_timeout(self.status() != Status::Idle)
    }

    /// Returns the encoding of the client's texts.
    pub fn encoding(&self) -> Encoding {
        self.context.settings.encoding()
    }

    #[inline(never)]
    fn run_boxed<'a>(
        &'a mut self,
        portal: &'a mut Portal,
        output: &'a mut Output<'_>,
        is_last: bool,
    ) -> Task<'a, Result<()>> {
        Box::pin(self.run(portal, output, is_last))
    }

    #[inline(never)]
    fn run_query_boxed<'a>(
        &'a mut self,
        text: &'a str,
        client: &'a mut dyn Client,
    ) -> Task<'a, Result<()>> {
        Box::pin(self.run_query(text, client))
    }

    async fn run_query(&mut self, text: &str, client: &mut dyn Client) -> Result<()> {
        if self.is_login_unconfirmed {
            Box::pin(self.confirm_login()).await?;
        }
        if let Some(mut portal) = self.templated(text) {
            self.run(&mut portal, &mut Output::new(client, true, usize::MAX), true).await?;
            self.count_statement(&mut portal, &MessageText::new(text, 1), 0);
            return self.end_implicit().await;
        }
        let statements = match parse_with_sources(text) {
            Ok(statements) => statements,
            Err(error) => parse_with_sources(&self.without_database(text, error)?)?,
        };
        let (count, mut unflushed) = (statements.len(), 0);
        let message = MessageText::new(text, count);
        if count == 0 {
            client.send(Message::Empty);
        }
        for (index, (statement, source)) in statements.into_iter().enumerate() {
            if let Statement::Define(tag, definition) = &statement
                && matches!(**definition, Definition::Alone(_))
                && count > 1
                && self.block != Block::Failed
            {
                fail!(ACTIVE_TRANSACTION, "this {tag} cannot run inside a transaction block");
            } else if index > 0 {
                self.show_statement(text);
            }
            let mut portal = Portal::new(
                Prepared::new(Some((statement, source)), Vec::new()),
                Arguments::Literals(Vec::new()),
            );
            let (mut output, is_last) = (Output::new(client, true, usize::MAX), index + 1 == count);
            self.run(&mut portal, &mut output, is_last).await?;
            self.count_statement(&mut portal, &message, index);
            unflushed += output.sent_bytes;
            if !is_last {
                // Many small results must not pile up for a client that does not read.
                if unflushed >= self.database.sizes.packet_bytes {
                    unflushed = 0;
                    self.context.transaction.race(client.flush()).await??;
                }
                self.context.tick(STATEMENT_WORK).await?;
            }
        }
        self.end_implicit().await
    }

    /// Reads the catalog, and fails if it has roles.
    async fn confirm_login(&mut self) -> Result<()> {
        self.context.transaction.revalidate().await?;
        let catalog = &self.context.transaction.snapshot.catalog;
        if has_own_roles(catalog) {
            let message = "the login could not read the roles: connect again";
            return Err(Error::new(INVALID_AUTHORIZATION, message));
        }
        self.is_login_unconfirmed = false;
        Ok(())
    }

    fn columns(&self, compiled: &Compiled, formats: &[bool]) -> Result<Option<Vec<Column>>> {
        let columns = compiled.columns(formats);
        columns.iter().flatten().try_for_each(|column| self.encoding().check(&column.name))?;
        Ok(columns)
    }

    fn start_message(&mut self) {
        self.context.transaction.signal.lower();
        self.context.statement_start = self.context.clock();
        self.start_timeout();
    }

    fn start_timeout(&mut self) {
        self.context.transaction.lock_timeout = self.context.settings.lock_timeout();
        let timeout = self.context.settings.statement_timeout();
        self.context.transaction.deadline =
            timeout.map(|it| Timestamp(self.database.map.now().0 + it.as_micros() as u64));
    }

    fn settle<T>(&mut self, mut result: Result<T>) -> Result<T> {
        if let Err(error) = &mut result {
            self.context.name_schema(error);
            self.context.hide_unreadable_values(error);
            let keeps_locks = !self.context.transaction.releases_locks();
            let transaction = &mut self.context.transaction;
            if error.code == crate::code::DEADLOCK && keeps_locks {
                // A savepoint would keep the locks that the others wait for.
                transaction.give_up();
            } else if error.code == crate::code::SERIALIZATION
                && transaction.isolation == Isolation::Serializable
            {
                *error = error.clone().with_hint(WEAKER_LEVEL_HINT);
            }
            self.inherited_age = (error.code == crate::code::SERIALIZATION)
                .then_some(self.context.transaction.id.age);
            self.context.notices.clear();
            self.fail();
        }
        let is_in_block = self.status() != Status::Idle;
        assert!(is_in_block || self.savepoints.is_empty(), "Savepoints end with their block.");
        result
    }

    fn statement(&self, name: &str) -> Result<Described> {
        let missing =
            || error!(UNDEFINED_STATEMENT, "prepared statement \"{name}\" does not exist");
        self.statements.get(name).cloned().ok_or_else(missing)
    }

    fn add_portal(&mut self, name: &str, portal: Portal) -> Result<()> {
        if !name.is_empty() && self.portals.contains_key(name) {
            fail!(DUPLICATE_CURSOR, "cursor \"{name}\" already exists");
        }
        check_count(self.portals.len(), "portals")?;
        self.portals.insert(name.into(), portal);
        Ok(())
    }
}

fn check_count(count: usize, what: &str) -> Result<()> {
    if count >= MAX_NAMED {
        fail!(LIMIT_EXCEEDED, "a session may have at most {MAX_NAMED} {what}");
    }
    Ok(())
}

fn undefined_portal(name: &str) -> Error {
    error!(UNDEFINED_CURSOR, "portal \"{name}\" does not exist")
}

/// Returns whether each of several values is binary.
fn expand(formats: &[i16], count: usize) -> Result<Vec<bool>> {
    match formats {
        _ if formats.iter().any(|it| !(0..=1).contains(it)) => {
            fail!(INVALID_PARAMETER, "unsupported format code")
        }
        [] | [_] => Ok(vec![formats == [1]; count]),
        _ if formats.len() == count => Ok(formats.iter().map(|it| *it == 1).collect()),
        _ => fail!(
            PROTOCOL_VIOLATION,
            "bind message has {} formats for {count} values",
            formats.len()
        ),
    }
}
