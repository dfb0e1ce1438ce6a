//! The function store, over a JavaScript callback.

use super::Opened;
use super::channel::Channel;
use crate::clock;
use crate::number::decimal;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use ratelimit_core::driver::{Failure, FunctionStore, Incrementer, Task};
use ratelimit_core::{Hit, Increments, Policy};
use ratelimit_redis_script::Client;

pub(super) fn open(channel: Channel, name: &str, policies: &[Policy]) -> Opened {
    let increments = Arc::new(Increments::new(name, policies)?);
    Ok(Arc::new(FunctionStore { incrementer: channel, increments, clock: clock::system() }))
}

impl Incrementer for Channel {
    fn increment(&self, hit: Hit, _: u64) -> Task<Result<u64, Failure>> {
        let reply = self.send([hit.key, decimal(hit.window), decimal(hit.expires_at_ms)].into());
        // JavaScript has checked that it is a count. A bigint can be too large.
        Box::pin(async move { Ok(reply.await.map_err(Failure::Error)?.parse().unwrap_or(u64::MAX)) })
    }

    fn describe(&self) -> String {
        "a function".into()
    }
}
