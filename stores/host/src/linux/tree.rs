//! The older grants of a long log: a tree of slots in which a grant is found by its position.
//!
//! The range of positions alone determines which nodes exist. A write outside it is invisible until the key's record
//! has the new range, so a process can safely die at any time before that.

use super::layout::{NODE, Slot};
use super::table::{Table, narrow};
use ratelimit_core::records::Grant;
use std::ops::Range;
use std::sync::atomic::{Ordering, compiler_fence};

/// Grants in a leaf, and children of any other node.
pub(crate) const LEAF: usize = 8;
const CHILDREN: usize = 16;
/// A leaf has all times first, and from here on the permits before each grant.
const BEFORE_AT: usize = 8 * LEAF;
/// No file has room for a log that reaches this position.
const MAX_END: u64 = 1 << 40;

/// A record that begins with this byte plus n starts with n trees of `TREE_BYTES` each.
pub(crate) const WITH_TREES: u8 = 0x80;
pub(crate) const TREE_BYTES: usize = 24;

#[derive(Clone, Default)]
pub(crate) struct Tree {
    root: u32,
    /// Permits that the key was granted up to the tree's last grant, wrapping.
    pub(crate) total: u32,
    pub(crate) positions: Range<u64>,
}

/// Returns the log2 of the number of positions that a node of this level covers. Leaves have level 0.
fn bits(level: u32) -> u32 {
    LEAF.ilog2() + level * CHILDREN.ilog2()
}

/// Returns the numbers of the nodes of one level that cover these positions.
fn numbers(positions: &Range<u64>, level: u32) -> Range<u64> {
    positions.start >> bits(level)..((positions.end - 1) >> bits(level)) + 1
}

/// Returns how many levels a tree of these positions has: the root is the lowest node that covers them all.
fn levels(positions: &Range<u64>) -> u32 {
    if positions.is_empty() {
        return 0;
    }
    let different = (positions.start ^ (positions.end - 1)) >> bits(0);
    1 + different.bit_width().div_ceil(CHILDREN.ilog2())
}

/// Returns how many slots a tree of these positions takes.
pub(crate) fn slots_of(positions: &Range<u64>) -> u64 {
    (0..levels(positions)).map(|level| numbers(positions, level)).map(|numbers| numbers.end - numbers.start).sum()
}

fn in_leaf(position: u64) -> usize {
    usize::from(position.to_le_bytes()[0]) % LEAF
}

/// Returns where a node has the slot of its child of this level that covers a position.
fn child_at(position: u64, level: u32) -> usize {
    4 * (usize::from((position >> bits(level)).to_le_bytes()[0]) % CHILDREN)
}

impl Slot {
    fn get<const N: usize>(&self, at: usize) -> [u8; N] {
        self.bytes[at..].first_chunk().copied().unwrap_or([0; N])
    }

    /// Writes a number. The fence keeps the compiler from moving later writes before it.
    fn set<const N: usize>(&mut self, at: usize, bytes: [u8; N]) {
        #[cfg(test)]
        super::table::tests::die_if_due();
        self.bytes[at..at + N].copy_from_slice(&bytes);
        compiler_fence(Ordering::SeqCst);
    }
}

/// Splits the bytes of a key into those of its trees and the record of core.
pub(crate) fn split(record: &[u8]) -> Option<(&[[u8; TREE_BYTES]], &[u8])> {
    let Some(count) = record.first()?.checked_sub(WITH_TREES) else { return Some((&[], record)) };
    let (trees, rest) = record[1..].split_at_checked(usize::from(count) * TREE_BYTES)?;
    Some((trees.as_chunks().0, rest))
}

/// Each function takes the slot of the tree's key, and returns `None` if the tree is corrupt.
impl Tree {
    pub(crate) fn read(bytes: &[u8; TREE_BYTES], table: &Table<'_>) -> Option<Tree> {
        let short = |at: usize| bytes[at..].first_chunk().copied().map(u32::from_le_bytes);
        let long = |at: usize| bytes[at..].first_chunk().copied().map(u64::from_le_bytes);
        let positions = long(8)?..long(16)?;
        let fits = positions.end.checked_sub(positions.start)? <= (table.slots.len() * LEAF) as u64;
        let is_valid = fits && positions.end < MAX_END && from_root(&positions) == positions;
        is_valid.then_some(Tree { root: short(0)?, total: short(4)?, positions })
    }

    pub(crate) fn write(&self, to: &mut [u8]) {
        to[..4].copy_from_slice(&self.root.to_le_bytes());
        to[4..8].copy_from_slice(&self.total.to_le_bytes());
        to[8..16].copy_from_slice(&self.positions.start.to_le_bytes());
        to[16..TREE_BYTES].copy_from_slice(&self.positions.end.to_le_bytes());
    }

    /// Returns the slot of the node of a level that covers a position.
    fn node(&self, table: &Table<'_>, key: usize, position: u64, level: u32) -> Option<usize> {
        let own = |at: usize| table.slots.get(at).filter(|slot| slot.content == NODE && slot.next as usize == key);
        let mut at = self.root as usize;
        for below in (level..levels(&self.positions).checked_sub(1)?).rev() {
            at = u32::from_le_bytes(own(at)?.get(child_at(position, below))) as usize;
        }
        own(at).map(|_| at)
    }

    pub(crate) fn get(&self, table: &Table<'_>, key: usize, position: u64) -> Option<Grant> {
        let (leaf, index) = (&table.slots[self.node(table, key, position, 0)?], in_leaf(position));
        let before = u32::from_le_bytes(leaf.get(BEFORE_AT + 4 * index));
        Some(Grant { time: u64::from_le_bytes(leaf.get(8 * index)), before })
    }

    /// Overwrites a grant. The time is written last, so that a log whose grants shift stays sorted after each write.
    pub(crate) fn set(&self, table: &mut Table<'_>, key: usize, position: u64, grant: Grant) -> Option<()> {
        let (leaf, index) = (self.node(table, key, position, 0)?, in_leaf(position));
        table.slots[leaf].set(BEFORE_AT + 4 * index, grant.before.to_le_bytes());
        table.slots[leaf].set(8 * index, grant.time.to_le_bytes());
        Some(())
    }

    /// Appends a grant. The file must have room for the new nodes.
    pub(crate) fn push(&mut self, table: &mut Table<'_>, key: usize, grant: Grant) -> Option<()> {
        let (position, old_levels) = (self.positions.end, levels(&self.positions));
        self.positions.end += 1;
        let levels = levels(&self.positions);
        if levels > old_levels {
            let root = table.take_for(key, NODE)?;
            table.slots[root].set(0, self.root.to_le_bytes());
            self.root = narrow(root);
        }
        for level in (0..levels - 1).rev().filter(|level| position.trailing_zeros() >= bits(*level)) {
            let (parent, child) = (self.node(table, key, position, level + 1)?, table.take_for(key, NODE)?);
            table.slots[parent].set(child_at(position, level), narrow(child).to_le_bytes());
        }
        self.set(table, key, position, grant)
    }

    /// Returns the subtree that covers the positions `kept`. It allocates no nodes.
    pub(crate) fn part(&self, table: &Table<'_>, key: usize, kept: &Range<u64>, total: u32) -> Option<Tree> {
        let Some(top) = levels(kept).checked_sub(1) else { return Some(Tree::default()) };
        Some(Tree { root: narrow(self.node(table, key, kept.start, top)?), total, positions: from_root(kept) })
    }

    /// Visits the slot of each node outside the subtree `kept`, children first.
    pub(crate) fn each_node_outside<'a>(
        &self,
        table: &mut Table<'a>,
        key: usize,
        kept: &Range<u64>,
        mut each: impl FnMut(&mut Table<'a>, usize) -> Option<()>,
    ) -> Option<()> {
        for level in 0..levels(&self.positions) {
            let all = numbers(&self.positions, level);
            let kept = if level < levels(kept) { numbers(kept, level) } else { all.end..all.end };
            for number in (all.start..kept.start).chain(kept.end..all.end) {
                each(table, self.node(table, key, number << bits(level), level)?)?;
            }
        }
        Some(())
    }
}

/// Counts positions from the first one that their root covers.
fn from_root(positions: &Range<u64>) -> Range<u64> {
    let Some(top) = levels(positions).checked_sub(1) else { return 0..0 };
    let first = positions.start >> bits(top) << bits(top);
    positions.start - first..positions.end - first
}
