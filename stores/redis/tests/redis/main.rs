//! Limits that machines share through real servers. The tests start them.
#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "helpers of tests may do it too")]

mod addresses;
mod calendar;
mod catalog;
mod certificates;
mod client;
mod cluster;
mod commands;
mod connections;
mod deadlines;
mod direct;
mod exhaustion;
mod faults;
mod format;
mod leases;
mod list;
mod maxmemory;
mod network;
mod quotas;
mod random;
mod refunds;
mod sentinels;
mod shared;
mod through;
mod tls;

use deadlines::{LONG_DEADLINE_MS, limiter, open};
use direct::Direct;
use ratelimit_core::driver::{Operation, Query, Sent, Times};
use ratelimit_core::{AsKey, Decision, Policy};
use ratelimit_testkit::until;
use std::sync::Arc;

fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).expect("the text is a limit")
}

/// Takes a permit at once. The answer has the permits left, or the error.
fn take(counts: &Arc<Direct>, key: &str) -> impl Future<Output = Result<u32, String>> + use<> {
    let answer = counts.decide(key.as_key(), None, 1, true);
    async { answer.await.map(|decision| decision.remaining).map_err(|error| error.to_string()) }
}

/// Queues a check of the key "ada" under other limits.
fn check_view(counts: &Arc<Direct>, limit: &str, at_ms: Option<u64>) -> impl Future<Output = Decision> + use<> {
    let check = Query::Apply(Operation::Decide { key: "ada".as_key(), cost: 1, take: true });
    let times = Times { at_ms, deadline_ms: LONG_DEADLINE_MS, send_until_ms: u64::MAX };
    let Sent::Later(reply) = counts.backend.with_policies(&policies(limit)).unwrap().send(check, times) else {
        panic!("the check was not sent")
    };
    async { reply.await.unwrap().decision() }
}
