//! Each store makes the decisions of the model.

use crate::for_stores;
use crate::store::{Kind, Store};
use crate::subject::{BorrowedKey, Core, failure, given, plain, policy};
use ratelimit_any::{CallError, Handle, OpenError, Options};
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::{self as core, AsKey, KeyRef, ManualClock};
use ratelimit_testkit::{
    Case, Decision, Failure, Key, Limiter, Parsed, Policy, Stats, Step, Subject, Vectors, Way, drive_config,
    drive_world,
};
use std::collections::{BTreeSet, HashSet};
use std::sync::Mutex;
use std::thread;

/// A handle in the words of the vectors, the clock of its calls that wait, and the keys that it has checked.
pub(crate) struct Tested(pub(crate) Handle, pub(crate) ManualClock, Mutex<HashSet<Key>>);

pub(crate) fn decided(made: core::Decision) -> Decision {
    // Not `degraded`, which a cluster also sets while one of its processes is stalled.
    assert_eq!(made.decided_by, core::DecidedBy::Store);
    plain(made)
}

pub(crate) fn wrong(error: CallError) -> Failure {
    match error {
        CallError::Argument(error) => failure(&error),
        CallError::Wait(error) => {
            Failure { code: error.code().into(), name: error.name().into(), field: String::new(), offset: None }
        }
        error => panic!("{error}"),
    }
}

impl Store {
    /// Keeps opening fast, which looks at the names of all files.
    pub(crate) fn remove_files(&self) {
        self.folder.path().read_dir().unwrap().for_each(|file| std::fs::remove_file(file.unwrap().path()).unwrap());
    }

    pub(crate) fn options_for_a_world(&self, max_identities: Option<u64>) -> Options {
        let options = self.options().max_identities(max_identities.unwrap_or(core::DEFAULT_MAX_IDENTITIES));
        // By its address the file of each world would stay open for 10 s.
        if self.kind == Kind::Folder { options.folder(self.folder.path()) } else { options }
    }
}

impl Subject for Store {
    type Limiter = Tested;

    fn make(&self, policies: &[Policy], max_identities: Option<u64>) -> Result<Tested, Failure> {
        let opened = self.options_for_a_world(max_identities).open(&policies.iter().map(policy).collect::<Vec<_>>());
        self.remove_files();
        match opened {
            Ok(handle) => Ok(Tested::new(handle, ManualClock::default())),
            Err(OpenError::Config(error)) => Err(failure(&error)),
            Err(error) => panic!("{error}"),
        }
    }

    fn parse(&self, text: &str) -> Result<Parsed, Failure> {
        Core.parse(text)
    }
}

impl Tested {
    pub(crate) fn new(handle: Handle, clock: ManualClock) -> Tested {
        Tested(handle, clock, Mutex::default())
    }

    fn count(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Result<u64, Failure> {
        self.0.start(operation, at_ms).wait().map(Reply::count).map_err(wrong)
    }

    fn decide(&self, key: &Key, cost: u64, take: bool, now_ms: u64) -> Result<Decision, Failure> {
        self.0.decide(BorrowedKey::of(key).as_key(), cost, take, Some(now_ms)).wait().map(decided).map_err(wrong)
    }
}

impl Limiter for Tested {
    fn check(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.2.lock().unwrap().insert(key.clone());
        self.decide(key, cost, true, now_ms)
    }

    fn check_many(&self, keys: &[Key], cost: u64, now_ms: u64) -> Result<Vec<Decision>, Failure> {
        self.2.lock().unwrap().extend(keys.iter().cloned());
        let keys: Vec<_> = keys.iter().map(BorrowedKey::of).collect();
        Ok(self.0.start_many(&keys, cost, Some(now_ms)).wait().map_err(wrong)?.into_iter().map(decided).collect())
    }

    fn peek(&self, key: &Key, cost: u64, now_ms: u64) -> Result<Decision, Failure> {
        self.decide(key, cost, false, now_ms)
    }

    fn remaining(&self, key: &Key, now_ms: u64) -> Result<u64, Failure> {
        self.count(Operation::Remaining(BorrowedKey::of(key).as_key()), Some(now_ms))
    }

    fn refund(&self, key: &Key, decision: &Decision, now_ms: u64) -> Result<u64, Failure> {
        self.count(Operation::Refund { key: BorrowedKey::of(key).as_key(), decision: given(decision) }, Some(now_ms))
    }

    fn reset(&self, key: &Key) -> bool {
        self.0.reset(BorrowedKey::of(key)).wait().unwrap()
    }

    fn sweep(&self, now_ms: u64) -> Result<u64, Failure> {
        self.count(Operation::Sweep, Some(now_ms))
    }

    fn len(&self) -> u64 {
        self.count(Operation::Len, None).unwrap()
    }

    fn stats(&self) -> Stats {
        let core::Stats { allowed, denied, saturated, exceeds_limit, .. } = self.0.stats();
        Stats { allowed, denied, saturated, exceeds_limit }
    }

    fn clear(&self) {
        match self.0.clear().wait() {
            // The error of a swap store advises this.
            Err(CallError::Unsupported(text)) if text.contains("reset each key") => {
                self.2.lock().unwrap().drain().for_each(|key| _ = self.reset(&key));
            }
            result => result.unwrap(),
        }
    }
}

fn every_vector_holds(kind: Kind) {
    let (store, vectors) = (Store::start(kind), Vectors::load().unwrap());
    if kind.is_remote() {
        return drive_remote(&store, vectors);
    }
    let report = vectors.drive(&store);
    assert!(report.failures.is_empty(), "{report}");
    assert!(Way::ALL.into_iter().all(|way| report.worlds(way) > 0), "a way was not run");
    assert_eq!(report.left_out.len(), vectors.beyond_u64.len(), "something was left out without a reason");
}
for_stores!(every_vector_holds: memory, folder, redis, cluster, postgres, pgbouncer, swap = "slow", lossy_swap);

#[test]
#[ignore = "needs valkey"]
fn every_vector_holds_in_valkey() {
    every_vector_holds(Kind::Valkey);
}

fn drive_remote(store: &Store, vectors: Vectors) {
    store.open("1/day");
    let mut worlds = Vec::new();
    for (file, case) in vectors.files.iter().flat_map(|file| file.cases.iter().map(move |case| (file, case.clone()))) {
        match case {
            Case::World(mut world) => {
                // Other steps stay at their places, because refunds name steps by number.
                let missing =
                    world.steps.iter_mut().filter(|step| matches!(step, Step::Sweep { .. } | Step::Len { .. }));
                missing
                    .for_each(|step| *step = Step::Reset { key: Key::Text("no such key".to_owned()), expect: false });
                worlds.push((format!("{}/{}", file.name, world.name), world));
            }
            Case::Config(config) => drive_config(store, &config).unwrap(),
            Case::Text(_) => {}
        }
    }
    let lines = include_str!("exceptions.txt").lines();
    let exceptions: BTreeSet<_> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    assert!(worlds.len() > 300 && exceptions.iter().all(|name| worlds.iter().any(|(world, _)| world == name)));
    let ways = if store.kind == Kind::Redis { &Way::ALL[..] } else { &[Way::Check] };
    let worlds = Mutex::new(worlds);
    let work = || {
        for (name, world) in std::iter::from_fn(|| worlds.lock().unwrap().pop()) {
            let mut ways = ways.iter().filter(|way| way.fits(world.policies.len()));
            match (ways.try_for_each(|way| drive_world(store, &world, *way).map(drop)), exceptions.contains(&*name)) {
                (Err(difference), false) => panic!("{name}: {}\n  {difference}", world.why),
                // A cluster has sweeps. Its own tests give it the cap of each world, and need no exceptions.
                (Ok(()), true) if store.kind != Kind::Cluster => panic!("{name} is in exceptions.txt, but it holds"),
                _ => {}
            }
        }
    };
    // Most of the time is spent waiting for answers.
    thread::scope(|scope| (0..4).for_each(|_| drop(scope.spawn(work))));
}
