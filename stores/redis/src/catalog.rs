//! The catalog in Redis: one key for each name.
//!
//! Its script shares the connection of the calls. So it needs no further client, follows redirects and failovers, and
//! reaches a single server before a short-lived process has its first decision.

use crate::Redis;
use crate::call::Job;
use crate::link::Link;
use crate::scan::Scan;
use futures_util::future::try_join_all;
use ratelimit_core::driver::stack_text;
use ratelimit_redis_script::errors::UNEXPECTED_REPLY;
use ratelimit_shared::catalog::{Catalog, Entry, MAX_ENTRIES, Recorder, clocks_agree, header, lifetime_ms};
use ratelimit_shared::net::within;
use ratelimit_shared::{StoreError, Times, hex, identity, now_ms, plain_letters, wall_clock_ms};
use redis::{Cmd, Value, cmd, from_redis_value};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::oneshot;

const SCRIPT: &str = include_str!("catalog.lua");
/// No limiter's keys start like this, because the plain letters of a name have no dot.
const PREFIX: &str = "rl1:.catalog:";
/// The `COUNT` of each `SCAN`.
const PAGE: u64 = 1000;

/// One run of the script.
pub(crate) enum CatalogCall {
    Record(Arc<Recorder>),
    Read(oneshot::Sender<Result<Option<Catalog>, StoreError>>),
}

impl CatalogCall {
    pub(crate) fn command(&self, key: &[u8]) -> Cmd {
        let mut command = cmd("EVAL").arg(SCRIPT).arg(1).arg(key).take();
        if let CatalogCall::Record(recorder) = self {
            let (name, policies) = (recorder.name(), recorder.policies());
            command.arg((header(name), lifetime_ms(policies), stack_text(policies), MAX_ENTRIES, wall_clock_ms()));
        }
        command
    }

    /// Runs on the store's thread, before the replies behind this one are delivered.
    pub(crate) fn end(self, response: Result<Value, StoreError>) {
        let reply = response.and_then(|response| {
            from_redis_value::<(u64, Vec<u8>, bool)>(response).map_err(|_| StoreError::new(UNEXPECTED_REPLY))
        });
        let valid = |text: &[u8], server_ms| Catalog::parse(text).map(|catalog| catalog.at(server_ms));
        match (self, reply) {
            (CatalogCall::Record(recorder), Ok((server_ms, text, is_written))) => {
                recorder.found(Catalog::entries_of(valid(&text, server_ms), recorder.name()), server_ms);
                recorder.end_write(is_written && clocks_agree(server_ms), now_ms());
            }
            (CatalogCall::Record(recorder), Err(_)) => recorder.end_write(false, now_ms()),
            (CatalogCall::Read(sender), reply) => {
                drop(sender.send(reply.map(|(server_ms, text, _)| valid(&text, server_ms))));
            }
        }
    }
}

fn key(name: &str) -> Arc<[u8]> {
    format!("{PREFIX}{}:{}", plain_letters(name), hex(&identity(name, &[])[..8])).into_bytes().into()
}

/// Queues the write of a limit's entry, with the times of the call that is about to follow it.
#[inline]
pub(crate) fn record_if_due(link: &Link, recorder: &Arc<Recorder>, times: Times) {
    recorder.rewrite_after(link.address.disconnected_ms.load(Relaxed));
    if recorder.begin_write(now_ms()) {
        link.send(key(recorder.name()), Job::Catalog(Box::new(CatalogCall::Record(Arc::clone(recorder)))), times);
    }
}

/// Returns the valid entries of a name, the most recently used first.
///
/// # Errors
/// If the server fails or takes longer than `timeout_ms`.
pub async fn read(redis: &Redis, name: &str, timeout_ms: u64) -> io::Result<Vec<Entry>> {
    Ok(Catalog::entries_of(read_key(&redis.link, key(name), timeout_ms).await?, name))
}

/// Returns the catalogs of all names, in no order.
///
/// # Errors
/// If a server has no `SCAN`, fails or takes longer than `timeout_ms` for a step, or keys may be on other servers.
pub async fn list(redis: &Redis, timeout_ms: u64) -> io::Result<Vec<Catalog>> {
    let (mut seen, mut catalogs) = (BTreeSet::new(), Vec::new());
    for mut scan in Scan::of_primaries(&redis.link, timeout_ms).await? {
        while let Some(keys) = scan.next_page(&format!("{PREFIX}*"), PAGE).await? {
            let new = keys.into_iter().filter(|key| seen.insert(key.clone()));
            let reads = new.map(|key| read_key(&redis.link, key.into(), timeout_ms));
            catalogs.extend(try_join_all(reads).await?.into_iter().flatten());
        }
    }
    Ok(catalogs)
}

async fn read_key(link: &Link, key: Arc<[u8]>, timeout_ms: u64) -> io::Result<Option<Catalog>> {
    let (sender, reply) = oneshot::channel();
    let times = Times { at_ms: None, deadline_ms: timeout_ms, send_until_ms: u64::MAX };
    link.send(key, Job::Catalog(Box::new(CatalogCall::Read(sender))), times);
    within(timeout_ms, async { reply.await.map_err(io::Error::other)?.map_err(io::Error::other) }).await
}
