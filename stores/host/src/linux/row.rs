//! The unpacked state of one key: read from the table, updated by a decision and written back.

use super::grants::{GrantBuffer, Grants, LogContext};
use super::table::{Record, Table, parts_for};
use super::tree::{self, TREE_BYTES, Tree, WITH_TREES, slots_of};
use ratelimit_core::Records;
use ratelimit_core::records::{GrantList, Unpacked};
use ratelimit_shared::StoredKey;
use std::cell::{Cell, RefCell};

pub(crate) struct Row<'r, 'a> {
    pub(crate) state: &'r mut Unpacked<'a, Grants<'a>>,
    place: &'a LogContext<'a>,
    record: &'r mut Record,
    /// The key, if it has no slot yet.
    new_key: Option<&'r StoredKey>,
    /// Nodes that the trees take and free when the row is stored.
    taken: u64,
    freed: u64,
}

/// Which row to load.
#[derive(Clone, Copy)]
pub(crate) enum RowSource<'a> {
    New(&'a StoredKey),
    /// The key in this slot.
    At(usize),
}

/// Reads a row and passes it to `action`. Returns `None` if it is corrupt.
pub(crate) fn with_row<T>(
    table: &mut Table<'_>,
    records: &Records,
    source: RowSource<'_>,
    action: impl FnOnce(&mut Row<'_, '_>) -> Option<T>,
) -> Option<T> {
    let (new_key, at) = match source {
        RowSource::New(key) => (Some(key), 0),
        RowSource::At(at) => (None, at),
    };
    let table = RefCell::new(Table { state: table.state, slots: table.slots, version: table.version });
    let place = LogContext { table, at, clock: Cell::new(u64::MAX), is_damaged: Cell::new(false) };
    let mut buffers: [GrantBuffer; 4] = Default::default();
    let mut row =
        Row { state: &mut Unpacked::default(), place: &place, record: &mut Record::new(), new_key, taken: 0, freed: 0 };
    row.state.begin(records);
    row.state.logs().zip(&mut buffers).for_each(|(log, buffer)| log.grants.lend(buffer));
    if new_key.is_none() {
        row.read()?;
    }
    action(&mut row).filter(|_| !place.is_damaged.get())
}

/// Returns when the key in a slot expires, or `None` if any part of it is corrupt.
pub(crate) fn expiry_if_intact(table: &mut Table<'_>, records: &Records, at: usize) -> Option<u64> {
    with_row(table, records, RowSource::At(at), |row| {
        let is_sorted = row.state.logs().all(|log| {
            let grants = (0..).map_while(|index| log.grants.get(index));
            let grants = grants.map(|grant| (grant.time, log.total.wrapping_sub(grant.before)));
            grants.is_sorted_by(|(time, permits), (later, fewer)| time <= later && permits >= fewer)
        });
        is_sorted.then(|| row.state.ends_at())
    })
}

impl Row<'_, '_> {
    fn read(&mut self) -> Option<()> {
        let place = self.place;
        place.table.borrow().read(place.at, self.record)?;
        let (trees, record) = tree::split(self.record)?;
        for (index, tree) in trees.iter().enumerate() {
            let (log, tree) = (self.state.logs().nth(index)?, Tree::read(tree, &place.table.borrow())?);
            log.total = tree.total;
            log.grants.begin_with(place, tree);
        }
        self.state.read(record)?;
        place.clock.set(self.state.clock());
        place.table.borrow_mut().note_time(self.state.past_ms());
        Some(())
    }

    /// Applies the rule for wrong clocks to a call that supplies no time `at_ms`. Returns whether it has clamped the state.
    #[inline]
    pub(crate) fn clamp_if_ahead(&mut self, now_ms: u64, at_ms: Option<u64>) -> bool {
        let is_ahead = self.state.is_ahead(now_ms) && at_ms.is_none();
        if is_ahead {
            self.state.clamp(now_ms);
            self.place.table.borrow_mut().invalidate_first_end();
        }
        is_ahead
    }

    /// Chooses the grants of long logs that go from the record to their trees; returns whether there are any.
    pub(crate) fn plan_moves(&mut self) -> bool {
        let has_trees = self.place.table.borrow().version > 1;
        has_trees && self.state.logs().fold(false, |any, log| log.grants.plan_move() | any)
    }

    /// Serializes the new record, leaving space for the trees.
    pub(crate) fn pack(&mut self) {
        let mut trees = 0;
        for (count, log) in (1..).zip(self.state.logs()) {
            let (all, kept) = log.grants.planned();
            if all != log.grants.tree.positions {
                self.taken += slots_of(&all) - slots_of(&log.grants.tree.positions);
            }
            if all != kept {
                self.freed += slots_of(&all) - slots_of(&kept);
            }
            trees = if kept.is_empty() { trees } else { count };
        }
        self.record.clear();
        if trees > 0 {
            self.record.push(WITH_TREES + trees);
            (0..trees).for_each(|_| self.record.extend_from_slice_copy(&[0; TREE_BYTES]));
        }
        self.state.write(|byte| self.record.push(byte));
    }

    /// Checks whether the file has space for the packed record.
    ///
    /// # Errors
    /// The number of slots that the file needs.
    pub(crate) fn has_room(&self) -> Result<(), u64> {
        let table = self.place.table.borrow();
        if let Some(key) = self.new_key {
            return table.has_room(1, parts_for(key.length(), self.record.len()), 0);
        }
        let slot = &table.slots[self.place.at];
        table.has_room(0, self.taken + parts_for(slot.key_length, self.record.len()), self.freed + slot.parts())
    }

    /// Stores the packed record. The file must have space for it.
    pub(crate) fn store(&mut self) -> Option<()> {
        let (at, ends_at) = (self.place.at, self.state.ends_at());
        if self.place.is_damaged.get() {
            return None;
        }
        let table = &mut *self.place.table.borrow_mut();
        table.note_time(self.state.past_ms());
        if let Some(key) = self.new_key {
            return table.insert(key, self.record, ends_at);
        }
        let trees = tree::split(self.record)?.0.len();
        for (index, log) in self.state.logs().take(trees).enumerate() {
            log.grants.write(table, at, log.total)?.write(&mut self.record[1 + index * TREE_BYTES..]);
        }
        // Once the update is committed, the nodes that it drops are orphans until they are freed.
        if self.freed > 0 {
            table.begin_relinking();
        }
        table.update(at, self.record, ends_at)?;
        self.state.logs().try_for_each(|log| log.grants.free_unused_nodes(table, at))?;
        table.end_relinking();
        Some(())
    }
}
