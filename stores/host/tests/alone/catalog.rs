//! The catalog of a name's policy strings. `stores/shared/tests/shared/catalog.rs` has the rules that all stores share.

use crate::common::Calls;
use crate::policies;
use ratelimit_any::{Handle, Options};
use ratelimit_core::driver::stack_text;
use ratelimit_host::catalog;
use ratelimit_shared::catalog::{Catalog, updated};
use ratelimit_shared::wall_clock_ms;
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

const DAY_MS: u64 = 86_400_000;
const OLD: &str = "fixed 100/minute; fixed 10000/month";
const NEW: &str = "fixed 200/minute; fixed 10000/month";
/// The catalog of the name `login` in version 1.
const FILE: &str = "login-42882135.catalog";
const FIXTURE: &str = include_str!("../data/version-1.catalog");

fn open(directory: &Path, limit: &str) -> (Handle, Receiver<String>) {
    let (sender, warnings) = channel();
    let options = Options::new().on_warning(move |text| _ = sender.send(text.to_owned()));
    (options.folder(directory).name("login").open_str(limit).unwrap(), warnings)
}

/// Makes two checks, and returns the catalog's warnings.
fn warnings_of((limiter, warnings): (Handle, Receiver<String>)) -> Vec<String> {
    assert!(limiter.allow("ada") && !limiter.check("ada").wait().degraded);
    warnings.try_iter().filter(|text| !text.ends_with("they have separate counters")).collect()
}

fn listed(directory: &Path) -> Vec<String> {
    catalog::read(directory, "login").unwrap().iter().map(|entry| stack_text(&entry.policies)).collect()
}

/// Pretends that the old limit was opened at another time.
fn backdate(directory: &Path, opened_ms: u64) {
    fs::write(directory.join(FILE), updated(&[], "login", &policies(OLD), opened_ms)).unwrap();
}

#[test]
fn an_edit_is_reported_even_if_the_old_limit_was_opened_long_ago_or_under_a_wrong_clock() {
    for opened_ms in [wall_clock_ms(), wall_clock_ms() - 90 * DAY_MS, wall_clock_ms() + 365 * DAY_MS] {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(warnings_of(open(directory.path(), OLD)), [""; 0]);
        backdate(directory.path(), opened_ms);
        let [warning] = &warnings_of(open(directory.path(), NEW))[..] else { panic!("not one warning") };
        assert!(warning.ends_with(&format!("write shared(\"{OLD}\", ...).with_limits(\"{NEW}\")")), "{warning}");
    }
}

#[test]
fn an_entry_lasts_while_its_file_is_open_and_not_after_it_is_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let idle = open(directory.path(), OLD);
    backdate(directory.path(), wall_clock_ms() - 90 * DAY_MS);
    assert_eq!(listed(directory.path()), [OLD]);
    drop(idle);
    assert_eq!(listed(directory.path()), [""; 0]);
    backdate(directory.path(), wall_clock_ms());
    assert_eq!(listed(directory.path()), [OLD]);
    fs::remove_file(crate::common::file(directory.path())).unwrap();
    assert_eq!(listed(directory.path()), [""; 0]);
}

#[test]
fn limits_that_a_program_opens_together_cause_no_warning_at_its_next_start() {
    let directory = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let (first, _second) = (open(directory.path(), OLD), open(directory.path(), NEW));
        assert_eq!(warnings_of(first), [""; 0]);
    }
}

#[test]
fn version_1_is_read_and_written() {
    let directory = tempfile::tempdir().unwrap();
    let (path, _in_use) = (directory.path().join(FILE), open(directory.path(), "bucket 10 + 1/hour"));
    fs::write(&path, FIXTURE).unwrap();
    assert_eq!(listed(directory.path()), ["bucket 10 + 1/hour"]);
    drop(open(directory.path(), NEW));
    let written = fs::read_to_string(path).unwrap();
    let written_ms = Catalog::parse(written.as_bytes()).unwrap().entries[0].last_used_ms;
    assert_eq!(written, FIXTURE.replace("1767225600000", &written_ms.to_string()));
}

#[test]
fn concurrent_writers_lose_no_entry() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    thread::scope(|scope| (1..=16).for_each(|limit| drop(scope.spawn(move || open(path, &format!("{limit}/day"))))));
    assert_eq!(listed(path).len(), 16);
}

#[test]
fn a_catalog_that_is_damaged_locked_or_no_file_is_no_failure() {
    let directory = tempfile::tempdir().unwrap();
    let (path, other) = (directory.path().join(FILE), directory.path().join("other"));
    fs::write(&other, "untouched").unwrap();
    std::os::unix::fs::symlink(&other, &path).unwrap();
    assert_eq!(warnings_of(open(directory.path(), OLD)), [""; 0]);
    assert_eq!(fs::read_to_string(other).unwrap(), "untouched");
    fs::remove_file(&path).unwrap();

    fs::write(&path, [0xff; 5000]).unwrap();
    assert!(catalog::list(directory.path()).unwrap_err().to_string().contains("is damaged"));
    assert_eq!((warnings_of(open(directory.path(), OLD)), listed(directory.path())), (vec![], vec![OLD.to_owned()]));

    let paused = File::open(&path).unwrap();
    flock(&paused, FlockOperation::LockShared).unwrap();
    assert_eq!(warnings_of(open(directory.path(), NEW)).len(), 1, "what cannot be written is still read");
    assert_eq!(listed(directory.path()), [OLD]);
}
