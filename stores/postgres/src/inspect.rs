//! What the CLI reads from a database. Nothing here writes to it. Each step fails after `timeout_ms`.

use crate::Postgres;
use crate::scan::{Scan, catalogs};
use crate::sql::{self, CATALOG, COUNT_TABLES, IDS_SUFFIX, IS_UNLOGGED, NOW_MS, PUBLISHES_ALL, TABLES};
use ratelimit_core::records::WrongClock;
use ratelimit_core::{Policy, Records, Usage};
use ratelimit_redis_script::key;
use ratelimit_shared::catalog::Catalog;
use ratelimit_shared::net::{Trust, within, within_after_dns};
use ratelimit_shared::wall_clock_ms;
use std::io;
use std::time::{Duration, Instant};

pub use crate::errors::MIGRATE;
pub use crate::tables::{SET_LOGGED, UNLOGGED};

/// Returns the SQL that creates the tables, for a migration.
#[must_use]
pub fn migration() -> String {
    format!(
        "CREATE SCHEMA IF NOT EXISTS ratelimit;\n{TABLES}\n\n\
         -- With logical replication, run this on the subscribers first.\n\
         -- If the service logs in with another role, name it in place of app:\n\
         -- GRANT USAGE ON SCHEMA ratelimit TO app;\n\
         -- GRANT SELECT, INSERT, UPDATE, DELETE ON ratelimit.records_v1, ratelimit.catalog_v1 TO app;\n"
    )
}

/// Returns the warnings about the store's URL. Each has its remedy after a semicolon.
#[must_use]
pub fn url_warnings(store: &Postgres) -> Vec<String> {
    store.link.url.warnings.clone()
}

/// Returns the catalog of one name, or of all.
pub async fn read_catalogs(store: &Postgres, name: Option<&str>, timeout_ms: u64) -> io::Result<Vec<Catalog>> {
    let mut scan = within_after_dns(timeout_ms, Scan::start(&store.link, timeout_ms)).await?;
    let read = name.map_or_else(|| CATALOG.into(), sql::read_catalog);
    let (rows, now_ms) = scan.read(&format!("{read}; SELECT {NOW_MS}")).await?;
    scan.close().await;
    catalogs(&rows, now_ms)
}

/// Calls `on_key` with the kind and bytes of each readable key, as [`key::parse`] returns them, and its usage under
/// `view`. `on_progress` gets how many keys have been read.
pub async fn list_keys(
    store: &Postgres,
    name: &str,
    [policies, view]: [&[Policy]; 2],
    timeout_ms: u64,
    mut on_key: impl FnMut(u8, &[u8], Vec<Usage>),
    mut on_progress: impl FnMut(u64, Option<u64>),
) -> io::Result<()> {
    let records = Records::new(policies).and_then(|records| records.with_policies(view)).map_err(io::Error::other)?;
    let mut scan = within_after_dns(timeout_ms, Scan::start(&store.link, timeout_ms)).await?;
    let (prefix, mut count) = (key::prefix(name, policies), 0);
    while let Some((rows, now_ms)) = scan.next_page(&prefix).await? {
        for row in &rows {
            let (name, mut record) = (row.bytes(0)?, row.bytes(1)?);
            if name.ends_with(IDS_SUFFIX) {
                continue;
            }
            count += 1;
            if WrongClock::find(&record, now_ms, wall_clock_ms()) == Some(WrongClock::Clamped) {
                let _ = records.limit_times(&mut record, now_ms);
            }
            if let (Some((kind, bytes)), Ok(usage)) = (key::parse(&prefix, &name), records.usage(&record, now_ms)) {
                on_key(kind, bytes, usage);
            }
        }
        on_progress(count, None);
    }
    scan.close().await;
    Ok(())
}

/// What a server reports to `ratelimit doctor`.
#[derive(Debug)]
pub struct Facts {
    pub is_encrypted: bool,
    /// Whether the URL verifies the certificate, or proves the server's identity by channel binding.
    pub is_verified: bool,
    /// Such as 150004 for 15.4.
    pub version: u64,
    pub is_read_only: bool,
    pub has_tables: bool,
    pub may_create_tables: bool,
    /// Such as `DELETE on records_v1`, separated by commas.
    pub missing_privileges: String,
    /// Whether the database has a `FOR ALL TABLES` publication.
    pub publishes_all_tables: bool,
    pub is_unlogged: bool,
    pub has_fsync: bool,
    pub commits_synchronously: bool,
    /// The median of a few.
    pub round_trip: Duration,
    /// How far the server's clock is ahead of this machine's.
    pub clock_ahead_ms: i64,
}

/// Connects, and collects the facts.
pub async fn facts(store: &Postgres, timeout_ms: u64) -> io::Result<Facts> {
    let url = &store.link.url;
    let mut connection = within_after_dns(timeout_ms, store.link.connect()).await?;
    let mut samples = Vec::new();
    for _ in 0..5 {
        let began = Instant::now();
        let server_ms = within(timeout_ms, connection.row(&format!("SELECT {NOW_MS}"))).await?.number(0)?;
        samples.push((began.elapsed(), server_ms.cast_signed() - wall_clock_ms().cast_signed()));
    }
    samples.sort();
    let schema = "FROM pg_namespace s WHERE nspname = 'ratelimit'";
    let query = format!(
        "SELECT current_setting('server_version_num'), current_setting('transaction_read_only'), {COUNT_TABLES}, \
         coalesce((SELECT has_schema_privilege(s.oid, 'CREATE') {schema}), has_database_privilege(current_database(), 'CREATE')), \
         concat_ws(', ', (SELECT 'USAGE on the schema' {schema} AND NOT has_schema_privilege(s.oid, 'USAGE')), \
         (SELECT string_agg(p || ' on ' || relname, ', ') FROM pg_class t, unnest('{{SELECT,INSERT,UPDATE,DELETE}}'::text[]) p \
         WHERE relnamespace = (SELECT s.oid {schema}) AND relname IN ('records_v1', 'catalog_v1') \
         AND NOT has_table_privilege(t.oid, p))), current_setting('fsync'), {PUBLISHES_ALL}, {IS_UNLOGGED}"
    );
    let (row, is_encrypted) = (within(timeout_ms, connection.row(&query)).await?, connection.is_encrypted());
    connection.close().await;
    Ok(Facts {
        is_encrypted,
        is_verified: !matches!(url.security.tls.trust, Trust::Anything),
        version: row.number(0)?,
        is_read_only: row.text(1)? == "on",
        has_tables: row.number(2)? == 2,
        may_create_tables: row.text(3)? == "t",
        missing_privileges: row.text(4)?.to_owned(),
        has_fsync: row.text(5)? == "on",
        publishes_all_tables: row.text(6)? == "t",
        is_unlogged: row.text(7)? == "t",
        commits_synchronously: url.synchronous_commit != "off",
        round_trip: samples[2].0,
        clock_ahead_ms: samples[2].1,
    })
}
