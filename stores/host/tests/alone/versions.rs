//! Files of each version of the format keep their counts.

use crate::common::{Calls, file, open};
use ratelimit_any::Handle;
use ratelimit_core::{Key, Kind};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::path::Path;
use tempfile::TempDir;

const STACK: &str = "sliding 60/hour; bucket 100 + 1/minute";
const START_MS: u64 = 1_000_000_000;

/// Returns a folder with the fixture of a version. With `is_from_here` it was last used since this machine started.
fn folder_with(version: u8, is_from_here: bool) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/data/version-{version}.limits"));
    // Another file of the same name and policies has the right file name, boot id and lock.
    drop(open(folder.path(), STACK, 4));
    let (path, mut bytes) = (file(folder.path()), fs::read(fixture).unwrap());
    assert_eq!(bytes[8], version);
    bytes[48..256].fill(7);
    if is_from_here {
        bytes[48..256].copy_from_slice(&fs::read(&path).unwrap()[48..256]);
    }
    fs::write(path, bytes).unwrap();
    folder
}

/// Returns the version of a folder's file, and whether a slot has a node of a tree.
fn format(folder: &TempDir) -> (u8, bool) {
    let bytes = fs::read(file(folder.path())).unwrap();
    (bytes[8], bytes[4_096..].chunks(128).any(|slot| slot[28] == 3))
}

fn assert_counts(limiter: &Handle) {
    // "ada" took a permit each 2 seconds up to here, so her log needs further slots.
    let ada = limiter.peek_at("ada", START_MS + 120_000, 1).unwrap();
    assert_eq!((ada.kind, ada.policy, ada.remaining, ada.at_ms), (Kind::Allowed, 0, 0, START_MS + 120_000));
    for cost in 2..=60 {
        let retry_ms = limiter.peek_at("ada", START_MS + 120_000, cost).unwrap().retry_after_ms;
        assert_eq!(retry_ms, Some(3_480_000 + (cost - 2) * 2_000));
    }
    assert_eq!(limiter.remaining_at(Key::parts(&["a", "b"]), START_MS), Ok(55));
    assert_eq!(limiter.remaining_at("x".repeat(65), START_MS), Ok(40));
}

#[test]
fn a_process_that_is_alone_reads_each_version_and_leaves_the_newest() {
    for (version, is_from_here) in [(1, false), (1, true), (2, false), (2, true)] {
        let folder = folder_with(version, is_from_here);
        for _ in 0..2 {
            let limiter = open(folder.path(), STACK, 4);
            assert_eq!((limiter.capabilities().max_identities().unwrap(), limiter.len()), (4, 3));
            assert_counts(&limiter);
            assert_eq!(format(&folder), (2, true));
            assert_eq!(fs::metadata(file(folder.path())).unwrap().len(), 16_384, "unused room is kept");
        }
    }
}

#[test]
fn a_conversion_that_was_begun_is_finished() {
    let folder = folder_with(1, true);
    let mut bytes = fs::read(file(folder.path())).unwrap();
    bytes[8] = 2;
    bytes[48..64].fill(0);
    fs::write(file(folder.path()), bytes).unwrap();
    assert_counts(&open(folder.path(), STACK, 4));
    assert_eq!(format(&folder), (2, true));
}

#[test]
fn version_1_stays_while_another_process_has_it_open() {
    let folder = folder_with(1, true);
    let other = File::open(file(folder.path())).unwrap();
    flock(&other, FlockOperation::LockShared).unwrap();
    let limiter = open(folder.path(), STACK, 100);
    assert_counts(&limiter);
    let later_ms = START_MS + 120_000;
    assert!((0..50).all(|second| limiter.check_at("bob", later_ms + second, 1).unwrap().is_allowed()));
    assert_eq!(limiter.check_at("eve", later_ms, 1).unwrap().kind, Kind::Saturated);
    assert_eq!(format(&folder), (1, false));

    drop((limiter, other));
    let limiter = open(folder.path(), STACK, 100);
    assert_counts(&limiter);
    assert_eq!((limiter.remaining_at("bob", later_ms), format(&folder)), (Ok(10), (2, true)));
}

#[test]
#[ignore = "manual: writes a fixture; only for a new version of the format"]
fn write_fixture() {
    assert!(std::env::var_os("RATELIMIT_WRITE").is_some(), "set RATELIMIT_WRITE=1 to overwrite the fixture");
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), STACK, 4);
    for second in (0..118).step_by(2) {
        assert!(limiter.check_at("ada", START_MS + second * 1_000, 1).unwrap().is_allowed());
    }
    assert!(limiter.check_at(Key::parts(&["a", "b"]), START_MS, 5).unwrap().is_allowed());
    assert!(limiter.check_at("x".repeat(65), START_MS, 20).unwrap().is_allowed());
    drop(limiter);
    let mut bytes = fs::read(file(folder.path())).unwrap();
    // What belongs to this machine: its boot id, namespace and lock.
    bytes[48..256].fill(0);
    fs::write(std::env::var_os("FIXTURE").expect("FIXTURE names the new file"), bytes).unwrap();
}
