//! Core's rule for wrong clocks, applied to the shares of a key.
//!
//! Only the shares that are ahead move. So a process that returns with such a share cannot erase what the others have
//! counted since.

use super::backup::Backup;
use super::row::{Policies, Request, Row};
use super::rule::Rule;
use super::share::{Share, State};
use super::sum::read;
use super::{Books, Done};
use crate::call::{Action, Limit, StoredKey};
use crate::node::NodeId;
use ratelimit_core::Error;
use ratelimit_core::records::WrongClock;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Moves a key back in time. The leader applies it to every share, and each follower to its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Clamp {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
}

impl Clamp {
    /// Moves what was taken from a bucket. Its deficit follows from the age of each entry, so all of them move.
    fn shift(self, taken: &mut [(u64, u64)]) {
        let back_ms = self.from_ms.saturating_sub(self.to_ms);
        taken.iter_mut().for_each(|(full_at_ms, _)| *full_at_ms = full_at_ms.saturating_sub(back_ms));
    }
}

impl Backup {
    fn clamped(&self, clamp: Clamp) -> Backup {
        let mut debts = self.debts.clone();
        for (_, buckets) in debts.iter_mut().filter(|(_, buckets)| buckets.clock_ms > clamp.to_ms) {
            buckets.clock_ms = clamp.to_ms;
            buckets.taken.iter_mut().for_each(|taken| clamp.shift(taken));
        }
        Backup { blocked_until_ms: self.blocked_until_ms.map(|until_ms| until_ms.min(clamp.to_ms)), debts }
    }
}

impl Share {
    /// Keeps what counts at `from_ms`, as of `to_ms`.
    fn clamp(&mut self, rules: &[Rule], clamp @ Clamp { from_ms, to_ms }: Clamp) {
        self.set_backup(self.backup().map(|backup| Arc::new(backup.clamped(clamp))));
        if self.clock_ms <= to_ms {
            return;
        }
        self.advance(rules, from_ms);
        self.clock_ms = to_ms;
        for (state, rule) in self.states.iter_mut().zip(rules) {
            match state {
                State::Bucket(taken) => clamp.shift(taken),
                State::Log(grants) => {
                    let time_ms = rule.grant_time_ms(to_ms);
                    let later = grants.drain(grants.partition_point(|(time, _)| *time < time_ms)..);
                    let permits = later.map(|(_, permits)| permits).reduce(u32::saturating_add);
                    grants.extend(permits.map(|permits| (time_ms, permits)));
                }
                State::Window(_) | State::Backup(_) => {}
            }
        }
    }
}

impl Row {
    /// Decides a check, peek, charge or block.
    pub(super) fn answer(&mut self, policies: &Policies, request: Request<'_>, swept_ms: u64) -> Result<Done, Error> {
        let wrong_clock = self.wrong_clock(policies, request.now_ms, request.caller_ms);
        let done = match (wrong_clock, request.action) {
            (Some(WrongClock::Clamped), Action::Peek { .. }) => {
                self.clamped(policies, request.now_ms).0.decide(policies, request, swept_ms)?.answer.into()
            }
            (Some(WrongClock::Clamped), _) => {
                let (row, clamp) = self.clamped(policies, request.now_ms);
                let changed = self.shares.iter().zip(&row.shares).filter(|(old, new)| old != new);
                let clamps = changed.map(|((owner, _), _)| (*owner, clamp)).collect();
                *self = row;
                Done { clamps, renews_backup: true, ..self.decide(policies, request, swept_ms)? }
            }
            _ => self.decide(policies, request, swept_ms)?,
        };
        Ok(Done { wrong_clock, ..done })
    }

    pub(super) fn wrong_clock(
        &mut self,
        policies: &Policies,
        now_ms: u64,
        caller_ms: Option<u64>,
    ) -> Option<WrongClock> {
        WrongClock::find(self.record(policies), now_ms, caller_ms?)
    }

    /// Returns a copy whose times are clamped to `now_ms`.
    pub(super) fn clamped(&mut self, policies: &Policies, now_ms: u64) -> (Row, Clamp) {
        let mut record = self.record(policies).to_vec();
        // A record that is ahead is readable.
        let _ = policies.records.limit_times(&mut record, now_ms);
        let clamp = Clamp { from_ms: self.sum(policies).clock_ms, to_ms: read(&policies.rules, &record).clock_ms };
        let mut row = Row::default();
        row.shares.clone_from(&self.shares);
        row.shares.iter_mut().for_each(|(_, share)| share.clamp(&policies.rules, clamp));
        (row, clamp)
    }
}

impl Books {
    /// Applies the leader's clamp to a follower's share.
    pub(crate) fn clamp(&mut self, owner: NodeId, limit: &Limit, key: StoredKey, clamp: Clamp) {
        if let Some(table) = self.tables.get_mut(limit).filter(|table| table.rows.get(&key).is_some()) {
            table.edit(owner, key, |share, rules| share.clamp(rules, clamp));
        }
    }
}
