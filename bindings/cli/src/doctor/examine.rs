//! Chooses the checks for a URL, and has those that all stores share.

use super::DoctorArgs;
use super::report::{Finding, Report};
use crate::failure::Failure;
use crate::text::span;
use ratelimit_any::{HAS_FILE_STORE, Handle, Options, Policy, StoreUrl};
use ratelimit_core::driver::DEFAULT_DEADLINE_MS;
use ratelimit_core::records::MAX_AHEAD_MS;
use ratelimit_redis::inspect::{NAME, TIMEOUT};
use std::time::Duration;

/// Above this, the store is probably in another region.
const SLOW: Duration = Duration::from_millis(20);

pub(crate) fn examine(args: &DoctorArgs) -> Result<Report, Failure> {
    let url = args.url.as_deref().unwrap_or_default().trim();
    let others =
        if HAS_FILE_STORE { ", postgres://host/db or file:///run/app/limits" } else { " or postgres://host/db" };
    let usage = |what: &str| Failure::Usage(format!("{what}; write redis://host:6379{others}"));
    // The parser's own examples include stores that cannot be checked.
    let invalid = |error: String| usage(error.rsplit_once("; ").map_or(&error, |(what, _)| what));
    match StoreUrl::parse(url).map_err(|error| invalid(error.to_string()))? {
        StoreUrl::Memory => Err(usage("store is memory://, which exists only inside the service")),
        StoreUrl::Cluster => Err(usage("store is cluster://, which exists only inside the service")),
        StoreUrl::Postgres => super::postgres::examine(url),
        StoreUrl::Redis => super::redis::examine(url),
        #[cfg(target_os = "linux")]
        StoreUrl::Folder(path) => Ok(super::directory::examine(&path)),
        #[cfg(not(target_os = "linux"))]
        StoreUrl::Folder(_) => Err(Failure::Store(ratelimit_any::OpenError::UnsupportedSystem.to_string())),
    }
}

/// Opens a limiter in the store that `options` names, and runs `ready` once. The error is the cause alone.
pub(super) fn test_write(options: Options) -> Result<Handle, String> {
    // With a short window, the key expires within seconds if the store fails before it is deleted.
    let policies = Policy::parse_stack("1/second").map_err(|error| error.to_string())?;
    let handle = options.name(NAME).deadline(TIMEOUT).on_warning(|_| {}).open(&policies);
    let handle = handle.map_err(|error| error.to_string())?;
    match handle.ready(Duration::ZERO).wait().map_err(|error| error.to_string()) {
        Ok(()) => Ok(handle),
        Err(error) => Err(error.split_once("is not ready: ").map_or(&*error, |(_, cause)| cause).to_owned()),
    }
}

/// Describes a store's clock.
pub(super) fn clock_offset(ahead_ms: i64) -> String {
    format!("{} {} this machine", span(ahead_ms.unsigned_abs()), if ahead_ms < 0 { "behind" } else { "ahead of" })
}

pub(super) fn server_clock(ahead_ms: i64) -> Finding {
    if ahead_ms.unsigned_abs() <= MAX_AHEAD_MS {
        return Finding::ok(clock_offset(ahead_ms));
    }
    Finding::warning(clock_offset(ahead_ms), "decisions use the server's clock, so correct the one that is wrong")
}

pub(super) fn round_trip(time: Duration) -> Finding {
    let detail = format!("{:.3} ms", time.as_secs_f64() * 1000.0);
    if time <= SLOW {
        return Finding::ok(detail);
    }
    if time >= Duration::from_millis(DEFAULT_DEADLINE_MS) {
        return Finding::failed(
            detail,
            "calls time out at the default deadline, so move the store closer, or raise deadline_ms",
        );
    }
    Finding::warning(detail, "each check waits this long, so move the store closer to the service")
}

#[cfg(test)]
mod tests {
    use super::super::report::Status;
    use super::{Duration, round_trip};

    #[test]
    fn more_than_20_ms_is_a_warning_and_the_default_deadline_fails() {
        assert_eq!(
            [20, 21, 1_000].map(|ms| round_trip(Duration::from_millis(ms)).status),
            [Status::Ok, Status::Warning, Status::Failed]
        );
    }
}
