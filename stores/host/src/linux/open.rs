//! Opens the file of a limit, and prepares it if no other process uses it.
//!
//! Each process holds a shared `flock` while it uses the file. A process that gets the exclusive one is the only user.

pub(crate) mod inspect;
#[cfg(test)]
mod tests;

use super::boot::{BootId, has_boot_time};
use super::catalog;
use super::layout::{SLOTS_AT, START_BYTES, Start, State, VERSION};
use super::map::{LOCK_KIND, Map};
use super::names::{stem, warn_of_other_policies};
use super::prepare::{prepare, warn_of_truncation};
use ratelimit_core::Records;
use ratelimit_core::driver::ignored_cap_warning;
use ratelimit_shared::{OpenError, Warner, above_standard_streams, identity};
use rustix::fs::{Access, FlockOperation, access, flock};
use std::fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::mem::offset_of;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long another process may take to open the file, and to release one that it does not use.
const OPENING: Duration = Duration::from_secs(5);
const RELEASING: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_millis(1);

/// The parameters of the limit being opened.
pub(crate) struct OpenRequest<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) name: &'a str,
    pub(crate) records: &'a Records,
    pub(crate) max_identities: u32,
    pub(crate) creates: bool,
    pub(crate) warner: &'a Warner,
}

/// Opens the file, or a separate one for this container if another container's processes are using it.
pub(crate) fn open(request: &OpenRequest<'_>) -> Result<Map, OpenError> {
    let folder = request.folder;
    if request.creates {
        create_directory(folder)?;
    }
    let identity = identity(request.name, request.records.policies());
    let this = this_process(identity).map_err(io_error("read", Path::new("/proc")))?;
    let stem = stem(request.name, &this.identity);
    let path = folder.join(format!("{stem}.limits"));
    // An operator's command counts nothing, and cannot know whether the service has several plans under the name.
    if request.creates {
        warn_of_other_policies(folder, request.name, &this.identity, request.warner);
    }
    match open_file(&path, this, request) {
        Err(OpenError::InUse { by: OTHER_NAMESPACE, .. }) => {
            let own = folder.join(format!("{stem}-{}.limits", this.pid_namespace));
            if !request.creates && !own.exists() {
                return Err(in_use(&path, OTHER_NAMESPACE));
            }
            let (path, place) = (path.display(), own.display());
            request
                .warner
                .warn(&format!("{path} is in use by another container, so this one has separate counters, in {place}"));
            open_file(&own, this, request)
        }
        result => result,
    }
}

/// Creates the directory if it is missing, and checks that limits can be opened in it. Creates no file.
///
/// # Errors
/// If the directory cannot be created, or this process may not write to it.
#[doc(hidden)]
pub fn prepare_directory(folder: &Path) -> Result<(), OpenError> {
    create_directory(folder)?;
    // With the dot, a path that is not a directory fails too.
    let checked = access(folder.join("."), Access::WRITE_OK | Access::EXEC_OK);
    checked.map_err(|error| io_error("write to", folder)(error.into()))
}

fn create_directory(folder: &Path) -> Result<(), OpenError> {
    match DirBuilder::new().mode(0o700).create(folder) {
        // By its path, because without permissions the directory cannot be opened.
        Ok(()) => undo_umask(fs::metadata(folder), 0o700, |mode| fs::set_permissions(folder, mode)),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(io_error("create the folder", folder)(error)),
    }
    Ok(())
}

const OTHER_NAMESPACE: &str = "processes of another container";

pub(crate) fn io_error(action: &'static str, path: &Path) -> impl Fn(io::Error) -> OpenError {
    move |source| OpenError::Io { action, path: path.to_owned(), source }
}

/// Returns the header that the file has while this process uses it.
fn this_process(identity: [u8; 32]) -> io::Result<Start> {
    Ok(Start {
        version: VERSION,
        identity,
        boot_id: BootId::read(),
        pid_namespace: fs::metadata("/proc/self/ns/pid")?.ino(),
        lock_kind: LOCK_KIND,
    })
}

fn open_file(path: &Path, this: Start, request: &OpenRequest<'_>) -> Result<Map, OpenError> {
    let began = Instant::now();
    let options = OpenOptions::new().read(true).write(true).create(request.creates).truncate(false).mode(0o600).clone();
    let was_empty = fs::metadata(path).is_ok_and(|metadata| metadata.len() == 0);
    loop {
        let file = above_standard_streams(|| options.open(path)).map_err(io_error("open", path))?;
        let tries = |operation| match flock(&file, operation) {
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(false),
            result => result.map(|()| true).map_err(|error| io_error("lock", path)(error.into())),
        };
        let is_alone = tries(FlockOperation::NonBlockingLockExclusive)?;
        let has_lock = is_alone || tries(FlockOperation::NonBlockingLockShared)?;
        // Somebody may have deleted the file since it was opened.
        let is_current = fs::metadata(path).is_ok_and(|now| file.metadata().is_ok_and(|own| own.ino() == now.ino()));
        if !has_lock || !is_current {
            if began.elapsed() > OPENING {
                return Err(in_use(path, "a process that has been opening it for 5 seconds"));
            }
        } else if is_alone {
            // Downgrade to a shared lock only after preparing, so that others never see a half-initialized file.
            let found = read_start(path, &file, &this)?;
            if found.is_none() {
                undo_umask(file.metadata(), 0o600, |mode| file.set_permissions(mode));
                // A file that another process has just created is empty too, but is not in the catalog yet.
                if was_empty && catalog::has_entry(request.folder, request.name, request.records.policies()) {
                    warn_of_truncation(path, 0, request);
                }
            }
            let map = prepare(path, file, found, this, request)?;
            if flock(map.file(), FlockOperation::NonBlockingLockShared).is_ok() {
                return Ok(map);
            }
        } else {
            // If nobody uses the file any more, this process is alone at its next attempt.
            let stays_in_use = began.elapsed() > RELEASING;
            // Without a boot ID, the header may be from before a reboot, and the other process may only be opening it too.
            let is_live = |start: &Start| start.boot_id.is_same(this.boot_id).unwrap_or_else(|| has_boot_time(&file));
            match shareable(read_start(path, &file, &this)?, &this) {
                Ok(start) if stays_in_use || is_live(&start) => {
                    let map = Map::new(file, path, start.version).map_err(io_error("map", path))?;
                    warn_of_ignored_cap(&map, request).map_err(io_error("read", path))?;
                    return Ok(map);
                }
                Err(by) if stays_in_use => return Err(in_use(path, by)),
                // The file is closed before the pause, or it would be in use by this process.
                _ => drop(file),
            }
        }
        std::thread::sleep(PAUSE);
    }
}

/// Warns if the file that this process joins has another `max_identities`. An operator's command asks for none.
fn warn_of_ignored_cap(map: &Map, request: &OpenRequest<'_>) -> io::Result<()> {
    let kept = u32::from_le_bytes(map.constant(offset_of!(State, max_identities))?);
    if request.creates && kept != request.max_identities {
        request.warner.warn(&ignored_cap_warning(request.name, request.max_identities.into(), kept.into()));
    }
    Ok(())
}

/// Gives the owner of a new file or directory the permissions that the umask has removed. Other processes need them.
pub(crate) fn undo_umask(metadata: io::Result<Metadata>, needed: u32, set: impl FnOnce(Permissions) -> io::Result<()>) {
    if let Some(mode) = metadata.ok().map(|metadata| metadata.mode()).filter(|mode| mode & needed != needed) {
        // Some file systems have no permissions.
        let _ = set(Permissions::from_mode(mode | needed));
    }
}

fn in_use(path: &Path, by: &'static str) -> OpenError {
    OpenError::InUse { path: path.to_owned(), by }
}

/// Returns the header if this process can share the lock with the file's users, and otherwise who they are.
fn shareable(start: Option<Start>, this: &Start) -> Result<Start, &'static str> {
    let start = start.filter(|start| start.boot_id != BootId::UNFINISHED);
    let start = start.ok_or("a process that does not get it ready")?;
    if start.boot_id.is_same(this.boot_id) == Some(false) {
        Err("another machine")
    } else if start.lock_kind != this.lock_kind {
        Err("processes with another C library or word size")
    } else if start.pid_namespace != this.pid_namespace {
        Err(OTHER_NAMESPACE)
    } else {
        Ok(start)
    }
}

/// Reads the header, or returns `None` if the file is new.
fn read_start(path: &Path, file: &File, this: &Start) -> Result<Option<Start>, OpenError> {
    let mut bytes = [0; START_BYTES];
    let length = file.metadata().map_err(io_error("read", path))?.len();
    if length >= START_BYTES as u64 {
        file.read_exact_at(&mut bytes, 0).map_err(io_error("read", path))?;
    }
    if length == 0 || (length >= SLOTS_AT as u64 && bytes == [0; START_BYTES]) {
        return Ok(None);
    }
    match Start::read(&bytes) {
        Some(start) if start.version > VERSION => {
            Err(OpenError::NewerVersion { path: path.to_owned(), version: start.version })
        }
        Some(start) if start.version > 0 && start.identity == this.identity => Ok(Some(start)),
        _ => Err(OpenError::ForeignFile { path: path.to_owned() }),
    }
}
