use super::Report;
use ratelimit_any::{AsKey, Handle, Options, Policy};
use rustix::process::{Pid, Signal, kill_process};
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};
use std::fs::{self, Permissions};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;

fn url(path: &Path) -> String {
    format!("file://{}", path.display())
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Runs the CLI without root's right to ignore file modes.
fn unprivileged(path: &Path) -> Report {
    let run = || {
        // This affects only the programs that this thread starts.
        if rustix::process::geteuid().is_root() {
            remove_capability_from_bounding_set(CapabilitySet::DAC_OVERRIDE).unwrap();
        }
        Report::of(&url(path))
    };
    std::thread::scope(|scope| scope.spawn(run).join().unwrap())
}

#[test]
fn a_directory_in_use_is_fit_and_stays_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    set_mode(directory.path(), 0o700);
    let service = Handle::open("5/360d", "api", &url(directory.path())).unwrap();
    assert!(service.check("ada").wait().is_allowed());
    let contents = || Vec::from_iter(entries(directory.path()).iter().map(|file| fs::read(file).unwrap()));
    let before = contents();
    let report = Report::of(&url(directory.path()));
    report.expect("permissions", "ok", "writable").expect("write", "ok", "").expect("free_space", "ok", "B free");
    assert!(contents() == before);
}

#[test]
fn a_lock_fails_only_while_its_owner_is_dead_and_the_file_is_in_use() {
    let (directory, (sender, warnings)) = (tempfile::tempdir().unwrap(), mpsc::channel());
    let (url, policies) = (url(directory.path()), Policy::parse_stack("5/360d").unwrap());
    let options = Options::new().on_warning(move |text| _ = sender.send(text.to_owned()));
    let service = options.folder(directory.path()).name("api").open(&policies).unwrap();
    let path = entries(directory.path()).into_iter().find(|path| path.extension().unwrap() == "limits").unwrap();
    let file = fs::File::options().write(true).open(&path).unwrap();
    Report::of(&url).expect("lock", "ok", "");

    // The kernel does not know of this owner, so it does not release the lock, as under qemu-user.
    let mut owner = Command::new("sleep").arg("60").spawn().unwrap();
    let (futex_at, namespace_at) = (if cfg!(target_env = "musl") { 132 } else { 128 }, 64);
    file.write_all_at(&owner.id().to_le_bytes(), futex_at).unwrap();
    let running = Report::of(&url);
    kill_process(Pid::from_child(&owner), Signal::STOP).unwrap();
    let paused = Report::of(&url);
    owner.kill().unwrap();
    owner.wait().unwrap();
    running.expect("lock", "ok", "");
    paused.expect("lock", "ok", "");

    let before = fs::read(&path).unwrap();
    let report = Report::of(&url);
    report.expect("lock", "failed", path.file_name().unwrap().to_str().unwrap());
    assert!(fs::read(&path).unwrap() == before);
    let remedy = report.0.last().unwrap()["remedy"].as_str().unwrap();
    assert!(service.check("ada").wait().degraded);
    let warning = warnings.try_iter().last().unwrap();
    assert!(remedy.starts_with("stop all processes") && warning.contains(remedy), "{warning}");

    // A thread ID from another PID namespace proves nothing here.
    file.write_all_at(&[0; 8], namespace_at).unwrap();
    Report::of(&url).expect("lock", "unknown", "another container");
    file.write_all_at(&before, 0).unwrap();

    // The child of another test can have the file open until it calls `exec`.
    drop(service);
    assert!((0..100).any(|_| Report::of(&url).failed().is_empty()), "an unused file is reported");
    assert!(fs::read(&path).unwrap() == before);
}

#[test]
fn a_missing_directory_is_tested_in_its_parent_and_not_created() {
    let parent = tempfile::tempdir_in("/dev/shm").unwrap();
    let report = Report::of(&url(&parent.path().join("limits")));
    report.expect("permissions", "ok", "can create it").expect("write", "ok", "").expect(
        "persistence",
        "ok",
        "in memory",
    );
    Report::of(&url(&parent.path().join("app/limits"))).expect("permissions", "failed", "create the directory");
    assert_eq!(entries(parent.path()), [] as [PathBuf; 0]);
}

#[test]
fn what_the_user_cannot_write_fails() {
    let directory = tempfile::tempdir().unwrap();
    let (path, file) = (directory.path(), directory.path().join("api.limits"));
    set_mode(path, 0o500);
    unprivileged(path).expect("permissions", "failed", "Permission denied").expect("write", "unknown", "not run");
    unprivileged(&path.join("limits")).expect("permissions", "failed", "create the directory");
    set_mode(path, 0o700);
    fs::write(&file, "").unwrap();
    set_mode(&file, 0o400);
    unprivileged(path).expect("permissions", "failed", "cannot open api.limits");
    unprivileged(&file).expect("permissions", "failed", "is not a directory");
}

#[test]
fn a_directory_that_others_can_write_is_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    set_mode(directory.path(), 0o770);
    Report::of(&url(directory.path())).expect("permissions", "warning", "mode 770").expect("write", "ok", "");
}

#[test]
fn a_file_near_its_cap_is_a_warning_and_a_full_one_fails() {
    let (directory, policies) = (tempfile::tempdir().unwrap(), Policy::parse_stack("sliding 5/360d").unwrap());
    let open = |name| Options::new().max_identities(10).folder(directory.path()).name(name).open(&policies).unwrap();
    let (service, expired) = (open("api"), open("expired"));
    (0..10).for_each(|key| assert!(expired.decide([key].as_key(), 1, true, Some(1_000)).wait().unwrap().is_allowed()));
    (0..8).for_each(|key| assert!(service.check([key]).wait().is_allowed()));
    Report::of(&url(directory.path())).expect("capacity", "ok", "");
    assert!(service.check([8]).wait().is_allowed());
    Report::of(&url(directory.path())).expect("capacity", "warning", "has 9 of 10 keys");
    assert!(service.check([9]).wait().is_allowed() && !service.check([10]).wait().is_allowed());
    Report::of(&url(directory.path())).expect("capacity", "failed", "raise max_identities");
}

#[test]
fn a_file_in_use_with_another_time_is_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let _service =
        Options::new().folder(directory.path()).name("api").open(&Policy::parse_stack("5/day").unwrap()).unwrap();
    Report::of(&url(directory.path())).expect("clock", "ok", "");
    let path = entries(directory.path()).into_iter().find(|path| path.extension().unwrap() == "limits").unwrap();
    let (file, mut bytes) = (fs::File::options().read(true).write(true).open(path).unwrap(), [0; 8]);
    let unix_at_boot_at = 272;
    file.read_exact_at(&mut bytes, unix_at_boot_at).unwrap();
    file.write_all_at(&(u64::from_le_bytes(bytes) - 7_230_000).to_le_bytes(), unix_at_boot_at).unwrap();
    Report::of(&url(directory.path())).expect("clock", "warning", "is 2 h behind this machine");
}
