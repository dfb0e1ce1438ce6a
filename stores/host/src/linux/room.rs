//! Space on disk or in memory. It is reserved before it is touched, because a write to a mapped page without backing
//! space would kill the process.

use super::layout::{SLOTS_AT, bytes_of};
use super::map::max_file_bytes;
use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use rustix::io::Errno;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};

/// Slots of a new file, which then has 16 KiB.
pub(crate) const FIRST_SLOTS: u32 = 96;
/// Slots in a page of 4 KiB.
const PAGE: u64 = 32;
/// A file grows by an extra eighth, but at most 1 MiB, because others wait for the lock meanwhile.
const MAX_STEP: u64 = 8_192;

/// Grows a file to at least this many slots, with headroom if space allows. Returns the new number.
pub(crate) fn grow(file: &File, metadata: &Metadata, needed: u64) -> io::Result<u32> {
    let attempt = |slots: u64| {
        let slots = u32::try_from(slots.next_multiple_of(PAGE)).map_err(|_| io::ErrorKind::FileTooLarge)?;
        reserve(file, metadata, slots).map(|()| slots)
    };
    attempt(needed + (needed / 8).min(MAX_STEP)).or_else(|_| attempt(needed))
}

/// Reserves space for this many slots.
pub(crate) fn reserve(file: &File, metadata: &Metadata, slots: u32) -> io::Result<()> {
    let (bytes, length) = (bytes_of(slots.into()), metadata.len());
    // A copy of a file can have holes.
    let from = if metadata.blocks() * 512 < length { 0 } else { length };
    if from >= bytes {
        return Ok(());
    }
    if bytes > max_file_bytes() {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let disk = fstatvfs(file)?;
    // Check first, because a failed attempt can briefly fill the disk. Some file systems do not report their size.
    if disk.f_blocks > 0 && bytes.saturating_sub(length) > disk.f_bavail.saturating_mul(disk.f_frsize) {
        return Err(io::ErrorKind::StorageFull.into());
    }
    loop {
        match fallocate(file, FallocateFlags::empty(), from, bytes - from) {
            Err(Errno::INTR) => {}
            // Some file systems lack `fallocate`, so write zeros instead.
            Err(Errno::OPNOTSUPP) => break,
            result => return Ok(result?),
        }
    }
    let zeros = [0; SLOTS_AT];
    for at in (length..bytes).step_by(zeros.len()) {
        let count = (bytes - at).min(zeros.len() as u64);
        file.write_all_at(zeros.split_at(usize::try_from(count).unwrap_or(0)).0, at)?;
    }
    Ok(())
}
