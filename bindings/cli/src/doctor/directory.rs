//! The checks of a file store's directory.

use super::examine::{round_trip, test_write};
use super::report::{Finding, Report, Section, Status};
use crate::text::{bytes, list};
use ratelimit_any::Options;
use rustix::fs::{Access, access, statfs, statvfs};
use rustix::process::getuid;
use std::hash::{BuildHasher, RandomState};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

/// The size of a new file, and of one with the default of 100,000 keys.
const NEW_FILE_BYTES: u64 = 16 * 1024;
const FULL_FILE_BYTES: u64 = 13_000_000;

/// File system types, from `statfs(2)`: tmpfs and ramfs; NFS, SMB, CIFS, SMB2 and Ceph.
const IN_MEMORY: [i128; 2] = [0x0102_1994, 0x8584_58f6];
const ON_NETWORK: [i128; 5] = [0x6969, 0x517b, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400];

pub(super) fn examine(path: &Path) -> Report {
    // The limiter creates the last component of the path. If an operator did, the service might not get access.
    let is_missing = fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
    let existing = path.parent().filter(|_| is_missing).unwrap_or(path);
    let permissions = permissions(existing, is_missing);
    let (write, time) = match (permissions.status != Status::Failed).then(|| write(existing)) {
        None => (Finding::not_run(), Finding::not_run()),
        Some(Ok(time)) => (Finding::ok("a test file was written and deleted"), round_trip(time)),
        Some(Err(cause)) => {
            (Finding::failed(cause, "free some space, or choose another directory"), Finding::not_run())
        }
    };
    let persistence = statfs(existing).map_or_else(|_| Finding::not_run(), |system| persistence(system.f_type.into()));
    let free_space = statvfs(existing).map_or_else(
        |_| Finding::not_run(),
        |disk| free_space((disk.f_blocks > 0).then(|| disk.f_bavail.saturating_mul(disk.f_frsize))),
    );
    let is_listed = is_missing || fs::read_dir(path).is_ok();
    #[cfg(target_endian = "little")]
    let [clock, capacity] =
        if is_listed { super::files::examine(limit_files(path)) } else { [Finding::not_run(), Finding::not_run()] };
    let findings = vec![
        ("permissions", permissions),
        ("write", write),
        ("round_trip", time),
        ("persistence", persistence),
        ("free_space", free_space),
        #[cfg(target_endian = "little")]
        ("clock", clock),
        #[cfg(target_endian = "little")]
        ("capacity", capacity),
        #[cfg(target_endian = "little")]
        ("lock", if is_listed { lock(path) } else { Finding::not_run() }),
    ];
    let store = format!("file://{}", path.display());
    Report { sections: vec![Section { target: store.clone(), findings }], store }
}

/// Checks the store's directory, or its parent if it `is_missing`.
fn permissions(directory: &Path, is_missing: bool) -> Finding {
    let (shown, user) = (directory.display(), format!("user {}", getuid().as_raw()));
    let create = "create the directory, with the service's user as its owner";
    let metadata = match fs::metadata(directory) {
        Ok(metadata) if metadata.is_dir() => metadata,
        Ok(_) => return Finding::failed(format!("{shown} is not a directory"), "choose another path"),
        Err(error) => return Finding::failed(format!("{shown}: {error}"), create),
    };
    if let Err(error) = access(directory, Access::WRITE_OK | Access::EXEC_OK) {
        let remedy = if is_missing { create } else { "make the service's user its owner, on a writable file system" };
        return Finding::failed(format!("{user} cannot write to {shown}: {error}"), remedy);
    }
    if is_missing {
        return Finding::ok(format!("the directory does not exist yet, and {user} can create it"));
    }
    let closed: Vec<_> = limit_files(directory)
        .filter(|file| access(file.path(), Access::READ_OK | Access::WRITE_OK).is_err())
        .map(|file| file.file_name().to_string_lossy().into_owned())
        .collect();
    if !closed.is_empty() {
        Finding::failed(format!("{user} cannot open {}", list(&closed)), "make the service's user their owner")
    } else if metadata.mode() & 0o022 != 0 {
        let detail = format!("other users can write to the directory (mode {:o})", metadata.mode() & 0o7777);
        Finding::warning(detail, "give the service a directory of its own, with mode 700")
    } else {
        Finding::ok(format!("writable by {user}"))
    }
}

fn limit_files(directory: &Path) -> impl Iterator<Item = fs::DirEntry> {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    files.filter(|file| file.path().extension().is_some_and(|extension| extension == "limits"))
}

#[cfg(target_endian = "little")]
fn lock(directory: &Path) -> Finding {
    let (mut stuck, mut warning, mut otherwise) = (Vec::new(), String::new(), Finding::ok("no lock is stuck"));
    for file in limit_files(directory) {
        let name = file.file_name().to_string_lossy().into_owned();
        match ratelimit_host::stuck_lock(&file.path()) {
            Ok(None) => {}
            Ok(Some(text)) => {
                stuck.push(name);
                warning = text;
            }
            Err(error) => {
                otherwise =
                    Finding::unknown(format!("{name}: {error}"), "run doctor where the service runs, as its user")
            }
        }
    }
    let failed = |(cause, remedy)| Finding::failed(format!("{}: {cause}", list(&stuck)), remedy);
    warning.split_once("; ").map_or(otherwise, failed)
}

/// Runs a limiter in a temporary subdirectory, and returns how long a call takes.
fn write(directory: &Path) -> Result<Duration, String> {
    let own = directory.join(format!(".ratelimit-doctor-{:x}", RandomState::new().hash_one(0)));
    fs::create_dir(&own).map_err(|error| format!("cannot create {}: {error}", own.display()))?;
    let time = test_write(Options::new().folder(&own)).map(|handle| {
        let start = Instant::now();
        let _ = handle.peek("").wait();
        start.elapsed()
    });
    fs::remove_dir_all(&own).map_err(|error| format!("cannot delete {}: {error}", own.display()))?;
    time
}

/// The width and sign of a file system's type depend on the platform, so only its low 32 bits are compared.
fn persistence(file_system: i128) -> Finding {
    let file_system = file_system & 0xffff_ffff;
    if ON_NETWORK.contains(&file_system) {
        Finding::failed("a network file system cannot share the lock", "choose a local directory, or use Redis")
    } else if IN_MEMORY.contains(&file_system) {
        Finding::ok("in memory, so counters survive a restart of the service, but not a reboot")
    } else {
        Finding::ok("on disk, so counters last as long as the directory")
    }
}

fn free_space(free_bytes: Option<u64>) -> Finding {
    let Some(free_bytes) = free_bytes else {
        return Finding::unknown("the file system does not report its size", "allow 13 MB for each 100,000 keys");
    };
    let detail = format!("{} free", bytes(free_bytes));
    let remedy = "100,000 keys take 13 MB, so free some space or use a larger file system";
    match free_bytes {
        ..NEW_FILE_BYTES => Finding::failed(detail, remedy),
        NEW_FILE_BYTES..FULL_FILE_BYTES => Finding::warning(detail, remedy),
        FULL_FILE_BYTES.. => Finding::ok(detail),
    }
}

#[cfg(test)]
mod tests {
    use super::{Status, free_space, persistence};

    #[test]
    fn space_for_no_file_fails_and_for_few_keys_warns() {
        let statuses = [None, Some(16_383), Some(16_384), Some(13_000_000)].map(|bytes| free_space(bytes).status);
        assert_eq!(statuses, [Status::Unknown, Status::Failed, Status::Warning, Status::Ok]);
    }

    #[test]
    fn a_network_file_system_fails() {
        let (nfs, cifs_on_32_bits, ext4) = (0x6969, 0xff53_4d42_u32.cast_signed().into(), 0xef53);
        let statuses = [nfs, cifs_on_32_bits, ext4].map(|file_system| persistence(file_system).status);
        assert_eq!(statuses, [Status::Failed, Status::Failed, Status::Ok]);
    }
}
