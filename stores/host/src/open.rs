//! Opens the file of a limit, and prepares it if no other process uses it.
//!
//! Each process has a shared `flock` on the file as long as it uses it. A process that gets the exclusive one is alone:
//! it checks every slot, creates the lock again and reads Unix time.

use crate::clock::{boot_ms, unix_ms};
use crate::layout::{KEY, PART, SLOT_BYTES, SLOTS_AT, START_BYTES, STATE_AT, Slot, Start, State, VERSION};
use crate::map::{LOCK_KIND, Map, allocate};
use crate::names::{stem, warn_of_other_policies};
use crate::patience::Patience;
use crate::table::Table;
use ratelimit_core::Records;
use ratelimit_shared::{OpenError, Warner, identity};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::mem::offset_of;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long another process may take to open the file, and to release one that it does not use.
const OPENING: Duration = Duration::from_secs(5);
const RELEASING: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_millis(1);
/// Nobody else uses the lock while the file is prepared.
const AT_ONCE: Duration = Duration::from_secs(1);

/// What is opened.
pub(crate) struct Request<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) name: &'a str,
    pub(crate) records: &'a Records,
    pub(crate) max_identities: u32,
    pub(crate) warner: &'a Warner,
}

/// Opens the file, or one of its own for this container if processes of another one use it.
pub(crate) fn open(request: &Request<'_>) -> Result<Map, OpenError> {
    let folder = request.folder;
    match DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            return Err(io_error("create the folder", folder)(error));
        }
        _ => {}
    }
    let this = this_process(request).map_err(io_error("read", Path::new("/proc")))?;
    let stem = stem(request.name, &this.identity);
    let path = folder.join(format!("{stem}.limits"));
    warn_of_other_policies(folder, request.name, &this.identity, request.warner);
    match open_file(&path, this, request) {
        Err(OpenError::InUse { by: OTHER_NAMESPACE, .. }) => {
            let own = folder.join(format!("{stem}-{}.limits", this.pid_namespace));
            let (path, place) = (path.display(), own.display());
            request
                .warner
                .warn(&format!("{path} is in use by another container, so this one counts apart, in {place}"));
            open_file(&own, this, request)
        }
        result => result,
    }
}

const OTHER_NAMESPACE: &str = "processes of another container";

fn io_error(action: &'static str, path: &Path) -> impl Fn(io::Error) -> OpenError {
    move |source| OpenError::Io { action, path: path.to_owned(), source }
}

/// Returns what the file says while this process uses it.
fn this_process(request: &Request<'_>) -> io::Result<Start> {
    let boot_id = fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
    let boot_id = u128::from_str_radix(&boot_id.trim().replace('-', ""), 16).map_err(io::Error::other)?;
    Ok(Start {
        version: VERSION,
        identity: identity(request.name, request.records.policies()),
        boot_id: boot_id.to_be_bytes(),
        pid_namespace: fs::metadata("/proc/self/ns/pid")?.ino(),
        lock_kind: LOCK_KIND,
    })
}

fn open_file(path: &Path, this: Start, request: &Request<'_>) -> Result<Map, OpenError> {
    let began = Instant::now();
    let options = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).clone();
    loop {
        let file = options.open(path).map_err(io_error("open", path))?;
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
            // The others see the file when it is ready: from now on this process shares it.
            let map = prepare(path, file, this, request)?;
            if flock(map.file(), FlockOperation::NonBlockingLockShared).is_ok() {
                return Ok(map);
            }
        } else {
            match read_start(path, &file, &this)?.filter(|start| difference(start, &this).is_none()) {
                Some(_) => return Map::new(file).map_err(io_error("map", path)),
                // If nobody uses the file any more, this process is alone at its next attempt.
                None if began.elapsed() > RELEASING => {
                    let by = read_start(path, &file, &this)?.and_then(|start| difference(&start, &this));
                    return Err(in_use(path, by.unwrap_or("a process that does not get it ready")));
                }
                // The file is closed before the pause, or it would be in use by this process.
                None => drop(file),
            }
        }
        std::thread::sleep(PAUSE);
    }
}

fn in_use(path: &Path, by: &'static str) -> OpenError {
    OpenError::InUse { path: path.to_owned(), by }
}

/// Returns why a process cannot share the lock with those that use the file.
fn difference(start: &Start, this: &Start) -> Option<&'static str> {
    if start.boot_id != this.boot_id {
        Some("another machine")
    } else if start.lock_kind != this.lock_kind {
        Some("processes with another C library or word size")
    } else if start.pid_namespace != this.pid_namespace {
        Some(OTHER_NAMESPACE)
    } else {
        None
    }
}

/// Reads the first bytes; none if the file is new.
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
        Some(start) if start.version == VERSION && start.identity == this.identity => Ok(Some(start)),
        _ => Err(OpenError::ForeignFile { path: path.to_owned() }),
    }
}

/// Creates the file's content, or checks all of it. This process is alone.
fn prepare(path: &Path, file: File, this: Start, request: &Request<'_>) -> Result<Map, OpenError> {
    let is_new = read_start(path, &file, &this)?.is_none();
    let length = file.metadata().map_err(io_error("read", path))?.len();
    let stored = length.saturating_sub(SLOTS_AT as u64) / SLOT_BYTES as u64;
    let slots = if is_new { u64::from(request.max_identities) + 1 } else { stored.clamp(1, u32::MAX.into()) };
    let slots = u32::try_from(slots).unwrap_or(u32::MAX);
    // A process can have died while it prepared a new file.
    let empty = || if is_new { file.set_len(0) } else { Ok(()) };
    if let Err(error) = empty().and_then(|()| allocate(&file, slots as usize)) {
        let _ = empty();
        return Err(io_error("get room for", path)(error));
    }
    let prepared = (|| {
        file.write_all_at(&slots.to_le_bytes(), (STATE_AT + offset_of!(State, slots)) as u64)?;
        let map = Map::new(file)?;
        map.create_lock()?;
        prepare_table(&map, is_new, request)?;
        map.file().write_all_at(&this.to_bytes(), 0)?;
        Ok(map)
    })();
    prepared.map_err(io_error("prepare", path))
}

fn prepare_table(map: &Map, is_new: bool, request: &Request<'_>) -> io::Result<()> {
    let now_ms = unix_ms();
    let mut locked = map.lock(&mut Patience::new(AT_ONCE)).map_err(|failure| io::Error::other(failure.cause()))?;
    let table = locked.table()?;
    table.state.unix_at_boot_ms = now_ms.saturating_sub(boot_ms());
    if is_new {
        let random = RandomState::new();
        table.state.seed = [random.hash_one(0), random.hash_one(1)];
        (table.state.max_identities, table.state.used) = (request.max_identities, 1);
        return Ok(());
    }
    let count = |is_counted: &dyn Fn(&Slot) -> bool| table.slots.iter().filter(|slot| is_counted(slot)).count();
    let keys = count(&|slot| slot.content == KEY);
    let current_keys = count(&|slot| slot.content == KEY && slot.ends_at > now_ms);
    let parts = count(&|slot| slot.content == PART);
    let max_identities = choose_max_identities(request, table.state.max_identities, current_keys);
    locked.allocate(u32::try_from(1 + max_identities as usize + parts).map_err(io::Error::other)?)?;
    let mut table = locked.table()?;
    table.set_damaged();
    // There are as many chains as keys, so all keys are linked again.
    table.state.max_identities = max_identities;
    let has_room = keys <= max_identities as usize;
    table.repair(|record| request.records.ends_at(record).ok().filter(|end| has_room || *end > now_ms));
    limit_times(&mut table, request.records, now_ms);
    Ok(())
}

/// Returns the new value of `max_identities`, or the file's if there are more keys.
fn choose_max_identities(request: &Request<'_>, stored: u32, keys: usize) -> u32 {
    let asked = request.max_identities;
    if keys <= asked as usize {
        return asked;
    }
    let kept = stored.max(u32::try_from(keys).unwrap_or(u32::MAX));
    let name = request.name;
    request
        .warner
        .warn(&format!("max_identities of {name:?} stays {kept}, because there are {keys} keys, more than {asked}"));
    kept
}

/// Replaces times in the future, which are there if the machine's clock was set back.
fn limit_times(table: &mut Table<'_>, records: &Records, now_ms: u64) {
    let state = &mut *table.state;
    state.sweep_time = state.sweep_time.min(now_ms);
    (state.next_sweep, state.full_until, state.full_pause_until) = (0, 0, 0);
    (state.hand, state.for_room) = (0, 0);
    let mut record = Vec::new();
    for at in 1..table.state.used as usize {
        let is_read = table.slots[at].content == KEY && table.read(at, &mut record).is_some();
        let before = record.clone();
        if is_read && records.limit_times(&mut record, now_ms).is_ok() && record != before {
            let ends_at = records.ends_at(&record).unwrap_or(0);
            if table.update(at, &record, ends_at).is_none() {
                table.set_damaged();
            }
        }
    }
}
