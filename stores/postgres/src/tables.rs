//! When and how missing tables are created, and what the operator is told about them.

use crate::connection::Connection;
use crate::errors::{MISSING_TABLE, VANISHED, not_created, with_code};
use crate::history::Local;
use crate::sql;
use crate::url::Url;
use ratelimit_shared::default_settings;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use std::{io, mem};
use tokio::time::Instant;

/// How long a restore may take from dropping the tables to creating them. Its rows may take longer: no write succeeds
/// until it has added the primary key.
const RESTORE: Duration = Duration::from_secs(10);

/// The danger of unlogged tables.
pub const UNLOGGED: &str = "the tables are unlogged, so a crash or failover loses the counts";
/// Its remedy.
pub const SET_LOGGED: &str = "migrate the subscribers first with `ratelimit doctor --sql`, then run \
    ALTER TABLE ratelimit.records_v1 SET LOGGED here, and the same for catalog_v1";

#[derive(Default)]
pub(crate) struct Tables {
    /// The child of a fork inherits this.
    were_seen: AtomicBool,
    state: Local<State>,
}

#[derive(Default)]
struct State {
    /// Whether this process has looked at their persistence since they were last missing.
    is_reviewed: bool,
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
    pub(crate) fn were_seen(&self) -> bool {
        self.were_seen.load(Relaxed)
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
        self.were_seen.store(true, Relaxed);
        self.state.with(|state| {
            state.records_absence = None;
            state.catalog_absence.take_if(|_| with_catalog);
        });
    }

    /// Creates the tables after the error `missing`, unless a restore may be about to. Its rows would collide with ours.
    ///
    /// `were_seen` is from before the failed statement: another connection may have created them for the first time since.
    pub(crate) async fn create(
        &self,
        connection: &mut Connection,
        url: &Url,
        missing: &io::Error,
        were_seen: bool,
    ) -> io::Result<()> {
        if self.missing_for(missing, Instant::now()) < RESTORE && were_seen {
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
