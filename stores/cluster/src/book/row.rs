//! One key: the share of each process, and their sum.

use super::Done;
use super::rule::{Rule, is_same_window};
use super::share::{Change, Part, Share};
use super::sum::{MAX_UNITS, Sum, Summed, last_full, missing, read, sum};
use crate::call::Action;
use crate::node::{NodeId, Outcome, WireDecision};
use ratelimit_core::driver::Reply;
use ratelimit_core::{Decision, Error, Policy, RecordError, Records};

/// The policies of a limiter, as core and as the shares use them.
#[derive(Debug)]
pub(crate) struct Policies {
    pub(crate) records: Records,
    pub(crate) rules: Vec<Rule>,
}

impl Policies {
    /// Returns the policies with other limits; none if there are no limits.
    pub(crate) fn view(&self, limits: &[u64]) -> Result<Option<Records>, Error> {
        let policies = self.records.policies().iter().zip(limits).filter_map(|(policy, limit)| {
            let data = policy.data();
            Policy::from_numbers(data.number, *limit, data.window_ms, data.refill.unwrap_or(0))
        });
        (!limits.is_empty()).then(|| self.records.with_policies(&policies.collect::<Vec<_>>())).transpose()
    }
}

/// A call of a process for one key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request<'a> {
    pub(crate) owner: NodeId,
    pub(crate) action: Action,
    pub(crate) view: Option<&'a Records>,
    pub(crate) now_ms: u64,
    /// The caller's wall clock. Without it, or with a supplied time, the rule for wrong clocks does not apply.
    pub(crate) caller_ms: Option<u64>,
}

/// The shares of a key, and their sum.
#[derive(Debug, Default)]
pub(crate) struct Row {
    /// Sorted by process. A key with a long window has one for each worker that ever used it in that window.
    pub(crate) shares: Vec<(NodeId, Share)>,
    /// The sum of the shares, as a record for core. Empty if a share has changed since.
    record: Vec<u8>,
    /// For each policy, whether a decision found a full bucket since the shares were added up. All older permits were
    /// counted then.
    found_full: [bool; 4],
    /// The time from which the row no longer affects any decision.
    ends_at_ms: u64,
    /// What [`Row::has_backup`] returns, so that a check need not visit every share. Valid while `record` is.
    pub(super) is_backed_up: bool,
}

impl Row {
    /// Returns the share of a process, which gets an empty one if it has none.
    pub(crate) fn share(&mut self, owner: NodeId, policies: &Policies) -> &mut Share {
        let at = self.position(owner).unwrap_or_else(|at| {
            self.shares.insert(at, (owner, Share::new(&policies.rules)));
            at
        });
        &mut self.shares[at].1
    }

    /// Returns the share of a process, if it has one.
    pub(crate) fn find(&self, owner: NodeId) -> Option<&Share> {
        self.position(owner).ok().map(|at| &self.shares[at].1)
    }

    fn position(&self, owner: NodeId) -> Result<usize, usize> {
        self.shares.binary_search_by_key(&owner, |(id, _)| *id)
    }

    /// Notes that the shares have changed.
    pub(crate) fn forget_sum(&mut self) {
        self.record.clear();
    }

    pub(super) fn add_up(&mut self, policies: &Policies) {
        if self.record.is_empty() && !self.shares.is_empty() {
            self.record = sum(&policies.rules, &self.all());
            self.found_full = [false; 4];
            self.is_backed_up = self.has_backup();
            self.ends_at_ms = policies.records.ends_at(&self.record).unwrap_or(0);
        }
    }

    pub(super) fn all(&self) -> Vec<&Share> {
        self.shares.iter().map(|(_, share)| share).collect()
    }

    /// Returns the time from which the row no longer affects any decision.
    pub(crate) fn ends_at_ms(&mut self, policies: &Policies) -> u64 {
        self.add_up(policies);
        self.ends_at_ms
    }

    pub(super) fn sum(&mut self, policies: &Policies) -> Sum {
        self.add_up(policies);
        read(&policies.rules, &self.record)
    }

    /// Returns the sum of the shares as a record.
    pub(super) fn record(&mut self, policies: &Policies) -> &[u8] {
        self.add_up(policies);
        &self.record
    }

    /// Has core decide a call, at `swept_ms` at the earliest, and records the result in the caller's share.
    pub(super) fn decide(&mut self, policies: &Policies, request: Request<'_>, swept_ms: u64) -> Result<Done, Error> {
        let Request { owner, action, view, now_ms, .. } = request;
        self.add_up(policies);
        let is_check = matches!(action, Action::Take { .. } | Action::Peek { .. });
        let before = (!is_check).then(|| self.sum(policies));
        let records = view.unwrap_or(&policies.records);
        let reply = match records.apply_from(&mut self.record, action.in_core(), now_ms, swept_ms) {
            Ok(reply) => reply,
            Err(RecordError::Argument(error)) => return Err(error),
            // `sum` writes no such record. If it did, the key would start afresh.
            Err(_) => {
                *self = Row::default();
                return self.decide(policies, request, swept_ms);
            }
        };
        let mut taken = None;
        let answer =
            if let (Action::Refund { at_ms, .. } | Action::Release { at_ms, .. }, Some(before)) = (action, &before) {
                Outcome::Refunded(reply.permits(), self.refund_or_release(owner, policies, before, at_ms))
            } else {
                Outcome::Decision(WireDecision(reply.decision()))
            };
        match (action, reply) {
            (Action::Take { .. } | Action::Charge { .. }, Reply::Decision(decision)) if decision.is_allowed() => {
                let change = taken.insert(self.change(policies, &decision));
                if let Some(before) = &before {
                    fit_charge(change, records.policies(), before, &self.sum(policies));
                }
                self.share(owner, policies).add(&policies.rules, change);
            }
            // The block reaches the shares with the backup. Until then an empty one keeps the row.
            (Action::Block { .. }, _) => _ = self.share(owner, policies),
            _ => {}
        }
        if taken.is_some() || !is_check {
            self.ends_at_ms = policies.records.ends_at(&self.record).unwrap_or(0);
        }
        let renews_backup = matches!(action, Action::Charge { .. } | Action::Block { .. }) || self.is_backed_up;
        Ok(Done { taken, renews_backup, ..answer.into() })
    }

    /// Returns what a decision takes. The shares do not have it yet.
    fn change(&mut self, policies: &Policies, decision: &Decision) -> Change {
        let mut found_full = self.found_full;
        let part = |((index, rule), found_full): ((usize, &Rule), &mut bool)| {
            let amount = rule.amount(decision.cost);
            let Rule::Bucket { refill, .. } = *rule else { return Part { amount, ..Part::default() } };
            let shares = self.all();
            let missing = missing(&shares, index, refill, decision.at_ms);
            let (is_full, amount) = (missing == 0, amount.min(MAX_UNITS.saturating_sub(missing)));
            *found_full |= is_full;
            let full_at_ms = if is_full { decision.at_ms } else { last_full(&shares, index) };
            Part { amount, full_at_ms, replaces_older: *found_full }
        };
        let parts = policies.rules.iter().enumerate().zip(&mut found_full).map(part).collect();
        self.found_full = found_full;
        Change { at_ms: decision.at_ms, parts }
    }

    /// Subtracts from a share what core has refunded or released of the permits from `at_ms`, and returns that change.
    ///
    /// A bucket that has been full since then can release more than the share holds. The excess counts again in the
    /// next sum.
    fn refund_or_release(&mut self, owner: NodeId, policies: &Policies, before: &Sum, at_ms: u64) -> Change {
        let after = self.sum(policies);
        let share = self.share(owner, policies);
        let part = |(index, (before, after)): (usize, (&Summed, &Summed))| {
            let full_at_ms = share.taken(index).last().map_or(0, |(full_at, _)| *full_at);
            let rule = policies.rules[index];
            Part {
                amount: before.at(rule, at_ms).saturating_sub(after.at(rule, at_ms)),
                full_at_ms,
                replaces_older: false,
            }
        };
        let change = Change { at_ms, parts: before.states.iter().zip(&after.states).enumerate().map(part).collect() };
        share.subtract(&policies.rules, &change);
        change
    }
}

/// Adjusts a charge so that it changes a share's windows as it changed the record, where counts and logs are capped.
fn fit_charge(change: &mut Change, view: &[Policy], before: &Sum, after: &Sum) {
    let at_ms = change.at_ms;
    for ((part, policy), (old, new)) in change.parts.iter_mut().zip(view).zip(before.states.iter().zip(&after.states)) {
        let rule = Rule::new(policy);
        let amount = new.at(rule, at_ms).saturating_sub(old.at(rule, at_ms));
        match rule {
            Rule::Window(window) if is_same_window(window, before.clock_ms, at_ms) => part.amount = amount,
            Rule::Log { .. } => *part = Part { amount, full_at_ms: policy.data().limit, replaces_older: false },
            _ => {}
        }
    }
}
