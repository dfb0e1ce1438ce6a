//! The checks of the limits' files in a directory: their clocks, and their caps.

use super::examine::clock_offset;
use super::report::Finding;
use crate::text::{grouped, list};
use ratelimit_core::records::MAX_AHEAD_MS;
use ratelimit_host::{Summary, summary};
use std::fs::DirEntry;

/// Returns the findings `clock` and `capacity`.
pub(super) fn examine(files: impl Iterator<Item = DirEntry>) -> [Finding; 2] {
    let (mut summaries, mut unread) = (Vec::new(), None);
    for file in files {
        let name = file.file_name().to_string_lossy().into_owned();
        match summary(&file.path()) {
            Ok(summary) => summaries.extend(summary.map(|summary| (name, summary))),
            Err(error) => unread = Some(format!("{name}: {error}")),
        }
    }
    summaries.sort_by(|(one, _), (other, _)| one.cmp(other));
    let otherwise = |detail| match &unread {
        Some(cause) => Finding::unknown(cause, "run doctor as the service's user, from the service's release"),
        None => Finding::ok(detail),
    };
    [
        clock(&summaries).unwrap_or_else(|| otherwise("no file's clock differs from this machine's")),
        capacity(&summaries).unwrap_or_else(|| otherwise("no file is near its max_identities")),
    ]
}

fn clock(files: &[(String, Summary)]) -> Option<Finding> {
    let wrong = Vec::from_iter(files.iter().filter_map(|(name, file)| {
        let ahead_ms = file.clock_ahead_ms.filter(|ms| ms.unsigned_abs() > MAX_AHEAD_MS)?;
        Some(format!("{name} is {}", clock_offset(ahead_ms)))
    }));
    let remedy = "if this machine's time is right, stop all processes that use the file, then start them again";
    (!wrong.is_empty()).then(|| Finding::warning(list(&wrong), remedy))
}

fn capacity(files: &[(String, Summary)]) -> Option<Finding> {
    let is_near = |file: &Summary| file.keys > 0 && 10 * u64::from(file.keys) >= 9 * u64::from(file.max_identities);
    let near = Vec::from_iter(files.iter().filter(|(_, file)| is_near(file)));
    let describe = |(name, Summary { keys, max_identities, .. }): &&(String, Summary)| {
        format!("{name} has {} of {} keys", grouped((*keys).into()), grouped((*max_identities).into()))
    };
    let detail = list(&Vec::from_iter(near.iter().map(describe)));
    let remedy = "raise max_identities, stop all processes that use the file, then start them again";
    // A file that nobody has open may belong to a former limit.
    if near.iter().any(|(_, file)| file.is_in_use && file.keys >= file.max_identities) {
        return Some(Finding::failed(format!("{detail}, so new keys are denied"), remedy));
    }
    (!near.is_empty()).then(|| Finding::warning(detail, remedy))
}
