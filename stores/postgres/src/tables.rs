//! When and how missing tables are created, and what the operator is told about them.

use crate::connection::Connection;
use crate::errors::{MISSING_TABLE, VANISHED, not_created, with_code};
use crate::local::Local;
use crate::row::Row;
use crate::sql::{self, DATABASE_ID, IS_RESTORING};
use crate::url::Url;
use ratelimit_shared::default_settings;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use std::{io, mem};
use tokio::time::{Instant, sleep};

/// How long a restore may take from dropping the tables to creating them. Its rows may take longer: no write succeeds
/// until it has added the primary key.
const RESTORE: Duration = Duration::from_secs(10);
/// How long a script may take from `createdb` until `pg_restore` has connected. Test suites pay it for each database.
const RESTORE_START_MS: u64 = 250;

/// The danger of unlogged tables.
pub const UNLOGGED: &str = "the tables are unlogged, so a crash or failover loses the counts";
/// Its remedy.
pub const SET_LOGGED: &str = "migrate the subscribers first with `ratelimit doctor --sql`, then run \
    ALTER TABLE ratelimit.records_v1 SET LOGGED here, and the same for catalog_v1";

#[derive(Default)]
pub(crate) struct Tables {
    /// The [`DATABASE_ID`] under which they were last seen, or 0. The child of a fork inherits this.
    seen_in: AtomicU64,
    state: Local<State>,
}

#[derive(Default)]
struct State {
    /// Whether this process has looked at their persistence since they were last missing.
    is_reviewed: bool,
    /// Whether a call has found the whole database missing since they were last seen.
    was_database_missing: bool,
    records_absence: Option<Absence>,
    /// Kept separately, because most batches succeed without the catalog.
    catalog_absence: Option<Absence>,
}

/// The calls in a row that have found a table missing.
struct Absence {
    first: Instant,
    last: Instant,
    was_restarted: bool,
}

impl Absence {
    /// After a long gap this may be another restore, so the wait restarts. It does so only once, or a process with rare
    /// calls would never create the tables.
    fn extend(&mut self, now: Instant) -> Duration {
        if now - mem::replace(&mut self.last, now) >= RESTORE && !mem::replace(&mut self.was_restarted, true) {
            self.first = now;
        }
        now - self.first
    }
}

impl Tables {
    pub(crate) fn seen_in(&self) -> u64 {
        self.seen_in.load(Relaxed)
    }

    /// Notes in which database a batch has found them.
    pub(crate) fn identify(&self, database_id: u64) {
        self.seen_in.store(database_id, Relaxed);
    }

    pub(crate) fn note_missing_database(&self) {
        self.state.with(|state| state.was_database_missing = true);
    }

    pub(crate) fn needs_review(&self) -> bool {
        self.state.with(|state| !state.is_reviewed)
    }

    pub(crate) fn review(&self, url: &Url, is_unlogged: bool) {
        if !self.state.with(|state| mem::replace(&mut state.is_reviewed, true)) && is_unlogged {
            warn(&format!("in {url}, {UNLOGGED}; {SET_LOGGED}"));
        }
    }

    /// Notes that a batch has read the records, and perhaps the catalog.
    pub(crate) fn found(&self, with_catalog: bool) {
        self.state.with(|state| {
            state.was_database_missing = false;
            state.records_absence = None;
            state.catalog_absence.take_if(|_| with_catalog);
        });
    }

    /// Creates the tables after the error `missing`, unless a restore may be about to. Its rows would collide with ours.
    ///
    /// `seen_in` is from before the failed statement: another connection may have created them since.
    pub(crate) async fn create(
        &self,
        connection: &mut Connection,
        url: &Url,
        missing: &io::Error,
        seen_in: u64,
        deadline_ms: u64,
    ) -> io::Result<()> {
        if self.missing_for(missing, Instant::now()) < RESTORE
            && self.may_be_restore(connection, seen_in, deadline_ms).await
        {
            return Err(with_code(MISSING_TABLE, VANISHED));
        }
        let is_durable = url.synchronous_commit != "off";
        let before = connection.row(&sql::create_tables(is_durable)).await.map_err(not_created)?;
        let remark = match (before.text(1)? == "t", is_durable) {
            (false, _) => "; include the schema ratelimit in the grants of backup roles",
            (true, false) => ", unlogged, because they would stop the subscribers of a FOR ALL TABLES publication",
            (true, true) => {
                ", logged, as synchronous_commit demands. The subscribers of a FOR ALL TABLES publication stop until \
                 they have them too; migrate the subscribers now with `ratelimit doctor --sql`"
            }
        };
        if before.number(0)? < 2 {
            warn(&format!("created the missing tables in {url}{remark}"));
        }
        Ok(())
    }

    /// A new database under the old name is what a test suite gives each test, unless calls went on while there was
    /// none, or `pg_restore` connects within a moment.
    async fn may_be_restore(&self, connection: &mut Connection, seen_in: u64, deadline_ms: u64) -> bool {
        if seen_in == 0 {
            return false;
        }
        if self.state.with(|state| state.was_database_missing) {
            return true;
        }
        let sql = format!("SELECT {DATABASE_ID} = {seen_in} OR {IS_RESTORING}");
        let is_false = |row: Row| row.text(0).is_ok_and(|text| text == "f");
        if !connection.row(&sql).await.is_ok_and(is_false) {
            return true;
        }
        sleep(Duration::from_millis(RESTORE_START_MS.min(deadline_ms / 4))).await;
        !connection.row(&sql).await.is_ok_and(is_false)
    }

    fn missing_for(&self, error: &io::Error, now: Instant) -> Duration {
        let is_catalog = error.to_string().contains("catalog_v1");
        self.state.with(|state| {
            state.is_reviewed &= is_catalog;
            let absence = if is_catalog { &mut state.catalog_absence } else { &mut state.records_absence };
            absence.get_or_insert(Absence { first: now, last: now, was_restarted: false }).extend(now)
        })
    }
}

/// These warnings concern no single limiter.
fn warn(text: &str) {
    (default_settings().warn)(text);
}
