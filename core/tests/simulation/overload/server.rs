//! A server with a capacity: one FIFO queue for all processes. It executes a request even if its caller has left.

use crate::random::Random;
use ratelimit_core::Records;
use ratelimit_core::driver::{BatchedCall, Failure, KeyRows, LeaseAction, Query, Reply, StoredRow};
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Server {
    /// How long it works on one operation.
    pub(super) operation_us: u64,
    /// The round trip's time on the network.
    pub(super) distance_ms: u64,
    /// A reply takes up to so much longer, but overtakes none.
    pub(super) jitter_ms: u64,
    last_reply_ms: u64,
    /// A key whose requests take longer by so many milliseconds, as when its row is locked.
    pub(super) slow_key: Option<(String, u64)>,
    pub(super) is_unreachable: bool,
    /// Whether requests fail after they were executed.
    pub(super) loses_replies: bool,
    /// Whether processes see it as another server, with a circuit breaker of its own.
    pub(super) has_failed_over: bool,
    /// When its queue is empty.
    free_us: u64,
    /// The work that it has been sent.
    pub(super) work_us: u64,
    pub(super) tombstones: u64,
    /// Each key's record and lease IDs.
    rows: HashMap<String, (Vec<u8>, Vec<u8>)>,
    /// The table of a swap store.
    pub(super) values: HashMap<String, String>,
}

pub(super) struct Command {
    pub(super) key: String,
    pub(super) query: Query<()>,
    pub(super) records: Arc<Records>,
}

impl Server {
    /// Queues work, and returns when its reply arrives.
    pub(super) fn queue(&mut self, work_us: u64, now_ms: u64) -> u64 {
        self.work_us += work_us;
        self.free_us = self.free_us.max(now_ms * 1_000) + work_us;
        let reply_ms = self.free_us.div_ceil(1_000) + self.distance_ms;
        if self.jitter_ms == 0 {
            return reply_ms;
        }
        self.last_reply_ms = self.last_reply_ms.max(reply_ms + Random(self.free_us).below(self.jitter_ms));
        self.last_reply_ms
    }

    pub(super) fn stall_until(&mut self, ends_ms: u64) {
        self.free_us = self.free_us.max(ends_ms * 1_000);
    }

    pub(super) fn delay_ms(&self, key: &str) -> u64 {
        match &self.slow_key {
            Some((slow_key, delay_ms)) if slow_key == key => *delay_ms,
            _ => 0,
        }
    }

    pub(super) fn execute(&mut self, command: Command, now_ms: u64) -> Result<Reply, Failure> {
        self.tombstones += u64::from(matches!(command.query, Query::Lease { action: LeaseAction::Bury, .. }));
        let stored = self.rows.entry(command.key.clone()).or_default();
        let mut rows = KeyRows { record: StoredRow::new(&stored.0), ids: StoredRow::new(&stored.1) };
        let mut results = Vec::new();
        rows.apply(&[command], now_ms, None, &mut results);
        *stored = (rows.record.bytes, rows.ids.bytes);
        if self.loses_replies { Err(Failure::Error("connection lost".into())) } else { results.remove(0) }
    }
}

impl BatchedCall for Command {
    fn query(&self) -> Query<()> {
        self.query
    }

    fn records(&self) -> &Records {
        &self.records
    }

    fn at_ms(&self) -> Option<u64> {
        None
    }
}
