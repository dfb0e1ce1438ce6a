//! A store backed by an increment function. Unlike the core's `Function`, it also sees replies that arrive late.

use super::Opened;
use super::channel::Channel;
use crate::clock;
use crate::number::decimal;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use ratelimit_core::driver::{Backend, Capabilities, Failure, Operation, Reply, Sent, Task, Times};
use ratelimit_core::{Increments, KeyRef, Policy};
use ratelimit_redis_script::Client;

struct Counter {
    channel: Channel,
    increments: Arc<Increments>,
}

pub(super) fn open(channel: Channel, name: &str, policies: &[Policy]) -> Opened {
    Ok(Arc::new(Counter { channel, increments: Arc::new(Increments::new(name, policies)?) }))
}

impl Backend for Counter {
    fn capabilities(&self) -> Capabilities {
        Capabilities::OnlyCounts
    }

    fn describe(&self) -> String {
        "a function".into()
    }

    fn send(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Sent {
        let Operation::Decide { key, .. } = operation else { return Sent::Done(Ok(Reply::Done)) };
        let now_ms = times.at_ms.unwrap_or_else(|| clock::system().now_ms());
        let (hit, increments) = (self.increments.hit(key, now_ms), Arc::clone(&self.increments));
        let reply = self.channel.send([hit.key, decimal(hit.window), decimal(hit.expires_at_ms)].into());
        Sent::Later(Box::pin(async move {
            // JavaScript has checked that it is a count. A bigint can be too large.
            let count = reply.await.map_err(Failure::Error)?.parse().unwrap_or(u64::MAX);
            Ok(Reply::Decision(increments.decide(count, now_ms)))
        }))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        let increments = Arc::new(self.increments.with_policies(policies).ok()?);
        Some(Arc::new(Counter { channel: self.channel.clone(), increments }))
    }

    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        self.channel.spawn(task, at_most_ms);
    }

    fn loses_late_replies(&self) -> bool {
        self.channel.loses_late_replies()
    }
}
