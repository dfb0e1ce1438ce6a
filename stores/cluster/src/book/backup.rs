//! Replication of blocks and debt to every process.
//!
//! A share is lost with its process. For ordinary permits that costs at most one limit, but a block or a bucket's debt
//! can be worth any number of limits. So each share of such a key carries a backup. Backups are never summed.

use super::Books;
use super::row::{Policies, Row};
use super::rule::Rule;
use super::share::{Share, State};
use super::sum::Summed;
use crate::call::{Limit, StoredKey};
use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The state of a key that must survive a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backup {
    pub(crate) blocked_until_ms: Option<u64>,
    /// What each process took, while a bucket is in debt.
    pub(crate) debts: Vec<(NodeId, Buckets)>,
}

/// The bucket states of a share. Of two copies, the greater one wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Buckets {
    pub(crate) clock_ms: u64,
    /// For each policy as in [`State::Bucket`]; empty for a window.
    pub(crate) taken: Vec<Vec<(u64, u64)>>,
}

impl Buckets {
    /// Adds from another copy what was taken before this one begins.
    ///
    /// A partitioned process sees a full bucket and forgets what it took, but the others' debt depends on that.
    fn extend_back(&mut self, other: &Buckets) {
        for (taken, other) in self.taken.iter_mut().zip(&other.taken) {
            let begin = taken.first().map_or(u64::MAX, |(full_at, _)| *full_at);
            taken.splice(..0, other.iter().copied().take_while(|(full_at, _)| *full_at < begin));
        }
    }
}

impl Backup {
    /// Returns an upper bound on its encoded size.
    pub(super) fn size(&self) -> usize {
        let taken = self.debts.iter().flat_map(|(_, buckets)| &buckets.taken);
        16 + 32 * self.debts.len() + taken.map(|taken| 8 + 16 * taken.len()).sum::<usize>()
    }
}

impl Share {
    pub(crate) fn backup(&self) -> Option<&Arc<Backup>> {
        if let Some(State::Backup(backup)) = self.states.last() { Some(backup) } else { None }
    }

    pub(crate) fn set_backup(&mut self, backup: Option<Arc<Backup>>) {
        self.states.retain(|state| !matches!(state, State::Backup(_)));
        self.states.extend(backup.map(State::Backup));
    }

    pub(crate) fn blocked_until_ms(&self) -> Option<u64> {
        self.backup()?.blocked_until_ms
    }

    fn buckets(&self, rules: &[Rule]) -> Buckets {
        Buckets { clock_ms: self.clock_ms, taken: (0..rules.len()).map(|policy| self.taken(policy).to_vec()).collect() }
    }

    fn set_buckets(&mut self, rules: &[Rule], copy: &Buckets) {
        self.advance(rules, copy.clock_ms);
        for (state, copy) in self.states.iter_mut().zip(&copy.taken) {
            if let State::Bucket(taken) = state {
                taken.clone_from(copy);
            }
        }
    }
}

impl Row {
    pub(super) fn has_backup(&self) -> bool {
        self.shares.iter().any(|(_, share)| share.backup().is_some())
    }

    /// Returns the backup that the key needs now.
    fn needed_backup(&mut self, policies: &Policies) -> Option<Arc<Backup>> {
        let (sum, rules) = (self.sum(policies), &policies.rules);
        let is_debt = |pair| matches!(pair, (&Rule::Bucket { full, .. }, &Summed::Number(missing)) if missing > full);
        let has_debt = rules.iter().zip(&sum.states).any(is_debt);
        let shares = self.shares.iter().filter(|_| has_debt).map(|(id, share)| (*id, share.buckets(rules)));
        let mut debts: Vec<_> = shares.filter(|(_, copy)| copy.taken.iter().any(|taken| !taken.is_empty())).collect();
        debts.sort_unstable();
        let blocked_until_ms = sum.is_blocked.then_some(sum.clock_ms);
        (has_debt || sum.is_blocked).then(|| Arc::new(Backup { blocked_until_ms, debts }))
    }

    /// Completes the buckets from the backups. Returns the processes whose shares have changed.
    ///
    /// Only a missing process gets newer numbers: a backup can include a charge whose Grant was lost, and which is
    /// retried.
    fn restore(&mut self, policies: &Policies, is_missing: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let mut backups: Vec<_> = self.shares.iter().filter_map(|(_, share)| share.backup().cloned()).collect();
        backups.dedup();
        let mut changed = Vec::new();
        for (owner, copy) in backups.iter().flat_map(|backup| &backup.debts) {
            let share = self.share(*owner, policies);
            let own = share.buckets(&policies.rules);
            let (mut whole, other) =
                if is_missing(*owner) && *copy > own { (copy.clone(), &own) } else { (own.clone(), copy) };
            whole.extend_back(other);
            if whole != own {
                whole.clock_ms = own.clock_ms.max(copy.clock_ms);
                share.set_buckets(&policies.rules, &whole);
                self.forget_sum();
                changed.push(*owner);
            }
        }
        changed
    }
}

impl Books {
    /// Assigns a key's current backup to `keepers`, and removes it from all others. Returns it, with the keepers whose
    /// copy was outdated.
    pub(crate) fn renew_backup(
        &mut self,
        limit: &Limit,
        key: &StoredKey,
        keepers: &[NodeId],
    ) -> Option<(Option<Arc<Backup>>, Vec<NodeId>)> {
        let table = self.tables.get_mut(limit)?;
        let row = table.rows.get_mut(key)?;
        let backup = row.needed_backup(&table.policies);
        let kept = |keeper: NodeId| row.find(keeper)?.backup();
        let outdated: Vec<_> = keepers.iter().copied().filter(|keeper| kept(*keeper) != backup.as_ref()).collect();
        row.shares.iter_mut().filter(|(id, _)| !keepers.contains(id)).for_each(|(_, share)| share.set_backup(None));
        for keeper in &outdated {
            row.share(*keeper, &table.policies).set_backup(backup.clone());
        }
        row.is_backed_up = backup.is_some();
        table.rows.note_backup(key, backup.as_ref());
        table.owners.extend(&outdated);
        Some((backup, outdated))
    }

    /// Stores the backup that the leader sent, with what the leader has restored of the keeper's own buckets.
    pub(crate) fn keep_backup(&mut self, keeper: NodeId, limit: &Limit, key: StoredKey, backup: Option<Arc<Backup>>) {
        if let Ok(table) = self.table(limit) {
            table.rows.note_backup(&key, backup.as_ref());
            table.edit(keeper, key, |share, rules| {
                if let Some((_, own)) = backup.iter().flat_map(|backup| &backup.debts).find(|(id, _)| *id == keeper) {
                    share.set_buckets(rules, own);
                }
                share.set_backup(backup);
            });
        }
    }

    /// Starts a share's empty buckets at time 0, so that no backup fills them with a charge that is about to be
    /// retried.
    pub(crate) fn expect_charge(&mut self, owner: NodeId, limit: &Limit, key: StoredKey) {
        let Ok(table) = self.table(limit) else { return };
        table.edit(owner, key, |share, _| {
            for state in share.states.iter_mut().filter(|state| **state == State::Bucket(Vec::new())) {
                *state = State::Bucket(vec![(0, 0)]);
            }
        });
    }

    /// Counts the debt that only backups have.
    pub(crate) fn restore_all(&mut self, is_missing: impl Fn(NodeId) -> bool) {
        for table in self.tables.values_mut() {
            table.rows.for_each_debtor(|row| table.owners.extend(row.restore(&table.policies, &is_missing)));
        }
    }

    /// Finishes a key whose shares have come in a slice: counts the debt that only backups have, and adds up the row.
    /// Otherwise the next sweep would add up all rows in one step.
    pub(crate) fn complete(&mut self, limit: &Limit, key: &StoredKey, is_missing: impl Fn(NodeId) -> bool) {
        let Some(table) = self.tables.get_mut(limit) else { return };
        let Some(row) = table.rows.get_mut(key) else { return };
        table.owners.extend(row.restore(&table.policies, is_missing));
        row.add_up(&table.policies);
    }
}
