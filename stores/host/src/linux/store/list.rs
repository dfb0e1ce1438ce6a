//! Reads the usage of all keys in a file, for `ratelimit key list`.

use super::{Next, Store};
use crate::linux::layout::KEY;
use crate::linux::row::{RowSource, with_row};
use ratelimit_core::driver::Settings;
use ratelimit_core::{Policy, Records, Usage};
use ratelimit_shared::hex;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{io, thread};

/// Slots that are read each time the lock is held.
const BATCH: usize = 256;

/// Calls `on_key` with the [kind](ratelimit_shared::StoredKey::kind) of each key, its bytes or its digest in hexadecimal,
/// and its usage under `view`. `on_progress` gets how many slots have been read, and their number. Neither runs under
/// the file's lock.
///
/// # Errors
/// If the file does not exist or cannot be used, or its lock is not free within `timeout_ms`.
#[doc(hidden)]
pub fn list_keys(
    path: &Path,
    name: &str,
    [policies, view]: [&[Policy]; 2],
    timeout_ms: u64,
    mut on_key: impl FnMut(u8, &[u8], Vec<Usage>),
    mut on_progress: impl FnMut(u64, Option<u64>),
) -> io::Result<()> {
    let records = Records::new(policies).map_err(io::Error::other)?;
    let view = records.with_policies(view).map_err(io::Error::other)?;
    let mut settings = Settings::new(|_| {});
    settings.creates = false;
    let max_identities = u32::try_from(settings.max_identities).unwrap_or(u32::MAX);
    let store = Store::open(path, name, records, max_identities, &settings).map_err(io::Error::other)?;
    // A key never changes its slot, so a key that exists throughout is seen once.
    for first in (1..).step_by(BATCH) {
        let began = Instant::now();
        let batch = store.run(Duration::from_millis(timeout_ms), |table| {
            let (now_ms, sweep_ms, used) =
                (store.time_ms(table, None), table.state.sweep_time, table.state.used as usize);
            let mut keys = Vec::new();
            for at in first..used.min(first + BATCH) {
                let slot = *table.slots.get(at)?;
                if slot.content == KEY {
                    let usage = with_row(table, &view, RowSource::At(at), |row| {
                        row.clamp_if_ahead(now_ms, None);
                        let of = |(policy, _)| Usage::from_reply(&row.state.usage(policy, now_ms, sweep_ms));
                        Some((0..).zip(policies).map(of).collect())
                    })?;
                    keys.push((slot.key_kind, slot.bytes.get(..slot.key_length.into())?.to_vec(), usage));
                }
            }
            Some(Next::Return((keys, used)))
        });
        let (keys, used) = batch.map_err(|failure| io::Error::other(failure.cause()))?;
        // Leaves the lock to the service for at least half of the time.
        thread::sleep(began.elapsed());
        for (kind, bytes, usage) in keys {
            on_key(kind, &if kind < 2 { bytes } else { hex(&bytes).into_bytes() }, usage);
        }
        on_progress((first + BATCH) as u64, Some(used as u64));
        if first + BATCH >= used {
            break;
        }
    }
    Ok(())
}
