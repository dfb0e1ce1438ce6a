//! Decisions over the records of a file.

use crate::clock::boot_ms;
use crate::map::Map;
use crate::open::{self, Request};
use crate::options::OpenOptions;
use crate::patience::Patience;
use crate::sweep::{FEW, MANY};
use crate::table::Table;
use ratelimit_core::driver::{Failure, Operation, Reply};
use ratelimit_core::{Decision, KeyRef, Kind, Records};
use ratelimit_shared::{OpenError, StoredKey};
use std::io;
use std::path::Path;
use std::time::Duration;

/// Slots that a file gets at once when a record needs more than there are.
const STEP: u64 = 512;

pub(crate) struct Store {
    records: Records,
    map: Map,
    unix_at_boot_ms: u64,
    max_identities: u32,
    /// Largest cost that can be allowed.
    max_cost: u64,
    /// How long a key can be in use after its last allowed call.
    period_ms: u64,
}

/// What an operation does next with the table.
enum Next<T> {
    Return(T),
    /// Give the lock back, so that others are not held up, and go on.
    Continue,
    /// Enlarge the file to this many slots, and start again.
    Allocate(u64),
}

impl Store {
    pub(crate) fn open(
        folder: &Path,
        name: &str,
        records: Records,
        max_identities: u32,
        options: &OpenOptions,
    ) -> Result<Store, OpenError> {
        let map =
            open::open(&Request { folder, name, records: &records, max_identities, warner: &options.fallback.warner })?;
        let limits = records.policies().iter().map(|policy| policy.data().limit);
        let mut store = Store {
            max_cost: limits.min().unwrap_or(0),
            period_ms: records.period_ms(),
            records,
            map,
            unix_at_boot_ms: 0,
            max_identities,
        };
        let read = store.run(Duration::from_secs(5), |table| {
            Some(Next::Return((table.state.unix_at_boot_ms, table.state.max_identities)))
        });
        (store.unix_at_boot_ms, store.max_identities) = read.map_err(|failure| OpenError::Io {
            action: "read",
            path: folder.to_owned(),
            source: io::Error::other(failure.cause()),
        })?;
        Ok(store)
    }

    /// Returns Unix time, the same for all processes that use the file.
    pub(crate) fn now_ms(&self) -> u64 {
        self.unix_at_boot_ms + boot_ms()
    }

    pub(crate) fn records(&self) -> &Records {
        &self.records
    }

    pub(crate) fn max_identities(&self) -> u32 {
        self.max_identities
    }

    /// Does an operation, at the current time if none is given. `wait` bounds the whole wait for the lock; zero is one
    /// try.
    ///
    /// # Errors
    /// `Silence` if one owner had the lock all the time. `Busy` if it had several, or this thread was held up. `Error` if
    /// the file cannot be used.
    pub(crate) fn apply(
        &self,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        wait: Duration,
    ) -> Result<Reply, Failure> {
        Ok(match operation {
            Operation::Decide { key, cost, take } => Reply::Decision(self.decide(key, at_ms, cost, take, wait)?),
            Operation::Remaining(key) => Reply::Count(self.remaining(key, at_ms, wait)?.into()),
            Operation::Refund { key, decision } => Reply::Count(self.refund(key, &decision, at_ms, wait)?.into()),
            Operation::Reset(key) => Reply::Count(self.reset(key, wait)?.into()),
            Operation::Clear => self.clear(wait).map(|()| Reply::Done)?,
            Operation::Sweep => Reply::Count(self.sweep(at_ms, wait)?),
            Operation::Len => Reply::Count(self.len(wait)?),
        })
    }

    /// Runs an operation under the lock. `operation` returns nothing if it finds the table damaged.
    fn run<T>(
        &self,
        wait: Duration,
        mut operation: impl FnMut(&mut Table<'_>) -> Option<Next<T>>,
    ) -> Result<T, Failure> {
        let mut patience = Patience::new(wait);
        let mut is_repaired = false;
        loop {
            let mut locked = self.map.lock(&mut patience)?;
            let mut table = locked.table().map_err(error)?;
            if table.needs_repair() {
                table.repair(|record| self.records.ends_at(record).ok());
            }
            match operation(&mut table) {
                Some(Next::Return(result)) => return Ok(result),
                Some(Next::Continue) => {}
                Some(Next::Allocate(slots)) => {
                    locked.allocate(u32::try_from(slots + STEP).map_err(error)?).map_err(error)?;
                }
                None if is_repaired => return Err(error("the file is damaged")),
                None => {
                    table.set_damaged();
                    is_repaired = true;
                }
            }
        }
    }

    /// Decides a call, at the current time if none is given.
    fn decide(
        &self,
        key: KeyRef<'_>,
        now_ms: Option<u64>,
        cost: u32,
        take: bool,
        wait: Duration,
    ) -> Result<Decision, Failure> {
        if u64::from(cost) <= self.max_cost {
            return self.decide_stored(key, now_ms, cost, take, wait);
        }
        let now_ms = now_ms.unwrap_or_else(|| self.now_ms());
        self.records.decide(&mut Vec::new(), now_ms, cost.into(), false).map_err(error)
    }

    /// Returns the largest cost that would be allowed.
    fn remaining(&self, key: KeyRef<'_>, now_ms: Option<u64>, wait: Duration) -> Result<u32, Failure> {
        let decision = self.decide_stored(key, now_ms, 1, false, wait)?;
        Ok(if decision.is_allowed() { decision.remaining + 1 } else { 0 })
    }

    fn decide_stored(
        &self,
        key: KeyRef<'_>,
        now_ms: Option<u64>,
        cost: u32,
        take: bool,
        wait: Duration,
    ) -> Result<Decision, Failure> {
        let (key, mut record) = (StoredKey::new(key), Vec::with_capacity(64));
        let (mut time, mut is_first) = (now_ms, true);
        self.run(wait, |table| {
            let now_ms = *time.get_or_insert_with(|| self.now_ms());
            if std::mem::take(&mut is_first) {
                table.attend(now_ms, self.period_ms);
            }
            table.sweep_slice(FEW)?;
            let at = table.find(&key)?;
            if at == 0 && table.is_full() {
                if table.is_sweeping() {
                    table.sweep_slice(MANY)?;
                } else if !table.begin_sweep_for_room(now_ms) {
                    return Some(Next::Return(self.saturated(table.full_until(), now_ms, cost)));
                }
                return Some(Next::Continue);
            }
            record.clear();
            if at != 0 {
                table.read(at, &mut record)?;
            }
            let sweep_time = table.state.sweep_time;
            let decided = self.records.decide(&mut record, now_ms.max(sweep_time), cost.into(), take).ok()?;
            let decision = counted_from(now_ms, decided, sweep_time);
            if take && decision.is_allowed() {
                return self.write(table, at, &key, &record, decision);
            }
            Some(Next::Return(decision))
        })
    }

    /// Stores a key's new record, if the file has room for it.
    fn write<T>(&self, table: &mut Table<'_>, at: usize, key: &StoredKey, record: &[u8], result: T) -> Option<Next<T>> {
        let slots = table.slots_for(key, record);
        if slots > u64::from(table.state.slots) {
            return Some(Next::Allocate(slots));
        }
        let ends_at = self.records.ends_at(record).ok()?;
        if at == 0 {
            table.insert(key, record, ends_at)?;
        } else {
            table.update(at, record, ends_at)?;
        }
        Some(Next::Return(result))
    }

    fn saturated(&self, full_until: u64, now_ms: u64, cost: u32) -> Decision {
        let wait_ms = full_until.saturating_sub(now_ms).max(1);
        let mut decision = self.plain_decision(Kind::Saturated, now_ms, cost);
        (decision.reset_after_ms, decision.retry_after_ms) = (wait_ms, Some(wait_ms));
        decision
    }

    /// Returns a decision that refers to the first policy and has nothing left.
    fn plain_decision(&self, kind: Kind, now_ms: u64, cost: u32) -> Decision {
        let limit = self.records.policies().first().map_or(0, |policy| policy.data().limit);
        let mut decision = Decision::default();
        (decision.kind, decision.limit) = (kind, u32::try_from(limit).unwrap_or(u32::MAX));
        (decision.cost, decision.at_ms, decision.retry_after_ms) = (cost, now_ms, Some(0));
        decision
    }

    fn refund(
        &self,
        key: KeyRef<'_>,
        decision: &Decision,
        now_ms: Option<u64>,
        wait: Duration,
    ) -> Result<u32, Failure> {
        let (key, mut record) = (StoredKey::new(key), Vec::new());
        let is_possible = decision.is_allowed() && u64::from(decision.cost) <= self.max_cost;
        self.run(wait, |table| {
            table.forget_first_end();
            let Some(at) = table.find_current(&key)?.filter(|_| is_possible) else { return Some(Next::Return(0)) };
            table.read(at, &mut record)?;
            let now_ms = now_ms.unwrap_or_else(|| self.now_ms()).max(table.state.sweep_time);
            let permits = self.records.refund(&mut record, decision, now_ms).ok()?;
            self.write(table, at, &key, &record, permits)
        })
    }

    fn reset(&self, key: KeyRef<'_>, wait: Duration) -> Result<bool, Failure> {
        let key = StoredKey::new(key);
        self.run(wait, |table| {
            table.forget_first_end();
            let at = table.find_current(&key)?;
            if let Some(at) = at {
                table.remove(at)?;
            }
            Some(Next::Return(at.is_some()))
        })
    }

    fn sweep(&self, now_ms: Option<u64>, wait: Duration) -> Result<u64, Failure> {
        let mut has_begun = false;
        self.run(wait, |table| {
            if table.is_sweeping() {
                table.sweep_slice(MANY)?;
            } else if has_begun {
                return Some(Next::Return(table.state.removed.into()));
            } else {
                table.begin_sweep(now_ms.unwrap_or_else(|| self.now_ms()));
                has_begun = true;
            }
            Some(Next::Continue)
        })
    }

    fn len(&self, wait: Duration) -> Result<u64, Failure> {
        self.run(wait, |table| {
            if table.is_sweeping() {
                table.sweep_slice(MANY)?;
                return Some(Next::Continue);
            }
            Some(Next::Return(table.state.keys.into()))
        })
    }

    fn clear(&self, wait: Duration) -> Result<(), Failure> {
        self.run(wait, |table| {
            table.clear();
            table.forget_times();
            Some(Next::Return(()))
        })
    }
}

fn error(cause: impl std::fmt::Display) -> Failure {
    Failure::Error(cause.to_string())
}

/// Counts the waits of a decision from the caller's own time, if the decision was made at a later sweep's.
fn counted_from(now_ms: u64, mut decision: Decision, sweep_time: u64) -> Decision {
    let late_ms = sweep_time.saturating_sub(now_ms);
    for wait_ms in decision.retry_after_ms.iter_mut().chain([&mut decision.reset_after_ms]) {
        *wait_ms += if *wait_ms == 0 { 0 } else { late_ms };
    }
    decision
}
