//! Tells whether a file's header was written since this machine booted. If not, its lock and its clock are stale.

use super::clock::boot_ms;
use super::layout::{STATE_AT, State};
use ratelimit_shared::wall_clock_ms;
use std::fs::{self, File};
use std::mem::offset_of;
use std::os::unix::fs::FileExt;

/// The boot ID in a header. The kernel's is a version 4 UUID, so it equals neither constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BootId(pub(crate) [u8; 16]);

/// How much two readings of the boot time may differ. A reboot takes longer.
const TOLERANCE_MS: u64 = 1_000;

impl BootId {
    /// Marks a file whose keys are being validated.
    pub(crate) const UNFINISHED: BootId = BootId([0; 16]);
    /// Stands in for an ID that the process cannot read, as with systemd's `ProcSubset=pid`.
    pub(crate) const UNKNOWN: BootId = BootId([0xff; 16]);

    pub(crate) fn read() -> BootId {
        let text = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        u128::from_str_radix(&text.trim().replace('-', ""), 16).map_or(BootId::UNKNOWN, |id| BootId(id.to_be_bytes()))
    }

    /// Returns whether both IDs name the same boot, or `None` if one is unknown.
    pub(crate) fn is_same(self, other: BootId) -> Option<bool> {
        (self != BootId::UNKNOWN && other != BootId::UNKNOWN).then_some(self == other)
    }
}

/// Returns whether a file has this machine's boot time. That is also false if the system time was changed since.
pub(crate) fn has_boot_time(file: &File) -> bool {
    let (mut bytes, at) = ([0; 8], STATE_AT + offset_of!(State, unix_at_boot_ms));
    file.read_exact_at(&mut bytes, at as u64).is_ok()
        && u64::from_le_bytes(bytes).abs_diff(wall_clock_ms().saturating_sub(boot_ms())) <= TOLERANCE_MS
}
