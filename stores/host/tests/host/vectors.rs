//! The host store makes the decisions of the model.

use crate::subject::{BorrowedKey, Core, failure, given, plain, policy};
use crate::{calls, policies};
use ratelimit_core as core;
use ratelimit_core::queue::Waiting;
use ratelimit_host::{HostLimiter, OpenError, OpenOptions};
use ratelimit_testkit::waiting::{Order, Progress, WaitingSubject, WaitingWorld, Waits, drive_waiting};
use ratelimit_testkit::{Decision, Failure, Key, Limiter, Parsed, Policy, Stats, Subject, Vectors, Way};
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;
use tempfile::TempDir;

/// Makes limiters in files of their own.
struct Host {
    folder: TempDir,
    names: AtomicU64,
}

struct InFile(HostLimiter);

fn decided(made: core::Decision) -> Decision {
    assert!(!made.degraded, "the file could not be used");
    plain(made)
}

impl Subject for Host {
    type Limiter = InFile;

    fn make(&self, policies: &[Policy], max_identities: Option<u64>) -> Result<InFile, Failure> {
        self.open(policies, max_identities, None)
    }

    fn parse(&self, text: &str) -> Result<Parsed, Failure> {
        Core.parse(text)
    }
}

impl Host {
    fn open(
        &self,
        policies: &[Policy],
        max_identities: Option<u64>,
        max_waiters: Option<u32>,
    ) -> Result<InFile, Failure> {
        let policies: Vec<_> = policies.iter().map(policy).collect();
        let max_identities = max_identities.unwrap_or(core::DEFAULT_MAX_IDENTITIES);
        let max_waiters = max_waiters.unwrap_or(core::DEFAULT_MAX_WAITERS);
        let options = OpenOptions::new().max_identities(max_identities).max_waiters(max_waiters);
        let options = options.deadline(Duration::from_secs(60));
        let name = self.names.fetch_add(1, Ordering::Relaxed).to_string();
        let opened = options.open(self.folder.path(), &name, &policies);
        for file in std::fs::read_dir(self.folder.path()).expect("the folder is there") {
            std::fs::remove_file(file.expect("the folder can be read").path()).expect("the file can be deleted");
        }
        match opened {
            Ok(limiter) => Ok(InFile(limiter)),
            Err(OpenError::Config(error)) => Err(failure(&error)),
            Err(error) => panic!("{error}"),
        }
    }
}

impl Limiter for InFile {
    fn check(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.0.check_at(BorrowedKey::of(key), now_ms, cost).map(decided).map_err(|error| failure(&error))
    }

    fn check_many(&self, keys: &[Key], cost: u64, now_ms: u64) -> Result<Vec<Decision>, Failure> {
        let (keys, mut decisions): (Vec<_>, _) = (keys.iter().map(BorrowedKey::of).collect(), Vec::new());
        let checked = self.0.check_each_at(&keys, now_ms, cost, |decision| decisions.push(decided(decision)));
        checked.map(|()| decisions).map_err(|error| failure(&error))
    }

    fn peek(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.0.peek_at(BorrowedKey::of(key), now_ms, cost).map(decided).map_err(|error| failure(&error))
    }

    fn remaining(&self, key: &Key, now_ms: u64) -> Result<u64, Failure> {
        self.0.remaining_at(BorrowedKey::of(key), now_ms).map(u64::from).map_err(|error| failure(&error))
    }

    fn refund(&self, key: &Key, decision: &Decision, now_ms: u64) -> Result<u64, Failure> {
        let refunded = self.0.refund_at(BorrowedKey::of(key), &given(decision), now_ms);
        refunded.map(u64::from).map_err(|error| failure(&error))
    }

    fn reset(&self, key: &Key) -> bool {
        self.0.reset(BorrowedKey::of(key))
    }

    fn sweep(&self, now_ms: u64) -> Result<u64, Failure> {
        self.0.sweep_at(now_ms).map_err(|error| failure(&error))
    }

    fn len(&self) -> u64 {
        self.0.len()
    }

    fn stats(&self) -> Stats {
        let core::Stats { allowed, denied, saturated, exceeds_limit, .. } = self.0.stats();
        Stats { allowed, denied, saturated, exceeds_limit }
    }

    fn clear(&self) {
        self.0.clear();
    }
}

/// The times are given with each call, because the clock of a file is Unix time.
impl Waits for InFile {
    type Waiting = Waiting;

    fn start(&self, key: &Key, cost: u64, timeout_ms: Option<u64>) -> Result<Waiting, Failure> {
        calls::start(key, cost, timeout_ms)
    }

    fn poll(&self, waiting: &mut Waiting, now_ms: u64, waker: &Waker) -> Progress {
        calls::progress(waiting.poll_at(&self.0, now_ms, waker))
    }

    fn close(&self) {
        self.0.close();
    }
}

impl WaitingSubject for Host {
    type Limiter = InFile;

    fn make_waiting(&self, world: &WaitingWorld) -> InFile {
        self.open(&world.policies, world.max_identities, world.max_waiters).expect("the numbers are in range")
    }
}

#[test]
fn calls_wait_as_the_model_says() {
    let host = Host { folder: tempfile::tempdir().unwrap(), names: AtomicU64::new(0) };
    let mut failures = Vec::new();
    for (file, world) in Vectors::load_waiting().unwrap() {
        if let Err(difference) = drive_waiting(&host, &world, Order::First) {
            failures.push(format!("{file}/{}: {}\n  {difference}", world.name, world.why));
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn every_vector_holds_in_every_way() {
    let host = Host { folder: tempfile::tempdir().unwrap(), names: AtomicU64::new(0) };
    let vectors = Vectors::load().unwrap();
    let report = vectors.drive(&host);
    println!("{report}");
    assert!(report.failures.is_empty(), "{} vectors failed, see above", report.failures.len());
    assert!(Way::ALL.into_iter().all(|way| report.worlds(way) > 0), "a way was not run");
    assert_eq!(report.left_out.len(), vectors.beyond_u64.len(), "something was left out without a reason");
}

#[test]
fn a_batch_is_checked_at_one_time() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = HostLimiter::open(folder.path(), "batch", &policies("2/hour")).unwrap();
    let decisions = limiter.check_many(&["ada", "bob", "ada", "ada"], 1).unwrap();
    let allowed: Vec<_> = decisions.iter().map(core::Decision::is_allowed).collect();
    assert_eq!(allowed, [true, true, true, false]);
    assert!(decisions.iter().all(|decision| decision.at_ms == decisions[0].at_ms && !decision.degraded));
}
