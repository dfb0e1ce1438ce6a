//! What a process has learned about a URL. It outlives the store, which is dropped when no limiter has used it lately.

use crate::connect::logins::Logins;
use crate::connect::pending::PendingLogins;
use crate::local::Local;
use crate::tables::Tables;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8};

/// A URL with a rotating token is a new one each time. Above this many, the URLs without a store are forgotten.
const MAX_URLS: usize = 1_000;

/// By the URL's hash, so that no password stays in memory.
static HISTORIES: Local<BTreeMap<[u8; 32], Arc<History>>> = Local::new();

#[derive(Default)]
pub(crate) struct History {
    pub(crate) logins: Logins,
    pub(crate) pending: PendingLogins,
    /// Which reading of an ambiguous URL has connected, or 0.
    pub(crate) reading: AtomicU8,
    pub(crate) tables: Tables,
    /// Whether a connection that seemed direct has reported a missing or duplicate prepared statement.
    pub(crate) has_lost_statements: AtomicBool,
}

impl History {
    pub(crate) fn of(url: &str) -> Arc<History> {
        HISTORIES.with(|all| {
            let history = Arc::clone(all.entry(Sha256::digest(url).into()).or_default());
            if all.len() > MAX_URLS {
                all.retain(|_, history| Arc::strong_count(history) > 1);
            }
            history
        })
    }
}
