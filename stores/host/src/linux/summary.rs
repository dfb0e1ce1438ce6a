//! Reads how full a file is and what time it has, for `ratelimit doctor`. It neither writes nor takes the table's lock.

use super::boot::BootId;
use super::catalog::is_in_use;
use super::clock::boot_ms;
use super::layout::{KEY, SLOT_BYTES, SLOTS_AT, STATE_AT, Slot, Start, State, VERSION};
use ratelimit_shared::wall_clock_ms;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::mem::offset_of;
use std::path::Path;

/// The state of a limit's file.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Summary {
    pub max_identities: u32,
    /// The keys that have not expired. The others make room for new ones.
    pub keys: u32,
    pub is_in_use: bool,
    /// How far its clock is ahead of the system's. A file that is not in use has no clock.
    pub clock_ahead_ms: Option<i64>,
}

/// Returns `None` for a file that is not initialized yet.
///
/// # Errors
/// If the file cannot be read, or has a newer version.
#[doc(hidden)]
pub fn summary(path: &Path) -> io::Result<Option<Summary>> {
    let file = File::open(path)?;
    let (mut reader, mut header) = (BufReader::with_capacity(1 << 16, &file), [0; SLOTS_AT]);
    let Some(start) = reader.read_exact(&mut header).ok().and_then(|()| Start::read(header.first_chunk()?)) else {
        return Ok(None);
    };
    if start.version > VERSION {
        return Err(io::Error::other("it was written by a newer version"));
    }
    let state = &header[STATE_AT..];
    let is_in_use = is_in_use(&file);
    let has_clock = is_in_use && start.boot_id.is_same(BootId::read()) != Some(false);
    let unix_at_boot_ms = u64::from_le_bytes(field(state, offset_of!(State, unix_at_boot_ms)));
    let (own_ms, system_ms) = (has_clock.then(|| unix_at_boot_ms.saturating_add(boot_ms())), wall_clock_ms());

    let (mut slot, mut keys) = ([0; SLOT_BYTES], 0);
    for _ in 0..u32::from_le_bytes(field(state, offset_of!(State, used))) {
        // The next process that opens a truncated file repairs it.
        if reader.read_exact(&mut slot).is_err() {
            break;
        }
        let ends_ms = u64::from_le_bytes(field(&slot, offset_of!(Slot, ends_at)));
        keys += u32::from(slot[offset_of!(Slot, content)] == KEY && ends_ms > own_ms.unwrap_or(system_ms));
    }
    Ok(Some(Summary {
        max_identities: u32::from_le_bytes(field(state, offset_of!(State, max_identities))),
        keys,
        is_in_use,
        clock_ahead_ms: own_ms.map(|own_ms| own_ms.wrapping_sub(system_ms).cast_signed()),
    }))
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    std::array::from_fn(|index| bytes[at + index])
}
