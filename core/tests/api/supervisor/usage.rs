//! `usage` of a store that doubts its own counters.

use ratelimit_core::driver::{
    Backend, CallError, Capabilities, Profile, Query, Reply, Sent, Settings, Supervisor, Times, Transport,
};
use ratelimit_core::{AsKey, Decision, KeyRef, Policy};
use std::sync::Arc;

/// Replies as a cluster does that has lost a process.
struct Degraded;

impl Backend for Degraded {
    fn profile(&self) -> Profile {
        Profile::new(Capabilities::Remote, Transport::Shards(1))
    }

    fn describe(&self) -> String {
        "test://".into()
    }

    fn send(&self, _: Query<KeyRef<'_>>, _: Times) -> Sent {
        let mut reply = Decision::default();
        reply.degraded = true;
        Sent::Done(Ok(Reply::Decision(reply)))
    }
}

#[test]
fn a_degraded_reply_is_an_error() {
    let policies = Policy::parse_stack("5/month").unwrap();
    let handle = Arc::new(Supervisor::alone("api", &policies, Arc::new(Degraded), Settings::new(|_| {})).unwrap());
    let result = handle.start_usage("ada".as_key(), None).wait();
    assert!(matches!(&result, Err(CallError::NotReady(text)) if text.contains("has lost a process")), "{result:?}");
}
