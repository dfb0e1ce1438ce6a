//! The checks of a Redis deployment: judges what its servers report.

use super::examine::{round_trip, server_clock, test_write};
use super::report::{Finding, Report, Section};
use crate::failure::Failure;
use crate::text::{bytes, list, percent};
use ratelimit_any::{Options, Store, runtime};
use ratelimit_redis::Redis;
use ratelimit_redis::inspect::{
    Inspection, Memory, Permissions, Persistence, Primary, Security, calendar_limits, inspect,
};
use std::cell::LazyCell;
use std::io;
use std::sync::Arc;

/// The checks that follow `connection`.
const CHECKS: [&str; 8] =
    ["permissions", "write", "round_trip", "eviction", "persistence", "free_space", "clock", "calendar"];

/// What to do about an error that contains a string. The first match applies.
const REMEDIES: &[(&str, &str)] = &[
    ("WRONGPASS", "correct the user and password in the URL; a Sentinel takes sentinel_password"),
    ("NOAUTH", "add the password, as in redis://:password@host; a Sentinel takes sentinel_password"),
    ("without any password configured", "remove the password from the URL"),
    ("NOPERM", "add that command to the user's ACL"),
    ("DENIED", "set a password on the server"),
    ("DB index", "choose a database that the server has"),
    ("MOVED", "the server is part of a cluster, so write redis+cluster://, or rediss+cluster:// for TLS"),
    ("cluster support disabled", "the server is not part of a cluster, so write redis:// or rediss://"),
    ("CLUSTERDOWN", ASSIGN_SLOTS),
    ("has slots", ASSIGN_SLOTS),
    ("knows no service", "write the name from `sentinel monitor` after the hosts in the URL"),
    (
        "unknown command",
        "write redis+sentinel:// if, and only if, the host is a Sentinel; other servers need Lua scripting",
    ),
    ("READONLY", "connect to the primary instead of a replica"),
    ("when used memory", "raise maxmemory, or delete other data"),
    ("may have reached", "check maxclients, and that rediss:// is used only for the TLS port of a Redis"),
    ("max number of clients", "raise maxclients, or close other connections"),
    ("BUSY", "wait for the script that blocks the server, or end it with SCRIPT KILL"),
    ("NOREPLICAS", "reconnect the replicas, or lower min-replicas-to-write"),
    ("MISCONF", "repair the server's disk, as its log describes"),
    ("LOADING", "try again when the server has started"),
    ("CertificateRequired", "set ssl_certfile and ssl_keyfile"),
    ("the connection was lost", "if the server requires TLS, write rediss://; otherwise see its log"),
    (
        "no answer after",
        "check the firewall, that the server is not hung or paused, and that rediss:// is used only for a TLS port",
    ),
    ("ERR ", "see the server's log"),
];
const ASSIGN_SLOTS: &str = "assign every slot to a running primary";
pub(super) const UNREACHABLE: &str = "check the host and port, the firewall, and that the server is running";

pub(super) fn examine(url: &str) -> Result<Report, Failure> {
    let redis = Redis::new(url).map_err(|error| Failure::Usage(error.to_string()))?;
    let runtime = runtime().map_err(|error| Failure::Store(error.to_string()))?;
    let Inspection { security, ignored_options, seed_errors, unassigned_slots, primaries } =
        runtime.block_on(inspect(&redis));
    let store = redis.describe();
    let mut findings = Vec::from_iter(ignored_options.map(|warning| {
        let (detail, remedy) = warning.split_once("; ").unwrap_or((&warning, "remove the option"));
        ("options", Finding::warning(detail, remedy))
    }));
    let mut sections = Vec::new();
    match primaries {
        Err(error) => findings.extend(not_connected(&error)),
        Ok(primaries) => {
            let remedy = "repair this node, or remove it from the URL";
            findings.extend(seed_errors.iter().map(|error| ("discovery", Finding::warning(error, remedy))));
            if unassigned_slots > 0 {
                let detail = format!("{unassigned_slots} slots have no primary, so calls for their keys fail");
                findings.push(("discovery", Finding::failed(&detail, ASSIGN_SLOTS)));
            }
            // The scan is slow in a large database, so it runs only if a primary needs it.
            let names = LazyCell::new(|| runtime.block_on(calendar_limits(&redis)));
            sections.extend(primaries.into_iter().map(|primary| Section {
                target: primary.discovered.clone().unwrap_or_else(|| store.clone()),
                findings: check_primary(primary, security, || calendar(&names)),
            }));
        }
    }
    sections.insert(0, Section { target: store.clone(), findings });
    Ok(Report { store, sections })
}

fn check_primary(
    Primary { store, facts, .. }: Primary,
    security: Security,
    without_append_only_file: impl FnOnce() -> Finding,
) -> Vec<(&'static str, Finding)> {
    let facts = match facts {
        Ok(facts) => facts,
        Err(error) => return not_connected(&error),
    };
    // A script that is stopped halfway could leave a key that never expires.
    let write = if facts.permissions.missing.is_empty() {
        let written = test_write(Options::new().store(Arc::new(store)).existing_only());
        written.map_or_else(|cause| failure(&cause), |_| Finding::ok("a test key was written and deleted"))
    } else {
        Finding::not_run()
    };
    let of_memory = |check: fn(&Memory) -> Finding| {
        facts.memory.as_ref().map_or_else(|error| Finding::unknown(error, "allow INFO, or ask your provider"), check)
    };
    let findings = [
        permissions(&facts.permissions),
        write,
        round_trip(facts.round_trip),
        of_memory(eviction),
        persistence(&facts.persistence),
        of_memory(free_space),
        clock(&facts.clock_ahead_ms),
        match &facts.has_append_only_file {
            Ok(true) => Finding::ok("calendar limits have the append-only file"),
            Ok(false) => without_append_only_file(),
            Err(error) => Finding::unknown(error, "allow INFO, or ask your provider"),
        },
    ];
    [("connection", connected(security))].into_iter().chain(CHECKS.into_iter().zip(findings)).collect()
}

fn not_connected(error: &io::Error) -> Vec<(&'static str, Finding)> {
    let others = CHECKS.map(|check| (check, Finding::not_run()));
    [("connection", failure(&error.to_string()))].into_iter().chain(others).collect()
}

fn failure(error: &str) -> Finding {
    // The script's hash and line number mean nothing to an operator.
    let error = error.split_once(". script: ").map_or(error, |(cause, _)| cause);
    match (REMEDIES.iter().find(|(sign, _)| error.contains(sign)), error.split_once("; ")) {
        (Some((_, remedy)), _) => Finding::failed(error, remedy),
        // The store's own errors end with their remedy.
        (None, Some((detail, remedy))) => Finding::failed(detail, remedy),
        (None, None) if error.contains("TLS: ") => {
            Finding::failed(error, "check the certificates, and this machine's clock")
        }
        (None, None) => Finding::failed(error, UNREACHABLE),
    }
}

fn connected(security: Security) -> Finding {
    match security {
        Security::Plaintext => Finding::ok("connected without TLS"),
        Security::Verified => Finding::ok("connected with TLS, certificate verified"),
        Security::AnyName => Finding::ok("connected with TLS, certificate verified except for its name"),
        Security::Unverified => Finding::warning(
            "connected with TLS, certificate not verified",
            "replace ssl_cert_reqs=none with ssl_ca_certs",
        ),
    }
}

fn permissions(Permissions { missing, missing_for_clear, untested }: &Permissions) -> Finding {
    let remedy = format!("add {} to the user's ACL", [&missing[..], missing_for_clear].concat().join(" "));
    if !missing.is_empty() {
        Finding::failed("the user lacks permissions that the limiter needs", remedy)
    } else if !missing_for_clear.is_empty() {
        Finding::warning("the user lacks permissions that only clear needs", remedy)
    } else if !untested.is_empty() {
        let detail = format!("the server or a proxy does not accept {}", untested.join(", "));
        Finding::unknown(detail, "if the write succeeds, at most clear is affected")
    } else {
        Finding::ok("all of the limiter's commands are allowed")
    }
}

fn eviction(Memory { policy, evicts, .. }: &Memory) -> Finding {
    if *evicts {
        let detail = format!("{policy} drops counters and blocks when the server is full");
        Finding::failed(detail, "set maxmemory-policy to noeviction")
    } else if policy == "noeviction" {
        Finding::ok(policy)
    } else {
        Finding::ok(format!("{policy} has no effect without maxmemory"))
    }
}

fn persistence(persistence: &io::Result<Persistence>) -> Finding {
    match persistence {
        Ok(Persistence::AppendOnly) => Finding::ok("append-only file"),
        Ok(Persistence::Snapshots) => Finding::ok("snapshots, so a crash loses the counts since the last one"),
        Ok(Persistence::Off) => {
            Finding::warning("off, so a restart resets all counters", "for long windows, set appendonly to yes")
        }
        Err(error) => Finding::unknown(error, "allow INFO and CONFIG GET, or ask your provider"),
    }
}

fn clock(ahead_ms: &io::Result<i64>) -> Finding {
    match *ahead_ms {
        Ok(ms) => server_clock(ms),
        Err(ref error) => Finding::unknown(error, "allow EVAL and TIME"),
    }
}

/// Judges a server without an append-only file by the names of the calendar limits.
fn calendar(names: &io::Result<Vec<String>>) -> Finding {
    match names {
        Ok(names) if names.is_empty() => Finding::ok("the catalog has no calendar limit"),
        Ok(names) => {
            let detail = format!("without an append-only file, a crash loses counts of {}", list(names));
            Finding::warning(detail, "set appendonly to yes")
        }
        Err(error) => Finding::unknown(
            format!("the catalog cannot be listed: {error}"),
            "for calendar limits, set appendonly to yes",
        ),
    }
}

fn free_space(memory: &Memory) -> Finding {
    let Some(max_bytes) = memory.max_bytes else {
        let detail = format!("{} used, and nothing bounds the number of keys", bytes(memory.used_bytes));
        return Finding::warning(detail, "set maxmemory, with maxmemory-policy noeviction");
    };
    let free_bytes = max_bytes.saturating_sub(memory.used_bytes);
    let detail = format!("{} of {} free ({})", bytes(free_bytes), bytes(max_bytes), percent(free_bytes, max_bytes));
    let remedy = "raise maxmemory, or delete other data";
    match free_bytes {
        0 => Finding::failed(detail, remedy),
        _ if free_bytes < max_bytes / 10 => Finding::warning(detail, remedy),
        _ => Finding::ok(detail),
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::Status;
    use super::{Memory, clock, free_space};

    #[test]
    fn a_clock_that_is_more_than_a_minute_off_is_a_warning() {
        let statuses = [-60_001, -60_000, 60_000, 60_001].map(|ms| clock(&Ok(ms)).status);
        assert_eq!(statuses, [Status::Warning, Status::Ok, Status::Ok, Status::Warning]);
    }

    #[test]
    fn less_than_a_tenth_of_free_memory_is_a_warning() {
        let memory = |used_bytes| Memory { used_bytes, max_bytes: Some(1000), policy: String::new(), evicts: false };
        let statuses = [900, 901, 999, 1000].map(|used_bytes| free_space(&memory(used_bytes)).status);
        assert_eq!(statuses, [Status::Ok, Status::Warning, Status::Warning, Status::Failed]);
    }
}
