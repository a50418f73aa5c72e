//! Drops the temporary schemas of sessions that have ended.
//!
//! The definitions of a temporary schema are stored like any other. So are the rows that their
//! session has no room for. Its node drops the schema when its session ends, and renews its lease
//! until then. Any node drops a schema whose lease has ended, because its node is gone.
//!
//! A schema is dropped about a second after the end of its session, or after the commit of its
//! `DISCARD TEMP`. A lease lasts five minutes.

use std::time::Duration;

use bytes::Bytes;
use spanner_keys::Timestamp;
use spanner_values::{Result, quote_name};

use crate::catalog::{self, lease_key};
use crate::login::Login;
use crate::settings::Settings;
use crate::store::{Access, Transaction};
use crate::sync::lock;
use crate::{Client, Database, Message, Session, Task};

const ROUND: Duration = Duration::from_secs(1);
/// Leases are renewed and checked in one of so many rounds.
const ROUNDS_PER_RENEWAL: u64 = 30;
/// Ten renewals, so that neither an outage of minutes nor the error of a clock ends a lease.
const LEASE: Duration = Duration::from_secs(300);
/// The time for which one step may wait, so that it does not delay the renewals.
const STEP_PATIENCE: Duration = Duration::from_secs(2);

/// A client that ignores all messages.
struct Nobody;

impl Database {
    /// Drops the temporary tables that no session has any more, and frees the old rows of the
    /// others. It never ends.
    pub async fn collect_temporary_tables(&self) {
        for round in 1..=u64::MAX {
            self.map.sleep(ROUND).await;
            self.review_temporary_schemas_boxed(round.is_multiple_of(ROUNDS_PER_RENEWAL)).await;
        }
    }

    /// Runs one round of [`Self::collect_temporary_tables`]. The next one repeats a failed step.
    #[doc(hidden)]
    pub async fn review_temporary_schemas(&self, renews: bool) {
        self.collect_old_rows();
        let catalog = self.snapshot().catalog;
        let schemas =
            Vec::from_iter(catalog.objects.values().filter(|it| it.is_temporary_schema()));
        let mut unused = Vec::new();
        for schema in &schemas {
            match self.is_in_use(&schema.name) {
                Some(true) if renews => _ = self.renew_lease(schema.oid).await,
                Some(false) => unused.push(schema),
                None if renews && self.has_lease_ended(schema.oid).await == Ok(true) => {
                    unused.push(schema)
                }
                _ => {}
            }
        }
        for schema in unused {
            let database = catalog.database_of(schema.oid);
            if self.drop_temporary_schema(&schema.name, database).await.is_err() {
                // Another transaction has locked it, or the catalog's header.
                break;
            }
        }
        let catalog = self.snapshot().catalog;
        let names = Vec::from_iter(lock(&self.temporary_schemas).keys().cloned());
        for name in names.iter().filter(|it| self.is_in_use(it) == Some(false)) {
            if !catalog.objects.values().any(|it| it.name == *name) {
                lock(&self.temporary_schemas).remove(name);
            }
        }
    }

    #[inline(never)]
    fn review_temporary_schemas_boxed(&self, renews: bool) -> Task<'_, ()> {
        Box::pin(self.review_temporary_schemas(renews))
    }

    async fn renew_lease(&self, schema: u32) -> Result<()> {
        let mut transaction = self.short_transaction();
        transaction.renew_lease(schema)?;
        transaction.commit().await.map(drop)
    }

    async fn has_lease_ended(&self, schema: u32) -> Result<bool> {
        let stored = self.short_transaction().get_all(&[lease_key(schema)], Access::Latest).await?;
        let Some(Some(value)) = stored.first() else { return Ok(true) };
        let renewed: u64 = catalog::decode(value)?;
        Ok(Duration::from_micros(self.map.now().0.saturating_sub(renewed)) > LEASE)
    }

    pub(crate) async fn drop_temporary_schema(&self, name: &str, database: u32) -> Result<()> {
        let timeout = ("statement_timeout".into(), STEP_PATIENCE.as_millis().to_string());
        let login = Login { database, ..Login::default() };
        let mut session = Session::new(&self.with_login(login), Settings::new(&[timeout])?);
        let statement = format!("DROP SCHEMA IF EXISTS {} CASCADE", quote_name(name));
        session.query(&statement, &mut Nobody).await
    }

    pub(crate) fn short_transaction(&self) -> Transaction {
        let mut transaction = Transaction::new(self, &self.new_signal());
        transaction.deadline = Some(Timestamp(self.map.now().0 + STEP_PATIENCE.as_micros() as u64));
        transaction
    }
}

impl Client for Nobody {
    fn send(&mut self, _: Message<'_>) {}

    fn flush(&mut self) -> Task<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn receive(&mut self) -> Task<'_, Result<Option<Bytes>>> {
        Box::pin(async { Ok(None) })
    }
}
