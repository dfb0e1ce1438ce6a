//! The bytes of the file. `docs/internals/host-file.md` describes them; change the version there and here.
//!
//! Every bit pattern is valid for every field, so a corrupt file causes no undefined behavior.

use super::boot::BootId;
use std::sync::atomic::AtomicU32;

pub(crate) const MAGIC: [u8; 8] = *b"RLHOST\r\n";
pub(crate) const VERSION: u32 = 2;
/// The offset of the lock, and its maximum size.
pub(crate) const LOCK_AT: usize = 128;
pub(crate) const LOCK_BYTES: usize = 56;
/// The offset of the flag with which a starving call asks the others to yield.
pub(crate) const URGENT_AT: usize = LOCK_AT + LOCK_BYTES;
/// The offset of the lock's acquisition counter.
pub(crate) const TURNS_AT: usize = URGENT_AT + 4;
/// The offset of the state.
pub(crate) const STATE_AT: usize = 256;
/// The offset of the first slot.
pub(crate) const SLOTS_AT: usize = 4096;
/// Bytes of a slot, and those of them that hold a key and its record.
pub(crate) const SLOT_BYTES: usize = 128;
pub(crate) const CONTENT: usize = 96;

/// Returns the length of a file with this many slots.
pub(crate) fn bytes_of(slots: u64) -> u64 {
    SLOTS_AT as u64 + slots * SLOT_BYTES as u64
}

/// The table's metadata. It is only accessed under the lock.
#[repr(C)]
pub(crate) struct State {
    /// Keys of the hash that selects a chain.
    pub(crate) seed: [u64; 2],
    /// Unix time when the machine's boot clock was 0.
    pub(crate) unix_at_boot_ms: u64,
    /// The next time at which a sweep falls due. 0 until the first call.
    pub(crate) next_sweep: u64,
    /// Greatest time at which a sweep has begun.
    pub(crate) sweep_time: u64,
    /// The earliest expiry among the keys that the current sweep has seen.
    pub(crate) first_end: u64,
    /// Times before which a full table is not swept again.
    pub(crate) full_until: u64,
    pub(crate) full_pause_until: u64,
    pub(crate) max_identities: u32,
    /// Slots of the file. Slot 0 stands for "none".
    pub(crate) slots: u32,
    /// Slots that have ever been used.
    pub(crate) used: u32,
    pub(crate) keys: u32,
    /// Slots with further bytes of a record, or with a node of a tree.
    pub(crate) parts: u32,
    /// The head of the free list.
    pub(crate) free: u32,
    /// Not 0 while links between slots change.
    pub(crate) relinking: AtomicU32,
    /// The slot that is being written, 0 if none. `saved_slot` has its former content.
    pub(crate) saved: AtomicU32,
    /// Number of sweeps that have begun.
    pub(crate) sweep: u32,
    /// The next slot that the current sweep tests. 0 if it is finished.
    pub(crate) hand: u32,
    /// Keys that the current sweep has removed.
    pub(crate) removed: u32,
    /// Not 0 if the current sweep was started to make room.
    pub(crate) for_room: u32,
    /// The latest time of a key, except for the end of a block, since keys were last evicted. Version 1 does not use
    /// this field or the next two.
    pub(crate) latest_ms: u64,
    pub(crate) chains: u32,
    /// What [`State::sum`] was after the last change of links.
    pub(crate) checksum: u32,
    pub(crate) saved_slot: Slot,
}

impl State {
    /// Returns a checksum of the fields that a process has to trust if it does not check every slot.
    pub(crate) fn sum(&self) -> u32 {
        let counts = [self.used, self.keys, self.parts, self.free, self.chains].map(u64::from);
        let mix = |sum: u64, field: &u64| (sum ^ field).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (self.seed.iter().chain(&counts).fold(1, mix) >> 32) as u32
    }
}

/// A key with the first bytes of its record, further bytes of a record, a node of a tree, or nothing.
#[repr(C, align(128))]
#[derive(Clone, Copy)]
pub(crate) struct Slot {
    /// First key of the chain with this slot's number.
    pub(crate) chain: u32,
    /// The next key of the chain, or the next free slot. In a part or a node: the slot of its key.
    pub(crate) next: u32,
    /// The slot with further bytes of the record, 0 if none.
    pub(crate) more: u32,
    /// Bytes of the whole record.
    pub(crate) length: u32,
    /// When the key can be removed.
    pub(crate) ends_at: u64,
    /// Number of sweeps that had begun when the key was last written.
    pub(crate) sweep: u32,
    /// [`FREE`], [`KEY`], [`PART`] or [`NODE`].
    pub(crate) content: u8,
    /// 0 for a plain key and 1 for a list of parts, and 2 more for a digest.
    pub(crate) key_kind: u8,
    pub(crate) key_length: u8,
    pub(crate) reserved: u8,
    pub(crate) bytes: [u8; CONTENT],
}

pub(crate) const FREE: u8 = 0;
pub(crate) const KEY: u8 = 1;
pub(crate) const PART: u8 = 2;
pub(crate) const NODE: u8 = 3;

/// The bytes before the lock. They change only while one process alone has the file open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Start {
    pub(crate) version: u32,
    /// SHA-256 of the name and the policies.
    pub(crate) identity: [u8; 32],
    pub(crate) boot_id: BootId,
    pub(crate) pid_namespace: u64,
    /// The C library and the size of its lock.
    pub(crate) lock_kind: u32,
}

pub(crate) const START_BYTES: usize = 80;

impl Start {
    pub(crate) fn to_bytes(self) -> [u8; START_BYTES] {
        let mut bytes = [0; START_BYTES];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..12].copy_from_slice(&self.version.to_le_bytes());
        bytes[16..48].copy_from_slice(&self.identity);
        bytes[48..64].copy_from_slice(&self.boot_id.0);
        bytes[64..72].copy_from_slice(&self.pid_namespace.to_le_bytes());
        bytes[72..76].copy_from_slice(&self.lock_kind.to_le_bytes());
        bytes
    }

    /// Returns `None` if the magic number does not match.
    pub(crate) fn read(bytes: &[u8; START_BYTES]) -> Option<Start> {
        let array = |at: usize| bytes[at..].first_chunk::<4>().map(|four| u32::from_le_bytes(*four));
        (bytes[..8] == MAGIC).then_some(Start {
            version: array(8)?,
            identity: *bytes[16..].first_chunk()?,
            boot_id: BootId(*bytes[48..].first_chunk()?),
            pid_namespace: u64::from_le_bytes(*bytes[64..].first_chunk()?),
            lock_kind: array(72)?,
        })
    }
}

const _: () = {
    use std::mem::{offset_of, size_of};
    assert!(size_of::<Slot>() == SLOT_BYTES && offset_of!(Slot, bytes) == SLOT_BYTES - CONTENT);
    assert!(offset_of!(State, max_identities) == 64 && offset_of!(State, saved_slot) == 128);
    assert!(STATE_AT + size_of::<State>() <= SLOTS_AT);
};
