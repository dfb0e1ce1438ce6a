//! Applies the calls of a batch to one key's record and lease IDs. Core decides.

use crate::call::Call;
use ratelimit_core::RecordError;
use ratelimit_core::driver::{Failure, Operation, Query, Reply};
use ratelimit_core::lease_ids::LeaseIds;
use ratelimit_core::records::{Action, Back, WrongClock};
use ratelimit_shared::{StoreError, wall_clock_ms};

const MINUTE_MS: u64 = 60_000;
const UNREADABLE: &str = "a key's record is damaged or from a later version; upgrade this process, or reset the key";

pub(crate) struct StoredRow {
    /// Empty if the row is not stored.
    pub(crate) bytes: Vec<u8>,
    /// Set by each call that changes `bytes`. It is in whole minutes, so that most updates leave the index alone.
    pub(crate) expires_ms: u64,
}

impl StoredRow {
    pub(crate) fn new(bytes: &[u8]) -> StoredRow {
        StoredRow { bytes: bytes.to_vec(), expires_ms: 0 }
    }

    fn expire_after(&mut self, ends_ms: u64) {
        self.expires_ms = (ends_ms / MINUTE_MS + 2) * MINUTE_MS;
    }
}

/// The rows under one key's lock.
pub(crate) struct KeyRows {
    pub(crate) record: StoredRow,
    /// Only read if a call [needs it](Call::needs_ids).
    pub(crate) ids: StoredRow,
}

impl KeyRows {
    /// Applies calls in order at the server's time `now_ms`, and appends their results.
    pub(crate) fn apply(&mut self, mut calls: &[Call], now_ms: u64, results: &mut Vec<Result<Reply, StoreError>>) {
        while let [first, ..] = calls {
            let is_reset = |call: &Call| matches!(call.query, Query::Apply(Operation::Reset(())));
            let found =
                WrongClock::find(&self.record.bytes, now_ms, wall_clock_ms()).filter(|_| first.times.at_ms.is_none());
            // A long log is expensive to decode, so calls with the same view and time share that work.
            let joins = |call: &&Call| {
                let is_same_view = call.rules.records.policies() == first.rules.records.policies();
                found.is_none() && !is_reset(call) && call.times.at_ms == first.times.at_ms && is_same_view
            };
            let run = calls.split_off(..calls.iter().take_while(joins).count().max(1)).unwrap_or_default();
            if is_reset(first) {
                self.ids.bytes.clear();
                results.push(Ok(Reply::Count(u64::from(!std::mem::take(&mut self.record.bytes).is_empty()))));
            } else if self.apply_run(run, now_ms, found, results).is_err() {
                results.extend(run.iter().map(|_| Err(unreadable())));
            }
        }
    }

    /// Applies calls that have the same view and time. If a wrong clock was `found`, there is only one.
    fn apply_run(
        &mut self,
        run: &[Call],
        now_ms: u64,
        found: Option<WrongClock>,
        results: &mut Vec<Result<Reply, StoreError>>,
    ) -> Result<(), RecordError> {
        let Call { rules, times, query, .. } = &run[0];
        let (mut state, at_ms) = (rules.records.unpack(&self.record.bytes)?, times.at_ms.unwrap_or(now_ms));
        let mut ids = LeaseIds::read(&self.ids.bytes, rules.records.period_ms());
        let (mut has_changed, mut has_changed_ids) = (false, false);
        let operation = query.operation();
        if let Some(found) =
            found.filter(|_| !matches!(operation, Operation::Refund { .. } | Operation::Release { .. }))
        {
            rules.report(found);
            if found == WrongClock::Clamped {
                state.clamp(now_ms);
                has_changed = !matches!(operation, Operation::Decide { take: false, .. } | Operation::Remaining(()));
            }
        }
        for call in run {
            let mut act = |action: Action| {
                let decision = state.act(action, at_ms, 0);
                has_changed |= action.has_changed(&decision);
                decision
            };
            let reply = match call.query {
                Query::Usage { policy, .. } => Reply::Decision(state.usage(policy, at_ms, 0)),
                Query::Apply(Operation::Decide { cost, take: true, .. }) => Reply::Decision(act(Action::Take(cost))),
                Query::Apply(Operation::Decide { cost, .. }) => Reply::Decision(act(Action::Peek(cost))),
                Query::Apply(Operation::Charge { cost, .. }) => Reply::Decision(act(Action::Charge(cost))),
                Query::Apply(Operation::Block { for_ms, .. }) => Reply::Decision(act(Action::Block(for_ms))),
                Query::Apply(Operation::Remaining(())) => Reply::Count(act(Action::Peek(0)).remaining.into()),
                Query::Apply(back @ (Operation::Refund { decision, .. } | Operation::Release { decision, .. })) => {
                    has_changed |= !self.record.bytes.is_empty();
                    let back = if matches!(back, Operation::Refund { .. }) { Back::Refund } else { Back::Release };
                    Reply::Count(state.give_back(&decision, at_ms, back).into())
                }
                Query::Lease { id, action, .. } => {
                    let Ok(ids) = &mut ids else {
                        results.push(Err(unreadable()));
                        continue;
                    };
                    let outcome = ids.apply(&mut state, id, action, at_ms);
                    has_changed |= outcome.has_changed_record;
                    has_changed_ids |= outcome.has_changed_ids;
                    outcome.reply
                }
                // These never reach a run.
                Query::Apply(Operation::Reset(()) | Operation::Clear | Operation::Sweep | Operation::Len) => {
                    Reply::Done
                }
            };
            results.push(Ok(reply));
        }
        if has_changed {
            self.record.expire_after(now_ms + state.ends_at().saturating_sub(at_ms));
            self.record.bytes.clear();
            state.write(|byte| self.record.bytes.push(byte));
        }
        if has_changed_ids && let Ok(ids) = ids {
            self.ids.expire_after(now_ms + ids.ends_at().saturating_sub(at_ms));
            self.ids.bytes = ids.to_bytes();
        }
        Ok(())
    }
}

fn unreadable() -> StoreError {
    Failure::Outdated(UNREADABLE.into()).into()
}
