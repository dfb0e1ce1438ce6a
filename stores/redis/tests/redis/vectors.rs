//! The store makes the decisions of the model.

use crate::server::{Server, valkey};
use crate::subject::{BorrowedKey, Core, failure, given, plain, policy};
use ratelimit_core as core;
use ratelimit_redis::Redis;
use ratelimit_shared::{CallError, OpenError, Shared, SharedOptions};
use ratelimit_testkit::{
    Case, Decision, Failure, Key, Kind, Limiter, Parsed, Policy, Stats, Step, Subject, Vectors, Way, World,
    drive_config, drive_world,
};
use std::collections::HashSet;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;
use tokio::runtime::Runtime;

/// Makes limiters in one server, each with a name of its own.
struct InRedis {
    runtime: Runtime,
    redis: Redis,
    names: AtomicU64,
}

struct OneLimiter<'a> {
    runtime: &'a Runtime,
    shared: Shared,
}

fn decided(made: core::Decision) -> Decision {
    assert!(!made.degraded, "the server did not answer");
    plain(made)
}

fn wrong(error: CallError) -> Failure {
    match error {
        CallError::Argument(error) => failure(&error),
        error => panic!("{error}"),
    }
}

impl<'a> Subject for &'a InRedis {
    type Limiter = OneLimiter<'a>;

    fn make(&self, policies: &[Policy], max_identities: Option<u64>) -> Result<OneLimiter<'a>, Failure> {
        let policies: Vec<_> = policies.iter().map(policy).collect();
        let name = self.names.fetch_add(1, Ordering::Relaxed).to_string();
        let options = SharedOptions::new().max_identities(max_identities.unwrap_or(core::DEFAULT_MAX_IDENTITIES));
        match options.open(&policies, &name, &self.redis) {
            Ok(shared) => Ok(OneLimiter { runtime: &self.runtime, shared }),
            Err(OpenError::Config(error)) => Err(failure(&error)),
            Err(error) => panic!("{error}"),
        }
    }

    fn parse(&self, text: &str) -> Result<Parsed, Failure> {
        Core.parse(text)
    }
}

impl Limiter for OneLimiter<'_> {
    fn check(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.runtime.block_on(self.shared.check_at(BorrowedKey::of(key), now_ms, cost)).map(decided).map_err(wrong)
    }

    fn check_many(&self, _: &[Key], _: u64, _: u64) -> Result<Vec<Decision>, Failure> {
        unreachable!("a store has no batches")
    }

    fn peek(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.runtime.block_on(self.shared.peek_at(BorrowedKey::of(key), now_ms, cost)).map(decided).map_err(wrong)
    }

    fn remaining(&self, key: &Key, now_ms: u64) -> Result<u64, Failure> {
        let peeked = self.peek(key, 1, now_ms)?;
        Ok(if peeked.kind == Kind::Allowed { peeked.remaining + 1 } else { 0 })
    }

    fn refund(&self, key: &Key, decision: &Decision, now_ms: u64) -> Result<u64, Failure> {
        let decision = given(decision);
        let refund = self.shared.refund_at(BorrowedKey::of(key), &decision, now_ms);
        self.runtime.block_on(refund).map(u64::from).map_err(wrong)
    }

    fn reset(&self, key: &Key) -> bool {
        self.runtime.block_on(self.shared.reset(BorrowedKey::of(key))).expect("a store can reset")
    }

    fn clear(&self) {
        self.runtime.block_on(self.shared.clear()).expect("a store can clear");
    }

    fn sweep(&self, _: u64) -> Result<u64, Failure> {
        unreachable!("the step is left out")
    }

    fn len(&self) -> u64 {
        unreachable!("the step is left out")
    }

    fn stats(&self) -> Stats {
        let core::Stats { allowed, denied, saturated, exceeds_limit, .. } = self.shared.stats();
        Stats { allowed, denied, saturated, exceeds_limit }
    }
}

/// Returns the worlds that need what a store does not have. The file has the reasons.
fn exceptions() -> HashSet<&'static str> {
    let lines = include_str!("exceptions.txt").lines();
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Replaces the steps that a store does not have. Others stay at their places, because refunds name steps by number.
fn without_sweeps(world: &mut World) {
    for step in &mut world.steps {
        if matches!(step, Step::Sweep { .. } | Step::Len { .. }) {
            *step = Step::Reset { key: Key::Text("no such key".to_owned()), expect: false };
        }
    }
}

#[test]
fn every_vector_holds_in_redis() {
    run(&Server::start("redis-server", &[]), &[Way::Check, Way::PeekThenCheck, Way::Doubled]);
}

#[test]
fn every_vector_holds_in_valkey() {
    run(&Server::start(&valkey(), &[]), &[Way::Check]);
}

fn run(server: &Server, ways: &[Way]) {
    let redis = InRedis {
        runtime: Runtime::new().unwrap(),
        redis: Redis::new(&server.url()).unwrap(),
        names: AtomicU64::new(0),
    };
    let mut worlds = Vec::new();
    for file in Vectors::load().unwrap().files {
        for case in file.cases {
            match case {
                Case::World(mut world) => {
                    without_sweeps(&mut world);
                    worlds.push((format!("{}/{}", file.name, world.name), world));
                }
                Case::Config(config) => drive_config(&&redis, &config).unwrap(),
                Case::Text(_) => {}
            }
        }
    }
    let exceptions = exceptions();
    let next = AtomicUsize::new(0);
    let work = || {
        while let Some((name, world)) = worlds.get(next.fetch_add(1, Ordering::Relaxed)) {
            let ways = ways.iter().filter(|way| way.fits(world.policies.len()));
            let result: Result<Vec<_>, _> = ways.map(|way| drive_world(&&redis, world, *way)).collect();
            match (result, exceptions.contains(name.as_str())) {
                (Err(difference), false) => panic!("{name}: {}\n  {difference}", world.why),
                (Ok(_), true) => panic!("{name} is in exceptions.txt, but it holds"),
                _ => {}
            }
        }
    };
    // Most of the time is spent waiting for answers.
    thread::scope(|scope| (0..8).for_each(|_| drop(scope.spawn(work))));
    assert!(worlds.len() > 300 && exceptions.iter().all(|name| worlds.iter().any(|(world, _)| world == name)));
}
