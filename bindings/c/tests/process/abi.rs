//! What programs that are already compiled rely on: layouts and numbers. `abi.txt` lists them, so that no change to
//! them is made unseen.
//!
//! That file starts with the shared library's name and symbols. `tests/ffi/test_exports.py` checks those, because
//! Cargo does not tell a test where the library is.

#![cfg(all(target_os = "linux", target_pointer_width = "64"))]

use ratelimit::*;
use std::fmt::Write;
use std::mem::offset_of;
use std::path::{Path, PathBuf};

/// Writes a struct's size and its fields' places. A field that is left out does not compile.
macro_rules! layout {
    ($text:expr, $name:ident { $($field:ident),* }) => {{
        let _every_field = |$name { $($field: _),* }: $name| ();
        let (bytes, aligned) = (size_of::<$name>(), align_of::<$name>());
        writeln!($text, "\nstruct {}: {bytes} bytes, aligned to {aligned}", stringify!($name))?;
        $(writeln!($text, "  {:3} {}", offset_of!($name, $field), stringify!($field))?;)*
    }};
}

/// Writes an enum's numbers. A name that is left out does not compile.
macro_rules! numbers {
    ($text:expr, $name:ident { $($variant:ident),* }) => {{
        let _every_variant = |value: $name| match value { $($name::$variant => ()),* };
        writeln!($text, "\nenum {}: {} bytes", stringify!($name), size_of::<$name>())?;
        $(writeln!($text, "  {:3} {}", $name::$variant as i32, stringify!($variant))?;)*
    }};
}

fn types() -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    let out = &mut text;
    layout!(
        out,
        ratelimit_config {
            size,
            policies,
            policy_count,
            max_identities,
            clock,
            clock_context,
            warning,
            warning_context,
            path,
            path_length,
            name,
            name_length,
            on_store_error,
            deadline_ms,
            store,
            store_length,
            increment,
            increment_context,
            refusal_memory_ms,
            cluster,
            options,
            option_count
        }
    );
    layout!(
        out,
        ratelimit_cluster_config {
            size,
            addresses,
            addresses_length,
            listen,
            listen_length,
            name,
            name_length,
            secret,
            secret_length,
            max_identities,
            options,
            option_count
        }
    );
    layout!(out, ratelimit_option { name, name_length, value, value_length });
    layout!(out, ratelimit_policy { algorithm, limit, window_ms, refill });
    layout!(out, ratelimit_key { bytes, length, kind });
    layout!(out, ratelimit_request { limiter, key, cost });
    layout!(out, ratelimit_part { bytes, length });
    layout!(
        out,
        ratelimit_decision { kind, policy, limit, remaining, cost, reserved, reset_after_ms, retry_after_ms, at_ms }
    );
    layout!(
        out,
        ratelimit_http_client_options {
            size,
            trusted_hops,
            trusted_networks,
            trusted_network_count,
            forwarding_field,
            forwarding_field_length,
            ipv6_prefix
        }
    );
    layout!(
        out,
        ratelimit_http_limit { size, policies, policy_count, names, name_count, fields, saturated_status, decision }
    );
    layout!(out, ratelimit_http_response { status, content_type, fields, body, warning });
    layout!(out, ratelimit_http_statuses { first, last });
    layout!(out, ratelimit_restored { keys, changed_policies });
    layout!(out, ratelimit_stats_t { allowed, denied, saturated, exceeds_limit });
    layout!(out, ratelimit_usage_t { policy, limit, used, remaining, reset_after_ms, blocked });
    numbers!(out, ratelimit_algorithm { RATELIMIT_FIXED_WINDOW, RATELIMIT_TOKEN_BUCKET, RATELIMIT_SLIDING_WINDOW });
    numbers!(out, ratelimit_key_kind { RATELIMIT_KEY_PLAIN, RATELIMIT_KEY_PARTS });
    numbers!(out, ratelimit_http_style { RATELIMIT_HTTP_STANDARD, RATELIMIT_HTTP_LEGACY, RATELIMIT_HTTP_OFF });
    numbers!(out, ratelimit_kind { RATELIMIT_ALLOWED, RATELIMIT_DENIED, RATELIMIT_SATURATED, RATELIMIT_EXCEEDS_LIMIT });
    numbers!(
        out,
        ratelimit_on_store_error {
            RATELIMIT_ON_STORE_ERROR_DEFAULT,
            RATELIMIT_ON_STORE_ERROR_DENY,
            RATELIMIT_ON_STORE_ERROR_LOCAL,
            RATELIMIT_ON_STORE_ERROR_ALLOW
        }
    );
    numbers!(
        out,
        ratelimit_status {
            RATELIMIT_OK,
            RATELIMIT_OUT_OF_RANGE,
            RATELIMIT_NOT_WHOLE_MILLISECONDS,
            RATELIMIT_BUCKET_TOO_LARGE,
            RATELIMIT_SLIDING_LOG_TOO_LONG,
            RATELIMIT_POLICY_COUNT,
            RATELIMIT_POLICY_SYNTAX,
            RATELIMIT_NOT_AN_INTEGER,
            RATELIMIT_MALFORMED,
            RATELIMIT_DAMAGED,
            RATELIMIT_NEWER_VERSION,
            RATELIMIT_TOO_MANY_KEYS,
            RATELIMIT_CLOSED,
            RATELIMIT_TOO_MANY_WAITERS,
            RATELIMIT_NULL_POINTER,
            RATELIMIT_UNKNOWN_VALUE,
            RATELIMIT_CONFIG_SIZE,
            RATELIMIT_TOO_LONG,
            RATELIMIT_BUFFER_TOO_SMALL,
            RATELIMIT_FREED,
            RATELIMIT_NOT_A_LIMITER,
            RATELIMIT_PANICKED,
            RATELIMIT_UNSUPPORTED,
            RATELIMIT_FILE_ERROR,
            RATELIMIT_FOREIGN_FILE,
            RATELIMIT_FILE_IN_USE,
            RATELIMIT_NOT_READY
        }
    );
    numbers!(
        out,
        ratelimit_decider { RATELIMIT_DECIDED_BY_STORE, RATELIMIT_DECIDED_BY_LOCAL, RATELIMIT_DECIDED_BY_NOBODY }
    );
    numbers!(out, ratelimit_warning { RATELIMIT_WARNING_FORKED, RATELIMIT_WARNING_STORE });
    Ok(text)
}

#[test]
fn layouts_and_numbers_are_those_that_are_listed() {
    let listed = Path::new(env!("CARGO_MANIFEST_DIR")).join("abi.txt");
    let text = std::fs::read_to_string(&listed).unwrap();
    let (exports, listed_types) = text.split_at(text.find("\nstruct ").unwrap());
    let types = types().unwrap();
    if types != listed_types {
        let other = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("abi.txt");
        std::fs::write(&other, format!("{exports}{types}")).unwrap();
        panic!(
            "the ABI is not the one that is listed. See: diff {} {}\nIf programs compiled before can still run, copy \
             the second over the first; if not, raise the ABI version in src/version.rs and build.rs too.",
            listed.display(),
            other.display()
        );
    }
}
