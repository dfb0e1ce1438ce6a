//! Initialization by the only process that has a file open: it recreates the lock and reads Unix time. If the table may
//! be inconsistent or has version 1, it also validates and converts every key.

use super::boot::BootId;
use super::clock::boot_ms;
use super::layout::{KEY, SLOT_BYTES, SLOTS_AT, STATE_AT, Start, State, bytes_of};
use super::lock_wait::LockWait;
use super::map::{Locked, Map};
use super::open::{OpenRequest, io_error};
use super::room::{self, FIRST_SLOTS};
use super::row::{RowSource, expiry_if_intact, with_row};
use super::table::{RESERVE, Table, narrow};
use ratelimit_core::Records;
use ratelimit_shared::{OpenError, wall_clock_ms};
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::mem::offset_of;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

/// Prepares a file for use, and warns if it was truncated. `found` is its header, or `None` if it is new.
pub(crate) fn prepare(
    path: &Path,
    file: File,
    found: Option<Start>,
    this: Start,
    request: &OpenRequest<'_>,
) -> Result<Map, OpenError> {
    let length = file.metadata().map_err(io_error("read", path))?.len();
    let is_truncated = found.is_some() && length < needed_bytes(&file);
    if is_truncated {
        warn_of_truncation(path, length, request);
    }
    // Without a slot for a key, nothing is left to keep.
    let found = if is_truncated && length < bytes_of(2) { None } else { found };
    let stored = u32::try_from(length.saturating_sub(SLOTS_AT as u64) / SLOT_BYTES as u64).unwrap_or(u32::MAX);
    let slots = if found.is_some() { stored.max(2) } else { FIRST_SLOTS };
    // A process can have died while it prepared a new file.
    let empty = || if found.is_none() { file.set_len(0) } else { Ok(()) };
    if let Err(error) = empty().and_then(|()| room::reserve(&file, &file.metadata()?, slots)) {
        let _ = empty();
        return Err(io_error("get room for", path)(error));
    }
    prepare_content(path, file, slots, found, this, request).map_err(io_error("prepare", path))
}

/// Returns the length up to the last slot that the file has used. If its state is cut off too, that of the header.
fn needed_bytes(file: &File) -> u64 {
    let mut used = [0; 4];
    let result = file.read_exact_at(&mut used, (STATE_AT + offset_of!(State, used)) as u64);
    bytes_of(result.map_or(0, |()| u32::from_le_bytes(used)).into())
}

pub(crate) fn warn_of_truncation(path: &Path, length: u64, request: &OpenRequest<'_>) {
    request.warner.warn(&format!(
        "{} was truncated to {length} bytes, so the keys beyond that have lost their counters and blocks; \
         find out what changed the file",
        path.display()
    ));
}

fn prepare_content(
    path: &Path,
    file: File,
    slots: u32,
    found: Option<Start>,
    this: Start,
    request: &OpenRequest<'_>,
) -> io::Result<Map> {
    file.write_all_at(&slots.to_le_bytes(), (STATE_AT + offset_of!(State, slots)) as u64)?;
    let map = Map::new(file, path, this.version)?;
    map.create_lock()?;
    let mut locked =
        map.lock(&mut LockWait::new(Duration::ZERO)).map_err(|failure| io::Error::other(failure.cause()))?;
    let (mut table, now_ms) = (locked.table()?, wall_clock_ms());
    table.state.unix_at_boot_ms = now_ms.saturating_sub(boot_ms());
    let sweep_time = table.state.sweep_time.min(now_ms);
    table.reset_sweep_times();
    table.state.sweep_time = sweep_time;
    if found.is_none() {
        let random = RandomState::new();
        table.state.seed = [random.hash_one(0), random.hash_one(1)];
        table.clear();
    }
    // After a machine crash, only some pages of the file may have reached the disk.
    let is_current =
        found.is_none_or(|found| found.version == this.version && found.boot_id.is_same(this.boot_id) == Some(true));
    // An operator's command does not know the service's `max_identities`, and a service that starts meanwhile adopts it.
    let keeps_cap = !request.creates && found.is_some() && table.state.max_identities > 0;
    let max_identities = if keeps_cap { table.state.max_identities } else { request.max_identities };
    let request = &OpenRequest { max_identities, ..*request };
    if is_current && is_consistent(&table) && table.state.keys <= request.max_identities {
        table.state.max_identities = request.max_identities;
    } else {
        // If this process dies from here on, the next one starts over, and none mistakes the file for version 1.
        map.file().write_all_at(&Start { boot_id: BootId::UNFINISHED, ..this }.to_bytes(), 0)?;
        check_keys(&mut locked, request, now_ms)?;
    }
    drop(locked);
    map.file().write_all_at(&this.to_bytes(), 0)?;
    Ok(map)
}

/// Returns whether no change is unfinished, the state is intact and the file was not truncated.
fn is_consistent(table: &Table<'_>) -> bool {
    let state = &*table.state;
    !table.needs_repair() && state.checksum == state.sum() && state.used <= state.slots && state.chains < state.slots
}

/// Keeps and upgrades the intact keys, and frees the space after the last one.
fn check_keys(locked: &mut Locked<'_>, request: &OpenRequest<'_>, now_ms: u64) -> io::Result<()> {
    let mut table = locked.table()?;
    let keys = || table.slots.iter().filter(|slot| slot.content == KEY);
    let current_keys = keys().filter(|slot| slot.ends_at > now_ms).count();
    let max_identities = choose_max_identities(request, table.state.max_identities, narrow(current_keys));
    let has_room = keys().count() <= max_identities as usize;
    table.begin_relinking();
    table.state.max_identities = max_identities;
    table.repair(|table, at| expiry_if_intact(table, request.records, at).filter(|end| has_room || *end > now_ms));
    for at in 1..table.state.used as usize {
        // A key for which there is no space keeps its old form, which is still readable.
        while let Some(Err(slots)) = upgrade_key(&mut locked.table()?, request.records, at)
            && locked.grow(slots).is_ok()
        {}
    }
    let state = locked.table()?.state;
    let slots = state.used.max(state.chains).saturating_add(RESERVE);
    locked.shrink(slots.max(FIRST_SLOTS))
}

/// Returns the new value of `max_identities`, or the file's if there are more keys.
fn choose_max_identities(request: &OpenRequest<'_>, stored: u32, keys: u32) -> u32 {
    let requested = request.max_identities;
    if keys <= requested {
        return requested;
    }
    let (kept, name) = (stored.max(keys), request.name);
    request.warner.warn(&format!(
        "max_identities of {name:?} stays {kept}, because there are {keys} keys, more than {requested}"
    ));
    kept
}

/// Moves a key's long logs into trees. Returns `None` if the slot has no key. The error is the number of slots that the
/// file needs first.
fn upgrade_key(table: &mut Table<'_>, records: &Records, at: usize) -> Option<Result<(), u64>> {
    table.slots.get(at).filter(|slot| slot.content == KEY)?;
    with_row(table, records, RowSource::At(at), |row| {
        if !row.plan_moves() {
            return Some(Ok(()));
        }
        row.pack();
        match row.has_room() {
            Ok(()) => row.store().map(Ok),
            needed => Some(needed),
        }
    })
}
