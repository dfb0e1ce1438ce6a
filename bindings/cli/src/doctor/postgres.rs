//! The checks of a PostgreSQL database.

use super::examine::{round_trip, server_clock, test_write};
use super::redis::UNREACHABLE;
use super::report::{Finding, Report, Section};
use crate::failure::Failure;
use ratelimit_any::{Options, Store, runtime};
use ratelimit_postgres::Postgres;
use ratelimit_postgres::inspect::{self, Facts};
use std::sync::Arc;

const CHECKS: [&str; 8] =
    ["connection", "version", "tables", "permissions", "write", "round_trip", "persistence", "clock"];
const TIMEOUT_MS: u64 = 10_000;
const GRANT: &str = "have the owner grant that: `ratelimit doctor --sql` ends with the statements, as comments";
const USE_PRIMARY: &str = "connect to the primary, or make the database writable";

/// What to do about an error that contains a string. The first match applies.
const REMEDIES: &[(&str, &str)] = &[
    ("password missing", "add the password, as in postgres://user:password@host/db, or set PGPASSWORD"),
    ("authentication failed", "correct the user and password in the URL"),
    ("channel binding", "connect with TLS and a SCRAM password, or remove channel_binding=require"),
    ("SQLSTATE 28", "check the user, sslmode and the server's pg_hba.conf"),
    ("SQLSTATE 3D000", "correct the database in the URL"),
    ("SQLSTATE 25006", USE_PRIMARY),
    ("SQLSTATE 53300", "raise max_connections, or connect through a pooler"),
    ("statement pooling", "set the pooler to transaction or session mode"),
    ("unsupported startup parameter", "remove options from the URL, or let the pooler ignore them"),
    ("SQLSTATE", "see the log of the server or its pooler"),
    ("TLS: ", "check the certificates, and this machine's clock"),
    ("no answer after", "check the host and port, the firewall, and whether a pooler has a free server connection"),
];

pub(crate) fn migration() -> Result<String, Failure> {
    Ok(inspect::migration())
}

pub(super) fn examine(url: &str) -> Result<Report, Failure> {
    let postgres = Postgres::existing(url).map_err(|error| Failure::Usage(error.to_string()))?;
    let runtime = runtime().map_err(|error| Failure::Store(error.to_string()))?;
    let store = postgres.describe();
    let options = inspect::url_warnings(&postgres).into_iter().map(|warning| {
        let (detail, remedy) = warning.rsplit_once("; ").unwrap_or((&warning, "remove the option"));
        ("options", Finding::warning(detail, remedy))
    });
    let findings = match runtime.block_on(inspect::facts(&postgres, TIMEOUT_MS)) {
        Ok(facts) => [
            connection(&facts),
            version(facts.version),
            tables(&facts),
            permissions(&facts),
            write(&facts, postgres),
            round_trip(facts.round_trip),
            persistence(&facts),
            server_clock(facts.clock_ahead_ms),
        ],
        Err(error) => {
            CHECKS.map(|check| if check == "connection" { failure(&error.to_string()) } else { Finding::not_run() })
        }
    };
    let section =
        Section { target: store.clone(), findings: options.chain(CHECKS.into_iter().zip(findings)).collect() };
    Ok(Report { store, sections: vec![section] })
}

fn failure(error: &str) -> Finding {
    // The store's own errors end with their remedy.
    let known = REMEDIES.iter().find(|(sign, _)| error.contains(sign)).map_or(UNREACHABLE, |(_, remedy)| remedy);
    let (detail, remedy) = error.split_once("; ").unwrap_or((error, known));
    Finding::failed(detail, remedy)
}

fn connection(facts: &Facts) -> Finding {
    match (facts.is_encrypted, facts.is_verified) {
        (false, _) => Finding::ok("connected without TLS"),
        (true, true) => Finding::ok("connected with TLS, server verified"),
        (true, false) => Finding::warning("connected with TLS, certificate not verified", "write sslmode=verify-full"),
    }
}

fn version(number: u64) -> Finding {
    let detail = format!("PostgreSQL {}", number / 10_000);
    if number >= 130_000 { Finding::ok(detail) } else { Finding::failed(detail, "upgrade to 13 or later") }
}

fn tables(facts: &Facts) -> Finding {
    match (facts.has_tables, facts.may_create_tables) {
        (true, _) => Finding::ok("in the schema ratelimit"),
        (false, true) if facts.publishes_all_tables => {
            let effect = match facts.commits_synchronously {
                true => "logged, which stops the subscribers that lack them",
                false => "unlogged, so a crash or failover loses the counts",
            };
            Finding::warning(
                format!("missing, and under a FOR ALL TABLES publication the first call creates them {effect}"),
                "migrate the subscribers first with `ratelimit doctor --sql`, then this database",
            )
        }
        (false, true) => Finding::ok("missing, so the service's first call creates them"),
        (false, false) => Finding::failed("missing, and this role may not create them", inspect::MIGRATE),
    }
}

fn permissions(facts: &Facts) -> Finding {
    match &*facts.missing_privileges {
        "" if facts.has_tables => Finding::ok("the role may read and write the tables"),
        "" => Finding::not_run(),
        missing => Finding::failed(format!("the role lacks {missing}"), GRANT),
    }
}

fn write(facts: &Facts, postgres: Postgres) -> Finding {
    if facts.is_read_only {
        return Finding::failed("the database is read-only", USE_PRIMARY);
    }
    if !facts.has_tables || !facts.missing_privileges.is_empty() {
        return Finding::not_run();
    }
    let written = test_write(Options::new().store(Arc::new(postgres)).existing_only());
    written.map_or_else(|cause| failure(&cause), |_| Finding::ok("a test key was written and deleted"))
}

fn persistence(facts: &Facts) -> Finding {
    match (facts.has_fsync, facts.commits_synchronously) {
        _ if facts.is_unlogged => Finding::warning(inspect::UNLOGGED, inspect::SET_LOGGED),
        (false, _) => Finding::warning("fsync is off, so a crash can lose all counts", "set fsync to on"),
        (true, true) => Finding::ok("each commit is flushed"),
        (true, false) => Finding::ok("asynchronous commits, so a crash loses the last moment's counts"),
    }
}

#[cfg(test)]
mod tests {
    use super::{Postgres, failure, inspect, runtime};
    use std::net::TcpListener;

    #[test]
    fn a_timeout_names_a_full_pooler() {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let postgres = Postgres::existing(&format!("postgres://app@{}/app", silent.local_addr().unwrap())).unwrap();
        let error = runtime().unwrap().block_on(inspect::facts(&postgres, 1)).unwrap_err();
        assert!(failure(&error.to_string()).remedy.unwrap().contains("pooler has a free server connection"));
    }
}
