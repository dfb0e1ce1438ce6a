//! Processes with and without a boot ID use one file.

use super::{OpenRequest, RELEASING, identity, open_file, this_process};
use crate::linux::boot::{BootId, has_boot_time};
use crate::linux::layout::{STATE_AT, Start, State};
use crate::linux::lock_wait::LockWait;
use crate::linux::map::Map;
use ratelimit_core::{Policy, Records};
use ratelimit_shared::{OpenError, Warner, default_settings};
use std::mem::offset_of;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

const KNOWN: BootId = BootId([7; 16]);
const MIXED: [[BootId; 2]; 3] = [[KNOWN, BootId::UNKNOWN], [BootId::UNKNOWN, KNOWN], [BootId::UNKNOWN; 2]];

fn open(folder: &Path, boot_id: BootId) -> Result<Map, OpenError> {
    let records = Records::new(&Policy::parse_stack("5/minute").unwrap()).unwrap();
    let warner = Warner::from(&default_settings());
    let request =
        OpenRequest { folder, name: "test", records: &records, max_identities: 9, creates: true, warner: &warner };
    let this = this_process(identity(request.name, request.records.policies())).unwrap();
    open_file(&folder.join("test.limits"), Start { boot_id, ..this }, &request)
}

#[test]
fn they_share_the_lock() {
    for ids in MIXED {
        let folder = tempfile::tempdir().unwrap();
        let [first, second] = ids.map(|id| open(folder.path(), id).unwrap());
        let _locked = first.lock(&mut LockWait::new(Duration::ZERO)).unwrap();
        assert!(second.lock(&mut LockWait::new(Duration::ZERO)).is_err());
    }
}

/// Validating the keys also truncates free slots, which shows here that it ran.
#[test]
fn keys_are_validated_unless_a_reboot_is_ruled_out() {
    for [before, after] in MIXED.into_iter().chain([[KNOWN; 2]]) {
        let folder = tempfile::tempdir().unwrap();
        open(folder.path(), before).unwrap().file().set_len(1 << 16).unwrap();
        let length = open(folder.path(), after).unwrap().file().metadata().unwrap().len();
        assert_eq!(length == 1 << 16, [before, after] == [KNOWN; 2], "{before:?} {after:?}");
    }
}

#[test]
fn a_file_with_another_boot_time_is_joined_only_if_it_stays_in_use() {
    for [before, after] in MIXED {
        let folder = tempfile::tempdir().unwrap();
        let first = open(folder.path(), before).unwrap();
        assert!(has_boot_time(first.file()));
        first.file().write_all_at(&[0; 8], (STATE_AT + offset_of!(State, unix_at_boot_ms)) as u64).unwrap();
        let began = Instant::now();
        open(folder.path(), after).unwrap();
        assert!(began.elapsed() > RELEASING, "it did not wait to become the only user");
    }
}

#[test]
fn a_file_that_was_left_unfinished_is_not_joined() {
    let folder = tempfile::tempdir().unwrap();
    let first = open(folder.path(), KNOWN).unwrap();
    first.file().write_all_at(&BootId::UNFINISHED.0, 48).unwrap();
    assert!(matches!(open(folder.path(), BootId::UNKNOWN), Err(OpenError::InUse { .. })));
}
