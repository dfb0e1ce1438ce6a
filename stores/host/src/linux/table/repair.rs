//! Recovery after a crash or corruption: the next owner of the lock keeps the intact keys and relinks them.

use super::{Table, mark, narrow};
use crate::linux::layout::FREE;
use std::sync::atomic::Ordering;

impl Table<'_> {
    /// Returns whether a process was killed during a change, or damage was found.
    pub(crate) fn needs_repair(&self) -> bool {
        self.state.saved.load(Ordering::Relaxed) != 0 || self.is_relinking()
    }

    /// Finishes or undoes the change that another process left half done. `ends_at` returns the expiry of the key in a
    /// slot if it is intact; other keys are removed.
    pub(crate) fn repair(&mut self, ends_at: impl Fn(&mut Table<'_>, usize) -> Option<u64>) {
        let saved = self.state.saved.load(Ordering::Relaxed) as usize;
        if saved != 0 && saved < self.slots.len() {
            self.slots[saved] = self.state.saved_slot;
        }
        mark(&self.state.saved, 0);
        if !self.is_relinking() || self.slots.len() < 2 {
            return;
        }
        let slots = self.slots.len();
        if self.version == 1 {
            self.state.max_identities = self.state.max_identities.min(narrow(slots - 1));
        } else {
            self.state.chains = narrow(self.slots[1..].iter().filter(|slot| slot.is_valid_key()).count()).max(1);
        }
        (self.state.keys, self.state.parts, self.state.free) = (0, 0, 0);
        self.slots.iter_mut().filter(|slot| slot.chain != 0).for_each(|slot| slot.chain = 0);
        let (mut in_use, mut parts) = (vec![false; slots], Vec::new());
        for at in 1..slots {
            if self.slots[at].is_valid_key()
                && !self.is_full()
                && let Some(end) = ends_at(self, at)
                && self.collect_parts(at, &mut parts).is_some()
                && self.link(at).is_some()
            {
                parts.iter().chain([&at]).for_each(|at| in_use[*at] = true);
                self.slots[at].ends_at = end;
                self.state.keys += 1;
                self.state.parts += narrow(parts.len());
            }
        }
        let used = in_use.iter().rposition(|in_use| *in_use).unwrap_or(0) + 1;
        self.slots[used..].iter_mut().filter(|slot| slot.content != FREE).for_each(|slot| slot.content = FREE);
        for at in (1..used).rev().filter(|at| !in_use[*at]) {
            self.free(at);
        }
        self.state.used = narrow(used);
        self.end_relinking();
    }

    /// Lists the overflow slots of a readable key. Returns `None` if one of them appears twice.
    fn collect_parts(&mut self, at: usize, parts: &mut Vec<usize>) -> Option<()> {
        parts.clear();
        let mut last = at;
        for _ in 0..self.slots[at].parts() {
            last = self.slots.get(last)?.more as usize;
            parts.push(last);
        }
        self.slots.get_mut(last)?.more = 0;
        self.each_node(at, |_, node| {
            parts.push(node);
            Some(())
        })?;
        parts.sort_unstable();
        parts.is_sorted_by(|a, b| a < b).then_some(())
    }
}
