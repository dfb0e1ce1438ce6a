//! What a dry run reports: the requests that it would deny, and counters that it shares with an enforcing limit.

use crate::attached::Attached;
use crate::settings::Chosen;
use crate::warning::Warned;
use http::request::Parts;
use ratelimit_core::Decision;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const LOG_INTERVAL: Duration = Duration::from_secs(1);
const MAX_ROUTE_LENGTH: usize = 200;

/// Whether any layer is a dry run. Until then, no request pays for the search for shared counters.
pub(crate) static HAS_DRY_RUNS: AtomicBool = AtomicBool::new(false);

/// The reports of one layer. A clone starts anew.
#[derive(Default)]
pub(crate) struct DryRun {
    /// When the last line was logged, and how many have been omitted since.
    last_line: Mutex<Option<(Instant, u64)>>,
    warned_of_counters: Warned,
}

impl Clone for DryRun {
    fn clone(&self) -> DryRun {
        DryRun::default()
    }
}

impl DryRun {
    /// Logs a would-be denial, or a missing key if `decision` is `None`, at most once a second. It leaves out the key,
    /// which may be a secret.
    #[cold]
    pub(crate) fn log(&self, limit: Chosen<'_>, decision: Option<&Decision>, parts: &Parts) {
        let omitted = match &mut *self.last_line.lock().unwrap_or_else(PoisonError::into_inner) {
            Some((at, omitted)) if at.elapsed() < LOG_INTERVAL => return *omitted += 1,
            last => last.replace((Instant::now(), 0)).map_or(0, |(_, omitted)| omitted),
        };
        let reason = decision.map_or("it has no key".into(), |made| format!("{}, policy {}", made.kind, made.policy));
        let (name, method) = (limit.name(decision), &parts.method);
        let route: String = route_of(parts).chars().take(MAX_ROUTE_LENGTH).flat_map(char::escape_default).collect();
        let more = if omitted > 0 { format!("; {omitted} more since the last line") } else { String::new() };
        log::info!("dry_run: a request would have been refused: {reason}; limit \"{name}\", {method} {route}{more}");
    }
}

/// Returns the pattern of the request's route if a router has matched one, and else its path.
fn route_of(parts: &Parts) -> &str {
    #[cfg(feature = "axum")]
    if let Some(matched) = parts.extensions.get::<axum::extract::MatchedPath>() {
        return matched.as_str();
    }
    parts.uri.path()
}

/// Warns if a limit and an outer one take from one counter, and only one of them is a dry run.
#[cold]
pub(crate) fn warn_of_shared_counters(inner: &Attached) {
    for outer in inner.outer_limits().filter(|outer| outer.settings.dry_run != inner.settings.dry_run) {
        let dry = if inner.settings.dry_run { inner } else { outer };
        let warned = &dry.settings.dry_run_reports.warned_of_counters;
        if let Some(limit) = dry.limited().filter(|_| warned.is_due() && inner.has_same_counter(outer)) {
            warned.warn(&format!(
                "shared_counters: the dry run \"{}\" spends the permits of a limit that is enforced, because they \
                 share a counter; give the dry run its own limiter, with its own name in a store",
                limit.name(None)
            ));
        }
    }
}
