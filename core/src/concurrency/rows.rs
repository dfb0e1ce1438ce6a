//! For each key, the number of this process's leases and its waiting calls.

use super::line::{Position, WaitingLine};
use crate::decision::Kind;
use crate::hash::Seed;
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::sync::Lock;
use alloc::vec::Vec;
use core::task::Waker;
use hashbrown::HashTable;

/// What a new lease has to fit.
#[derive(Clone, Copy)]
pub(super) enum Bound {
    Limit(u32),
    /// No store has decided, so the call must also leave the waiters before it their places, and be within the cap on keys.
    InTurn {
        limit: u32,
        arrival: u64,
        max_keys: u64,
    },
}

/// Finds a lease's row without its key. It finds none once the lease is invalid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct RowId {
    pub(super) hash: u64,
    serial: u64,
}

#[derive(Default)]
pub(super) struct Rows {
    state: Lock<State>,
    seed: Seed,
}

#[derive(Default)]
struct State {
    rows: HashTable<Row>,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    keys: u64,
    waiters: usize,
    serials: u64,
}

/// It only stays while it has a lease, a waiter or a repeated check.
struct Row {
    id: RowId,
    key: OwnedKey,
    held: u32,
    /// Each with its limit. None is empty.
    lines: Vec<(u32, WaitingLine)>,
    /// Whether a request is repeating its denied check.
    has_repeat: bool,
}

impl Row {
    fn line(&self, limit: u32) -> Option<&WaitingLine> {
        self.lines.iter().find(|(own, _)| *own == limit).map(|(_, line)| line)
    }

    fn is_unused(&self) -> bool {
        self.held == 0 && self.lines.is_empty() && !self.has_repeat
    }

    /// Returns the wakers of the waiters that can proceed.
    fn front(&self) -> Vec<Waker> {
        self.lines.iter().flat_map(|(_, line)| line.front()).collect()
    }
}

impl Rows {
    pub(super) fn hash(&self, key: KeyRef<'_>) -> u64 {
        let word = |chunk: &[u8]| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        key.bytes().chunks(8).fold(key.bytes().len() as u64, |hash, chunk| self.seed.hash(&[hash, word(chunk)]))
    }

    fn read<T>(&self, key: KeyRef<'_>, run: impl FnOnce(Option<&Row>) -> T) -> T {
        let hash = self.hash(key);
        run(self.state.lock().rows.find(hash, |row| row.key.as_key() == key))
    }

    fn write<T>(&self, key: KeyRef<'_>, run: impl FnOnce(&mut Row, &mut Totals) -> T) -> T {
        let hash = self.hash(key);
        let State { rows, totals, .. } = &mut *self.state.lock();
        let mut entry = rows.entry(hash, |row| row.key.as_key() == key, |row| row.id.hash).or_insert_with(|| {
            totals.serials += 1;
            let id = RowId { hash, serial: totals.serials };
            Row { id, key: OwnedKey::new(key), held: 0, lines: Vec::new(), has_repeat: false }
        });
        let result = run(entry.get_mut(), totals);
        if entry.get().is_unused() {
            entry.remove();
        }
        result
    }

    pub(super) fn held(&self, key: KeyRef<'_>) -> u32 {
        self.read(key, |row| row.map_or(0, |row| row.held))
    }

    /// Records a lease if it fits, and returns its row and the key's leases.
    pub(super) fn add(&self, key: KeyRef<'_>, bound: Bound) -> Result<(RowId, u32), Kind> {
        self.write(key, |row, totals| match bound {
            Bound::Limit(limit) | Bound::InTurn { limit, .. } if row.held >= limit => Err(Kind::Denied),
            Bound::InTurn { limit, arrival, .. }
                if row.line(limit).is_some_and(|line| !line.leaves_place(arrival, limit - row.held)) =>
            {
                Err(Kind::Denied)
            }
            Bound::InTurn { max_keys, .. } if row.held == 0 && totals.keys >= max_keys => Err(Kind::Saturated),
            _ => {
                totals.keys += u64::from(row.held == 0);
                row.held += 1;
                Ok((row.id, row.held))
            }
        })
    }

    /// Removes a lease, and wakes the waiters of its key. With a store, they ask for its place at `free_at_ms`.
    pub(super) fn remove(&self, id: RowId, free_at_ms: Option<u64>) {
        let mut state = self.state.lock();
        let State { rows, totals, .. } = &mut *state;
        let Ok(mut entry) = rows.find_entry(id.hash, |row| row.id == id) else { return };
        let row = entry.get_mut();
        row.held -= 1;
        totals.keys -= u64::from(row.held == 0);
        if row.is_unused() {
            entry.remove();
        } else if !row.lines.is_empty() {
            for (_, line) in &mut row.lines {
                line.free_at_ms = line.free_at_ms.or(free_at_ms);
            }
            let front = row.front();
            drop(state);
            front.into_iter().for_each(Waker::wake);
        }
    }

    /// Takes the key's one right to repeat a denied check, unless this process's own leases explain the denial.
    pub(super) fn claim_repeat(&self, key: KeyRef<'_>, limit: u32) -> bool {
        self.write(key, |row, _| row.held < limit && !core::mem::replace(&mut row.has_repeat, true))
    }

    pub(super) fn end_repeat(&self, key: KeyRef<'_>) {
        self.write(key, |row, _| row.has_repeat = false);
    }

    pub(super) fn contains(&self, id: RowId) -> bool {
        self.state.lock().rows.find(id.hash, |row| row.id == id).is_some()
    }

    pub(super) fn invalidate(&self) {
        let mut state = self.state.lock();
        let State { rows, totals, .. } = &mut *state;
        totals.keys = 0;
        rows.retain(|row| {
            totals.serials += 1;
            (row.held, row.id.serial) = (0, totals.serials);
            row.lines.iter_mut().for_each(|(_, line)| line.grants.clear());
            !row.is_unused()
        });
        drop(state);
        self.wake_all();
    }

    pub(super) fn position(&self, key: KeyRef<'_>, limit: u32, arrival: u64) -> Position {
        let alone = Position { is_first: true, is_next: true, has_grant: false, is_in_outage: false };
        self.read(key, |row| row.and_then(|row| row.line(limit)).map_or(alone, |line| line.position(arrival)))
    }

    /// Runs a function on a line and the number of waiters in all lines. It holds the lock, so it must neither wake nor
    /// drop a waker, which may run any code.
    pub(super) fn with_line<T>(
        &self,
        key: KeyRef<'_>,
        limit: u32,
        run: impl FnOnce(&mut WaitingLine, usize) -> T,
    ) -> T {
        self.write(key, |Row { lines, .. }, totals| {
            let index = lines.iter().position(|(own, _)| *own == limit);
            let mut line = index.map(|index| lines.swap_remove(index).1).unwrap_or_default();
            let others = totals.waiters - line.len();
            let result = run(&mut line, totals.waiters);
            totals.waiters = others + line.len();
            if line.len() > 0 {
                lines.push((limit, line));
            }
            result
        })
    }

    pub(super) fn wake_key(&self, key: KeyRef<'_>) {
        self.read(key, |row| row.map(Row::front).unwrap_or_default()).into_iter().for_each(Waker::wake);
    }

    pub(super) fn wake_all(&self) {
        let all: Vec<_> =
            self.state.lock().rows.iter().flat_map(|row| &row.lines).flat_map(|(_, line)| line.wakers()).collect();
        all.into_iter().for_each(Waker::wake);
    }
}
