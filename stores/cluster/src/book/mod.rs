//! Permit accounting: what each process was granted, and decisions over the total.
//!
//! A *share* is what one process was granted for one key, and a *book* is all shares of one process. A follower keeps
//! its own book. The leader keeps every book, so a new leader can rebuild the totals from the processes that remain.

mod backup;
mod row;
mod rule;
mod share;
mod slice;
mod sum;
mod table;
#[cfg(test)]
mod tests;

use crate::call::{Action, ClusterCall, Limit, Operation, StoredKey};
use crate::node::{Book, NodeId, Outcome};
pub(crate) use backup::Backup;
#[cfg(test)]
pub(crate) use backup::Buckets;
use indexmap::IndexMap;
use indexmap::map::Entry;
use ratelimit_core::Error;
use row::Request;
pub(crate) use share::{Change, Share};
#[cfg(test)]
pub(crate) use share::{Part, State};
pub(crate) use slice::Cursor;
use std::collections::{HashMap, HashSet};
use table::Table;

/// After this many keys, the remaining work moves to a later step, so that no step looks like a pause.
const MAX_KEYS_PER_STEP: usize = 50_000;

/// The space left in a message.
#[derive(Debug)]
pub(crate) struct SizeBudget {
    pub(crate) bytes: usize,
    /// How many keys did not fit.
    pub(crate) left_out: usize,
}

/// The result of applying a call.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) answer: Outcome,
    /// What it added to the caller's share.
    pub(crate) taken: Option<Change>,
    /// Whether [`Books::renew_backup`] has to follow.
    pub(crate) renews_backup: bool,
}

impl From<Outcome> for Done {
    fn from(answer: Outcome) -> Done {
        Done { answer, taken: None, renews_backup: false }
    }
}

/// The books of all processes that this one counts.
#[derive(Debug)]
pub(crate) struct Books {
    tables: IndexMap<Limit, Table>,
    /// Whether shares are still to come. Then nothing is swept, because a key may only seem unused.
    pub(crate) is_partial: bool,
    /// Most keys of a limiter.
    max_identities: u64,
}

impl Books {
    pub(crate) fn new(max_identities: u64) -> Books {
        Books { tables: IndexMap::new(), is_partial: false, max_identities }
    }

    fn table(&mut self, limit: &Limit) -> Result<&mut Table, Error> {
        let table = match self.tables.entry(limit.clone()) {
            Entry::Occupied(table) => table.into_mut(),
            Entry::Vacant(place) => place.insert(Table::new(limit, self.max_identities)?),
        };
        table.is_partial = self.is_partial;
        Ok(table)
    }

    /// Applies a call on behalf of the process `owner`.
    ///
    /// # Errors
    /// If the policies are not valid or a number is out of range.
    pub(crate) fn answer(&mut self, owner: NodeId, call: &ClusterCall, now_ms: u64) -> Result<Done, Error> {
        let table = self.table(&call.limit)?;
        table.has_own_time |= call.now_ms.is_some();
        let now_ms = call.now_ms.unwrap_or(now_ms);
        let (key, view, action) = match call.operation {
            Operation::Take { ref key, cost } => (key, None, Action::Take { cost }),
            Operation::Peek { ref key, cost } => (key, None, Action::Peek { cost }),
            Operation::Refund { ref key, cost, at_ms } => (key, None, Action::Refund { cost, at_ms }),
            Operation::Quota { ref key, ref limits, action } => (key, table.policies.view(limits)?, action),
            Operation::Reset { ref key } => return Ok(Outcome::Reset(table.reset(key)).into()),
            Operation::Clear => {
                table.clear();
                return Ok(Outcome::Cleared.into());
            }
        };
        table.answer(key, Request { owner, action, view: view.as_ref(), now_ms })
    }

    /// Adds what the leader granted to this process.
    pub(crate) fn add(&mut self, owner: NodeId, limit: &Limit, key: StoredKey, change: &Change) {
        if let Ok(table) = self.table(limit) {
            table.edit(owner, key, |share, rules| share.add(rules, change));
        }
    }

    /// Subtracts what a process rolled back or refunded.
    pub(crate) fn subtract(&mut self, owner: NodeId, limit: &Limit, key: &StoredKey, change: &Change) {
        if let Some(table) = self.tables.get_mut(limit) {
            table.subtract(owner, key, change);
        }
    }

    /// Resets some keys of a limiter, or all of them.
    pub(crate) fn reset(&mut self, limit: &Limit, keys: Option<&[StoredKey]>) {
        match (self.tables.get_mut(limit), keys) {
            (Some(table), Some(keys)) => {
                for key in keys {
                    table.reset(key);
                }
            }
            (Some(table), None) => table.clear(),
            (None, _) => {}
        }
    }

    /// Returns the book of a process, without the keys that exceed the size budget.
    pub(crate) fn of(&self, owner: NodeId, room: &mut SizeBudget) -> Book {
        let books = self.tables.iter().map(|(limit, table)| (limit.clone(), table.shares_of(owner, room)));
        books.filter(|(_, shares)| !shares.is_empty()).collect()
    }

    /// Replaces the book of a process.
    pub(crate) fn replace(&mut self, owner: NodeId, book: &Book) {
        self.retain(|id| id != owner);
        self.load(owner, book);
    }

    /// Forgets the share that a process has of a key.
    pub(crate) fn forget_share(&mut self, owner: NodeId, limit: &Limit, key: &StoredKey) {
        if let Some(table) = self.tables.get_mut(limit) {
            table.forget_share(owner, key);
        }
    }

    /// Replaces the shares that a process has of some keys.
    pub(crate) fn load(&mut self, owner: NodeId, book: &Book) {
        for (limit, shares) in book {
            if let Ok(table) = self.table(limit) {
                table.load(owner, shares);
            }
        }
    }

    /// Forgets the books of some processes.
    pub(crate) fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.tables.values_mut().for_each(|table| table.retain(&keep));
    }

    /// Returns the processes that have a book.
    pub(crate) fn owners(&self) -> HashSet<NodeId> {
        self.tables.values().flat_map(Table::owners).collect()
    }

    /// Removes the keys of a limiter that have their full limit again; returns how many.
    #[cfg(test)]
    pub(crate) fn sweep(&mut self, limit: &Limit, now_ms: u64) -> usize {
        self.table(limit).map_or(0, |table| table.sweep(now_ms))
    }

    #[cfg(test)]
    pub(crate) fn limiters(&self) -> usize {
        self.tables.len()
    }

    /// Returns how many keys are stored.
    pub(crate) fn len(&self) -> usize {
        self.tables.values().map(Table::len).sum()
    }

    /// Sweeps the limiters that are due, including idle ones. Returns the limiters that it swept.
    pub(crate) fn sweep_all(&mut self, now_ms: u64) -> Vec<Limit> {
        let is_due = |table: &Table| !table.has_own_time && table.next_sweep_ms <= now_ms;
        let mut due: Vec<_> = self.tables.iter_mut().filter(|(_, table)| is_due(table)).collect();
        due.sort_by_key(|(_, table)| table.next_sweep_ms);
        let (mut swept, mut keys) = (Vec::new(), 0);
        for (limit, table) in due {
            keys += table.len();
            table.is_partial = self.is_partial;
            table.sweep_if_due(now_ms);
            swept.push(limit.clone());
            if keys >= MAX_KEYS_PER_STEP {
                break;
            }
        }
        swept
    }

    /// Forgets limiters without keys.
    pub(crate) fn forget_empty(&mut self) {
        self.tables.retain(|_, table| table.has_own_time || table.len() > 0);
        self.tables.shrink_to(2 * self.tables.len());
    }

    /// Returns the keys of a limiter that sweeps removed, by the process that had a share.
    pub(crate) fn take_removed(&mut self, limit: &Limit) -> HashMap<NodeId, Vec<StoredKey>> {
        let mut removed = HashMap::<_, Vec<_>>::new();
        for (key, owners) in self.tables.get_mut(limit).map(Table::take_removed).unwrap_or_default() {
            owners.into_iter().for_each(|owner| removed.entry(owner).or_default().push(key.clone()));
        }
        removed
    }
}
