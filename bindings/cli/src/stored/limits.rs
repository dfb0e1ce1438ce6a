//! `ratelimit limits`: lists the catalog of a store.

use super::LimitsArgs;
use super::listed_key::{printable_json, quoted};
use super::location::Location;
use crate::calendar;
use crate::failure::Failure;
use ratelimit_core::driver::stack_text;
use serde_json::{Value, json};

pub(crate) fn limits(args: &LimitsArgs) -> Result<String, Failure> {
    let catalogs = Location::parse("store", &args.url)?.catalogs();
    let mut catalogs = catalogs.map_err(|error| Failure::Store(format!("the limits cannot be listed: {error}")))?;
    catalogs.sort_by(|one, other| one.name.cmp(&other.name));
    let rows = Vec::from_iter(catalogs.iter().flat_map(|catalog| {
        catalog.entries.iter().map(|entry| (&catalog.name, stack_text(&entry.policies), entry.last_used_ms))
    }));
    if args.json {
        let fields = |(name, limit, ms)| json!({ "name": name, "limit": limit, "last_used_ms": ms });
        return Ok(printable_json(&json!({ "limits": Value::from_iter(rows.into_iter().map(fields)) })) + "\n");
    }
    if rows.is_empty() {
        return Ok(
            "The catalog is empty. Older releases, and services with their own Redis client, write none.\n".into()
        );
    }
    // The name is the last column, so that its width and content cannot disturb the others.
    let width = rows.iter().map(|(_, limit, _)| limit.len()).max().unwrap_or(0);
    let line = |time: &str, limit: &str, name: &str| format!("{time:19}  {limit:width$}  {name}\n");
    let lines = rows.iter().map(|(name, limit, ms)| line(&calendar::text(*ms), limit, &quoted(name.as_bytes())));
    Ok(line("last used (UTC)", "limit", "name") + &String::from_iter(lines))
}
