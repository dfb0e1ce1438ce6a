//! Reads that take no lock: the keys of a limiter, and the catalog.

use crate::connection::Connection;
use crate::errors::{MISSING_TABLE, code};
use crate::link::Link;
use crate::row::{Row, last_row};
use crate::sql;
use crate::url::Url;
use ratelimit_core::Policy;
use ratelimit_shared::catalog::{Catalog, Entry, MAX_ENTRIES};
use ratelimit_shared::net::within;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

const PAGE_ROWS: usize = 256;

/// A connection of its own, so that a long scan does not delay calls.
pub(crate) struct Scan {
    connection: Connection,
    url: Arc<Url>,
    /// The timeout of each step.
    timeout_ms: u64,
    last_key: Vec<u8>,
}

impl Scan {
    /// Connects without a timeout. `timeout_ms` is for each later step.
    pub(crate) async fn start(link: &Link, timeout_ms: u64) -> io::Result<Scan> {
        let connection = link.connect().await?;
        Ok(Scan { connection, url: Arc::clone(&link.url), timeout_ms, last_key: Vec::new() })
    }

    /// Runs a query that is followed by one for the server's time. A missing table has no rows.
    pub(crate) async fn read(&mut self, sql: &str) -> io::Result<(Vec<Row>, u64)> {
        match within(self.timeout_ms, self.connection.query(sql)).await {
            Ok(mut sets) => last_row(&mut sets)?.number(0).map(|now_ms| (sets.pop().unwrap_or_default(), now_ms)),
            Err(error) if code(&error) == MISSING_TABLE => Ok((Vec::new(), 0)),
            Err(error) => {
                self.connection.cancel(&self.url).await;
                Err(error)
            }
        }
    }

    /// Returns the next rows with a prefix, each with its key and record, and the server's time.
    pub(crate) async fn next_page(&mut self, prefix: &str) -> io::Result<Option<(Vec<Row>, u64)>> {
        let (rows, now_ms) = self.read(&sql::page(prefix, prefix.as_bytes().max(&self.last_key), PAGE_ROWS)).await?;
        let Some(last) = rows.last() else { return Ok(None) };
        self.last_key = last.bytes(0)?;
        Ok(Some((rows, now_ms)))
    }

    pub(crate) async fn close(self) {
        self.connection.close().await;
    }
}

/// Groups catalog rows by name. It skips those that have expired, or have policies of a later version.
pub(crate) fn catalogs(rows: &[Row], now_ms: u64) -> io::Result<Vec<Catalog>> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for row in rows {
        if let (Ok(name), Ok(policies), Ok(last_used_ms)) =
            (String::from_utf8(row.bytes(0)?), Policy::parse_stack(row.text(1)?), row.number(2))
        {
            names.entry(name).or_default().push(Entry { policies, last_used_ms });
        }
    }
    let mut catalogs = Vec::from_iter(names.into_iter().map(|(name, entries)| Catalog { name, entries }.at(now_ms)));
    catalogs.iter_mut().for_each(|catalog| catalog.entries.truncate(MAX_ENTRIES));
    Ok(catalogs)
}
