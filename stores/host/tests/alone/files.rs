//! Folders and files that cannot be used, or were changed.

use crate::common::{BUCKET, Calls, LOG, file, open, options};
use ratelimit_any::{OpenError, Options};
use ratelimit_core::Kind;
use std::fs::{self, File, Permissions};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

fn error(folder: &Path) -> OpenError {
    options(folder, "test").open_str(BUCKET).expect_err("the file can be used")
}

/// Returns the folder of a limiter from which "ada" took one permit.
fn used_folder() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    assert!(open(folder.path(), BUCKET, 100).allow("ada"));
    let file = file(folder.path());
    (folder, file)
}

#[test]
fn a_folder_or_file_that_cannot_be_used_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let missing = folder.path().join("missing/limits");
    assert!(error(&missing).to_string().starts_with(&format!("cannot create the folder {}: ", missing.display())));
    let created = folder.path().join("limits");
    drop(open(&created, BUCKET, 100));
    assert_eq!(fs::metadata(&created).unwrap().mode() & 0o777, 0o700);
    assert_eq!(fs::metadata(file(&created)).unwrap().mode() & 0o777, 0o600);
    assert!(matches!(options(&created, "").open_str(BUCKET), Err(OpenError::EmptyName)));
    assert!(matches!(options(&created, "test").open(&[]), Err(OpenError::Config(_))));
    assert!(matches!(
        Options::new().max_identities(0).folder(&created).name("test").open_str(BUCKET),
        Err(OpenError::Config(_))
    ));
}

#[test]
fn a_folder_without_write_permission_is_an_error() {
    let (folder, file) = used_folder();
    let before = fs::read(&file).unwrap();
    for (mode, file_mode) in [(0o755, 0o444), (0o555, 0o444)] {
        fs::set_permissions(&file, Permissions::from_mode(file_mode)).unwrap();
        fs::set_permissions(folder.path(), Permissions::from_mode(mode)).unwrap();
        let path = folder.path();
        let error = std::thread::scope(|scope| {
            let without_rights = || {
                // Only this thread gives up the rights of root, which may write everywhere.
                if rustix::process::geteuid().is_root() {
                    rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(65_534)).unwrap();
                }
                error(path).to_string()
            };
            scope.spawn(without_rights).join().unwrap()
        });
        assert!(error.starts_with("cannot open ") && error.contains("Permission denied"), "{error}");
    }
    fs::set_permissions(folder.path(), Permissions::from_mode(0o700)).unwrap();
    assert!(fs::read(&file).unwrap() == before, "the file was changed");
}

#[test]
fn a_file_of_another_program_or_a_newer_version_is_left_alone() {
    let (folder, file) = used_folder();
    for (at, bytes, says) in
        [(0, b"SQLite f", "is not a file of this limit"), (8, &[3, 0, 0, 0, 0, 0, 0, 0], "has format 3")]
    {
        let mut content = fs::read(&file).unwrap();
        let good = content.clone();
        content[at..at + bytes.len()].copy_from_slice(bytes);
        fs::write(&file, &content).unwrap();
        let error = error(folder.path()).to_string();
        assert!(error.contains(says), "{error}");
        assert!(fs::read(&file).unwrap() == content, "the file was changed");
        fs::write(&file, good).unwrap();
    }
    fs::write(&file, "a short text").unwrap();
    assert!(matches!(error(folder.path()), OpenError::ForeignFile { .. }));
}

#[test]
fn a_file_is_shared_only_by_processes_that_can_share_its_lock() {
    let (folder, file) = used_folder();
    let limiter = open(folder.path(), BUCKET, 100);
    let bytes = File::options().write(true).open(&file).unwrap();
    // As if another machine, or a process with another C library, had the file open.
    for (at, says) in [(48, "another machine"), (72, "another C library")] {
        let mut old = [0; 4];
        File::open(&file).unwrap().read_exact_at(&mut old, at).unwrap();
        bytes.write_all_at(&[1, 2, 3, 4], at).unwrap();
        let error = error(folder.path()).to_string();
        assert!(error.contains(says), "{error}");
        bytes.write_all_at(&old, at).unwrap();
    }
    // As if a process of another container had it open.
    bytes.write_all_at(&[1, 2, 3, 4], 64).unwrap();
    let other = open(folder.path(), BUCKET, 100);
    assert_eq!((limiter.remaining("ada").wait().unwrap(), other.remaining("ada").wait().unwrap()), (9_999, 10_000));
    drop((limiter, other));
    assert_eq!(
        open(folder.path(), BUCKET, 100).remaining("ada").wait().unwrap(),
        9_999,
        "the old file is not continued"
    );
}

#[test]
fn a_damaged_file_ends_no_process_and_keeps_whole_keys() {
    let (random, seed) = (BuildHasherDefault::<DefaultHasher>::new(), ratelimit_testkit::seed());
    println!("RATELIMIT_SEED={seed}");
    for limit in [BUCKET, LOG] {
        let folder = tempfile::tempdir().unwrap();
        let limiter = open(folder.path(), limit, 200);
        (0..150).for_each(|key| assert!((0..60).all(|_| limiter.allow(format!("key-{key}")))));
        drop(limiter);
        let path = file(folder.path());
        let good = fs::read(&path).unwrap();
        for round in 0..40_u64 {
            let mut bytes = good.clone();
            for place in 0..20_u64 {
                let number = random.hash_one((seed, round, place));
                // Everything after the first bytes, which say whose file it is.
                let at = 80 + usize::try_from(number >> 8).unwrap() % (bytes.len() - 88);
                bytes[at..at + 8].copy_from_slice(&random.hash_one(number).to_le_bytes());
            }
            fs::write(&path, bytes).unwrap();
            let limiter = open(folder.path(), limit, 200);
            let whole =
                (0..150).filter(|key| limiter.peek(format!("key-{key}")).wait().unwrap().remaining < 9_990).count();
            assert!(whole >= 100, "round {round}: {whole} keys are left");
            assert!((0..300).all(|key| !limiter.check(format!("new-{key}")).wait().degraded));
            assert!(limiter.len() <= 200);
        }
        fs::write(&path, &good[..good.len() / 2]).unwrap();
        assert!(open(folder.path(), limit, 200).len() > 50);
    }
}

/// Opens a limit, and returns its number of keys and its warnings.
fn keys_and_warnings(folder: &Path) -> (u64, Vec<String>) {
    let (sender, warnings) = mpsc::channel();
    let options = options(folder, "test").on_warning(move |text| sender.send(text.to_owned()).unwrap());
    let limiter = options.open_str(BUCKET).unwrap();
    (limiter.len(), warnings.try_iter().collect())
}

#[test]
fn a_truncated_file_keeps_its_whole_keys_and_is_reported_once() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), BUCKET, 100);
    (0..50).for_each(|key| assert!(limiter.allow(format!("key-{key}"))));
    drop(limiter);
    let path = file(folder.path());
    let good = fs::read(&path).unwrap();
    // The header has 4,096 bytes, and a slot 128. The first slot is never used.
    let end_of = |keys: usize| 4_096 + 128 * (keys + 1);
    for (length, kept) in
        [(0, 0), (80, 0), (300, 0), (4_096, 0), (end_of(1) - 1, 0), (end_of(1), 1), (end_of(50) - 1, 49)]
    {
        fs::write(&path, &good[..length]).unwrap();
        let (keys, warnings) = keys_and_warnings(folder.path());
        let says = format!("{} was truncated to {length} bytes, so ", path.display());
        assert!(warnings.len() == 1 && warnings[0].starts_with(&says), "{length}: {warnings:?}");
        assert_eq!((keys, keys_and_warnings(folder.path())), (kept, (kept, vec![])), "{length}");
    }
    fs::write(&path, &good[..end_of(50)]).unwrap();
    assert_eq!(keys_and_warnings(folder.path()), (50, vec![]), "only free slots are missing");
}

#[test]
fn a_new_file_is_not_reported_as_truncated() {
    let (folder, file) = used_folder();
    fs::remove_file(&file).unwrap();
    assert_eq!(keys_and_warnings(folder.path()), (0, vec![]));
    // As if another process had just created it.
    let other = tempfile::tempdir().unwrap();
    File::create(other.path().join(file.file_name().unwrap())).unwrap();
    assert_eq!(keys_and_warnings(other.path()), (0, vec![]));
}

/// Such a file is not checked when it is opened, so the calls meet the damage.
#[test]
fn damage_to_any_word_leaves_the_file_usable() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), LOG, 10);
    let taken: Vec<_> = (0..30).map(|time| limiter.check_at("ada", time, 9).unwrap()).collect();
    assert!(limiter.check_at("bob", 30, 7).unwrap().is_allowed());
    drop(limiter);
    let path = file(folder.path());
    let (good, writer) = (fs::read(&path).unwrap(), File::options().write(true).open(&path).unwrap());
    // The state, and the slots of "ada" and her tree.
    for at in (256..384).chain(4_096 + 128..4_096 + 6 * 128).step_by(4) {
        for word in [0, 2, 25, u32::MAX] {
            writer.write_all_at(&good, 0).unwrap();
            writer.write_all_at(&word.to_le_bytes(), at).unwrap();
            let limiter = open(folder.path(), LOG, 10);
            limiter.refund_at("ada", &taken[3], 40).unwrap();
            for (time, cost) in [(40, 200), (41, 1), (86_400_010, 200), (86_400_020, 1)] {
                assert!(!limiter.check_at("ada", time, cost).unwrap().degraded, "{word} at {at}");
            }
            assert!(writer.metadata().unwrap().len() <= good.len() as u64, "{word} at {at}");
            // Not the time of the last sweep, the slot to restore, or a link that may lead to "bob".
            if ![288, 292, 348].contains(&at) && (at < 4_096 || at % 128 > 4) {
                assert_eq!(limiter.remaining_at("bob", 86_400_020), Ok(293), "{word} at {at}");
            }
        }
    }
}

#[test]
fn processes_that_count_apart_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let warnings = Arc::new(Mutex::new(Vec::new()));
    let opened = |limit, max_identities| {
        let warnings = Arc::clone(&warnings);
        let warn = move |text: &str| warnings.lock().unwrap().push(text.to_owned());
        Options::new()
            .max_identities(max_identities)
            .on_warning(warn)
            .folder(folder.path())
            .name("test")
            .open_str(limit)
            .unwrap()
    };
    let first = opened(BUCKET, 100);
    let second = opened(BUCKET, 100);
    assert!(warnings.lock().unwrap().is_empty(), "{warnings:?}");
    let other = opened(LOG, 100);
    assert!(warnings.lock().unwrap().pop().is_some_and(|text| text.ends_with("they have separate counters")));
    assert!(first.allow("ada") && first.allow("bob") && other.allow("ada"));
    drop((first, second, other));
    drop(opened(BUCKET, 1));
    assert!(warnings.lock().unwrap().pop().is_some_and(|text| text.contains("stays 100, because there are 2 keys")));
    assert!(warnings.lock().unwrap().is_empty(), "{warnings:?}");
}

#[test]
fn another_cap_takes_effect_when_a_process_is_alone() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), BUCKET, 10);
    (0..8).for_each(|key| assert!(limiter.allow(format!("key-{key}"))));
    assert_eq!(open(folder.path(), BUCKET, 1_000).capabilities().max_identities().unwrap(), 10, "the file is in use");
    drop(limiter);
    for (asked, expected) in [(1_000, 1_000), (5, 1_000), (8, 8)] {
        let limiter = open(folder.path(), BUCKET, asked);
        assert_eq!((limiter.capabilities().max_identities().unwrap(), limiter.len()), (expected, 8));
        assert!((0..8).all(|key| limiter.remaining(format!("key-{key}")).wait().unwrap() == 9_999));
        assert_eq!(
            limiter.peek("new").wait().unwrap().kind,
            if expected == 8 { Kind::Saturated } else { Kind::Allowed }
        );
    }
}

#[test]
fn a_batch_is_checked_at_one_time() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = options(folder.path(), "batch").open_str("2/hour").unwrap();
    let decisions = limiter.check_many(&["ada", "bob", "ada", "ada"], 1).wait().unwrap();
    let allowed: Vec<_> = decisions.iter().map(ratelimit_core::Decision::is_allowed).collect();
    assert_eq!(allowed, [true, true, true, false]);
    assert!(decisions.iter().all(|decision| decision.at_ms == decisions[0].at_ms && !decision.degraded));
}

#[test]
fn a_deleted_file_is_reported_once_and_keeps_counting() {
    let parent = tempfile::tempdir().unwrap();
    let (sender, warnings) = mpsc::channel();
    let [deleted, kept] = ["deleted", "kept"].map(|folder| {
        let sender = sender.clone();
        let options = Options::new().on_warning(move |text| sender.send(text.to_owned()).unwrap());
        options.folder(parent.path().join(folder)).name("login").open_str(BUCKET).unwrap()
    });
    let folder = parent.path().join("deleted");
    fs::remove_dir_all(&folder).unwrap();
    for remaining in [9_999, 9_998] {
        // A check looks at its file once a second.
        std::thread::sleep(Duration::from_millis(1_050));
        assert_eq!([deleted.check("ada").wait().remaining, kept.check("ada").wait().remaining], [remaining; 2]);
    }
    let warnings: Vec<_> = warnings.try_iter().collect();
    let says = format!("the file of \"login\" in {} has been deleted", folder.display());
    assert!(warnings.len() == 1 && warnings[0].starts_with(&says), "{warnings:?}");
}
