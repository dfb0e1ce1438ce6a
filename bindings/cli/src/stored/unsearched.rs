//! What a report has not searched. Without these notes, a client that is denied could look unused.

use super::listed_key::quoted;
use super::{LimiterArgs, MAX_TOP, STORE_VARIABLE};
use crate::text::printable;
use ratelimit_any::Policy;
use ratelimit_any::catalog::{Catalog, Entry, MAX_ENTRIES};
use ratelimit_core::driver::{stack_text, without_password};
use std::env;

/// Returns the command that lists the keys of a limit. It needs `policies` unless they are the name's only ones.
pub(super) fn list_command(args: &LimiterArgs, name: &str, policies: Option<&[Policy]>) -> String {
    let mut command = "ratelimit key list".to_owned();
    if env::var(STORE_VARIABLE).ok().as_ref() != Some(&args.store) {
        let has_secret = without_password(&args.store) != args.store;
        command += &option("store", if has_secret { "URL" } else { &args.store });
    }
    command += &option("name", name);
    if let Some(policies) = policies {
        command += &option("limit", &stack_text(policies));
    }
    command + &option("top", &MAX_TOP.to_string())
}

fn option(name: &str, value: &str) -> String {
    // After a space, such a value would be read as another option.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!(" --{name}{separator}{}", quoted(value.as_bytes()))
}

pub(super) fn more_parts_note(list_commands: &[String]) -> String {
    let lines = String::from_iter(list_commands.iter().map(|command| format!("  {command}\n")));
    format!("Keys with more parts, such as a route or an account, were not searched. Look for them in:\n{lines}")
}

/// Returns whether a catalog may have dropped a policy string that is still in use.
pub(super) fn is_full(entries: &[Entry]) -> bool {
    entries.len() >= MAX_ENTRIES
}

pub(super) fn full_catalogs(catalogs: &[Catalog]) -> Vec<&str> {
    catalogs.iter().filter(|catalog| is_full(&catalog.entries)).map(|catalog| catalog.name.as_str()).collect()
}

pub(super) fn full_catalog_note(name: &str) -> String {
    format!(
        "The catalog of \"{}\" is full, so limits may be missing: it keeps {MAX_ENTRIES} policy strings. \
         Select another with --name and --limit.",
        printable(name.as_bytes())
    )
}

pub(super) fn full_catalog_notes(catalogs: &[Catalog]) -> String {
    full_catalogs(catalogs).into_iter().map(|name| full_catalog_note(name) + "\n").collect()
}
